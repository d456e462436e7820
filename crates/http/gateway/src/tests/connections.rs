use tokio::time::Instant;

use super::*;
use crate::GatewayError;

const SHORT: Duration = Duration::from_millis(400);

async fn hold(request: Request) -> Response {
    let _held = request;
    std::future::pending().await
}

#[tokio::test]
async fn a_port_in_use_is_named_with_what_to_do() {
    let first = Listener::bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let error = Listener::bind(first.local_addr()).unwrap_err();
    assert!(matches!(error, GatewayError::InUse { .. }));
    let sentence = error.to_string();
    assert!(sentence.contains(&first.local_addr().to_string()), "{sentence}");
    assert!(sentence.contains("choose another address"), "{sentence}");
    let elsewhere = Listener::bind("192.0.2.1:0".parse().unwrap()).unwrap_err();
    assert!(elsewhere.to_string().starts_with("cannot listen on 192.0.2.1:0"), "{elsewhere}");
}

#[tokio::test]
async fn a_connection_without_a_whole_head_is_cut() {
    let limits = Limits { head: SHORT, ..Limits::default() };
    let door = open(limits, |_| async { text("served") });
    for beginning in ["", "P", "PRI * HTTP/2.0\r", "GET / HTTP/1.1\r\nHost: a\r\n"] {
        let begun = Instant::now();
        let answer = say(door.address, beginning).await;
        // RFC 9110 §15.5.9: a viewer that has begun a request gets the reason.
        assert_eq!(status(&answer), if beginning.is_empty() { 0 } else { 408 }, "{beginning:?}");
        assert!(begun.elapsed() >= SHORT && begun.elapsed() < LONG / 2, "{beginning:?}");
    }
    // A later head has the same time limit, from its first byte.
    let mut viewer = dial(door.address, "GET / HTTP/1.1\r\nHost: a\r\n\r\n").await;
    assert!(read_until(&mut viewer, "served").await.starts_with("HTTP/1.1 200"));
    tokio::time::sleep(SHORT * 2).await;
    viewer.write_all(b"GET / HTTP/1.1\r\n").await.unwrap();
    tokio::time::sleep(SHORT / 4).await;
    viewer.write_all(b"Host: a\r\n\r\n").await.unwrap();
    assert!(read_until(&mut viewer, "served").await.starts_with("HTTP/1.1 200"));
    viewer.write_all(b"GET").await.unwrap();
    assert_eq!(status(&rest(&mut viewer).await.0), 408);
}

#[tokio::test]
async fn connection_that_waits_for_a_response_is_closed_for_a_new_one() {
    let (entered, mut is_waiting) = tokio::sync::mpsc::channel(1);
    let door = open(Limits { connections: 1, ..Limits::default() }, move |request: Request| {
        let entered = entered.clone();
        async move {
            if request.host == "well" {
                return text("served");
            }
            entered.send(()).await.unwrap();
            hold(request).await
        }
    });
    let mut hung = dial(door.address, "GET / HTTP/1.1\r\nHost: hung\r\n\r\n").await;
    is_waiting.recv().await.unwrap();
    let mut viewer = dial(door.address, "GET / HTTP/1.1\r\nHost: well\r\n\r\n").await;
    assert!(read_until(&mut viewer, "served").await.starts_with("HTTP/1.1 200"));
    assert_eq!(rest(&mut hung).await.0, "");
}

#[tokio::test]
async fn an_idle_connection_is_closed_and_a_waiting_one_is_not() {
    let limits = Limits { head: SHORT, idle: SHORT, stall: SHORT, ..Limits::default() };
    let door = open(limits, |request: Request| async move {
        if request.target == "/slow" {
            tokio::time::sleep(SHORT * 4).await;
        }
        text("served")
    });
    let mut viewer = dial(door.address, "GET /slow HTTP/1.1\r\nHost: a\r\n\r\n").await;
    assert!(read_until(&mut viewer, "served").await.starts_with("HTTP/1.1 200"));
    let begun = Instant::now();
    let (more, end) = rest(&mut viewer).await;
    assert_eq!((more.as_str(), end.unwrap()), ("", 0));
    assert!(begun.elapsed() < LONG / 2, "{:?}", begun.elapsed());
}

#[tokio::test]
async fn a_viewer_that_stops_reading_is_cut() {
    struct Gone(CancellationToken);
    impl Drop for Gone {
        fn drop(&mut self) {
            self.0.cancel();
        }
    }
    let limits = Limits { head: SHORT, stall: SHORT, ..Limits::default() };
    let (taken, gone) = (Arc::new(AtomicUsize::new(0)), CancellationToken::new());
    let noticed = gone.clone();
    let door = open(limits, move |_| {
        let gone = Gone(noticed.clone());
        let stream = endless(&taken).inspect(move |_| assert!(!gone.0.is_cancelled())).boxed();
        async move { ok(Body::Stream { stream, bytes: None }) }
    });
    let _viewer = dial(door.address, "GET / HTTP/1.1\r\nHost: a\r\n\r\n").await;
    timeout(LONG, gone.cancelled()).await.unwrap();
}

