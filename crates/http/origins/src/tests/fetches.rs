//! Our side of connections to origins: the requests we send, and how connections are reused, shared
//! and closed.

use model::Authority;
use policy::sigv4::AccessKey;
use ports::{OriginError, OriginRequest, Origins};

use super::*;
use crate::Outbound;

const EMPTY: &str = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
const THREE: &str = "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nabc";

/// An origin that reports what it received, up to `end`.
async fn listening(end: &'static str) -> (Stage, tokio::sync::mpsc::UnboundedReceiver<String>) {
    let (tell, told) = tokio::sync::mpsc::unbounded_channel();
    let stage = stage(move |_, mut stream| {
        let tell = tell.clone();
        async move {
            tell.send(read_until(&mut stream, end).await).unwrap();
            stream.write_all(EMPTY.as_bytes()).await.unwrap();
            std::future::pending().await
        }
    })
    .await;
    (stage, told)
}

fn streamed(parts: &[&'static str], bytes: Option<u64>) -> Body {
    Body::Stream { stream: stream::iter(chunks(parts)).boxed(), bytes }
}

async fn get(outbound: &Outbound, stage: &Stage) -> Result<String, OriginError> {
    let request = to_origin(Method::GET, "/", Body::Empty);
    let came = timeout(LONG, outbound.fetch(&stage.origin, request)).await.unwrap()?;
    let (content, _, error) = read_all(came.body).await;
    assert_eq!(error, None);
    Ok(content)
}

#[tokio::test]
async fn a_request_is_written_in_origin_form() {
    let (get, post, put) = (Method::GET, Method::POST, Method::PUT);
    let (host, chunked) = ("host: shop.example\r\n", "transfer-encoding: chunked\r\n\r\n");
    for (method, target, body, end, expect) in [
        (
            get.clone(),
            "/a?b=%7e",
            Body::Empty,
            "\r\n\r\n",
            format!("GET /a?b=%7e HTTP/1.1\r\n{host}\r\n"),
        ),
        (
            get.clone(),
            "/<a>?f={\"\u{e9}\":1}",
            Body::Empty,
            "\r\n\r\n",
            format!("GET /<a>?f={{\"\u{e9}\":1}} HTTP/1.1\r\n{host}\r\n"),
        ),
        (
            post.clone(),
            "/",
            Body::Empty,
            "\r\n\r\n",
            format!("POST / HTTP/1.1\r\n{host}content-length: 0\r\n\r\n"),
        ),
        (
            post,
            "/",
            Body::from_bytes(Bytes::from_static(b"abc")),
            "abc",
            format!("POST / HTTP/1.1\r\n{host}content-length: 3\r\n\r\nabc"),
        ),
        (
            put.clone(),
            "/",
            streamed(&["a", "bc"], Some(3)),
            "abc",
            format!("PUT / HTTP/1.1\r\n{host}content-length: 3\r\n\r\nabc"),
        ),
        (
            put,
            "/",
            streamed(&["a", "bc"], None),
            "0\r\n\r\n",
            format!("PUT / HTTP/1.1\r\n{host}{chunked}1\r\na\r\n2\r\nbc\r\n0\r\n\r\n"),
        ),
        (
            get,
            "/",
            streamed(&["a"], None),
            "0\r\n\r\n",
            format!("GET / HTTP/1.1\r\n{host}{chunked}1\r\na\r\n0\r\n\r\n"),
        ),
    ] {
        let (stage, mut told) = listening(end).await;
        let mut request = to_origin(method, target, body);
        request.headers.edit().insert("host", "viewer.example".parse().unwrap());
        request.headers.edit().insert("content-length", "77".parse().unwrap());
        Outbound::new().fetch(&stage.origin, request).await.unwrap();
        assert_eq!(told.recv().await.unwrap(), expect);
    }
}

#[tokio::test]
async fn hosts_at_one_address_share_its_connections() {
    let stage = stage(|_, mut stream| async move {
        loop {
            let request = read_until(&mut stream, "\r\n\r\n").await;
            let hosts = request.lines().filter(|line| line.contains("host: "));
            let content = hosts.collect::<Vec<_>>().join(" ");
            let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n", content.len());
            if stream.write_all((head + &content).as_bytes()).await.is_err() {
                return;
            }
        }
    })
    .await;
    let outbound = Outbound::new();
    for (host, forwarded, expect) in [
        ("a.internal", Some("shop.example"), "host: a.internal x-forwarded-host: shop.example"),
        ("a:81", Some("[::1]:82"), "host: a:81 x-forwarded-host: [::1]:82"),
        ("shop.example", None, "host: shop.example"),
    ] {
        let [host, forwarded_host] =
            [Some(host), forwarded].map(|host| Authority::parse(host?).ok());
        let host = host.unwrap();
        let request =
            OriginRequest { host, forwarded_host, ..to_origin(Method::GET, "/", Body::Empty) };
        let came = outbound.fetch(&stage.origin, request).await.unwrap();
        let (content, ..) = read_all(came.body).await;
        assert_eq!(content, expect);
    }
    assert_eq!(stage.connections.load(SeqCst), 1);
}

#[tokio::test]
async fn trailers_of_a_request_go_along_where_announced() {
    let (stage, mut told) = listening("x-end: 9\r\n\r\n").await;
    let mut parts = chunks(&["a"]);
    let fields = [("x-end".parse().unwrap(), "9".parse().unwrap())];
    parts.push(Ok(Chunk::Trailers(fields.into_iter().collect())));
    let body = Body::Stream { stream: stream::iter(parts).boxed(), bytes: None };
    let mut request = to_origin(Method::POST, "/", body);
    request.headers.edit().insert("trailer", "x-end".parse().unwrap());
    Outbound::new().fetch(&stage.origin, request).await.unwrap();
    assert!(told.recv().await.unwrap().ends_with("1\r\na\r\n0\r\nx-end: 9\r\n\r\n"));
}

#[tokio::test]
async fn an_upload_that_breaks_off_is_never_ended_cleanly() {
    let (stage, mut told) = listening("0\r\n\r\n").await;
    let body = Body::Stream { stream: broken_stream(&["abc"]), bytes: None };
    let request = to_origin(Method::POST, "/", body);
    let said = Outbound::new().fetch(&stage.origin, request).await.err().unwrap().to_string();
    assert!(said.contains("127.0.0.1:") && said.contains("on purpose"), "{said}");
    assert!(!told.recv().await.unwrap().ends_with("0\r\n\r\n"));
}

#[tokio::test]
async fn a_slow_upload_is_not_a_slow_origin() {
    let (stage, _told) = listening("0\r\n\r\n").await;
    let slow = stream::iter(chunks(&["a", "b", "c", "d"])).then(|chunk| async move {
        tokio::time::sleep(Duration::from_millis(600)).await;
        chunk
    });
    let body = Body::Stream { stream: slow.boxed(), bytes: None };
    let request = to_origin(Method::POST, "/", body);
    let came = Outbound::new().fetch(&stage.origin, request).await.unwrap();
    assert_eq!(came.status, StatusCode::OK);
}

#[tokio::test]
async fn little_of_an_upload_waits_for_an_origin_that_does_not_read() {
    const PIECE: &[u8] = &[7; 16 * 1024];
    let stage = stage(|_, stream| async move {
        std::future::pending::<()>().await;
        drop(stream);
    })
    .await;
    let taken = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&taken);
    let endless = stream::repeat_with(move || {
        counted.fetch_add(PIECE.len(), SeqCst);
        Ok(Chunk::Data(Bytes::from_static(PIECE)))
    });
    let body = Body::Stream { stream: endless.boxed(), bytes: None };
    let request = to_origin(Method::POST, "/", body);
    drop(timeout(LONG / 4, Outbound::new().fetch(&stage.origin, request)).await);
    let taken = taken.load(SeqCst);
    assert!(taken < 1024 * 1024, "{taken} bytes");
}

