//! Messages to systemd (`sd_notify(3)`). Without it, they do nothing.

use std::os::fd::BorrowedFd;

use sd_notify::NotifyState;

/// Whether a service manager receives these messages.
pub(crate) fn is_listening() -> bool {
    std::env::var_os("NOTIFY_SOCKET").is_some()
}

/// Reports that the node accepts connections. That needs no quorum, unlike `/readyz`.
pub(crate) fn ready() {
    send(&[NotifyState::Ready, NotifyState::Status("")], &[]);
}

/// Sets the line that `systemctl status` shows.
pub(crate) fn status(text: &str) {
    send(&[NotifyState::Status(&text.replace('\n', " "))], &[]);
}

/// Has systemd keep `socket` open while the service restarts.
pub(crate) fn store(name: &str, socket: BorrowedFd<'_>) {
    send(&[NotifyState::FdStore, NotifyState::FdName(name)], &[socket]);
}

/// Has systemd close the stored socket `name`.
pub(crate) fn release(name: &str) {
    send(&[NotifyState::FdStoreRemove, NotifyState::FdName(name)], &[]);
}

fn send(message: &[NotifyState<'_>], sockets: &[BorrowedFd<'_>]) {
    if let Err(error) = sd_notify::notify_with_fds(message, sockets) {
        tracing::warn!(%error, "cannot notify systemd: check NOTIFY_SOCKET");
    }
}
