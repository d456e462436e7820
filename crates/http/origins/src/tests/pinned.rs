//! Connections that an origin has authenticated, as NTLM does it.

use model::origin::OriginHttpVersion;
use ports::{OriginRequest, Origins, ViewerConnection};

use super::*;
use crate::Outbound;

/// What an origin knows of one connection.
#[derive(Default)]
struct Session {
    challenged: bool,
    user: Option<String>,
}

impl Session {
    /// The challenge and the body in the response to a request with this `Authorization`.
    fn answer(&mut self, authorization: Option<&str>) -> (&'static str, String) {
        match authorization.and_then(|value| value.strip_prefix("NTLM ")) {
            Some("hello") => {
                *self = Session { challenged: true, user: None };
                return ("NTLM challenge", "challenged".into());
            }
            Some(user) if self.challenged => self.user = Some(user.into()),
            Some(_) | None => {}
        }
        ("NTLM", self.user.clone().unwrap_or("nobody".into()))
    }
}

async fn over_http1(mut stream: TcpStream) {
    let mut session = Session::default();
    loop {
        let head = read_until(&mut stream, "\r\n\r\n").await;
        if head.is_empty() {
            return;
        }
        let (challenge, body) =
            session.answer(head.lines().find_map(|line| line.strip_prefix("authorization: ")));
        let fields = format!("www-authenticate: {challenge}\r\ncontent-length: {}", body.len());
        let answer = format!("HTTP/1.1 200 OK\r\n{fields}\r\n\r\n{body}");
        stream.write_all(answer.as_bytes()).await.unwrap();
    }
}

async fn over_http2(stream: TcpStream) {
    let mut session = Session::default();
    let mut connection = h2::server::handshake(stream).await.unwrap();
    while let Some(Ok((request, mut respond))) = connection.accept().await {
        let authorization = request.headers().get("authorization");
        let (_, body) = session.answer(authorization.map(|value| value.to_str().unwrap()));
        let mut stream = respond.send_response(http::Response::new(()), false).unwrap();
        stream.send_data(Bytes::from(body), true).unwrap();
    }
}

async fn origins() -> [Stage; 2] {
    let mut second = stage(|_, stream| over_http2(stream)).await;
    second.origin.http_version = OriginHttpVersion::Http2;
    [stage(|_, stream| over_http1(stream)).await, second]
}

/// The body for a request from the viewer's connection `id`, with this NTLM `token`.
async fn ask(outbound: &Outbound, stage: &Stage, id: Option<u64>, token: Option<&str>) -> String {
    let viewer = model::Viewer::at([192, 0, 2, 1].into());
    let connection = id.map(|id| ViewerConnection { id, viewer });
    let mut request = OriginRequest { connection, ..to_origin(Method::GET, "/", Body::Empty) };
    if let Some(token) = token {
        request.headers.edit().insert("authorization", format!("NTLM {token}").parse().unwrap());
    }
    let came = outbound.fetch(&stage.origin, request).await.unwrap();
    read_all(came.body).await.0
}

#[tokio::test]
async fn interleaved_handshakes_authenticate_only_their_own_viewers() {
    for stage in origins().await {
        let outbound = Outbound::new();
        for (id, token, expect) in [
            (Some(1), None, "nobody"),
            (Some(1), Some("hello"), "challenged"),
            (Some(2), Some("hello"), "challenged"),
            (Some(3), Some("mallory"), "nobody"),
            (None, None, "nobody"),
            (Some(1), Some("alice"), "alice"),
            (Some(2), Some("bob"), "bob"),
            (Some(1), None, "alice"),
            (Some(4), None, "nobody"),
            (None, None, "nobody"),
            (Some(2), None, "bob"),
        ] {
            assert_eq!(ask(&outbound, &stage, id, token).await, expect, "{id:?} {token:?}");
        }
    }
}

#[tokio::test]
async fn connection_authenticated_for_no_viewer_connection_is_not_reused() {
    for stage in origins().await {
        let outbound = Outbound::new();
        assert_eq!(ask(&outbound, &stage, None, Some("hello")).await, "challenged");
        assert_eq!(ask(&outbound, &stage, None, Some("alice")).await, "nobody");
    }
}

#[tokio::test]
async fn pinned_connections_count_toward_connections_max() {
    for mut stage in origins().await {
        stage.origin.connections_max = 2;
        let outbound = Outbound::new();
        for id in 1..=3 {
            ask(&outbound, &stage, Some(id), Some("hello")).await;
        }
        assert_eq!(ask(&outbound, &stage, Some(3), Some("carol")).await, "carol");
        assert_eq!(ask(&outbound, &stage, Some(1), Some("alice")).await, "nobody");
    }
}