#[tokio::test]
async fn a_viewer_that_stops_sending_gets_an_error() {
    let limits = Limits { stall: SHORT, ..Limits::default() };
    let (tell, mut told) = tokio::sync::mpsc::unbounded_channel();
    let door = open(limits, move |request: Request| {
        let tell = tell.clone();
        async move {
            // Like a fetch to an origin, the reader outlives the request.
            tokio::spawn(async move { tell.send(read_all(request.body).await.2) });
            std::future::pending().await
        }
    });
    let head = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9999\r\n\r\nabc";
    let answer = say(door.address, head).await;
    assert_eq!(status(&answer), 408);
    let error = timeout(LONG, told.recv()).await.unwrap().unwrap().unwrap().to_string();
    assert!(error.contains("too little for too long"), "{error}");
}

/// A byte now and then does not count as progress (slowloris).
#[tokio::test]
async fn a_viewer_that_trickles_is_cut() {
    let limits = Limits { stall: SHORT, ..Limits::default() };
    let door = open(limits, |request: Request| async move {
        read_all(request.body).await;
        text("read")
    });
    let head = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9999\r\n\r\n";
    let viewer = dial(door.address, head).await;
    let (mut reading, mut writing) = viewer.into_split();
    let trickle = tokio::spawn(async move {
        while writing.write_all(b"x").await.is_ok() {
            tokio::time::sleep(SHORT / 8).await;
        }
    });
    let mut answer = String::new();
    timeout(LONG, reading.read_to_string(&mut answer)).await.unwrap().unwrap();
    assert_eq!(status(&answer), 408);
    trickle.abort();
}

#[tokio::test]
async fn a_viewer_that_leaves_ends_its_visit() {
    let (began, left) = (CancellationToken::new(), CancellationToken::new());
    let (begin, leave) = (began.clone(), left.clone());
    let door = open(Limits::default(), move |request| {
        let guard = leave.clone().drop_guard();
        begin.cancel();
        async move {
            let _guard = guard;
            hold(request).await
        }
    });
    let viewer = dial(door.address, "GET / HTTP/1.1\r\nHost: a\r\n\r\n").await;
    timeout(LONG, began.cancelled()).await.unwrap();
    assert!(!left.is_cancelled());
    drop(viewer);
    timeout(LONG, left.cancelled()).await.unwrap();
}

/// Opens a connection and waits for one response, so that it surely has its place.
async fn seated(door: &Door) -> TcpStream {
    let mut viewer = dial(door.address, "GET / HTTP/1.1\r\nHost: a\r\n\r\n").await;
    assert!(read_until(&mut viewer, "served").await.starts_with("HTTP/1.1 200"));
    viewer
}

