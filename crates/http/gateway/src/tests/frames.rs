//! Tests with raw HTTP/2 frames: floods and smuggled requests are refused.

use super::*;

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// `:method GET`, `:scheme http`, `:path /` from the static table, `:authority a` as a literal.
const GET: &[u8] = &[0x82, 0x86, 0x84, 0x41, 1, b'a'];
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;
const PROTOCOL_ERROR: u8 = 1;
const CANCEL: u8 = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
enum Kind {
    Data = 0,
    Headers = 1,
    Reset = 3,
    Settings = 4,
    GoAway = 7,
    WindowUpdate = 8,
    Continuation = 9,
    PriorityUpdate = 0x10,
}

fn frame(kind: Kind, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
    let mut frame = length[1..].to_vec();
    frame.extend([kind as u8, flags]);
    frame.extend(stream.to_be_bytes());
    frame.extend(payload);
    frame
}

/// A literal field without indexing; both parts shorter than 127 bytes.
fn field(name: &str, value: &str) -> Vec<u8> {
    let part = |text: &str| [&[u8::try_from(text.len()).unwrap()], text.as_bytes()].concat();
    [vec![0], part(name), part(value)].concat()
}

/// A frame from the listener.
struct Seen {
    kind: u8,
    flags: u8,
    stream: u32,
    payload: Vec<u8>,
}

struct Raw(TcpStream);

impl Raw {
    /// A connection past its preface.
    async fn open(door: &Door) -> Raw {
        let mut stream = TcpStream::connect(door.address).await.unwrap();
        stream.write_all(&[PREFACE, &frame(Kind::Settings, 0, 0, &[])].concat()).await.unwrap();
        Raw(stream)
    }

    /// Sends `bytes`; returns whether the connection was still open.
    async fn send(&mut self, bytes: &[u8]) -> bool {
        self.0.write_all(bytes).await.is_ok()
    }

    async fn next(&mut self) -> Option<Seen> {
        let mut head = [0; 9];
        timeout(LONG, self.0.read_exact(&mut head)).await.unwrap().ok()?;
        let length = u32::from_be_bytes([0, head[0], head[1], head[2]]);
        let mut payload = vec![0; length as usize];
        timeout(LONG, self.0.read_exact(&mut payload)).await.unwrap().ok()?;
        let stream = u32::from_be_bytes([head[5], head[6], head[7], head[8]]);
        Some(Seen { kind: head[3], flags: head[4], stream, payload })
    }

    /// The next frame of that kind; none if the connection ends before.
    async fn next_of(&mut self, kind: Kind) -> Option<Seen> {
        loop {
            let seen = self.next().await?;
            if seen.kind == kind as u8 {
                return Some(seen);
            }
        }
    }

    /// A request on `stream` gets an answer.
    async fn is_answered(&mut self, stream: u32) {
        assert!(self.send(&frame(Kind::Headers, END_STREAM | END_HEADERS, stream, GET)).await);
        let answer = self.next_of(Kind::Headers).await.unwrap();
        assert_eq!((answer.stream, answer.flags & END_HEADERS), (stream, END_HEADERS));
    }

    /// The code in the next GOAWAY; none if the connection just ends.
    async fn farewell(&mut self) -> Option<u8> {
        self.next_of(Kind::GoAway).await.map(|seen| seen.payload[7])
    }
}

fn served() -> Door {
    open(Limits::default(), |_| async { text("served") })
}

#[tokio::test]
async fn limits_are_announced() {
    let door = served();
    let mut raw = Raw::open(&door).await;
    let settings = raw.next_of(Kind::Settings).await.unwrap();
    let of = |id: u8| {
        let mut pairs = settings.payload.chunks(6);
        pairs
            .find(|pair| pair[1] == id)
            .map(|pair| u32::from_be_bytes(pair[2..].try_into().unwrap()))
    };
    let (streams, window, list) = (3, 4, 6);
    assert_eq!(of(streams), Some(128));
    assert_eq!(of(window), Some(64 * 1024), "this is the memory of a body that nobody reads");
    assert_eq!(of(list), Some(8 * 1024 + 32 * 1024 + 1024 + 32 * 128));
}