#[tokio::test]
async fn one_connection_serves_one_request_after_another() {
    let outbound = Outbound::new();
    let stage = stage(|_, stream| repeat(stream, THREE)).await;
    for _ in 0..5 {
        assert_eq!(get(&outbound, &stage).await.unwrap(), "abc");
    }
    let upload = to_origin(Method::POST, "/", streamed(&["ab", "cd"], Some(4)));
    let came = outbound.fetch(&stage.origin, upload).await.unwrap();
    read_all(came.body).await;
    assert_eq!(get(&outbound.clone(), &stage).await.unwrap(), "abc");
    assert_eq!(stage.connections.load(SeqCst), 1);
}

#[tokio::test]
async fn a_connection_is_kept_without_waiting_for_a_body_that_is_not_there() {
    let outbound = Outbound::new();
    let stage = stage(|_, stream| repeat(stream, "HTTP/1.1 304 Not Modified\r\n\r\n")).await;
    for method in [Method::GET, Method::HEAD, Method::GET] {
        let request = to_origin(method, "/", Body::Empty);
        drop(outbound.fetch(&stage.origin, request).await.unwrap());
    }
    assert_eq!(stage.connections.load(SeqCst), 1);
}

#[tokio::test]
async fn a_connection_answered_before_the_upload_was_over_is_not_kept() {
    let (tell, mut told) = tokio::sync::mpsc::unbounded_channel();
    let stage = stage(move |_, mut stream| {
        let tell = tell.clone();
        async move {
            read_until(&mut stream, "abc").await;
            stream.write_all(EMPTY.as_bytes()).await.unwrap();
            tell.send(read_until(&mut stream, "never").await).unwrap();
        }
    })
    .await;
    let upload = stream::iter(chunks(&["abc"])).chain(stream::pending());
    let body = Body::Stream { stream: upload.boxed(), bytes: None };
    let outbound = Outbound::new();
    outbound.fetch(&stage.origin, to_origin(Method::POST, "/", body)).await.unwrap();
    assert!(!timeout(LONG / 8, told.recv()).await.unwrap().unwrap().contains("0\r\n\r\n"));
}

