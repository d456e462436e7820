//! Origins that are asked over HTTP/2: how their connections are shared, and what happens when they
//! refuse, leave or say nothing.

use h2::server::{Connection, SendResponse};
use h2::{Reason, RecvStream};
use model::Origin;
use model::origin::OriginHttpVersion;
use ports::{OriginAnswer, OriginError, Origins};
use tokio::sync::mpsc;

use super::*;
use crate::Outbound;

type Asked = (http::Request<RecvStream>, SendResponse<Bytes>);

/// An origin that answers each request with `play`, which gets the number of its connection.
async fn over_http2<F, A>(play: F) -> Stage
where
    F: Fn(usize, Asked) -> A + Clone + Send + Sync + 'static,
    A: Future<Output = ()> + Send + 'static,
{
    let mut stage = stage(move |at, stream| {
        let play = play.clone();
        async move {
            let mut connection: Connection<_, Bytes> = h2::server::handshake(stream).await.unwrap();
            while let Some(Ok(asked)) = connection.accept().await {
                tokio::spawn(play(at, asked));
            }
        }
    })
    .await;
    stage.origin = Origin {
        http_version: OriginHttpVersion::Http2,
        connections_max: 500,
        ..stage.origin.clone()
    };
    stage
}

async fn ask(outbound: &Outbound, stage: &Stage, body: Body) -> Result<OriginAnswer, OriginError> {
    let method = if matches!(body, Body::Empty) { Method::GET } else { Method::POST };
    timeout(LONG, outbound.fetch(&stage.origin, to_origin(method, "/a?b", body))).await.unwrap()
}

async fn content(answer: OriginAnswer) -> (String, Option<HeaderMap>, Option<BodyError>) {
    read_all(answer.body).await
}

fn say((_, mut respond): Asked, text: &'static str) {
    let mut stream = respond.send_response(http::Response::new(()), false).unwrap();
    stream.send_data(Bytes::from_static(text.as_bytes()), true).unwrap();
}

#[tokio::test]
async fn requests_and_trailers_travel_as_http2_wants_them() {
    let stage = over_http2(|_, (mut request, mut respond)| async move {
        let head = format!("{} {} {:?}", request.method(), request.uri(), request.headers());
        let body = request.body_mut();
        let data = body.data().await.unwrap().unwrap();
        let trailers = body.trailers().await.unwrap().unwrap();
        let mut stream = respond.send_response(http::Response::new(()), false).unwrap();
        let text = format!("{head} {data:?} {trailers:?}");
        stream.send_data(text.into(), false).unwrap();
        stream.send_trailers(trailers).unwrap();
    })
    .await;
    let mut parts = chunks(&["abc"]);
    let fields: HeaderMap =
        [("x-end".parse().unwrap(), "9".parse().unwrap())].into_iter().collect();
    parts.push(Ok(Chunk::Trailers(fields.clone())));
    let body = Body::Stream { stream: stream::iter(parts).boxed(), bytes: None };
    let came = ask(&Outbound::new(), &stage, body).await.unwrap();
    let (text, trailers, error) = content(came).await;
    let expect = "POST http://shop.example/a?b {\"te\": \"trailers\"} b\"abc\" {\"x-end\": \"9\"}";
    assert_eq!((text.as_str(), trailers, error), (expect, Some(fields), None));
}

#[tokio::test]
async fn requests_share_a_connection_as_long_as_there_is_room() {
    let gate = Arc::new(tokio::sync::Semaphore::new(0));
    let held = Arc::clone(&gate);
    let stage = over_http2(move |_, asked| {
        let held = Arc::clone(&held);
        async move {
            held.acquire().await.unwrap().forget();
            say(asked, "abc");
        }
    })
    .await;
    let outbound = Outbound::new();
    let asked = (0..250).map(|_| ask(&outbound, &stage, Body::Empty));
    let (came, ()) = futures_util::join!(futures_util::future::join_all(asked), async {
        while stage.connections.load(SeqCst) < 3 {
            tokio::task::yield_now().await;
        }
        gate.add_permits(251);
    });
    for answer in came {
        assert_eq!(content(answer.unwrap()).await.0, "abc");
    }
    content(ask(&outbound, &stage, Body::Empty).await.unwrap()).await;
    assert_eq!(stage.connections.load(SeqCst), 3);
}

