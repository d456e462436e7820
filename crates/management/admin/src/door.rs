//! The door: the listening address for operators, and the rule for access.
//!
//! Without a token it can only listen on loopback. Other machines need HTTPS, unless the operator
//! has allowed them to do without. When it closes, running requests may finish.

use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd};

use futures_util::future::BoxFuture;
use manage::Manager;
use model::limits::ADMIN_DRAIN;
use tokio::net::TcpListener;
use tokio::sync::{oneshot, watch};
use tokio::time::sleep;

use crate::access::Access;
use crate::api;
use crate::entrance::{Caller, Entrance, Protection};
use crate::error::AdminError;

/// A bound address with its rule for access.
#[derive(Debug)]
pub struct Door {
    listener: TcpListener,
    address: SocketAddr,
    access: watch::Sender<Access>,
}

impl Door {
    /// Takes over `socket`, which already listens on `address`, or binds that.
    pub async fn open(
        address: SocketAddr,
        socket: Option<std::net::TcpListener>,
        access: Access,
    ) -> Result<Door, AdminError> {
        let failed = |source| AdminError::Bind { address, source };
        let listener = match socket {
            Some(socket) => {
                socket.set_nonblocking(true).and_then(|()| TcpListener::from_std(socket))
            }
            None => TcpListener::bind(address).await,
        };
        let listener = listener.map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        Ok(Door { listener, address, access: watch::Sender::new(access) })
    }

    /// The listening socket.
    pub fn socket(&self) -> BorrowedFd<'_> {
        self.listener.as_fd()
    }

    /// Replaces the rule for access while the door is open.
    pub fn access(&self) -> watch::Sender<Access> {
        self.access.clone()
    }

    /// The bound address, with the port that the system chose.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Serves requests through `manager` until `stop`. Then running ones get [`ADMIN_DRAIN`] to
    /// finish. Those that take longer are cut off when the runtime ends.
    pub fn serve(
        self,
        manager: Manager,
        protection: Protection,
        stop: BoxFuture<'static, ()>,
    ) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let (stopping, stopped) = oneshot::channel();
            let stop = async move {
                stop.await;
                // Fails only if serving has already ended.
                let _ = stopping.send(());
            };
            let overdue = async {
                let _ = stopped.await;
                sleep(ADMIN_DRAIN).await;
            };
            let router = api::router(manager, self.access.subscribe());
            let router = router.into_make_service_with_connect_info::<Caller>();
            let serving = axum::serve(Entrance::new(self.listener, protection), router);
            tokio::select! {
                biased;
                _ = serving.with_graceful_shutdown(stop).into_future() => {}
                () = overdue => tracing::debug!("admin requests are still under way"),
            }
        })
    }
}

#[cfg(test)]
mod tests;
