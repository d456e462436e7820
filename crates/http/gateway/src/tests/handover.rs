//! Stopping for a process that takes the listening socket over.

use tokio::sync::{Semaphore, watch};

use super::*;
use crate::Shutdown;

/// A server whose `/slow` is answered once the test allows it, and a duplicate of its socket.
struct Old {
    address: SocketAddr,
    socket: std::net::TcpListener,
    shutdown: Shutdown,
    serving: JoinHandle<()>,
    began: Arc<Semaphore>,
    release: Arc<Semaphore>,
}

impl Old {
    fn open(drain: Duration) -> Old {
        let listener = Listener::bind(([127, 0, 0, 1], 0).into()).unwrap();
        let socket = listener.sockets().0.try_clone_to_owned().unwrap().into();
        let (began, release) = (Arc::new(Semaphore::new(0)), Arc::new(Semaphore::new(0)));
        let gates = (began.clone(), release.clone());
        let answer = move |request: Request| {
            let (began, release) = gates.clone();
            async move {
                if request.target == "/slow" {
                    began.add_permits(1);
                    release.acquire().await.unwrap().forget();
                }
                text("old")
            }
        };
        let (address, shutdown) = (listener.local_addr(), Shutdown::from(CancellationToken::new()));
        let (_, settings) = watch::channel(Limits { drain, ..Limits::default() }.into());
        let visit = Arc::new(Answering(answer));
        let serving = tokio::spawn(crate::serve(vec![listener], visit, settings, shutdown.clone()));
        Old { address, socket, shutdown, serving, began, release }
    }

    async fn begin_slow(&self) -> TcpStream {
        let viewer = send(self.address, "/slow").await;
        timeout(LONG, self.began.acquire()).await.unwrap().unwrap().forget();
        viewer
    }
}

async fn send(address: SocketAddr, path: &str) -> TcpStream {
    let mut viewer = TcpStream::connect(address).await.unwrap();
    let request = format!("GET {path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
    viewer.write_all(request.as_bytes()).await.unwrap();
    viewer
}

async fn response(mut viewer: TcpStream) -> String {
    let mut text = String::new();
    drop(timeout(LONG, viewer.read_to_string(&mut text)).await.unwrap());
    text
}

#[tokio::test]
async fn new_viewers_are_served_while_a_long_response_finishes() {
    let old = Old::open(LONG * 2);
    let slow = old.begin_slow().await;
    old.shutdown.hand_over();
    assert!(response(send(old.address, "/").await).await.ends_with("old"));
    assert!(!old.serving.is_finished());
    old.release.add_permits(1);
    assert!(response(slow).await.ends_with("old"));
    timeout(LONG, old.serving).await.unwrap().unwrap();
}

#[tokio::test]
async fn a_viewer_between_two_servers_waits_for_the_next() {
    let old = Old::open(LONG);
    old.shutdown.hand_over();
    timeout(LONG, old.serving).await.unwrap().unwrap();
    let viewer = send(old.address, "/").await;
    let next = Listener::adopt(old.address, old.socket).unwrap();
    let _next = attend(next, Settings::default(), |_| async { text("new") });
    assert!(response(viewer).await.ends_with("new"));
}

#[tokio::test]
async fn a_response_that_outlasts_the_drain_timeout_is_cut() {
    let old = Old::open(Duration::ZERO);
    let slow = old.begin_slow().await;
    old.shutdown.hand_over();
    timeout(LONG, old.serving).await.unwrap().unwrap();
    assert_eq!(response(slow).await, "");
}

#[tokio::test]
async fn a_request_on_its_way_over_an_open_connection_is_answered() {
    let old = Old::open(LONG);
    let mut viewer = TcpStream::connect(old.address).await.unwrap();
    let request = b"GET / HTTP/1.1\r\nHost: a\r\n\r\n";
    viewer.write_all(request).await.unwrap();
    assert!(timeout(LONG, viewer.read(&mut [0; 1000])).await.unwrap().unwrap() > 0);
    old.shutdown.hand_over();
    // On this one thread, that lets the connection learn that it has to end.
    for _ in 0..10 {
        tokio::task::yield_now().await;
    }
    viewer.write_all(request).await.unwrap();
    let last = response(viewer).await.to_lowercase();
    assert!(last.contains("connection: close") && last.ends_with("old"), "{last}");
}