#[tokio::test]
async fn a_body_dropped_early_closes_its_connection() {
    let (tell, mut told) = tokio::sync::mpsc::unbounded_channel();
    let stage = stage(move |_, mut stream| {
        let tell = tell.clone();
        async move {
            read_until(&mut stream, "\r\n\r\n").await;
            stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nabc").await.unwrap();
            tell.send(stream.read(&mut [0; 9]).await).unwrap();
        }
    })
    .await;
    let outbound = Outbound::new();
    let request = to_origin(Method::GET, "/", Body::Empty);
    let mut came = outbound.fetch(&stage.origin, request).await.unwrap().body.into_stream();
    assert!(came.next().await.unwrap().is_ok());
    drop(came);
    let end = timeout(LONG, told.recv()).await.unwrap().unwrap();
    assert!(matches!(end, Ok(0) | Err(_)), "{end:?}");
}

#[tokio::test]
async fn connections_never_exceed_the_limit() {
    let mut stage = stage(|_, mut stream| async move {
        read_until(&mut stream, "\r\n\r\n").await;
        stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nabc").await.unwrap();
        std::future::pending().await
    })
    .await;
    stage.origin.connections_max = 2;
    let outbound = Outbound::new();
    let ask = || outbound.fetch(&stage.origin, to_origin(Method::GET, "/", Body::Empty));
    let first = ask().await.unwrap();
    let _second = ask().await.unwrap();
    assert_eq!(ask().await.err().unwrap(), OriginError::Overloaded);
    let third = ask();
    drop(first);
    assert!(timeout(LONG, third).await.unwrap().is_ok());
    assert_eq!(stage.connections.load(SeqCst), 3);
}

