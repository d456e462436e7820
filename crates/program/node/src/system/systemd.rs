//! Messages to systemd (`sd_notify(3)`). Without it, they do nothing.

use std::io::{self, IoSlice};
use std::mem::MaybeUninit;
use std::os::fd::BorrowedFd;
use std::os::unix::net::UnixDatagram;

use rustix::net::{
    SendAncillaryBuffer, SendAncillaryMessage, SendFlags, SocketAddrUnix, sendmsg_addr,
};

/// Whether a service manager receives these messages.
pub(crate) fn is_listening() -> bool {
    std::env::var_os("NOTIFY_SOCKET").is_some()
}

/// Reports that the node accepts connections. That needs no quorum, unlike `/readyz`.
pub(crate) fn ready() {
    send("READY=1\nSTATUS=\n", &[]);
}

/// Sets the line that `systemctl status` shows.
pub(crate) fn status(text: &str) {
    send(&format!("STATUS={}\n", text.replace('\n', " ")), &[]);
}

/// Has systemd keep `socket` open while the service restarts.
pub(crate) fn store(name: &str, socket: BorrowedFd<'_>) {
    send(&format!("FDSTORE=1\nFDNAME={name}\n"), &[socket]);
}

/// Has systemd close the stored socket `name`.
pub(crate) fn release(name: &str) {
    send(&format!("FDSTOREREMOVE=1\nFDNAME={name}\n"), &[]);
}

fn send(message: &str, sockets: &[BorrowedFd<'_>]) {
    let Some(address) = std::env::var_os("NOTIFY_SOCKET") else { return };
    if let Err(error) = send_to(address.as_encoded_bytes(), message, sockets) {
        tracing::warn!(%error, "cannot notify systemd: check NOTIFY_SOCKET");
    }
}

/// `address` is a path, or `@` and an abstract name. There is at most one socket.
fn send_to(address: &[u8], message: &str, sockets: &[BorrowedFd<'_>]) -> io::Result<()> {
    let address = match address {
        [b'@', name @ ..] => SocketAddrUnix::new_abstract_name(name)?,
        path => SocketAddrUnix::new(path)?,
    };
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut ancillary = SendAncillaryBuffer::new(&mut space);
    if !sockets.is_empty() {
        ancillary.push(SendAncillaryMessage::ScmRights(sockets));
    }
    let message = [IoSlice::new(message.as_bytes())];
    sendmsg_addr(UnixDatagram::unbound()?, &address, &message, &mut ancillary, SendFlags::empty())?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::linux::net::SocketAddrExt;
    use std::os::unix::net::SocketAddr;

    use super::*;

    #[test]
    fn abstract_socket_is_notified() {
        let name = format!("shoal-test-{}", std::process::id());
        let manager =
            UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(&name).unwrap()).unwrap();
        send_to(format!("@{name}").as_bytes(), "READY=1\n", &[]).unwrap();
        let mut received = [0; 16];
        let length = manager.recv(&mut received).unwrap();
        assert_eq!(&received[..length], b"READY=1\n");
    }
}
