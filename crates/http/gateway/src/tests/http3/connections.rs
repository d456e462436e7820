//! How connections begin, what they are spent on, and how they end.

use model::limits::streams::VIEWER_HANDSHAKES_FREE;
use tokio::net::UdpSocket;

use super::*;

/// Whoever cancels a request does not break the connection, however often, and it is noticed.
#[tokio::test]
async fn a_cancelled_request_ends_its_visit() {
    let (began, left) =
        (Arc::new(tokio::sync::Notify::new()), Arc::new(tokio::sync::Notify::new()));
    let (begin, leave) = (Arc::clone(&began), Arc::clone(&left));
    struct Leaving(Arc<tokio::sync::Notify>);
    impl Drop for Leaving {
        fn drop(&mut self) {
            self.0.notify_one();
        }
    }
    let front = open_front(Limits::default(), move |request: Request| {
        let (begin, leaving) = (Arc::clone(&begin), Leaving(Arc::clone(&leave)));
        async move {
            if request.target == "/" {
                return text("served");
            }
            let _leaving = leaving;
            begin.notify_one();
            let _held = request;
            std::future::pending().await
        }
    });
    let caller = Caller::connect(&front).await;
    for _ in 0..3 {
        let (mut stream, mut answer) = caller.begin(&head("POST", "/slow", &[])).await;
        timeout(LONG, began.notified()).await.unwrap();
        answer.stop(code(Code::RequestCancelled)).unwrap();
        let _ = stream.reset(code(Code::RequestCancelled));
        timeout(LONG, left.notified()).await.unwrap();
    }
    assert_eq!(caller.ask(&get("/")).await.unwrap().text(), "served");
}

#[tokio::test]
async fn http3_connection_that_waits_for_a_response_is_closed_for_a_new_one() {
    let (entered, mut is_waiting) = tokio::sync::mpsc::channel(1);
    let limits = Limits { connections: 1, ..Limits::default() };
    let front = open_front(limits, move |request: Request| {
        let entered = entered.clone();
        async move {
            if request.target == "/" {
                return text("served");
            }
            entered.send(()).await.unwrap();
            std::future::pending().await
        }
    });
    let hung = Caller::connect(&front).await;
    let (mut stream, _answer) = hung.begin(&get("/hung")).await;
    stream.finish().unwrap();
    is_waiting.recv().await.unwrap();
    let other = Caller::connect(&front).await;
    assert_eq!(other.ask(&get("/")).await.unwrap().text(), "served");
    assert_eq!(hung.farewell().await, code(Code::NoError));
}

/// CVE-2023-44487.
#[tokio::test]
async fn rapid_resets_end_the_connection() {
    let front = open_front(Limits::default(), |request: Request| async move {
        let _held = request;
        std::future::pending().await
    });
    let caller = Caller::connect(&front).await;
    let flood = async {
        while let Ok((mut stream, mut answer)) = caller.quic.open_bi().await {
            let _ = stream.write_all(&get("/")).await;
            let _ = stream.reset(code(Code::RequestCancelled));
            let _ = answer.stop(code(Code::RequestCancelled));
        }
    };
    timeout(LONG, flood).await.unwrap();
    assert_eq!(caller.farewell().await, code(Code::ExcessiveLoad));
}

#[tokio::test]
async fn an_idle_http3_connection_is_closed() {
    let idle = Duration::from_millis(400);
    let front =
        open_front(Limits { idle, ..Limits::default() }, move |request: Request| async move {
            if request.target == "/slow" {
                tokio::time::sleep(idle * 3).await;
            }
            text("served")
        });
    let caller = Caller::connect(&front).await;
    assert_eq!(caller.ask(&get("/slow")).await.unwrap().text(), "served");
    let mut control = timeout(LONG, caller.quic.accept_uni()).await.unwrap().unwrap();
    assert_eq!(caller.farewell().await, code(Code::NoError));
    let _ = control.read_chunk(1, true).await;
}

#[tokio::test]
async fn a_request_that_does_not_arrive_is_given_up() {
    let front =
        open_front(Limits { head: Duration::from_millis(400), ..Limits::default() }, |_| async {
            text("served")
        });
    let caller = Caller::connect(&front).await;
    let (_stream, answer) = caller.begin(&get("/")[..5]).await;
    assert_eq!(read(answer).await.unwrap().status(), "408");
}