#[tokio::test]
async fn a_full_listener_closes_the_longest_idle_connection_and_no_busy_one() {
    let limits = Limits { connections: 3, ..Limits::default() };
    let (go, began) = (CancellationToken::new(), Arc::new(tokio::sync::Notify::new()));
    let (wait, begin) = (go.clone(), Arc::clone(&began));
    let door = open(limits, move |request: Request| {
        let (wait, begin) = (wait.clone(), Arc::clone(&begin));
        async move {
            if request.target == "/slow" {
                begin.notify_one();
                wait.cancelled().await;
            }
            text("served")
        }
    });
    let mut busy = dial(door.address, "GET /slow HTTP/1.1\r\nHost: a\r\n\r\n").await;
    timeout(LONG, began.notified()).await.unwrap();
    let mut trickling = seated(&door).await;
    let idle = seated(&door).await;
    // An incomplete head does not make a connection busy, however often something is added to it.
    trickling.write_all(b"GET / HTTP/1.1\r\n").await.unwrap();
    let newcomer = seated(&door).await;
    assert_eq!(rest(&mut trickling).await.0, "");
    let _another = seated(&door).await;
    let (mut idle, mut newcomer) = (idle, newcomer);
    assert_eq!(rest(&mut idle).await.0, "");
    newcomer.write_all(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n").await.unwrap();
    assert!(read_until(&mut newcomer, "served").await.starts_with("HTTP/1.1 200"));
    go.cancel();
    assert!(read_until(&mut busy, "served").await.starts_with("HTTP/1.1 200"));
}

#[tokio::test]
async fn an_idle_http2_connection_makes_room_too() {
    let limits = Limits { connections: 1, ..Limits::default() };
    let door = open(limits, |_| async { text("served") });
    let mut silent = dial(door.address, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await;
    // Our SETTINGS frame: h2 has taken over the connection.
    timeout(LONG, silent.read_u8()).await.unwrap().unwrap();
    seated(&door).await;
    assert!(rest(&mut silent).await.1.is_ok());
}

#[tokio::test]
async fn a_viewer_whose_connections_are_all_in_use_gets_no_more() {
    let limits = Limits { connections_per_viewer: Some(2), ..Limits::default() };
    let began = Arc::new(tokio::sync::Notify::new());
    let begin = Arc::clone(&began);
    let answer = move |request| {
        begin.notify_one();
        hold(request)
    };
    for (proxies, is_refused) in [(&[][..], true), (&["127.0.0.0/8"], false)] {
        let door = open_trusting(proxies, limits, answer.clone());
        let mut busy = Vec::new();
        for _ in 0..2 {
            busy.push(dial(door.address, "GET / HTTP/1.1\r\nHost: a\r\n\r\n").await);
            timeout(LONG, began.notified()).await.unwrap();
        }
        let mut third = TcpStream::connect(door.address).await.unwrap();
        let _ = third.write_all(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n").await;
        tokio::select! {
            _ = rest(&mut third) => assert!(is_refused),
            () = began.notified() => assert!(!is_refused),
        }
    }
}

#[tokio::test]
async fn draining_finishes_what_runs_and_accepts_nothing_new() {
    let go = CancellationToken::new();
    let wait = go.clone();
    let door = open(Limits::default(), move |request: Request| {
        let wait = wait.clone();
        async move {
            if request.target == "/idle" {
                return text("served");
            }
            let first = stream::iter(chunks(&["begun "]));
            let second = stream::once(async move {
                wait.cancelled().await;
                Ok(Chunk::Data(Bytes::from_static(b"finished")))
            });
            ok(Body::Stream { stream: first.chain(second).boxed(), bytes: Some(14) })
        }
    });
    let mut idle = dial(door.address, "GET /idle HTTP/1.1\r\nHost: a\r\n\r\n").await;
    read_until(&mut idle, "served").await;
    let mut running = dial(door.address, "GET / HTTP/1.1\r\nHost: a\r\n\r\n").await;
    read_until(&mut running, "begun ").await;
    door.shutdown.cancel();
    assert_eq!(rest(&mut idle).await.0, "");
    let refused = async {
        while TcpStream::connect(door.address).await.is_ok() {
            tokio::task::yield_now().await;
        }
    };
    timeout(LONG, refused).await.unwrap();
    go.cancel();
    let (more, end) = rest(&mut running).await;
    assert_eq!((more.as_str(), end.unwrap()), ("finished", 8));
    timeout(LONG, door.serving).await.unwrap().unwrap();
}

#[tokio::test]
async fn draining_ends_when_its_time_is_over() {
    let limits = Limits { drain: SHORT, ..Limits::default() };
    let door = open(limits, hold);
    let mut viewer = dial(door.address, "GET / HTTP/1.1\r\nHost: a\r\n\r\n").await;
    tokio::time::sleep(SHORT / 3).await;
    door.shutdown.cancel();
    assert_eq!(rest(&mut viewer).await.0, "");
    timeout(LONG, door.serving).await.unwrap().unwrap();
}

#[tokio::test]
async fn a_listener_that_is_dropped_takes_its_connections_along() {
    let door = open(Limits::default(), hold);
    let mut viewer = dial(door.address, "GET / HTTP/1.1\r\nHost: a\r\n\r\n").await;
    tokio::time::sleep(SHORT / 3).await;
    door.serving.abort();
    assert_eq!(rest(&mut viewer).await.0, "");
}

#[tokio::test]
async fn each_viewer_connection_has_an_id_of_its_own() {
    let echo = |request: Request| async move {
        text(format!("<{} {}>", request.channel.id.unwrap(), request.channel.is_from_proxy))
    };
    let request = "GET / HTTP/1.1\r\nHost: a\r\n\r\n";
    let channel = async |stream: &mut TcpStream| {
        read_until(stream, ">").await.split_once('<').unwrap().1.to_owned()
    };
    let door = open(Limits::default(), echo);
    let mut first = dial(door.address, &request.repeat(2)).await;
    let seen = channel(&mut first).await;
    assert!(seen.ends_with("false>"), "{seen}");
    assert_eq!(channel(&mut first).await, seen);
    assert_ne!(channel(&mut dial(door.address, request).await).await, seen);
    let door = open_trusting(&["127.0.0.1/32"], Limits::default(), echo);
    assert!(channel(&mut dial(door.address, request).await).await.ends_with("true>"));
}
