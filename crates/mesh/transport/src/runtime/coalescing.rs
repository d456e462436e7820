//! Joins quinn's transmits into fewer system calls.
//!
//! quinn passes at most ten datagrams at once, and the kernel takes 64 KB (GSO). Most of its cost is
//! for each call, in the sender and the receiver, so a copy pays. Nothing stays in the batch after
//! the poll of the task that sent it.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::io::{self, ErrorKind, IoSliceMut};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use quinn::udp::{RecvMeta, Transmit};
use quinn::{AsyncUdpSocket, UdpPoller};

/// What one call can take, less the headers of IPv6 and UDP.
const BATCH_BYTES_MAX: usize = 65_000;
/// After a transmit with so many datagrams, quinn probably has more.
const FULL_TRANSMIT: usize = 10;

thread_local! {
    static BATCH: RefCell<Option<Batch>> = const { RefCell::new(None) };
    static SENT_BYTES: Cell<usize> = const { Cell::new(0) };
}

/// A socket whose user must call [`flush`] before it yields.
#[derive(Debug)]
pub(super) struct CoalescingSocket(pub(super) Arc<dyn AsyncUdpSocket>);

/// Datagrams of one size for one destination.
pub(super) struct Batch {
    socket: Arc<dyn AsyncUdpSocket>,
    /// Without contents.
    header: Transmit<'static>,
    contents: Vec<u8>,
}

/// Whether this thread's batch has room for as much again.
pub(super) fn is_half_full() -> bool {
    BATCH.with_borrow(|batch| batch.as_ref().is_some_and(|it| it.has_room_for(it.contents.len())))
}

/// The bytes that this thread was given to send since the last call.
pub(super) fn take_sent_bytes() -> usize {
    SENT_BYTES.take()
}

/// Sends this thread's batch. Returns it if the socket has no room.
pub(super) fn flush() -> Option<Batch> {
    BATCH
        .take()
        .filter(|batch| batch.try_send().is_err_and(|it| it.kind() == ErrorKind::WouldBlock))
}

impl AsyncUdpSocket for CoalescingSocket {
    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        SENT_BYTES.set(SENT_BYTES.get() + transmit.contents.len());
        BATCH.with_borrow_mut(|pending| {
            if let Some(batch) = pending {
                if Arc::ptr_eq(&batch.socket, &self.0) && batch.takes(transmit) {
                    batch.contents.extend_from_slice(transmit.contents);
                    return Ok(());
                }
                batch.try_send()?;
            }
            *pending = Batch::begin(&self.0, transmit);
            if pending.is_some() { Ok(()) } else { self.0.try_send(transmit) }
        })
    }

    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        self.0.clone().create_io_poller()
    }

    fn poll_recv(
        &self,
        cx: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        self.0.poll_recv(cx, buffers, meta)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }

    fn max_transmit_segments(&self) -> usize {
        self.0.max_transmit_segments()
    }

    fn max_receive_segments(&self) -> usize {
        self.0.max_receive_segments()
    }

    fn may_fragment(&self) -> bool {
        self.0.may_fragment()
    }
}

impl Batch {
    /// Waits for room in the socket. Any other error counts as packet loss.
    pub(super) async fn send(self) {
        let mut poller = self.socket.clone().create_io_poller();
        while poll_fn(|cx| poller.as_mut().poll_writable(cx)).await.is_ok()
            && self.try_send().is_err_and(|it| it.kind() == ErrorKind::WouldBlock)
        {}
    }

    fn begin(socket: &Arc<dyn AsyncUdpSocket>, first: &Transmit<'_>) -> Option<Batch> {
        let Transmit { destination, ecn, contents, segment_size, src_ip } = *first;
        if contents.len() != FULL_TRANSMIT * segment_size? || contents.len() > BATCH_BYTES_MAX / 2 {
            return None;
        }
        let header = Transmit { destination, ecn, contents: &[], segment_size, src_ip };
        let mut copy = Vec::with_capacity(BATCH_BYTES_MAX);
        copy.extend_from_slice(contents);
        Some(Batch { socket: socket.clone(), header, contents: copy })
    }

    fn takes(&self, next: &Transmit<'_>) -> bool {
        let route = |it: &Transmit<'_>| (it.destination, it.ecn, it.src_ip);
        let has_same_size = match next.segment_size {
            Some(_) => next.segment_size == self.header.segment_size,
            None => Some(next.contents.len()) <= self.header.segment_size,
        };
        has_same_size
            && route(next) == route(&self.header)
            && self.has_room_for(next.contents.len())
    }

    /// Only the last datagram may be shorter.
    fn has_room_for(&self, bytes: usize) -> bool {
        self.header.segment_size.is_some_and(|size| {
            let limit = BATCH_BYTES_MAX.min(size * self.socket.max_transmit_segments());
            self.contents.len().is_multiple_of(size) && self.contents.len() + bytes <= limit
        })
    }

    fn try_send(&self) -> io::Result<()> {
        self.socket.try_send(&Transmit { contents: &self.contents, ..self.header.clone() })
    }
}

#[cfg(test)]
mod tests {
    use std::net::UdpSocket;

    use quinn::{Runtime, TokioRuntime};

    use super::*;

    #[tokio::test]
    async fn datagrams_keep_their_size_order_and_destination() {
        let bind = || UdpSocket::bind("127.0.0.1:0").unwrap();
        let receivers = [bind(), bind()];
        let socket = CoalescingSocket(TokioRuntime.wrap_udp_socket(bind()).unwrap());
        let mut poller = socket.0.clone().create_io_poller();
        poll_fn(|cx| poller.as_mut().poll_writable(cx)).await.unwrap();
        let full = (0, 1_000, Some(100));
        let odd = [
            (0, 250, Some(100)),
            (0, 101, None),
            (0, 7, None),
            (1, 1_000, Some(100)),
            (0, 900, Some(90)),
        ];
        let cases = odd.map(|it| vec![full, it, full]).into_iter().chain([vec![full; 8]]);
        for transmits in cases {
            let mut expected = Vec::new();
            for (number, (to, bytes, segment_size)) in (0..).zip(transmits) {
                let contents = &vec![number; bytes];
                let destination = receivers[to].local_addr().unwrap();
                socket
                    .try_send(&Transmit {
                        destination,
                        ecn: None,
                        contents,
                        segment_size,
                        src_ip: None,
                    })
                    .unwrap();
                expected.extend(
                    contents.chunks(segment_size.unwrap_or(bytes)).map(|it| (to, it.to_vec())),
                );
            }
            assert!(is_half_full());
            assert!(flush().is_none());
            for (to, datagram) in expected {
                let mut buffer = [0; 2_000];
                let bytes = receivers[to].recv(&mut buffer).unwrap();
                assert_eq!(buffer[..bytes], datagram);
            }
        }
    }
}