/// RFC 9114 §5.2.
#[tokio::test]
async fn draining_finishes_http3_requests_and_turns_away_new_ones() {
    let (go, began) = (CancellationToken::new(), CancellationToken::new());
    let (wait, begin) = (go.clone(), began.clone());
    let front = open_front(Limits::default(), move |_| {
        let (wait, begin) = (wait.clone(), begin.clone());
        async move {
            begin.cancel();
            wait.cancelled().await;
            text("finished")
        }
    });
    let caller = Caller::connect(&front).await;
    let mut control = timeout(LONG, caller.quic.accept_uni()).await.unwrap().unwrap();
    let (mut stream, running) = caller.begin(&get("/")).await;
    stream.finish().unwrap();
    timeout(LONG, began.cancelled()).await.unwrap();
    front.shutdown.cancel();
    let mut said = Vec::new();
    while !said.ends_with(&[0x7, 1, 4]) {
        let chunk = timeout(LONG, control.read_chunk(64, true)).await.unwrap().unwrap().unwrap();
        said.extend_from_slice(&chunk.bytes);
    }
    check(caller.ask(&get("/late")).await, Code::RequestRejected, "late");
    go.cancel();
    assert_eq!(read(running).await.unwrap().text(), "finished");
    assert_eq!(caller.farewell().await, code(Code::NoError));
    timeout(LONG, front.serving).await.unwrap().unwrap();
}

/// RFC 9114 §5.2: the first GOAWAY rejects nothing.
#[tokio::test]
async fn a_handover_answers_requests_that_are_on_their_way() {
    let front = served();
    let caller = Caller::connect(&front).await;
    let mut control = timeout(LONG, caller.quic.accept_uni()).await.unwrap().unwrap();
    front.connections.hand_over();
    let mut said = Vec::new();
    while !said.ends_with(&[0x7, 8, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xfc]) {
        let chunk = timeout(LONG, control.read_chunk(64, true)).await.unwrap().unwrap().unwrap();
        said.extend_from_slice(&chunk.bytes);
    }
    assert_eq!(caller.ask(&get("/late")).await.unwrap().text(), "served");
    assert_eq!(caller.farewell().await, code(Code::NoError));
    timeout(LONG, front.serving).await.unwrap().unwrap();
}

/// RFC 9218: what is urgent overtakes what was asked before.
#[tokio::test]
async fn an_urgent_response_overtakes_a_large_one() {
    let mut front = open_front(Limits::default(), |request: Request| async move {
        match request.target.as_str() {
            "/large" => {
                let pieces = (0..100).map(|_| Ok(Chunk::Data(vec![0; 10_000].into())));
                ok(Body::Stream { stream: stream::iter(pieces).boxed(), bytes: None })
            }
            _ => text("small"),
        }
    });
    front.address = slow_relay(front.address).await;
    let caller = Caller::connect(&front).await;
    let (mut stream, large) = caller.begin(&head("GET", "/large", &[("priority", "u=6")])).await;
    stream.finish().unwrap();
    let large = tokio::spawn(read(large));
    while caller.quic.stats().udp_rx.bytes < 50_000 && !large.is_finished() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let urgent = caller.ask(&head("GET", "/", &[("priority", "u=1")])).await.unwrap();
    assert_eq!(urgent.text(), "small");
    let received = caller.quic.stats().udp_rx.bytes;
    assert!(received < 500_000, "it came after {received} bytes");
    assert!(!large.is_finished());
    assert_eq!(large.await.unwrap().unwrap().content.len(), 1_000_000);
}

/// Passes about a packet in each millisecond from `server`, so that QUIC always has bytes to send.
async fn slow_relay(server: SocketAddr) -> SocketAddr {
    let near = udp().await;
    let far = udp().await;
    // This keeps the congestion window small.
    socket2::SockRef::from(&far).set_recv_buffer_size(16 * 1024).unwrap();
    let address = near.local_addr().unwrap();
    tokio::spawn(async move {
        near.connect(near.peek_sender().await.unwrap()).await.unwrap();
        far.connect(server).await.unwrap();
        tokio::join!(
            forward(&near, &far, None),
            forward(&far, &near, Some(Duration::from_micros(500)))
        );
    });
    address
}

async fn forward(from: &UdpSocket, to: &UdpSocket, pause: Option<Duration>) {
    let mut packet = [0; 2048];
    while let Ok(bytes) = from.recv(&mut packet).await
        && to.send(&packet[..bytes]).await.is_ok()
    {
        if let Some(pause) = pause {
            tokio::time::sleep(pause).await;
        }
    }
}

