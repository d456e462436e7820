//! HTTP/1.1 in both directions at once, and the state in which an exchange leaves its connection.

use ports::{OriginAnswer, OriginError, Origins};
use tokio::sync::{Notify, mpsc};

use super::*;
use crate::Outbound;

const CHUNKED: &str = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
const THREE: &str = "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nabc";

/// A chunked body, which ends when its sender is dropped.
fn piped() -> (mpsc::Sender<Result<Chunk, BodyError>>, Body) {
    let (sender, mut receiver) = mpsc::channel(4);
    let stream = stream::poll_fn(move |cx| receiver.poll_recv(cx)).boxed();
    (sender, Body::Stream { stream, bytes: None })
}

async fn post(outbound: &Outbound, stage: &Stage, body: Body) -> OriginAnswer {
    let request = to_origin(Method::POST, "/", body);
    timeout(LONG, outbound.fetch(&stage.origin, request)).await.unwrap().unwrap()
}

async fn content(answer: OriginAnswer) -> (String, Option<BodyError>) {
    let (content, _, error) = read_all(answer.body).await;
    (content, error)
}

#[tokio::test]
async fn upload_and_response_take_turns_and_the_connection_is_kept() {
    let stage = stage(|_, mut stream| async move {
        read_until(&mut stream, "\r\n\r\n").await;
        stream.write_all(CHUNKED.as_bytes()).await.unwrap();
        for end in ["ping\r\n", "pong\r\n", "0\r\n\r\n"] {
            let chunk = read_until(&mut stream, end).await;
            stream.write_all(chunk.as_bytes()).await.unwrap();
        }
        repeat(stream, THREE).await;
    })
    .await;
    let outbound = Outbound::new();
    let (upload, body) = piped();
    let mut answer = post(&outbound, &stage, body).await.body.into_stream();
    for word in ["ping", "pong"] {
        upload.send(Ok(Chunk::Data(Bytes::new()))).await.unwrap();
        upload.send(Ok(Chunk::Data(word.into()))).await.unwrap();
        assert!(matches!(answer.next().await, Some(Ok(Chunk::Data(data))) if data == word));
    }
    drop(upload);
    assert!(answer.next().await.is_none());
    assert_eq!(content(post(&outbound, &stage, Body::Empty).await).await.0, "abc");
    assert_eq!(stage.connections.load(SeqCst), 1);
}

#[tokio::test]
async fn large_upload_arrives_intact_while_nobody_reads_the_response() {
    let sizes = [1, 8 * 1024, 8 * 1024 + 1, 3, 2_000_000, 70_000, 5];
    let pieces =
        sizes.map(|size| (b'a'..=b'w').cycle().take(size).map(char::from).collect::<String>());
    let chunks = pieces.iter().map(|piece| format!("{:X}\r\n{piece}\r\n", piece.len()));
    let expect = chunks.collect::<Vec<_>>().concat() + "0\r\n\r\n";
    let bytes = expect.len();
    let (tell, mut told) = mpsc::unbounded_channel();
    let stage = stage(move |_, mut stream| {
        let tell = tell.clone();
        async move {
            read_until(&mut stream, "\r\n\r\n").await;
            stream.write_all(CHUNKED.as_bytes()).await.unwrap();
            let mut received = vec![0; bytes];
            stream.read_exact(&mut received).await.unwrap();
            tell.send(received).unwrap();
        }
    })
    .await;
    let (upload, body) = piped();
    let _unread = post(&Outbound::new(), &stage, body).await;
    for piece in pieces {
        timeout(LONG, upload.send(Ok(Chunk::Data(piece.into())))).await.unwrap().unwrap();
    }
    drop(upload);
    assert!(timeout(LONG, told.recv()).await.unwrap().unwrap() == expect.as_bytes());
}

#[tokio::test]
async fn upload_that_fails_after_the_head_breaks_the_response_and_closes() {
    let (tell, mut told) = mpsc::unbounded_channel();
    let mut stage = stage(move |_, mut stream| {
        let tell = tell.clone();
        async move {
            read_until(&mut stream, "\r\n\r\n").await;
            stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
            tell.send((read_until(&mut stream, "never").await, stream)).unwrap();
        }
    })
    .await;
    stage.origin.response_timeout_seconds = 60;
    let (upload, body) = piped();
    let answer = post(&Outbound::new(), &stage, body).await;
    let failing = upload.send(Err(BodyError::Broken("on purpose".into())));
    let ((_, error), _) = tokio::join!(content(answer), failing);
    assert!(error.unwrap().to_string().contains("on purpose"));
    assert_eq!(told.recv().await.unwrap().0, "");
}