#[tokio::test]
async fn what_an_origin_did_not_process_is_asked_again_if_that_is_harmless() {
    for reason in [Reason::REFUSED_STREAM, Reason::INTERNAL_ERROR] {
        let count = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&count);
        let stage = over_http2(move |_, mut asked: Asked| {
            let at = counted.fetch_add(1, SeqCst);
            async move { if at == 0 { asked.1.send_reset(reason) } else { say(asked, "abc") } }
        })
        .await;
        let (outbound, is_refused) = (Outbound::new(), reason == Reason::REFUSED_STREAM);
        let came = ask(&outbound, &stage, Body::Empty).await;
        assert_eq!((came.is_ok(), count.load(SeqCst)), (is_refused, 1 + usize::from(is_refused)));
        count.store(0, SeqCst);
        let upload = Body::from_bytes(Bytes::from_static(b"abc"));
        let said = ask(&outbound, &stage, upload).await.err().unwrap().to_string();
        assert!(said.contains("ended the request without an answer"), "{said}");
        assert_eq!(count.load(SeqCst), 1);
    }
}

#[tokio::test]
async fn an_origin_that_says_goodbye_is_asked_on_a_new_connection() {
    let stage = stage(|at, stream| async move {
        let mut connection = h2::server::handshake(stream).await.unwrap();
        while let Some(Ok(asked)) = connection.accept().await {
            say(asked, "abc");
            if at == 0 {
                connection.graceful_shutdown();
            }
        }
    })
    .await;
    let mut stage = stage;
    stage.origin.http_version = OriginHttpVersion::Http2;
    let outbound = Outbound::new();
    for _ in 0..5 {
        assert_eq!(content(ask(&outbound, &stage, Body::Empty).await.unwrap()).await.0, "abc");
    }
    assert_eq!(stage.connections.load(SeqCst), 2);
}

#[tokio::test]
async fn a_connection_that_no_longer_answers_gets_no_further_requests() {
    let stage = over_http2(|at, asked| async move {
        match at {
            0 => drop((asked, std::future::pending::<()>().await)),
            _ => say(asked, "abc"),
        }
    })
    .await;
    let outbound = Outbound::new();
    let said = ask(&outbound, &stage, Body::Empty).await.err().unwrap();
    assert!(matches!(said, OriginError::TimedOut(_)), "{said}");
    assert_eq!(content(ask(&outbound, &stage, Body::Empty).await.unwrap()).await.0, "abc");
}

/// As gRPC does: each side answers what the other has just said.
#[tokio::test]
async fn both_sides_may_speak_in_turn() {
    let stage = over_http2(|_, (mut request, mut respond)| async move {
        let mut stream = respond.send_response(http::Response::new(()), false).unwrap();
        while let Some(Ok(data)) = request.body_mut().data().await {
            stream.send_data(data, false).unwrap();
        }
        stream.send_data(Bytes::new(), true).unwrap();
    })
    .await;
    let (say, said) = mpsc::unbounded_channel::<&'static str>();
    let sent = stream::unfold(said, |mut said| async move {
        let text = said.recv().await?;
        Some((Ok(Chunk::Data(Bytes::from_static(text.as_bytes()))), said))
    });
    let body = Body::Stream { stream: sent.boxed(), bytes: None };
    let mut came = ask(&Outbound::new(), &stage, body).await.unwrap().body.into_stream();
    for text in ["one", "two", "three"] {
        say.send(text).unwrap();
        let heard = timeout(LONG, came.next()).await.unwrap().unwrap().unwrap();
        assert!(matches!(heard, Chunk::Data(data) if data == text));
    }
    drop(say);
    assert!(timeout(LONG, came.next()).await.unwrap().is_none());
}

#[tokio::test]
async fn an_upload_that_breaks_off_resets_its_stream() {
    let (tell, mut told) = mpsc::unbounded_channel();
    let stage = over_http2(move |_, (mut request, respond)| {
        let tell = tell.clone();
        async move {
            let body = request.body_mut();
            while let Some(data) = body.data().await {
                if let Err(error) = data {
                    tell.send(error.reason()).unwrap();
                    break;
                }
            }
            drop(respond);
        }
    })
    .await;
    let body = Body::Stream { stream: broken_stream(&["abc"]), bytes: None };
    let said = ask(&Outbound::new(), &stage, body).await.err().unwrap();
    assert!(matches!(&said, OriginError::Unsent(why) if why.contains("on purpose")), "{said}");
    assert_eq!(told.recv().await.unwrap(), Some(Reason::CANCEL));
}