#[tokio::test]
async fn one_address_leaves_half_of_an_origin_to_the_others() {
    let mut stage = stage(|_, mut stream| async move {
        read_until(&mut stream, "\r\n\r\n").await;
        stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nabc").await.unwrap();
        std::future::pending().await
    })
    .await;
    stage.origin.connections_max = 4;
    let outbound = Outbound::new();
    let ask = |address: [u8; 4]| {
        let party = model::Party::of(address.into());
        let request = OriginRequest { party, ..to_origin(Method::GET, "/", Body::Empty) };
        outbound.fetch(&stage.origin, request)
    };
    let (hog, other) = ([192, 0, 2, 1], [192, 0, 2, 2]);
    let held = [ask(hog).await.unwrap(), ask(hog).await.unwrap()];
    assert_eq!(ask(hog).await.err().unwrap(), OriginError::Crowded);
    let _others = [ask(other).await.unwrap(), ask(other).await.unwrap()];
    drop(held);
    assert!(ask(hog).await.is_ok());
}

#[tokio::test]
async fn an_idle_connection_is_closed_in_time() {
    let (tell, mut told) = tokio::sync::mpsc::unbounded_channel();
    let mut stage = stage(move |_, stream| {
        let tell = tell.clone();
        async move {
            repeat(stream, THREE).await;
            tell.send(()).unwrap();
        }
    })
    .await;
    stage.origin.keepalive_timeout_seconds = 1;
    let outbound = Outbound::new();
    get(&outbound, &stage).await.unwrap();
    timeout(LONG, told.recv()).await.unwrap().unwrap();
    get(&outbound, &stage).await.unwrap();
    assert_eq!(stage.connections.load(SeqCst), 2);
}

/// An origin whose first connection answers once, and is closed at the second request without a
/// response.
async fn forgetful() -> Stage {
    stage(|number, mut stream| async move {
        if number > 0 {
            return repeat(stream, THREE).await;
        }
        read_until(&mut stream, "\r\n\r\n").await;
        stream.write_all(THREE.as_bytes()).await.unwrap();
        read_until(&mut stream, "\r\n\r\n").await;
    })
    .await
}

#[tokio::test]
async fn a_get_that_meets_a_dead_connection_is_asked_again() {
    let (outbound, stage) = (Outbound::new(), forgetful().await);
    assert_eq!(get(&outbound, &stage).await.unwrap(), "abc");
    assert_eq!(get(&outbound, &stage).await.unwrap(), "abc");
    assert_eq!(stage.connections.load(SeqCst), 2);
}

#[tokio::test]
async fn idempotent_request_on_a_dead_connection_is_repeated_with_its_body() {
    let max = model::limits::origins::REPLAY_BYTES_MAX;
    for (method, bytes, is_repeated) in
        [("DELETE", 3, true), ("PROPFIND", 3, true), ("PUT", max, true), ("PUT", max + 1, false)]
    {
        let stage = stage(|number, stream| async move {
            let mut stream = tokio::io::BufReader::new(stream);
            if number == 0 {
                read_until(&mut stream, "\r\n\r\n").await;
                stream.write_all(THREE.as_bytes()).await.unwrap();
            }
            read_until(&mut stream, "\r\n\r\n").await;
            let body = read_until(&mut stream, "$").await;
            if number > 0 {
                stream
                    .write_all(format!("HTTP/1.1 200 OK\r\n\r\n{body}").as_bytes())
                    .await
                    .unwrap();
            }
        })
        .await;
        let stage = with_long_timeouts(stage);
        let outbound = Outbound::new();
        get(&outbound, &stage).await.unwrap();
        let start = "x".repeat(bytes - 1).leak();
        let body = streamed(&[start, "$"], Some(bytes as u64));
        let request = to_origin(method.parse().unwrap(), "/", body);
        let came = outbound.fetch(&stage.origin, request).await;
        assert_eq!(came.is_ok(), is_repeated, "{method} {bytes}: {:?}", came.as_ref().err());
        if let Ok(came) = came {
            let (content, ..) = read_all(came.body).await;
            assert_eq!(content, format!("{start}$"));
        }
    }
}

