//! Our client beside hyper's, on generated responses that arrive in random pieces. Set `SEED=n` for
//! other responses.

use http::Version;
use http::header::{CONTENT_LENGTH, TRANSFER_ENCODING};
use http_body::Body as _;
use http_body_util::{BodyExt, Empty};
use http_core::framing::{self, Length};
use http_core::scan::Scan;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use ports::Origins;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::*;
use crate::Outbound;

const CASES: usize = 3000;

const STARTS: &[&str] = &[
    "HTTP/1.1 200 OK",
    "HTTP/1.1 200",
    "HTTP/1.1 404 Nicht gefunden \u{e9}",
    "HTTP/1.1 999 ",
    "HTTP/1.0 200 OK",
    "\r\nHTTP/1.1 206 Partial Content",
    "HTTP/1.1 204 No Content",
    "HTTP/1.1 304 Not Modified",
];
const INTERIMS: &[&str] =
    &["HTTP/1.1 100 Continue\r\n\r\n", "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n"];
const FIELDS: &[&str] = &[
    "Server: a",
    "x-empty:",
    "X-Padded \t: \t b c \t",
    "X-Text: \u{e9}:\"",
    "Set-Cookie: a=1",
    "set-cookie: b=2",
    "Connection: close",
    "Connection: keep-alive",
];
const RISKY_FIELDS: &[&str] = &[
    "Content-Length: 3",
    "Content-Length: 3, 3",
    "Content-Length: +3",
    "Content-Length : 3",
    "Transfer-Encoding: chunked",
    "Transfer-Encoding : chunked",
    "Transfer-Encoding: gzip, chunked",
    "Transfer-Encoding: identity",
    " folded",
    "A: b\nC: d",
    "A\"b: c",
];
const AFTER_SIZES: &[&str] = &["", "", "", " ", "\t ", ";a", " ; a=\"b;c\"", ";", ";\"\0"];
const TRAILERS: &[&str] = &["", "", "X-End: 9\r\n", "A: 1\r\nA:2 \r\nContent-Length: 1\r\n"];

/// What a client made of a response.
#[derive(Debug, Default, PartialEq)]
struct Reading {
    interims: Vec<(StatusCode, HeaderMap)>,
    head: Option<(StatusCode, HeaderMap, Option<u64>)>,
    /// The content and the trailers, if the body is complete.
    body: Option<(Vec<u8>, HeaderMap)>,
}

#[tokio::test]
async fn hyper_reads_the_same_wherever_we_accept_a_response() {
    let seed = std::env::var("SEED").map_or(1, |seed| seed.parse().unwrap());
    let mut rng = SmallRng::seed_from_u64(seed);
    let script = Arc::new(Mutex::new(Vec::new()));
    let stage = scripted(Arc::clone(&script)).await;
    let outbound = Outbound::new();
    let mut complete = 0;
    for case in 0..CASES {
        let method = if rng.random_ratio(1, 10) { Method::HEAD } else { Method::GET };
        let mut response = generate(&mut rng);
        let is_mutated = rng.random_ratio(1, 2);
        if is_mutated {
            mutate(&mut response, &mut rng);
        }
        let shown = format!("SEED={seed}, case {case}: {method} {}", response.escape_ascii());
        *script.lock() = split(&response, &mut rng);
        let ours = read_ours(&outbound, &stage, method.clone()).await;
        if !has_strict_heads(&response) {
            assert_eq!(ours.head, None, "{shown}");
            continue;
        }
        let theirs = read_hypers(&response, method).await;
        assert_eq!((&ours.interims, &ours.head), (&theirs.interims, &theirs.head), "{shown}");
        // hyper lets a bare LF end the trailers.
        if ours.body.is_some() || !is_mutated {
            assert_eq!(ours.body, theirs.body, "{shown}");
        }
        complete += usize::from(ours.body.is_some());
    }
    assert!((CASES / 4..CASES * 3 / 4).contains(&complete), "SEED={seed}: {complete} complete");
}

