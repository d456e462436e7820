//! Authorization, and the one way from a command to its receipt.

use std::ops::Deref;
use std::sync::Arc;

use control::Command;

use crate::error::Error;
use crate::options::WriteOptions;
use crate::ports::{Ports, Readiness};
use crate::view::Receipt;

/// Who sends a request, as an API has authenticated it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Caller {
    /// Holds the node's admin token.
    AdminToken,
    /// A program on the machine of a node without a token.
    Loopback,
}

/// The management layer of one node.
#[derive(Clone)]
pub struct Manager(Arc<Ports>);

/// The rights of one caller. There is no other way to the ports.
#[derive(Clone)]
pub struct Session {
    ports: Arc<Ports>,
    /// Stored with each resource that the caller writes.
    pub(crate) author: &'static str,
}

impl Manager {
    /// The layer over these ports.
    pub fn new(ports: Ports) -> Manager {
        Manager(Arc::new(ports))
    }

    /// Decides what `caller` may do: both kinds may do everything.
    pub fn authorize(&self, caller: Caller) -> Session {
        let author = match caller {
            Caller::AdminToken => "token",
            Caller::Loopback => "loopback",
        };
        Session { ports: self.0.clone(), author }
    }

    /// Open to everybody, since load balancers have no credentials.
    pub fn readiness(&self) -> Readiness {
        self.0.process.readiness()
    }
}

impl Session {
    pub(crate) async fn submit(
        &self,
        command: Command,
        options: &WriteOptions,
    ) -> Result<Receipt, Error> {
        let WriteOptions { key, id, level, timeout } = options.clone();
        let submitted = self.log.submit(id, command, level, timeout).await;
        let receipt = submitted.map_err(|error| Error::of(error, key.clone()))?;
        Ok(Receipt::of(receipt, key, level))
    }
}

impl Deref for Session {
    type Target = Ports;

    fn deref(&self) -> &Ports {
        &self.ports
    }
}
