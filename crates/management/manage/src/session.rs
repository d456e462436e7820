//! Who a caller is, and the one way from a command to its receipt.

use std::net::IpAddr;
use std::ops::Deref;
use std::sync::Arc;

use control::{Actor, Command, CommandId, Refusal};
use follow::{Credentials, Denied, SubmitError};
use model::resource::Kind;
use model::token::{LOOPBACK, TOKEN_FILE};
use model::{DistributionName, Right, Token, TokenSecret};

use crate::error::Error;
use crate::options::WriteOptions;
use crate::ports::{Ports, Readiness};
use crate::view::{Identity, Receipt};

/// Who sends a request, as an API has authenticated it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Caller {
    /// Holds the node's admin token.
    AdminToken,
    /// A browser that has signed in with the node's admin token, and may only read.
    Browser,
    /// A program on the machine of a node without a token.
    Loopback,
    /// Any account of that machine, which asks for the metrics.
    LocalMonitor,
    /// Shows what may be a token of the mesh.
    Token(TokenSecret),
}

/// The management layer of one node.
#[derive(Clone)]
pub struct Manager(pub(crate) Arc<Ports>);

/// The rights of one caller. There is no other way to the ports.
#[derive(Clone)]
pub struct Session {
    ports: Arc<Ports>,
    /// A token of the mesh, or one that stands for the rights of another caller.
    pub(crate) token: Arc<Token>,
    secret: Option<TokenSecret>,
    address: Option<IpAddr>,
}

impl Manager {
    /// The layer over these ports.
    pub fn new(ports: Ports) -> Manager {
        Manager(Arc::new(ports))
    }

    /// Decides what `caller` at `address` may do.
    pub fn authorize(&self, caller: Caller, address: Option<IpAddr>) -> Result<Session, Error> {
        let local = |name: &str, right| {
            let (name, can) = (name.parse().expect("it is a name"), [right].into());
            let (distributions, expires, digest, access_key_id) = Default::default();
            (Arc::new(Token { name, can, distributions, expires, digest, access_key_id }), None)
        };
        let (token, secret) = match caller {
            Caller::AdminToken => local(TOKEN_FILE, Right::Admin),
            Caller::Browser => local(TOKEN_FILE, Right::Read),
            Caller::Loopback => local(LOOPBACK, Right::Admin),
            Caller::LocalMonitor => local(LOOPBACK, Right::Read),
            Caller::Token(secret) => {
                let state = self.0.log.leased_state().ok_or(Error::NoLease)?;
                let found = state.authenticate(secret, self.0.process.date().as_secs());
                let found = found.map_err(Error::Token)?;
                let used = &mut self.0.observed().used_tokens;
                if found.expires.is_some() && used.insert(found.name.to_string()) {
                    used.retain(|name| state.document(Kind::Token, name).is_some());
                }
                (found.clone(), Some(secret))
            }
        };
        Ok(Session { ports: self.0.clone(), token, secret, address })
    }

    /// The session in which the node itself reads everything.
    pub(crate) fn own_session(&self) -> Session {
        self.authorize(Caller::AdminToken, None).expect("only a token of the mesh can be refused")
    }

    /// Records on this node that a request was refused for lack of a token or a right.
    pub fn record_denial(
        &self,
        actor: Option<String>,
        address: Option<IpAddr>,
        request: String,
        reason: String,
    ) {
        let time = self.0.process.date().as_secs();
        self.0.log.denials().record(Denied { time, actor, address, request, reason });
    }

    /// Open to everybody, since load balancers have no credentials.
    pub fn readiness(&self) -> Readiness {
        self.0.process.readiness()
    }
}

impl Session {
    /// The caller's name in the audit trail.
    pub fn name(&self) -> &str {
        self.token.name.as_str()
    }

    /// Checks that the caller has `right`, at least for some distributions.
    pub fn require(&self, right: Right) -> Result<(), Error> {
        Ok(control::require_right(&self.token, right)?)
    }

    /// Checks that the caller has `right` for the whole mesh.
    pub fn require_mesh(&self, right: Right) -> Result<(), Error> {
        Ok(control::require_mesh(&self.token, right)?)
    }

    /// Who the caller is, and what it may do.
    pub fn identity(&self) -> Identity {
        let rights = [Right::Read, Right::Purge, Right::Write, Right::Admin].into_iter();
        Identity {
            name: self.name().to_owned(),
            can: rights.filter(|right| self.token.has(*right)).collect(),
            distributions: self.token.distributions.clone(),
            expires: self.token.expires,
            node: self.me.name.to_string(),
        }
    }

    /// The session of a caller who sees only the distribution `name`, if one is given.
    pub(crate) fn narrowed(&self, name: Option<&DistributionName>) -> Result<Session, Error> {
        let Some(name) = name else { return Ok(self.clone()) };
        if !self.token.covers(name.as_str()) || self.log.state().distribution(name).is_none() {
            return Err(Refusal::NoSuchDistribution(name.clone()).into());
        }
        let token =
            Token { distributions: Some([name.clone()].into()), ..Token::clone(&self.token) };
        Ok(Session { token: Arc::new(token), ..self.clone() })
    }

    pub(crate) async fn submit(
        &self,
        command: Command,
        options: &WriteOptions,
    ) -> Result<Receipt, Error> {
        let state = self.log.state();
        state.authorize(&self.token, &command)?;
        state.check_quotas(Some(&self.actor()), &command)?;
        let WriteOptions { key, id, level, timeout } = self.with_own_id(options);
        let submitted = self.send(id, command, level, timeout).await;
        let receipt = submitted.map_err(|error| self.redact(Error::of(error, key.clone())))?;
        Ok(Receipt::of(receipt, key, level))
    }

    /// Submits a command in the caller's name. The leader checks the rights of a token.
    pub(crate) async fn send(
        &self,
        id: Option<CommandId>,
        command: Command,
        level: model::Level,
        timeout: std::time::Duration,
    ) -> Result<follow::Receipt, SubmitError> {
        let caller = Credentials { actor: self.actor(), token: self.secret };
        self.log.submit(id, caller, command, level, timeout).await
    }

    /// The caller, as the log records it.
    pub(crate) fn actor(&self) -> Actor {
        Actor {
            name: self.token.name.clone(),
            token: self.token.digest,
            address: self.address,
            node: self.me.name.clone(),
            time: self.process.date().as_secs(),
        }
    }
}

impl Deref for Session {
    type Target = Ports;

    fn deref(&self) -> &Ports {
        &self.ports
    }
}