/// RFC 9113 §8.2 and §8.3: malformed requests are stream errors, and others go on.
#[tokio::test]
async fn a_malformed_request_resets_its_stream_and_no_other() {
    let door = served();
    let mut raw = Raw::open(&door).await;
    let mut stream = 1;
    for fields in [
        [GET, &field("connection", "close")].concat(),
        [GET, &field("transfer-encoding", "chunked")].concat(),
        [GET, &field("keep-alive", "1")].concat(),
        [GET, &field("proxy-connection", "keep-alive")].concat(),
        [GET, &field("upgrade", "h2c")].concat(),
        [GET, &field("te", "gzip")].concat(),
        [GET, &field(":path", "/again")].concat(),
        [&field("x", "1"), GET].concat(),
        [GET, &field(":status", "200")].concat(),
    ] {
        assert!(raw.send(&frame(Kind::Headers, END_STREAM | END_HEADERS, stream, &fields)).await);
        let reset = raw.next_of(Kind::Reset).await;
        let reset = reset.unwrap_or_else(|| panic!("{}", fields.escape_ascii()));
        assert_eq!((reset.stream, reset.payload[3]), (stream, PROTOCOL_ERROR));
        stream += 2;
    }
    raw.is_answered(stream).await;
}

/// A field that cannot be decoded ends the connection, which is more than RFC 9113 §8.2.1 requires.
#[tokio::test]
async fn an_undecodable_field_gets_no_response() {
    let door = served();
    for (name, value) in
        [("X-Upper", "1"), ("x y", "1"), ("x:y", "1"), ("", "1"), ("x", "a\r\nb: c"), ("x", "a\0")]
    {
        let mut raw = Raw::open(&door).await;
        raw.is_answered(1).await;
        let fields = [GET, &field(name, value)].concat();
        raw.send(&frame(Kind::Headers, END_STREAM | END_HEADERS, 3, &fields)).await;
        while let Some(seen) = raw.next().await {
            assert!(seen.stream != 3 || seen.kind == Kind::Reset as u8, "{name:?}: {value:?}");
            if seen.kind == Kind::Reset as u8 || seen.kind == Kind::GoAway as u8 {
                break;
            }
        }
    }
}

/// CVE-2024-27316: a header block without end.
#[tokio::test]
async fn a_flood_of_continuations_ends_the_connection() {
    let door = served();
    let mut raw = Raw::open(&door).await;
    raw.is_answered(1).await;
    raw.send(&frame(Kind::Headers, END_STREAM, 3, GET)).await;
    let more = frame(Kind::Continuation, 0, 3, &field("x", &"y".repeat(100)));
    let mut sent = 0;
    while sent < 10_000 && raw.send(&more).await {
        sent += 1;
    }
    assert!(raw.farewell().await.is_none_or(|code| code != 0));
}

/// CVE-2023-44487: requests that are reset as soon as they are sent.
#[tokio::test]
async fn rapid_resets_end_the_connection() {
    let began = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&began);
    let door = open(Limits::default(), move |_| {
        counted.fetch_add(1, SeqCst);
        async { text("served") }
    });
    let mut raw = Raw::open(&door).await;
    raw.is_answered(1).await;
    let mut flood = Vec::new();
    for at in 1..20_000 {
        let stream = 2 * at + 1;
        flood.extend(frame(Kind::Headers, END_STREAM | END_HEADERS, stream, GET));
        flood.extend(frame(Kind::Reset, 0, stream, &[0, 0, 0, 8]));
    }
    raw.send(&flood).await;
    let enhance_your_calm = 11;
    assert!(raw.farewell().await.is_none_or(|code| code == enhance_your_calm));
    assert!(began.load(SeqCst) < 2_000, "{}", began.load(SeqCst));
}

/// CVE-2025-8671: streams that we have to reset, again and again.
#[tokio::test]
async fn resets_that_a_viewer_provokes_end_the_connection() {
    let door = served();
    let mut raw = Raw::open(&door).await;
    raw.is_answered(1).await;
    let flawed = [GET, &field("connection", "close")].concat();
    let mut flood = Vec::new();
    for at in 1..2_000 {
        flood.extend(frame(Kind::Headers, END_STREAM | END_HEADERS, 2 * at + 1, &flawed));
    }
    raw.send(&flood).await;
    assert!(raw.farewell().await.is_none_or(|code| code != 0));
}

#[tokio::test]
async fn streams_beyond_the_limit_are_refused() {
    let door = open(Limits::default(), |_| std::future::pending());
    let mut raw = Raw::open(&door).await;
    // h2 enforces the limit only after the viewer has acknowledged it.
    raw.next_of(Kind::Settings).await.unwrap();
    raw.send(&frame(Kind::Settings, 1, 0, &[])).await;
    for at in 0..=128 {
        raw.send(&frame(Kind::Headers, END_STREAM | END_HEADERS, 2 * at + 1, GET)).await;
    }
    let refused = raw.next_of(Kind::Reset).await.unwrap();
    let refused_stream = 7;
    assert_eq!((refused.stream, refused.payload[3]), (2 * 128 + 1, refused_stream));
}

