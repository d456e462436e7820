//! One request to the kernel, and its answers.

use std::fmt::Debug;
use std::io;

use netlink_packet_core::{
    NetlinkDeserializable, NetlinkHeader, NetlinkMessage, NetlinkPayload, NetlinkSerializable,
};
use netlink_sys::{Socket, SocketAddr};

/// Why the kernel did not do it.
#[derive(Debug, thiserror::Error)]
pub enum NetlinkError {
    /// It could not be asked, or refused.
    #[error("the kernel refused")]
    Refused(#[from] io::Error),
    /// Its answer does not decode.
    #[error("the kernel's answer is not understood: {0}")]
    Malformed(String),
    /// There is no such device.
    #[error("cannot create the network device {0}: this needs CAP_NET_ADMIN and /dev/net/tun")]
    Device(String, #[source] io::Error),
}

/// Sends `message`, and passes each answer to `hear`.
pub(crate) fn ask<M>(
    protocol: i32,
    flags: u16,
    message: M,
    mut hear: impl FnMut(M),
) -> Result<(), NetlinkError>
where
    M: NetlinkSerializable + NetlinkDeserializable + Debug,
{
    let socket = Socket::new(protocol)?;
    socket.bind_auto()?;
    socket.connect(&SocketAddr::new(0, 0))?;
    let mut header = NetlinkHeader::default();
    header.flags = flags;
    let mut request = NetlinkMessage::new(header, NetlinkPayload::InnerMessage(message));
    request.finalize();
    let mut bytes = vec![0; request.buffer_len()];
    request.serialize(&mut bytes);
    socket.send(&bytes, 0)?;
    loop {
        let (answers, _) = socket.recv_from_full()?;
        let mut rest = &answers[..];
        while !rest.is_empty() {
            let answer = NetlinkMessage::<M>::deserialize(rest)
                .map_err(|error| NetlinkError::Malformed(error.to_string()))?;
            match answer.payload {
                NetlinkPayload::Done(_) => return Ok(()),
                NetlinkPayload::Error(error) if error.code.is_none() => return Ok(()),
                NetlinkPayload::Error(error) => return Err(error.to_io().into()),
                NetlinkPayload::InnerMessage(message) => hear(message),
                _ => {}
            }
            // Messages begin at multiples of four bytes.
            let length = (answer.header.length as usize).next_multiple_of(4).max(4);
            rest = rest.get(length..).unwrap_or_default();
        }
    }
}