/// Responses that nobody reads fill only their own windows.
#[tokio::test]
async fn slow_readers_do_not_block_others_on_the_connection() {
    let stage = over_http2(|_, (request, mut respond)| async move {
        if request.headers().contains_key("x-small") {
            return say((request, respond), "abc");
        }
        let mut stream = respond.send_response(http::Response::new(()), false).unwrap();
        loop {
            stream.reserve_capacity(16 * 1024);
            let room = std::future::poll_fn(|cx| stream.poll_capacity(cx)).await;
            let Some(Ok(room)) = room else { return };
            stream.send_data(Bytes::from(vec![7; room]), false).unwrap();
        }
    })
    .await;
    let outbound = Outbound::new();
    let mut unread = Vec::new();
    for _ in 0..99 {
        unread.push(ask(&outbound, &stage, Body::Empty).await.unwrap());
    }
    let mut small = to_origin(Method::GET, "/", Body::Empty);
    small.headers.edit().insert("x-small", "1".parse().unwrap());
    let came = timeout(LONG, outbound.fetch(&stage.origin, small)).await.unwrap().unwrap();
    assert_eq!(content(came).await.0, "abc");
    assert_eq!(stage.connections.load(SeqCst), 1);
}

#[tokio::test]
async fn target_is_escaped_only_if_h2_cannot_send_it() {
    let stage = over_http2(|_, (request, mut respond)| async move {
        let target = request.uri().path_and_query().unwrap().to_string();
        let mut stream = respond.send_response(http::Response::new(()), false).unwrap();
        stream.send_data(target.into(), true).unwrap();
    })
    .await;
    for (target, expect) in [("/?q=\u{e9}", "/?q=\u{e9}"), ("/?q=\"a\"", "/?q=%22a%22")] {
        let request = to_origin(Method::GET, target, Body::Empty);
        let outbound = Outbound::new();
        let came = outbound.fetch(&stage.origin, request).await.unwrap();
        assert_eq!(content(came).await.0, expect);
    }
}

#[tokio::test]
async fn response_head_at_the_limit_is_taken_and_a_larger_one_is_named() {
    let max = model::limits::origins::RESPONSE_HEADER_BYTES_MAX;
    for (bytes, fits) in [(max, true), (max + 1, false), (40 * max, false)] {
        let stage = over_http2(move |_, (_, mut respond)| async move {
            let head = http::Response::builder().header("x", "x".repeat(bytes - 1));
            respond.send_response(head.body(()).unwrap(), true).unwrap();
        })
        .await;
        let stage = with_long_timeouts(stage);
        let error = ask(&Outbound::new(), &stage, Body::Empty).await.err();
        assert_eq!(error.is_none(), fits, "{bytes} bytes: {error:?}");
        assert!(matches!(error, None | Some(OriginError::LargeHead(_))), "{error:?}");
    }
}

#[tokio::test]
async fn small_and_empty_frames_of_unread_responses_are_no_flood() {
    const MESSAGES: usize = 12_000;
    let (sent, mut all_sent) = mpsc::unbounded_channel();
    let stage = over_http2(move |_, (_, mut respond)| {
        let sent = sent.clone();
        async move {
            let mut stream = respond.send_response(http::Response::new(()), false).unwrap();
            for number in 0..MESSAGES {
                stream.send_data(Bytes::from_static(b"12345"), false).unwrap();
                if number % 100 == 0 {
                    tokio::task::yield_now().await;
                }
            }
            stream.send_data(Bytes::new(), false).unwrap();
            stream.send_data(Bytes::new(), true).unwrap();
            sent.send(()).unwrap();
        }
    })
    .await;
    let outbound = Outbound::new();
    let mut unread = Vec::new();
    for _ in 0..8 {
        unread.push(ask(&outbound, &stage, Body::Empty).await.unwrap());
        all_sent.recv().await.unwrap();
    }
    for answer in unread {
        assert_eq!(content(answer).await, ("12345".repeat(MESSAGES), None, None));
    }
    assert_eq!(stage.connections.load(SeqCst), 1);
}
