//! When an HTTP/2 connection writes, and that its streams leave time for others.

use std::future::{pending, poll_fn};
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll};

use h2::client::{ResponseFuture, SendRequest};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, DuplexStream, ReadBuf, duplex};
use tokio::sync::Semaphore;

use super::*;
use crate::connection::{self, Guest};
use crate::places::Places;
use crate::socket::Socket;
use crate::terms::{Tasks, Terms};

/// A socket in memory that records the length of each write.
pub(crate) struct Recorded(pub(crate) DuplexStream, pub(crate) Arc<Mutex<Vec<usize>>>);

impl Socket for Recorded {
    fn reset(&self) {}

    fn keep_unsent(&self, _: u32) {}
}

impl AsyncRead for Recorded {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Recorded {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.0).poll_write_vectored(cx, slices);
        written.map_ok(|bytes| {
            self.1.lock().push(bytes);
            bytes
        })
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}

struct Client {
    sender: SendRequest<Bytes>,
    /// The server's writes.
    writes: Arc<Mutex<Vec<usize>>>,
    /// Each permit lets one request for `/origin` end.
    origin: Arc<Semaphore>,
}

impl Client {
    async fn connect() -> Client {
        let origin = Arc::new(Semaphore::new(0));
        let permits = Arc::clone(&origin);
        let answer = move |request: Request| {
            let permits = Arc::clone(&permits);
            async move {
                match request.target.as_str() {
                    "/origin" => permits.acquire().await.unwrap().forget(),
                    "/hanging" => pending().await,
                    "/spinning" => loop {
                        requeue().await;
                    },
                    _ => {}
                }
                text("served")
            }
        };
        let terms = Arc::new(Terms {
            visit: Arc::new(Answering(answer)),
            limits: Limits::default(),
            proxies: Arc::default(),
            trusts_forwarded_host: false,
            proxy_header: None,
            shutdown: CancellationToken::new().into(),
            tasks: Tasks::default(),
        });
        let (near, far) = duplex(64 * 1024);
        let writes = Arc::default();
        let stream = Recorded(far, Arc::clone(&writes));
        let place = Places::new(terms.limits).find(None).await.unwrap();
        let guest = Guest { stream, viewer: "192.0.2.7:9".parse().unwrap(), place };
        tokio::spawn(connection::serve(terms, guest));
        let (sender, connection) = h2::client::handshake(near).await.unwrap();
        tokio::spawn(connection);
        Client { sender, writes, origin }
    }

    fn get(&mut self, path: &str) -> ResponseFuture {
        let request = http::Request::get(format!("http://a{path}")).body(()).unwrap();
        self.sender.send_request(request, true).unwrap().0
    }

    /// Returns when the server has begun all earlier requests, and forgets its writes so far.
    async fn round_trip(&mut self) {
        timeout(LONG, self.get("/hit")).await.unwrap().unwrap();
        self.writes.lock().clear();
    }
}

/// Goes to the end of the run queue, without letting the runtime look for I/O.
async fn requeue() {
    let mut is_first = true;
    poll_fn(|cx| {
        if !std::mem::take(&mut is_first) {
            return Poll::Ready(());
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

#[tokio::test]
async fn responses_of_one_turn_share_a_write_and_do_not_wait_for_a_hanging_one() {
    let mut client = Client::connect().await;
    let _hanging = client.get("/hanging");
    let responses = [(); 5].map(|()| client.get("/origin"));
    client.round_trip().await;
    let origin = Arc::clone(&client.origin);
    tokio::spawn(async move {
        for _ in 0..5 {
            origin.add_permits(1);
            requeue().await;
        }
    });
    for response in responses {
        timeout(LONG, response).await.unwrap().unwrap();
    }
    assert_eq!(client.writes.lock().len(), 1);
}

#[tokio::test]
async fn the_last_response_is_written_before_any_other_task_runs() {
    let mut client = Client::connect().await;
    let _response = client.get("/origin");
    client.round_trip().await;
    let writes = tokio::spawn(async move {
        client.origin.add_permits(1);
        requeue().await;
        client.writes.lock().len()
    });
    assert_eq!(writes.await.unwrap(), 1);
}

#[tokio::test]
async fn a_stream_that_is_always_ready_starves_neither_streams_nor_connections() {
    let mut busy = Client::connect().await;
    let _spinning = busy.get("/spinning");
    let response = busy.get("/origin");
    busy.round_trip().await;
    Client::connect().await.round_trip().await;
    busy.origin.add_permits(1);
    timeout(LONG, response).await.unwrap().unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 3)]
async fn no_wake_up_is_lost_between_threads() {
    let mut client = Client::connect().await;
    let _hanging = client.get("/hanging");
    for _ in 0..300 {
        let responses = ["/origin", "/hit", "/origin", "/origin"].map(|path| client.get(path));
        for _ in 0..3 {
            let origin = Arc::clone(&client.origin);
            tokio::spawn(async move { origin.add_permits(1) });
        }
        for response in responses {
            let mut body = timeout(LONG, response).await.unwrap().unwrap().into_body();
            assert_eq!(timeout(LONG, body.data()).await.unwrap().unwrap().unwrap(), "served");
        }
    }
}