/// As over HTTP/1: a pattern such as `*.example` is not a valid host in a request.
#[tokio::test]
async fn a_host_is_checked_as_strictly_over_http2() {
    let door = served();
    let mut raw = Raw::open(&door).await;
    let (served, refused) = (0x88, 0x8c);
    for (stream, host, status) in [(1, b'a', served), (3, b'*', refused), (5, b'!', refused)] {
        let fields = [&GET[..GET.len() - 1], &[host]].concat();
        raw.send(&frame(Kind::Headers, END_STREAM | END_HEADERS, stream, &fields)).await;
        let answer = raw.next_of(Kind::Headers).await.unwrap();
        assert_eq!((answer.stream, answer.payload[0]), (stream, status));
    }
}

#[tokio::test]
async fn a_tunnel_is_refused_over_http2_too() {
    let door = served();
    let mut raw = Raw::open(&door).await;
    let fields = [field(":method", "CONNECT"), vec![0x41, 1, b'a']].concat();
    raw.send(&frame(Kind::Headers, END_HEADERS, 1, &fields)).await;
    let answer = raw.next_of(Kind::Headers).await.unwrap();
    // A literal with the static name `:status`, or Huffman-coded 405 in any form: not a 200.
    assert_ne!(answer.payload[0], 0x88, "{}", answer.payload.escape_ascii());
}

#[tokio::test]
async fn a_stream_with_a_closed_window_is_reset_and_no_other() {
    let limits = Limits { stall: Duration::from_millis(300), ..Limits::default() };
    let door = open(limits, |request: Request| async move {
        let body = if request.target == "/" { "whole" } else { "" };
        text(body)
    });
    let mut raw = Raw::open(&door).await;
    let no_window = [0, 4, 0, 0, 0, 0];
    raw.send(&frame(Kind::Settings, 0, 0, &no_window)).await;
    raw.is_answered(1).await;
    raw.is_answered(3).await;
    raw.send(&frame(Kind::WindowUpdate, 0, 3, &[0, 0, 0, 9])).await;
    let whole = raw.next_of(Kind::Data).await.unwrap();
    assert_eq!((whole.stream, whole.flags, &*whole.payload), (3, END_STREAM, &b"whole"[..]));
    let reset = raw.next_of(Kind::Reset).await.unwrap();
    assert_eq!((reset.stream, reset.payload[3]), (1, CANCEL));
    raw.is_answered(5).await;
}

/// As over HTTP/1, a byte now and then does not count as progress.
#[tokio::test]
async fn a_stream_that_trickles_is_reset() {
    let limits = Limits { stall: Duration::from_secs(1), ..Limits::default() };
    let door = open(limits, |_| async { text("x".repeat(9_999)) });
    let mut raw = Raw::open(&door).await;
    let no_window = [0, 4, 0, 0, 0, 0];
    raw.send(&frame(Kind::Settings, 0, 0, &no_window)).await;
    raw.is_answered(1).await;
    let mut taken = 0;
    loop {
        tokio::time::sleep(limits.stall / 8).await;
        raw.send(&frame(Kind::WindowUpdate, 0, 1, &[0, 0, 0, 1])).await;
        match raw.next().await.unwrap() {
            Seen { kind, payload, .. } if kind == Kind::Data as u8 => taken += payload.len(),
            Seen { kind, stream, .. } if kind == Kind::Reset as u8 => {
                return assert_eq!(stream, 1);
            }
            Seen { .. } => {}
        }
        assert!(taken < 256, "{taken} bytes, one at a time");
    }
}

/// RFC 9113 §8.1: an answer that breaks off has no END_STREAM.
#[tokio::test]
async fn a_body_that_breaks_off_ends_in_a_reset() {
    let door = open(Limits::default(), |_| async {
        ok(Body::Stream { stream: broken_stream(&["abc"]), bytes: Some(9) })
    });
    let mut raw = Raw::open(&door).await;
    assert!(raw.send(&frame(Kind::Headers, END_STREAM | END_HEADERS, 1, GET)).await);
    loop {
        let seen = raw.next().await.unwrap();
        if seen.kind == Kind::Reset as u8 {
            assert_eq!(seen.stream, 1);
            break;
        }
        assert!(seen.stream != 1 || seen.flags & END_STREAM == 0, "kind {}", seen.kind);
    }
}

