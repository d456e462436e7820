//! The test plays systemd: it passes sockets as `sd_listen_fds(3)` says, and stores those that the
//! node sends with `sd_notify(3)`.

use std::io::IoSliceMut;
use std::mem::MaybeUninit;
use std::net::{TcpListener, UdpSocket};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixDatagram;

use command_fds::{CommandFdExt, FdMapping};
use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg};

use super::*;

struct Manager {
    notify: UnixDatagram,
    sockets: Vec<(String, OwnedFd)>,
}

impl Manager {
    fn of(lone: &Lone) -> Result<Manager> {
        Ok(Manager { notify: UnixDatagram::bind(lone.path("notify"))?, sockets: Vec::new() })
    }

    fn spawn(&self, lone: &mut Lone) -> Result<()> {
        let names: Vec<&str> = self.sockets.iter().map(|(name, _)| name.as_str()).collect();
        let mut mappings = Vec::new();
        for ((_, socket), child_fd) in self.sockets.iter().zip(3..) {
            mappings.push(FdMapping { parent_fd: socket.try_clone()?, child_fd });
        }
        let mut command = lone.command()?;
        command.env("NOTIFY_SOCKET", lone.path("notify"));
        command.env("LISTEN_FDS", names.len().to_string()).env("LISTEN_FDNAMES", names.join(":"));
        command.as_std_mut().fd_mappings(mappings)?;
        lone.child = Some(local::CheckedChild::new(command.spawn()?, &lone.path("log"))?);
        Ok(())
    }

    async fn start(&mut self, lone: &mut Lone) -> Result<()> {
        self.spawn(lone)?;
        let ready = eventually("READY=1", async || {
            ensure!(self.receive().contains("READY=1"));
            Ok(())
        });
        ready.await.with_context(|| lone.log())
    }

    /// Handles the messages that wait, and returns them.
    fn receive(&mut self) -> String {
        let mut all = String::new();
        loop {
            let (mut text, mut space) = ([0; 4096], [MaybeUninit::uninit(); 256]);
            let mut control = RecvAncillaryBuffer::new(&mut space);
            let flags = RecvFlags::DONTWAIT | RecvFlags::CMSG_CLOEXEC;
            let slices = &mut [IoSliceMut::new(&mut text)];
            let Ok(received) = recvmsg(&self.notify, slices, &mut control, flags) else {
                return all;
            };
            let text = String::from_utf8_lossy(&text[..received.bytes]);
            if let Some(name) = text.lines().find_map(|line| line.strip_prefix("FDNAME=")) {
                self.sockets.retain(|(known, _)| known != name);
                if let Some(RecvAncillaryMessage::ScmRights(fds)) = control.drain().next() {
                    self.sockets.extend(fds.map(|fd| (name.to_owned(), fd)));
                }
            }
            all.push_str(&text);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn activated_sockets_serve_across_a_stop_and_a_start() -> Result<()> {
    let mut lone = Lone::prepare().await?;
    let mut manager = Manager::of(&lone)?;
    let sockets: [OwnedFd; 3] = [
        UdpSocket::bind(lone.https)?.into(),
        TcpListener::bind(lone.https)?.into(),
        TcpListener::bind(lone.http)?.into(),
    ];
    manager.sockets = sockets.map(|socket| ("shoal.socket".to_owned(), socket)).into();
    manager.start(&mut lone).await?;
    lone.publish().await?;
    let mut probes = Probes::start(lone.http);
    probes.go_on().await?;
    lone.signal(Signal::TERM)?;
    lone.ended().await?;
    manager.start(&mut lone).await?;
    probes.none_failed().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stored_sockets_serve_across_a_restart_and_are_released_by_a_stop() -> Result<()> {
    let mut lone = Lone::prepare().await?;
    let mut manager = Manager::of(&lone)?;
    manager.start(&mut lone).await?;
    assert_eq!(manager.sockets.len(), 4, "HTTP, HTTPS, HTTP/3 and admin");
    lone.publish().await?;
    let mut probes = Probes::start(lone.http);
    probes.go_on().await?;
    lone.signal(Signal::INT)?;
    lone.ended().await?;
    manager.receive();
    manager.start(&mut lone).await?;
    probes.none_failed().await?;

    lone.signal(Signal::TERM)?;
    lone.ended().await?;
    manager.receive();
    assert_eq!(manager.sockets.len(), 0);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_activated_socket_that_the_settings_do_not_name_is_an_error() -> Result<()> {
    let mut lone = Lone::prepare().await?;
    let (mut manager, other) = (Manager::of(&lone)?, free_address()?);
    manager.sockets.push(("shoal.socket".to_owned(), TcpListener::bind(other)?.into()));
    manager.spawn(&mut lone)?;
    let error = lone.ended().await.err().context("it has started")?.to_string();
    ensure!(error.contains(&format!("TCP {other}")) && error.contains("http.listen"), "{error}");
    Ok(())
}
