//! Large responses over HTTP/2, which are encrypted without passing through the batch.

use bytes::Bytes;
use h2::client::ResponseFuture;
use parking_lot::Mutex;

use super::*;
use crate::tests::writes::Recorded;

const BODY_BYTES: usize = 1024 * 1024;

struct Large(Bytes);

impl Visit for Large {
    fn visit(&self, _: serve::Request) -> edge::ResponseFuture {
        let body = ports::Body::from_bytes(self.0.clone());
        let answer = serve::Response::new(http::StatusCode::OK, http::HeaderMap::new(), body);
        std::future::ready(answer).left_future()
    }

    fn tls_terms(&self, host: &Host) -> Option<TlsTerms> {
        Site.tls_terms(host)
    }
}

/// Requests `body` twice at once through a socket with so much room, of which the viewer gets
/// `delivered_bytes`. Returns the responses, and the server's writes.
async fn request_twice(
    viewer: Viewer,
    body: &Bytes,
    socket_bytes: usize,
    delivered_bytes: u64,
) -> ([ResponseFuture; 2], Arc<Mutex<Vec<usize>>>) {
    let Door(mut terms, security) = Door::open(&store(&[&certificate(&["a.example"])]));
    Arc::get_mut(&mut terms).unwrap().visit = Arc::new(Large(body.clone()));
    let (near, far) = duplex(socket_bytes);
    let (input, output) = tokio::io::split(near);
    let (silence, other_end) = duplex(1);
    let near = tokio::io::join(input.take(delivered_bytes).chain(silence), output);
    let writes = Arc::default();
    let stream = Recorded(far, Arc::clone(&writes));
    let place = Places::new(terms.limits).find(None).await.unwrap();
    let guest = Guest { stream, viewer: "192.0.2.7:9".parse().unwrap(), place };
    tokio::spawn(connection::serve_secured(terms, security, guest));
    let name = ServerName::try_from("a.example").unwrap();
    let stream = TlsConnector::from(viewer.settings()).connect(name, near).await.unwrap();
    let mut client = h2::client::Builder::new();
    client.initial_window_size(1 << 24).initial_connection_window_size(1 << 24);
    let (mut sender, connection) = client.handshake::<_, Bytes>(stream).await.unwrap();
    tokio::spawn(async move { (connection.await, other_end) });
    let request = || http::Request::get("https://a.example/").body(()).unwrap();
    ([(); 2].map(|()| sender.send_request(request(), true).unwrap().0), writes)
}

/// Fetches two bodies so, and returns the server's writes.
async fn fetch(viewer: Viewer, socket_bytes: usize) -> Vec<usize> {
    let body: Bytes = (0..=250).cycle().take(BODY_BYTES).collect();
    let (responses, writes) = request_twice(viewer, &body, socket_bytes, u64::MAX).await;
    for response in responses {
        let mut stream = response.await.unwrap().into_body();
        let mut received = Vec::new();
        while let Some(data) = stream.data().await {
            received.extend_from_slice(&data.unwrap());
        }
        assert!(received == body);
    }
    writes.lock().clone()
}

#[tokio::test]
async fn a_large_body_leaves_in_writes_of_eight_full_records() {
    let writes = fetch(MODERN, 4 * BODY_BYTES).await;
    // RFC 8446 §5.2: a header, the content, its type and a tag.
    let full = writes.iter().filter(|bytes| **bytes >= 8 * (5 + 16_384 + 1 + 16)).count();
    // The first twelve are smaller, since the link might be slow.
    assert!(full >= 11 && writes.len() <= 36, "{writes:?}");
}

#[tokio::test]
async fn a_large_body_arrives_in_order_however_little_the_socket_takes() {
    for viewer in [MODERN, Viewer { versions: ONLY_12, ..MODERN }] {
        for socket_bytes in [1_000, 50_000] {
            fetch(viewer, socket_bytes).await;
        }
    }
}

#[tokio::test]
async fn first_response_can_be_read_from_its_first_packets() {
    let body = vec![0; BODY_BYTES].into();
    let ([first, _second], _) = request_twice(MODERN, &body, BODY_BYTES, 5 * 1_448).await;
    let head = tokio::time::timeout(std::time::Duration::from_secs(30), first).await;
    assert_eq!(head.unwrap().unwrap().status(), 200);
}
