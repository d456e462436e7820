//! Queries in datagrams: read and answered in batches, each from the address that was asked.

use std::io::IoSliceMut;
use std::sync::Arc;

use quinn_udp::{RecvMeta, Transmit, UdpSocketState};
use tokio::io::Interest;
use tokio::net::UdpSocket;

use crate::answer::Transport;
use crate::desk::Desk;

/// Datagrams that are read at once, or groups of them.
const BATCH: usize = 8;
/// The kernel may put as many datagrams of one sender together.
const GROUP_BYTES_MAX: usize = 65_535;

/// Answers for as long as the socket works.
pub(crate) async fn serve(socket: UdpSocket, state: UdpSocketState, desk: Arc<Desk>) {
    let mut buffers: [Vec<u8>; BATCH] = std::array::from_fn(|_| vec![0; GROUP_BYTES_MAX]);
    let mut about = [RecvMeta::default(); BATCH];
    loop {
        let receive = || {
            let mut slices = buffers.each_mut().map(|buffer| IoSliceMut::new(buffer));
            state.recv((&socket).into(), &mut slices, &mut about)
        };
        // An error is about one client that did not want our last answer.
        let Ok(count) = socket.async_io(Interest::READABLE, receive).await else { continue };
        let second = desk.second();
        for (buffer, about) in buffers.iter().zip(&about).take(count) {
            let stride = about.stride.max(1);
            for query in buffer[..about.len].chunks(stride) {
                let from = about.addr.ip().to_canonical();
                let transport = match desk.pace.allows(from, second) {
                    true => Transport::Udp,
                    false => Transport::Crowded,
                };
                let Some(response) = desk.answer(query, from, transport) else { continue };
                let transmit = Transmit {
                    destination: about.addr,
                    ecn: None,
                    contents: &response,
                    segment_size: None,
                    src_ip: about.dst_ip,
                };
                // A datagram for which there is no room is lost, as on its way.
                drop(state.try_send((&socket).into(), &transmit));
            }
        }
    }
}