#[tokio::test]
async fn early_response_is_seen_although_the_origin_reads_an_endless_upload() {
    let stage = stage(|_, mut stream| async move {
        read_until(&mut stream, "\r\n\r\n").await;
        stream.write_all(THREE.as_bytes()).await.unwrap();
        let _ = tokio::io::copy(&mut stream, &mut tokio::io::sink()).await;
    })
    .await;
    let tiny = stream::repeat_with(|| Ok(Chunk::Data("a".into())));
    let body = Body::Stream { stream: tiny.boxed(), bytes: None };
    assert_eq!(content(post(&Outbound::new(), &stage, body).await).await, ("abc".into(), None));
}

#[tokio::test]
async fn body_that_came_with_its_head_frees_the_connection_unread() {
    for response in [THREE, format!("{CHUNKED}1\r\na\r\n2\r\nbc\r\n0\r\n\r\n").leak()] {
        let mut stage = stage(move |_, stream| repeat(stream, response)).await;
        stage.origin.connections_max = 1;
        let outbound = Outbound::new();
        let first = post(&outbound, &stage, Body::Empty).await;
        let second = post(&outbound, &stage, Body::Empty).await;
        assert_eq!(content(second).await, ("abc".into(), None));
        assert_eq!(content(first).await, ("abc".into(), None));
        assert_eq!(stage.connections.load(SeqCst), 1);
    }
}

#[tokio::test]
async fn bytes_behind_a_response_never_answer_the_next_request() {
    let forged = "HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\nforged";
    let stage = stage(move |_, stream| repeat(stream, format!("{THREE}{forged}").leak())).await;
    let outbound = Outbound::new();
    for _ in 0..2 {
        assert_eq!(content(post(&outbound, &stage, Body::Empty).await).await.0, "abc");
    }
    assert_eq!(stage.connections.load(SeqCst), 2);
}

#[tokio::test]
async fn idle_connection_with_stray_bytes_or_an_end_is_neither_used_nor_kept() {
    for (stray, is_asked_again) in [("x", true), ("", true), ("x", false), ("", false)] {
        let is_idle = Arc::new(Notify::new());
        let (tell, mut told) = mpsc::unbounded_channel();
        let idle = Arc::clone(&is_idle);
        let mut stage = stage(move |number, mut stream| {
            let idle = Arc::clone(&idle);
            let tell = tell.clone();
            async move {
                if number > 0 {
                    return repeat(stream, THREE).await;
                }
                read_until(&mut stream, "\r\n\r\n").await;
                stream.write_all(THREE.as_bytes()).await.unwrap();
                idle.notified().await;
                match stray {
                    "" => stream.shutdown().await.unwrap(),
                    stray => stream.write_all(stray.as_bytes()).await.unwrap(),
                }
                // Lets the runtime see the event on the client's socket.
                tokio::task::yield_now().await;
                tell.send(String::new()).unwrap();
                let _ = tell.send(read_until(&mut stream, "\r\n").await);
            }
        })
        .await;
        stage.origin.keepalive_timeout_seconds = 60;
        let outbound = Outbound::new();
        post(&outbound, &stage, Body::Empty).await;
        is_idle.notify_one();
        told.recv().await.unwrap();
        if is_asked_again {
            assert_eq!(content(post(&outbound, &stage, Body::Empty).await).await.0, "abc");
        }
        assert_eq!(told.recv().await.unwrap(), "", "{stray:?}");
    }
}

#[tokio::test]
async fn endless_interim_responses_run_out_of_time() {
    let stage = stage(|_, mut stream| async move {
        read_until(&mut stream, "\r\n\r\n").await;
        let interims = "HTTP/1.1 102 Processing\r\n\r\n".repeat(10);
        while stream.write_all(interims.as_bytes()).await.is_ok() {}
    })
    .await;
    let asked = Outbound::new().fetch(&stage.origin, to_origin(Method::GET, "/", Body::Empty));
    assert!(matches!(timeout(LONG, asked).await.unwrap(), Err(OriginError::TimedOut(_))));
}

#[tokio::test]
async fn target_that_could_end_its_line_is_not_sent() {
    let stage = stage(|_, stream| repeat(stream, THREE)).await;
    let outbound = Outbound::new();
    for target in ["", "a", "/a b", "/a\r\nx: y", "/\0"] {
        let asked = outbound.fetch(&stage.origin, to_origin(Method::GET, target, Body::Empty));
        assert!(matches!(asked.await, Err(OriginError::Unreachable(_))), "{target:?}");
    }
    assert_eq!(stage.connections.load(SeqCst), 0);
}