/// RFC 9000 §8.1.2: with many handshakes under way, a viewer must show that its address is real.
#[tokio::test]
async fn many_open_handshakes_make_viewers_prove_their_address() {
    let front = served();
    // Their packets go through a relay that brings no answers, so their handshakes never end.
    let (relay, silent) = (udp().await, udp().await);
    let endpoint = quinn::Endpoint::client("127.0.0.1:0".parse().unwrap()).unwrap();
    let connect = |_| {
        let to = relay.local_addr().unwrap();
        endpoint.connect_with(front.client(), to, "shop.example").unwrap()
    };
    let _stuck: Vec<_> = (0..VIEWER_HANDSHAKES_FREE).map(connect).collect();
    let forward = async {
        let mut packet = [0; 2048];
        loop {
            let bytes = relay.recv(&mut packet).await.unwrap();
            silent.send_to(&packet[..bytes], front.address).await.unwrap();
        }
    };
    let has_retried = async {
        // A new one each time, until the server has seen all the others.
        while !is_asked_to_retry(&front).await {}
    };
    tokio::select! {
        () = forward => {}
        retried = timeout(LONG, has_retried) => retried.unwrap(),
    }
    assert_eq!(Caller::connect(&front).await.ask(&get("/")).await.unwrap().text(), "served");
}

async fn udp() -> UdpSocket {
    UdpSocket::bind("127.0.0.1:0").await.unwrap()
}

/// Whether the first answer to a new connection is a Retry packet (RFC 9000 §17.2.5).
async fn is_asked_to_retry(front: &Front) -> bool {
    let (relay, outside) = (udp().await, udp().await);
    let endpoint = quinn::Endpoint::client("127.0.0.1:0".parse().unwrap()).unwrap();
    let to = relay.local_addr().unwrap();
    let _connecting = endpoint.connect_with(front.client(), to, "shop.example").unwrap();
    let (mut packet, mut answer) = ([0; 2048], [0; 2048]);
    loop {
        tokio::select! {
            bytes = relay.recv(&mut packet) => {
                outside.send_to(&packet[..bytes.unwrap()], front.address).await.unwrap();
            }
            answered = outside.recv(&mut answer) => {
                answered.unwrap();
                return answer[0] & 0xf0 == 0xf0;
            }
        }
    }
}

#[tokio::test]
async fn balancer_that_must_send_proxy_headers_is_refused() {
    for (proxies, is_refused) in [("127.0.0.0/8", true), ("192.0.2.0/24", false)] {
        let trusted_proxies = vec![model::Prefix::parse(proxies).unwrap()].into();
        let settings =
            crate::Settings { trusted_proxies, proxy_protocol: true, ..crate::Settings::default() };
        let front = open_front(settings, |_| async { text("served") });
        let endpoint = quinn::Endpoint::client("127.0.0.1:0".parse().unwrap()).unwrap();
        let quic = endpoint.connect_with(front.client(), front.address, "shop.example").unwrap();
        assert_eq!(timeout(LONG, quic).await.unwrap().is_err(), is_refused, "{proxies}");
    }
}

#[tokio::test]
async fn unread_or_silent_urgent_responses_hold_up_no_other() {
    let front = open_front(Limits::default(), |request: Request| async move {
        let start = stream::iter([Ok(Chunk::Data(vec![0; 500_000].into()))]);
        match request.target.as_str() {
            "/silent" => {
                ok(Body::Stream { stream: start.chain(stream::pending()).boxed(), bytes: None })
            }
            _ => text("x".repeat(3_000_000)),
        }
    });
    let caller = Caller::connect(&front).await;
    let mut urgent = Vec::new();
    for path in ["/unread", "/silent"] {
        let (mut stream, response) = caller.begin(&head("GET", path, &[("priority", "u=0")])).await;
        stream.finish().unwrap();
        urgent.push(response);
    }
    let other = caller.ask(&head("GET", "/", &[("priority", "u=7")])).await.unwrap();
    assert_eq!(other.content.len(), 3_000_000);
}

/// A relay stands in for the restart: it sends the packets to a listener that never saw the connection.
#[tokio::test]
async fn listener_with_the_same_secret_resets_a_lost_connection() {
    let mut first = served();
    let second = served();
    let relay = udp().await;
    let servers = [first.address, second.address];
    first.address = relay.local_addr().unwrap();
    let current = Arc::new(AtomicUsize::new(0));
    let chosen = current.clone();
    tokio::spawn(async move {
        let mut viewer = None;
        let mut packet = [0; 2048];
        while let Ok((bytes, from)) = relay.recv_from(&mut packet).await {
            let viewer = *viewer.get_or_insert(from);
            let to = if from == viewer { servers[chosen.load(SeqCst)] } else { viewer };
            relay.send_to(&packet[..bytes], to).await.unwrap();
        }
    });
    let caller = Caller::connect(&first).await;
    assert_eq!(caller.ask(&get("/")).await.unwrap().text(), "served");
    let (mut stream, _response) = caller.quic.open_bi().await.unwrap();
    current.store(1, SeqCst);
    stream.write_all(&get("/")).await.unwrap();
    assert_eq!(timeout(LONG, caller.quic.closed()).await.unwrap(), ConnectionError::Reset);
}