#[tokio::test]
async fn connection_is_not_used_beyond_the_keep_alive_timeout_of_the_origin() {
    for (seconds, connections) in [(0, 2), (60, 1)] {
        let answer = THREE.replace("OK", &format!("OK\r\nKeep-Alive: timeout={seconds}"));
        let stage = stage(move |_, stream| repeat(stream, answer.clone().leak())).await;
        let outbound = Outbound::new();
        get(&outbound, &stage).await.unwrap();
        get(&outbound, &stage).await.unwrap();
        assert_eq!(stage.connections.load(SeqCst), connections);
    }
}

#[tokio::test]
async fn a_post_that_meets_a_dead_connection_is_not_asked_again() {
    let (outbound, stage) = (Outbound::new(), forgetful().await);
    assert_eq!(get(&outbound, &stage).await.unwrap(), "abc");
    let post = to_origin(Method::POST, "/", Body::Empty);
    let said = outbound.fetch(&stage.origin, post).await.err().unwrap();
    assert!(matches!(said, OriginError::Unusable(_)), "{said}");
    assert_eq!(stage.connections.load(SeqCst), 1);
}

#[tokio::test]
async fn a_fresh_connection_that_dies_is_not_tried_again() {
    let stage = stage(|_, mut stream| async move {
        read_until(&mut stream, "\r\n\r\n").await;
    })
    .await;
    assert!(get(&Outbound::new(), &stage).await.is_err());
    assert_eq!(stage.connections.load(SeqCst), 1);
}

#[tokio::test]
async fn a_closed_connection_is_not_used_again() {
    let outbound = Outbound::new();
    let stage = stage(|_, mut stream| async move {
        read_until(&mut stream, "\r\n\r\n").await;
        let closing = "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 3\r\n\r\nabc";
        stream.write_all(closing.as_bytes()).await.unwrap();
    })
    .await;
    for _ in 0..3 {
        assert_eq!(get(&outbound, &stage).await.unwrap(), "abc");
    }
    assert_eq!(stage.connections.load(SeqCst), 3);
}

#[tokio::test]
async fn signed_request_has_no_x_forwarded_host() {
    use model::origin::OriginAccess;
    let (mut stage, mut told) = listening("\r\n\r\n").await;
    stage.origin.access = Some(OriginAccess::by_node("eu"));
    let key = AccessKey { id: "id".into(), secret: "secret".into(), session_token: None };
    for forwarded_host in [Authority::parse("files.example").ok(), None] {
        let credentials = text::aws::AwsCredentials::fixed(key.clone());
        let reach = crate::Reach { credentials, ..crate::Reach::default() };
        let request = to_origin(Method::GET, "/?a=\"", Body::Empty);
        let mut request = OriginRequest { forwarded_host, ..request };
        request.headers.edit().insert("x-forwarded-host", "viewer.example".parse().unwrap());
        Outbound::within(reach, 9).fetch(&stage.origin, request).await.unwrap();
        let head = told.recv().await.unwrap();
        assert!(head.starts_with("GET /?a=%22 ") && head.contains("AWS4-HMAC-SHA256"), "{head}");
        assert!(!head.contains("x-forwarded-host"), "{head}");
    }
}

#[tokio::test]
async fn write_that_has_crashed_its_origin_does_not_count_as_unsent() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let origin = model::Origin::at(&format!("http://{}", listener.local_addr().unwrap())).unwrap();
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        drop(listener);
        read_until(&mut stream, "\r\n\r\n").await;
        stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await.unwrap();
        read_until(&mut stream, "\r\n\r\n").await;
    });
    let outbound = Outbound::new();
    let delete = || outbound.fetch(&origin, to_origin(Method::DELETE, "/", Body::Empty));
    assert!(delete().await.is_ok());
    assert!(matches!(delete().await, Err(OriginError::Unusable(_))));
    assert!(matches!(delete().await, Err(OriginError::Unreachable(_))));
}