fn pick(rng: &mut SmallRng, choices: &[&'static str]) -> &'static str {
    choices[rng.random_range(0..choices.len())]
}

fn generate(rng: &mut SmallRng) -> Vec<u8> {
    let mut text = String::new();
    while rng.random_ratio(1, 6) {
        text += pick(rng, INTERIMS);
    }
    text += pick(rng, STARTS);
    for _ in 0..rng.random_range(0..4) {
        let fields = if rng.random_ratio(1, 10) { RISKY_FIELDS } else { FIELDS };
        text += "\r\n";
        text += pick(rng, fields);
    }
    let content = |rng: &mut SmallRng| "ab\r\n0".repeat(rng.random_range(1..6));
    match rng.random_range(0..4) {
        0 => text += &format!("\r\n\r\n{}", content(rng)),
        1 => {
            let content = content(rng);
            text += &format!("\r\nContent-Length: {}\r\n\r\n{content}", content.len());
        }
        _ => {
            text += "\r\nTransfer-Encoding: Chunked\r\n\r\n";
            for _ in 0..rng.random_range(0..12) {
                let content = content(rng);
                let width = rng.random_range(0..20);
                let after = pick(rng, AFTER_SIZES);
                text += &format!("{:0width$x}{after}\r\n{content}\r\n", content.len());
            }
            text += &format!("0{}\r\n{}\r\n", pick(rng, AFTER_SIZES), pick(rng, TRAILERS));
        }
    }
    text.into_bytes()
}

fn mutate(response: &mut Vec<u8>, rng: &mut SmallRng) {
    const SPECIAL: &[u8] = b"\r\n \t:;,0f\0\x7f";
    let at = rng.random_range(0..response.len());
    let byte = match rng.random() {
        true => SPECIAL[rng.random_range(0..SPECIAL.len())],
        false => rng.random(),
    };
    match rng.random_range(0..4) {
        0 => response.insert(at, byte),
        1 => response[at] = byte,
        2 => response.truncate(at),
        _ => _ = response.remove(at),
    }
}

fn split(mut response: &[u8], rng: &mut SmallRng) -> Vec<Vec<u8>> {
    let longest = [4, 30, 1000][rng.random_range(0..3)];
    let mut pieces = Vec::new();
    while !response.is_empty() {
        let (piece, rest) = response.split_at(rng.random_range(1..=longest).min(response.len()));
        pieces.push(piece.to_vec());
        response = rest;
    }
    pieces
}

/// An origin that answers with the pieces in `script`, and closes.
async fn scripted(script: Arc<Mutex<Vec<Vec<u8>>>>) -> Stage {
    let mut stage = stage(move |_, mut stream| {
        let pieces = std::mem::take(&mut *script.lock());
        async move {
            stream.set_nodelay(true).unwrap();
            read_until(&mut stream, "\r\n\r\n").await;
            for piece in pieces {
                if stream.write_all(&piece).await.is_err() {
                    return;
                }
                // Lets the client read this piece alone.
                tokio::task::yield_now().await;
                tokio::task::yield_now().await;
            }
        }
    })
    .await;
    stage.origin.keepalive_timeout_seconds = 0;
    with_long_timeouts(stage)
}

async fn read_ours(outbound: &Outbound, stage: &Stage, method: Method) -> Reading {
    let interims = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&interims);
    let mut request = to_origin(method, "/", Body::Empty);
    request.interim = Some(Arc::new(move |status, headers| seen.lock().push((status, headers))));
    let answer = outbound.fetch(&stage.origin, request).await;
    let mut reading = Reading { interims: interims.lock().clone(), ..Reading::default() };
    let Ok(answer) = answer else { return reading };
    reading.head = Some((answer.status, answer.headers, answer.body.bytes()));
    let mut body = answer.body.into_stream();
    let mut content = Vec::new();
    let mut trailers = HeaderMap::new();
    while let Some(chunk) = body.next().await {
        match chunk {
            Ok(Chunk::Data(data)) => content.extend_from_slice(&data),
            Ok(Chunk::Trailers(fields)) => trailers = fields,
            Err(_) => return reading,
        }
    }
    Reading { body: Some((content, trailers)), ..reading }
}

async fn read_hypers(response: &[u8], method: Method) -> Reading {
    let (near, mut far) = tokio::io::duplex(64 * 1024);
    let response = response.to_vec();
    tokio::spawn(async move {
        read_until(&mut far, "\r\n\r\n").await;
        far.write_all(&response).await.unwrap();
    });
    let mut builder = hyper::client::conn::http1::Builder::new();
    builder.allow_spaces_after_header_name_in_responses(true);
    let (mut sender, connection) = builder.handshake(TokioIo::new(near)).await.unwrap();
    tokio::spawn(connection);
    let interims = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&interims);
    let mut request = http::Request::builder().method(method).body(Empty::<Bytes>::new()).unwrap();
    hyper::ext::on_informational(&mut request, move |head| {
        seen.lock().push((head.status(), head.headers().clone()));
    });
    let response = sender.send_request(request).await;
    let mut reading = Reading { interims: interims.lock().clone(), ..Reading::default() };
    let Ok((head, body)) = response.map(http::Response::into_parts) else { return reading };
    reading.head = Some((head.status, head.headers, body.size_hint().exact()));
    reading.body = body.collect().await.ok().map(|body| {
        let trailers = body.trailers().cloned().unwrap_or_default();
        (body.to_bytes().to_vec(), trailers)
    });
    reading
}

/// Whether the heads up to a final one are complete and unambiguous, which hyper does not demand.
/// It checks field lines without the client's parser.
fn has_strict_heads(response: &[u8]) -> bool {
    let Ok(Some(range)) = Scan::response().advance(response) else { return false };
    let mut lines = response[range.start..range.end].split(|byte| *byte == b'\n');
    let start = lines.next().unwrap();
    let mut framing = HeaderMap::new();
    for line in lines.filter_map(|line| line.strip_suffix(b"\r")).filter(|line| !line.is_empty()) {
        let Some(colon) = line.iter().position(|byte| *byte == b':') else { return false };
        let given = &line[..colon];
        let value = &line[colon + 1..];
        let blanks = given.iter().rev().take_while(|byte| b" \t".contains(byte)).count();
        let name = &given[..colon - blanks];
        let is_token =
            |byte: &u8| byte.is_ascii_alphanumeric() || b"-_!#$%&'*+.^`|~".contains(byte);
        let is_control = |byte: &u8| byte.is_ascii_control() && *byte != b'\t';
        if name.is_empty() || !name.iter().all(is_token) || value.iter().any(is_control) {
            return false;
        }
        for known in [CONTENT_LENGTH, TRANSFER_ENCODING] {
            if name.eq_ignore_ascii_case(known.as_ref()) {
                if blanks > 0 {
                    return false;
                }
                framing.append(known, value.trim_ascii().try_into().unwrap());
            }
        }
    }
    let version = if start.starts_with(b"HTTP/1.0") { Version::HTTP_10 } else { Version::HTTP_11 };
    match (&start[9..12], framing::length(&framing, version)) {
        (b"101", _) | (_, Err(_)) => false,
        ([b'1', ..], Ok(length)) => {
            length == Length::Unsaid && has_strict_heads(&response[range.end..])
        }
        (_, Ok(_)) => true,
    }
}
