//! The heads that we encode ourselves, as h2's client decodes them.

use std::future::poll_fn;

use h2::Reason;
use h2::client::{Builder, ResponseFuture, SendRequest};
use http::{HeaderName, HeaderValue};
use model::limits::streams::VIEWER_STREAMS_MAX;

use super::*;
use crate::http2::header_blocks::{Head, QueuedHeads};

const NAMES: &str = "accept-ranges access-control-allow-origin age authorization cache-control \
    content-disposition content-encoding content-language content-range content-type cookie etag expires \
    last-modified link location server set-cookie strict-transport-security vary via x-a x-b x-longer";
const STATUSES: [u16; 8] = [200, 201, 206, 302, 400, 404, 500, 503];

/// Fields that follow from `seed`. Many repeat, some fill the table, and some need several frames.
fn fields(seed: u64) -> HeaderMap {
    let names = Vec::from_iter(NAMES.split_whitespace());
    let field = |at: u64| {
        let random = (seed * 64 + at).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        let bytes = match random % 61 {
            0 => 17_000,
            1 => 3_050,
            2..8 => 126 + random as usize % 3,
            8..12 => 0,
            _ => 20,
        };
        // Values that differ only at their start have the same fingerprint.
        let value = format!("{:x<bytes$}", random / 61 % 3);
        let name = HeaderName::from_static(names[(random >> 12) as usize % names.len()]);
        (name, HeaderValue::try_from(&value[..bytes]).unwrap())
    };
    (0..seed % 20).map(field).collect()
}

async fn answer(request: Request) -> Response {
    let seed: u64 = request.target[1..].parse().unwrap();
    if seed % 5 == 1 {
        request.interim.unwrap()(StatusCode::EARLY_HINTS, fields(seed + 1));
    }
    if seed % 3 == 1 {
        tokio::task::yield_now().await;
    }
    let content = Bytes::from(vec![b'c'; seed as usize * 97]);
    let body = match seed % 7 {
        1 => {
            let parts = [Ok(Chunk::Data(content)), Ok(Chunk::Trailers(fields(seed + 2)))];
            Body::Stream { stream: stream::iter(parts).boxed(), bytes: None }
        }
        _ => Body::from_bytes(content),
    };
    let status = StatusCode::from_u16(STATUSES[seed as usize % STATUSES.len()]).unwrap();
    Response::new(status, fields(seed), body)
}

async fn connect(door: &Door, table_bytes: u32) -> SendRequest<Bytes> {
    let stream = TcpStream::connect(door.address).await.unwrap();
    stream.set_nodelay(true).unwrap();
    let mut builder = Builder::new();
    let (viewer, connection) =
        builder.header_table_size(table_bytes).handshake(stream).await.unwrap();
    tokio::spawn(connection);
    viewer.ready().await.unwrap()
}

fn get(seed: u64) -> http::Request<()> {
    http::Request::get(format!("http://a/{seed}")).body(()).unwrap()
}

async fn check(seed: u64, mut response: ResponseFuture) {
    if seed % 5 == 1 {
        let hints = poll_fn(|cx| response.poll_informational(cx)).await.unwrap().unwrap();
        assert_eq!((hints.status().as_u16(), hints.headers()), (103, &fields(seed + 1)));
    }
    let (mut head, mut body) = response.await.unwrap().into_parts();
    assert!(head.headers.remove("date").is_some());
    head.headers.remove("content-length");
    assert_eq!(head.status, STATUSES[seed as usize % STATUSES.len()], "{seed}");
    assert_eq!(head.headers, fields(seed), "{seed}");
    let mut bytes = 0;
    while let Some(data) = body.data().await.transpose().unwrap() {
        body.flow_control().release_capacity(data.len()).unwrap();
        bytes += data.len();
    }
    assert_eq!(bytes as u64, seed * 97);
    assert_eq!(body.trailers().await.unwrap(), (seed % 7 == 1).then(|| fields(seed + 2)), "{seed}");
}

#[tokio::test]
async fn any_heads_arrive_with_any_table_beside_hints_trailers_and_resets() {
    let door = open(Limits::default(), answer);
    for table_bytes in [0, 100, 4_096, 65_536] {
        let mut viewer = connect(&door, table_bytes).await;
        for first in (0..400).step_by(10) {
            let mut checks = Vec::new();
            let mut cancelled = Vec::new();
            for seed in first..first + 10 {
                let (response, stream) = viewer.send_request(get(seed), true).unwrap();
                match seed % 11 {
                    3 => cancelled.push(stream),
                    _ => checks.push(check(seed, response)),
                }
            }
            tokio::task::yield_now().await;
            cancelled.iter_mut().for_each(|stream| stream.send_reset(Reason::CANCEL));
            timeout(LONG, futures_util::future::join_all(checks)).await.unwrap();
        }
    }
}

#[test]
fn heads_of_reset_streams_are_limited_and_dropped_once_nothing_is_blocked() {
    let queued = QueuedHeads::default();
    let room = |status| {
        let push = |_| queued.push(Head { stream: 1, status, headers: HeaderMap::new().into() });
        std::iter::from_fn(|| queued.placeholder(status)).map(push).count() as u32
    };
    assert_eq!([StatusCode::EARLY_HINTS, StatusCode::OK].map(room), [VIEWER_STREAMS_MAX; 2]);
    queued.set_blocked(true);
    queued.note_idle();
    assert_eq!(room(StatusCode::OK), 0);
    queued.set_blocked(false);
    queued.note_idle();
    assert_eq!(room(StatusCode::OK), 2 * VIEWER_STREAMS_MAX);
}