/// RFC 9110 §15.3.5 and §15.4.5: no DATA, not even an empty frame.
#[tokio::test]
async fn an_answer_without_a_body_ends_with_its_head() {
    let door = open(Limits::default(), |request: Request| async move {
        let status = if request.method == Method::GET { 304 } else { 200 };
        Response { status: StatusCode::from_u16(status).unwrap(), ..text("abc") }
    });
    let mut raw = Raw::open(&door).await;
    let head = [&[0x02, 4][..], b"HEAD", &GET[1..]].concat();
    for (stream, fields) in [(1, GET), (3, &head)] {
        assert!(raw.send(&frame(Kind::Headers, END_STREAM | END_HEADERS, stream, fields)).await);
        let answer = raw.next_of(Kind::Headers).await.unwrap();
        assert_eq!((answer.stream, answer.flags), (stream, END_STREAM | END_HEADERS));
    }
}

/// RFC 9113 §6.8: running requests are finished, and GOAWAY says that no new ones are accepted.
#[tokio::test]
async fn a_stopping_node_says_goaway_and_finishes_what_runs() {
    let gate = Arc::new(tokio::sync::Notify::new());
    let opened = Arc::clone(&gate);
    let door = open(Limits::default(), move |_| {
        let gate = Arc::clone(&gate);
        async move {
            gate.notified().await;
            text("finished")
        }
    });
    let mut raw = Raw::open(&door).await;
    assert!(raw.send(&frame(Kind::Headers, END_STREAM | END_HEADERS, 1, GET)).await);
    raw.next_of(Kind::Settings).await.unwrap();
    door.shutdown.cancel();
    assert_eq!(raw.farewell().await, Some(0));
    opened.notify_one();
    let answer = raw.next_of(Kind::Data).await.unwrap();
    assert_eq!((answer.stream, &*answer.payload), (1, &b"finished"[..]));
}

#[tokio::test]
async fn unescaped_query_is_accepted_also_from_the_dynamic_table() {
    let door = open(Limits::default(), |request: Request| async { text(request.target) });
    let mut raw = Raw::open(&door).await;
    let long = format!("/?q=<{}>", "x".repeat(122));
    // `:path` enters the dynamic table; `:authority` does not.
    let literal = |length: &[u8], path: &[u8]| [&[0x44], length, path].concat();
    let paths = [
        (literal(&[11], b"/?f={\"a\":1}"), "/?f={\"a\":1}"),
        (literal(&[6], "/?q=\u{e9}".as_bytes()), "/?q=\u{e9}"),
        (literal(&[5], b"/?q=\xe9"), "/?q=%E9"),
        (literal(&[127, 1], long.as_bytes()), &long),
        (vec![0x80 | 65], "/?f={\"a\":1}"),
    ];
    for (stream, (path, expect)) in (1..).step_by(2).zip(paths) {
        let fields = [&[0x82, 0x86, 0x01, 1, b'a'], &path[..]].concat();
        assert!(raw.send(&frame(Kind::Headers, END_STREAM | END_HEADERS, stream, &fields)).await);
        assert_eq!(raw.next_of(Kind::Data).await.unwrap().payload, expect.as_bytes());
    }
}

/// The first response fills its stream's window, and is never read.
#[tokio::test]
async fn responses_end_in_the_order_of_their_priorities() {
    let door = open(Limits::default(), |_| async { text("x".repeat(500_000)) });
    let mut raw = Raw::open(&door).await;
    let window = |stream| frame(Kind::WindowUpdate, 0, stream, &10_000_000_u32.to_be_bytes());
    let mut sent = window(0);
    for (stream, priority) in [(1, "u=0"), (3, "u=5"), (5, "u=2"), (7, "u=6"), (9, "u=2")] {
        let fields = [GET, &field("priority", priority)].concat();
        sent.extend(frame(Kind::Headers, END_STREAM | END_HEADERS, stream, &fields));
        sent.extend(if stream == 1 { Vec::new() } else { window(stream) });
    }
    sent.extend(frame(Kind::PriorityUpdate, 0, 0, b"\0\0\0\x07u=1"));
    assert!(raw.send(&sent).await);
    let mut order = Vec::new();
    loop {
        let data = raw.next_of(Kind::Data).await.unwrap();
        order.push(data.stream);
        if data.stream == 3 && data.flags == END_STREAM {
            break;
        }
    }
    order.dedup();
    assert_eq!(order, [1, 7, 5, 9, 3]);
}

