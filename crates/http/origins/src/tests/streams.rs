//! Event streams and long polls: they may be quiet for long, and keep no page waiting.

use model::limits::{VIEWER_FETCHES_MAX, VIEWER_STREAMS_OPEN_MAX};
use ports::{OriginRequest, Origins};

use super::*;
use crate::Outbound;

const EVENTS: &str = "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream; charset=utf-8\r\n\r\n";
const PLAIN: &str = "HTTP/1.1 200 OK\r\n\r\n";
/// Longer than the `response_timeout_seconds` of a stage.
const QUIET: Duration = Duration::from_secs(2);

fn request(target: &str) -> OriginRequest {
    let party = model::Party::of([192, 0, 2, 1].into());
    OriginRequest { party, ..to_origin(Method::GET, target, Body::Empty) }
}

/// Whether a response arrives whole whose origin is quiet between these two parts.
async fn survives(parts: [&'static str; 2], accept: &str, seconds: [Option<u32>; 2]) -> bool {
    let mut stage = stage(move |_, mut stream| async move {
        read_until(&mut stream, "\r\n\r\n").await;
        stream.write_all(parts[0].as_bytes()).await.unwrap();
        tokio::time::sleep(QUIET).await;
        let _ = stream.write_all(parts[1].as_bytes()).await;
    })
    .await;
    [stage.origin.stream_idle_timeout_seconds, stage.origin.long_poll_timeout_seconds] = seconds;
    let mut request = request("/");
    request.headers.edit().insert("accept", accept.parse().unwrap());
    let Ok(came) = Outbound::new().fetch(&stage.origin, request).await else { return false };
    read_all(came.body).await.2.is_none()
}

#[tokio::test]
async fn only_event_streams_and_long_polls_outlast_the_response_timeout() {
    let cases = [
        ([EVENTS, "data"], "*/*", [None, None], true),
        ([EVENTS, "data"], "*/*", [Some(1), None], false),
        (["", EVENTS], "text/event-stream", [None, None], true),
        ([PLAIN, "data"], "text/event-stream", [None, None], false),
        (["", PLAIN], "*/*", [Some(60), None], false),
        (["", PLAIN], "*/*", [None, Some(60)], true),
        ([PLAIN, "data"], "*/*", [None, Some(60)], true),
    ];
    let checks = cases.map(|(parts, accept, seconds, expect)| async move {
        assert_eq!(
            survives(parts, accept, seconds).await,
            expect,
            "{parts:?} {accept} {seconds:?}"
        );
    });
    futures_util::future::join_all(checks).await;
}

/// An origin that never ends `/events`, never begins `/poll`, and has a page.
async fn holding() -> Stage {
    stage(|_, mut stream| async move {
        let head = read_until(&mut stream, "\r\n\r\n").await;
        match head.split(' ').nth(1) {
            Some("/events") => stream.write_all(EVENTS.as_bytes()).await.unwrap(),
            Some("/poll") => {}
            _ => return stream.write_all(PLAIN.as_bytes()).await.unwrap(),
        }
        std::future::pending().await
    })
    .await
}

#[tokio::test]
async fn excess_event_streams_are_refused_instead_of_pages() {
    let mut stage = holding().await;
    stage.origin.connections_max = 2;
    let (outbound, mut open) = (Outbound::new(), Vec::new());
    let ask = |target| outbound.fetch(&stage.origin, request(target));
    open.push(ask("/events").await.unwrap());
    assert!(ask("/page").await.is_ok());
    assert_eq!(ask("/events").await.err(), Some(ports::OriginError::Overloaded));
    assert!(ask("/page").await.is_ok());
}

#[tokio::test]
async fn long_polls_of_one_address_leave_room_for_its_pages_at_the_defaults() {
    let mut stage = holding().await;
    let address = format!("http://127.0.0.1:{}", stage.origin.http_port);
    stage.origin = model::Origin::at(&address).unwrap();
    let (outbound, mut polls) = (Outbound::new(), tokio::task::JoinSet::new());
    for open in 1..VIEWER_STREAMS_OPEN_MAX + VIEWER_FETCHES_MAX {
        polls.spawn(outbound.fetch(&stage.origin, request("/poll")));
        while stage.connections.load(SeqCst) < open {
            assert!(polls.try_join_next().is_none(), "poll {open} has ended");
            tokio::task::yield_now().await;
        }
    }
    assert!(outbound.fetch(&stage.origin, request("/page")).await.is_ok());
}
