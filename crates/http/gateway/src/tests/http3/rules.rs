//! What breaks the protocol, and what it costs.

use super::*;

/// RFC 9114 §4.1.2.
#[tokio::test]
async fn a_malformed_request_resets_its_stream_and_no_other() {
    let front = served();
    let caller = Caller::connect(&front).await;
    let message = Code::MessageError;
    for (what, request, expect) in [
        ("two methods", head("GET", "/", &[(":method", "GET")]), message),
        ("a late pseudo-field", head("GET", "/", &[("a", "b"), (":path", "/")]), message),
        ("upper case", head("GET", "/", &[("A", "b")]), message),
        ("a connection field", head("GET", "/", &[("connection", "close")]), message),
        ("no path", fields([(":method", "GET"), (":scheme", "https")]), message),
        ("nothing", Vec::new(), Code::RequestIncomplete),
        ("an unknown frame only", vec![0x21, 1, 9], Code::RequestIncomplete),
    ] {
        check(caller.ask(&request).await, expect, what);
    }
    assert_eq!(caller.ask(&get("/")).await.unwrap().text(), "served");
}

#[tokio::test]
async fn a_body_must_be_as_long_as_announced() {
    let front = open_front(Limits::default(), |request: Request| async move {
        text(format!("{:?}", read_all(request.body).await.0))
    });
    let caller = Caller::connect(&front).await;
    let post = |length: &str, body: &[u8]| {
        [head("POST", "/", &[("content-length", length)]), body.to_vec()].concat()
    };
    for (length, body) in [("3", &b""[..]), ("3", b"ab"), ("3", b"abcd"), ("0", b"a")] {
        let body = if body.is_empty() { Vec::new() } else { data(body) };
        check(caller.ask(&post(length, &body)).await, Code::MessageError, (length, body));
    }
    for (length, body) in [("3", data(b"abc")), ("0", Vec::new()), ("0", data(b""))] {
        assert_eq!(caller.ask(&post(length, &body)).await.unwrap().status(), "200");
    }
}

#[tokio::test]
async fn unwelcome_requests_get_an_answer_over_http3_too() {
    let front = served();
    let caller = Caller::connect(&front).await;
    let (long, large) = ("/".repeat(8 * 1024 + 1), "x".repeat(32 * 1024));
    for (request, expect) in [
        (head("GET", "/", &[("host", "b")]), "400"),
        (head("GET", "/", &[("host", "A")]), "200"),
        (head("GET", &long, &[]), "414"),
        (head("GET", "/", &[("x", &large)]), "431"),
        (head("CONNECT", "/", &[]), "405"),
        (head("PUT", "/", &[("expect", "tea")]), "417"),
    ] {
        assert_eq!(caller.ask(&request).await.unwrap().status(), expect);
    }
    // The head of a frame that is too long is enough, and the rest is not wanted.
    let (mut stream, answer) = caller.begin(&[0x1, 0x80, 0xff, 0xff, 0xff]).await;
    assert_eq!(read(answer).await.unwrap().status(), "431");
    let stopped = timeout(LONG, stream.stopped()).await.unwrap().unwrap();
    assert_eq!(stopped, Some(code(Code::NoError)));
    assert!(stream.write_all(b"more").await.is_err());
}

/// RFC 9114 §7, RFC 9204 §2.2.
#[tokio::test]
async fn a_broken_rule_of_a_request_stream_ends_the_connection() {
    let front = open_front(Limits::default(), |request: Request| async move {
        text(read_all(request.body).await.0)
    });
    for (what, bytes, expect) in [
        ("data first", data(b"a"), Code::FrameUnexpected),
        ("settings", vec![0x4, 0], Code::FrameUnexpected),
        ("a frame of HTTP/2", vec![0x6, 0], Code::FrameUnexpected),
        ("half a frame", vec![0x1, 9, 0], Code::FrameError),
        ("a dynamic table", vec![0x1, 3, 1, 0, 0x80], Code::DecompressionFailed),
        ("no static entry", vec![0x1, 4, 0, 0, 0xff, 99], Code::DecompressionFailed),
        (
            "a third section",
            [get("/"), fields([("a", "b")]), fields([("a", "b")])].concat(),
            Code::FrameUnexpected,
        ),
    ] {
        let caller = Caller::connect(&front).await;
        let (mut stream, _answer) = caller.begin(&bytes).await;
        let _ = stream.finish();
        assert_eq!(caller.farewell().await, code(expect), "{what}");
    }
}

/// RFC 9114 §6.2 and §7.2.4, RFC 9204 §4.2.
#[tokio::test]
async fn a_broken_rule_of_a_control_stream_ends_the_connection() {
    let front = served();
    for (what, bytes, expect) in [
        ("no settings", &[0x0, 0x7, 1, 0][..], Code::MissingSettings),
        ("settings of HTTP/2", &[0x0, 0x4, 2, 0x4, 1], Code::SettingsError),
        ("settings twice", &[0x0, 0x4, 0, 0x4, 0], Code::FrameUnexpected),
        ("data", &[0x0, 0x4, 0, 0x0, 0], Code::FrameUnexpected),
        ("a push", &[0x1, 0], Code::StreamCreationError),
        ("an insertion", &[0x2, 0xc0, 1, b'a'], Code::EncoderStreamError),
        ("an acknowledgement", &[0x3, 0x80], Code::DecoderStreamError),
    ] {
        let caller = Caller::say(&front, bytes).await;
        assert_eq!(caller.farewell().await, code(expect), "{what}");
    }
    let mut caller = Caller::connect(&front).await;
    caller.control.finish().unwrap();
    assert_eq!(caller.farewell().await, code(Code::ClosedCriticalStream));
    let caller = Caller::connect(&front).await;
    let mut second = caller.quic.open_uni().await.unwrap();
    second.write_all(&[0x0]).await.unwrap();
    assert_eq!(caller.farewell().await, code(Code::StreamCreationError));
}

/// RFC 9114 §9: what is unknown is ignored.
#[tokio::test]
async fn unknown_frames_and_streams_are_ignored() {
    let front = served();
    let mut caller = Caller::connect(&front).await;
    caller.control.write_all(&[0x21, 2, 1, 1, 0x7, 1, 0]).await.unwrap();
    for _ in 0..20 {
        let mut unknown = caller.quic.open_uni().await.unwrap();
        let _ = unknown.write_all(&[0x21, 1, 2, 3]).await;
        let stopped = timeout(LONG, unknown.stopped()).await.unwrap().unwrap();
        assert_eq!(stopped, Some(code(Code::StreamCreationError)));
    }
    let unknown = [0x40, 0x21, 1, 9];
    let request = [&unknown[..], &get("/"), &unknown].concat();
    assert_eq!(caller.ask(&request).await.unwrap().text(), "served");
}

#[tokio::test]
async fn upload_that_is_answered_early_is_read_to_its_end() {
    let front = open_front(Limits::default(), |_: Request| async { text("early") });
    let caller = Caller::connect(&front).await;
    let piece = data(&[0; 64 * 1024]);
    let (mut stream, answer) = caller.begin(&[head("PUT", "/", &[]), piece.clone()].concat()).await;
    assert_eq!(read(answer).await.unwrap().status(), "200");
    for _ in 0..64 {
        timeout(LONG, stream.write_all(&piece)).await.unwrap().unwrap();
    }
    stream.finish().unwrap();
    assert_eq!(timeout(LONG, stream.stopped()).await.unwrap().unwrap(), None);
}