#[tokio::test]
async fn repeated_field_is_one_byte_but_no_cookie() {
    let door = open(Limits::default(), |_| async {
        let lines = [("date", "now"), ("x-policy", "a long text"), ("set-cookie", "a=1")];
        let line = |(name, value)| {
            (http::HeaderName::from_static(name), http::HeaderValue::from_static(value))
        };
        Response::new(StatusCode::NO_CONTENT, HeaderMap::from_iter(lines.map(line)), Body::Empty)
    });
    let mut raw = Raw::open(&door).await;
    raw.is_answered(1).await;
    raw.send(&frame(Kind::Headers, END_STREAM | END_HEADERS, 3, GET)).await;
    let head = raw.next_of(Kind::Headers).await.unwrap();
    assert_eq!(head.payload, b"\x89\xbf\xbe\x0f\x28\x03a=1");
}

#[tokio::test]
async fn cancelled_requests_of_a_stalled_viewer_leave_room_for_its_next_ones() {
    let answered = Arc::new(tokio::sync::Semaphore::new(0));
    let counted = Arc::clone(&answered);
    let door = open(Limits::default(), move |_| {
        counted.add_permits(1);
        let line = (http::header::LINK, "x".repeat(15_000).try_into().unwrap());
        std::future::ready(Response::new(StatusCode::OK, HeaderMap::from_iter([line]), Body::Empty))
    });
    let mut raw = Raw::open(&door).await;
    let streams = |round: u32| (200 * round + 1..200 * (round + 1)).step_by(2);
    for round in 0..6 {
        let request = |stream| frame(Kind::Headers, END_STREAM | END_HEADERS, stream, GET);
        raw.send(&Vec::from_iter(streams(round).flat_map(request))).await;
        timeout(LONG, answered.acquire_many(100)).await.unwrap().unwrap().forget();
        if round < 5 {
            let reset = |stream| frame(Kind::Reset, 0, stream, &[0, 0, 0, CANCEL]);
            raw.send(&Vec::from_iter(streams(round).flat_map(reset))).await;
        }
    }
    let mut left = 100;
    while left > 0 {
        let seen = raw.next().await.unwrap();
        if seen.stream > 1_000 {
            assert!(seen.kind == Kind::Headers as u8 && seen.payload.len() > 15_000);
            left -= 1;
        }
    }
}

/// As a gRPC client sends them while its origin pauses.
#[tokio::test]
async fn small_frames_that_fill_the_windows_of_unread_bodies_are_no_flood() {
    let gate = CancellationToken::new();
    let opened = gate.clone();
    let server = open(Limits::default(), move |request: Request| {
        let opened = opened.clone();
        async move {
            if request.method == Method::POST {
                opened.cancelled().await;
            }
            let pieces = request.body.into_stream().map(|piece| match piece.unwrap() {
                Chunk::Data(data) => data.to_vec(),
                Chunk::Trailers(_) => Vec::new(),
            });
            let expected = Vec::from_iter((0..12_000_u32).flat_map(|it| [it as u8; 5]));
            text((pieces.concat().await == expected).to_string())
        }
    });
    let mut raw = Raw::open(&server).await;
    // The window of the connection.
    raw.next_of(Kind::WindowUpdate).await.unwrap();
    let post = [&[0x83], &GET[1..]].concat();
    let mut bytes = Vec::new();
    for stream in [1, 3, 5, 7] {
        bytes.extend(frame(Kind::Headers, END_HEADERS, stream, &post));
        bytes.extend((0..12_000_u32).flat_map(|it| frame(Kind::Data, 0, stream, &[it as u8; 5])));
        bytes.extend(frame(Kind::Data, END_STREAM, stream, &[]));
    }
    assert!(raw.send(&bytes).await);
    raw.is_answered(9).await;
    gate.cancel();
    let mut whole = 0;
    while whole < 4 {
        let seen = raw.next_of(Kind::Data).await.unwrap();
        assert_eq!(seen.payload == b"true", seen.stream != 9);
        whole += usize::from(seen.stream != 9);
    }
}

/// CVE-2019-9518.
#[tokio::test]
async fn a_flood_of_empty_frames_ends_the_connection() {
    let server = open(Limits::default(), |request: Request| async move {
        request.body.into_stream().count().await;
        text("served")
    });
    let mut raw = Raw::open(&server).await;
    raw.send(&frame(Kind::Headers, END_HEADERS, 1, &[&[0x83], &GET[1..]].concat())).await;
    raw.send(&frame(Kind::Data, 0, 1, &[]).repeat(2_000)).await;
    let enhance_your_calm = 11;
    assert!(raw.farewell().await.is_none_or(|code| code == enhance_your_calm));
}
