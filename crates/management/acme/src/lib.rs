//! Orders certificates from an authority (ACME, RFC 8555), with instant-acme.
//!
//! `follow::order_certificates` claims an order and calls [`Client::pursue`]. Whatever another edge
//! would need to continue is in the log before the next request to the authority, so the steps are
//! the same for a new order and for one that somebody else began: *register* an account, *place*
//! the order, *prove* that the host is ours, and *collect* the certificate. `renewal` asks the
//! authority when certificates should be renewed, and `revocation` has some revoked.
//!
//! Nothing here decides which certificates are ordered, or when: `control::acme` does.

mod http;
mod busy;
mod problem;
mod error;
mod account;
mod place;
mod prove;
mod hook;
mod dns;
pub mod replacement;
mod collect;
pub mod renewal;
pub mod revocation;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use control::State;
use control::acme::{Change, Failure, Kind};
use control::orders::next::{self, Stage};
use follow::nodes::Nodes;
use follow::{AcmeClient, Follow, change_orders};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::limits::SUBMIT;
use model::limits::orders::ORDER_TIME;
use model::{Certificate, Host, LogPosition, Sealed, SecretName};
use parking_lot::Mutex;
use tokio::time::timeout;

pub use account::read_eab_key;
pub use prove::is_reserved;

use account::Session;
use error::OrderError;
use problem::is_of;

const GRACE: Duration = Duration::from_secs(10);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// What the client needs of its node, beside the log.
pub trait Safe: Send + Sync {
    /// The date, in seconds since 1970.
    fn date(&self) -> u64;
    /// Seals a secret, so that all edges can read it.
    fn seal(&self, name: &SecretName, secret: &[u8]) -> Result<Sealed, String>;
    /// Opens the secret of that name.
    fn open(&self, name: &SecretName) -> Result<Vec<u8>, String>;
    /// Reads a certificate and its issuers in PEM, and checks that the private key, in PEM too,
    /// belongs to it. Returns the key as edges expect it.
    fn read(&self, chain: &str, key: &str) -> Result<(Certificate, Vec<u8>), String>;
}

/// Deals with the authority for one edge.
pub struct Client {
    follow: Arc<Follow>,
    nodes: Arc<dyn Nodes>,
    safe: Arc<dyn Safe>,
    dns_hook: Option<PathBuf>,
    session: Mutex<Option<Session>>,
}

/// An order that this edge has claimed.
#[derive(Clone, Debug)]
struct Claimed {
    host: Host,
    claim: LogPosition,
}

impl Client {
    /// The client of an edge. `dns_hook` is a program that changes the DNS, if there is one.
    pub fn new(
        follow: Arc<Follow>,
        nodes: Arc<dyn Nodes>,
        safe: Arc<dyn Safe>,
        dns_hook: Option<PathBuf>,
    ) -> Client {
        Client { follow, nodes, safe, dns_hook, session: Mutex::default() }
    }

    /// Takes one step after the other, until the order is over.
    async fn proceed(&self, order: &Claimed) -> Result<(), OrderError> {
        let mut is_new = false;
        loop {
            let state = Arc::clone(&self.follow.replica.state());
            let stage = next::stage(&state, &order.host, order.claim);
            if stage == Stage::Over {
                return Ok(());
            }
            match self.step(&state, order, stage).await {
                // It may have lost its data, or deleted an account that was not used for long.
                Err(OrderError::Refused(problem))
                    if is_of(&problem, "accountDoesNotExist") && !is_new =>
                {
                    account::register(self, &state).await?;
                    is_new = true;
                }
                outcome => outcome?,
            }
        }
    }

    async fn step(
        &self,
        state: &State,
        order: &Claimed,
        stage: Stage<'_>,
    ) -> Result<(), OrderError> {
        match stage {
            Stage::Over => Ok(()),
            Stage::Register => account::register(self, state).await,
            Stage::Place => place::place(self, state, order).await,
            Stage::Complete(placed) => {
                let complete = async {
                    let proven = prove::prove(self, state, order, placed).await?;
                    collect::collect(self, order, proven).await
                };
                // An order that only had to wait for the CA gets a moment to finish.
                let is_given_up = async {
                    replacement::renewed_after(self, &order.host, placed.at).await;
                    tokio::time::sleep(GRACE).await;
                };
                tokio::select! {
                    completed = complete => completed,
                    () = is_given_up => place::place(self, state, order).await,
                }
            }
        }
    }

    /// Writes `change` into the log, and waits until it is applied here.
    async fn log(&self, change: Change) -> Result<LogPosition, OrderError> {
        Ok(change_orders(&self.follow, change, SUBMIT).await?)
    }

    async fn give_up(&self, Claimed { host, claim }: Claimed, error: OrderError) {
        let (kind, wait) = error.verdict();
        let reason = error.to_string();
        match kind {
            Kind::Refused | Kind::Unproven => tracing::error!(%host, reason, "no certificate"),
            Kind::Unready | Kind::Lost => tracing::warn!(%host, reason, "no certificate yet"),
        }
        let wait_seconds = wait.map(|wait| u32::try_from(wait.as_secs()).unwrap_or(u32::MAX));
        let failure = Failure { at: self.safe.date(), kind, reason, wait_seconds };
        if let Err(error) = self.log(Change::Fail { host: host.clone(), claim, failure }).await {
            tracing::debug!(%host, %error, "the claim on this order expires by itself");
        }
    }
}

impl AcmeClient for Client {
    fn date(&self) -> u64 {
        self.safe.date()
    }

    fn changes_dns(&self) -> bool {
        self.dns_hook.is_some()
    }

    fn reaches_authority(&self) -> BoxFuture<'_, bool> {
        let url = self
            .follow
            .replica
            .state()
            .acme()
            .authority()
            .and_then(|it| model::Url::parse(&it.directory).ok());
        let address =
            url.map(|url| format!("{}:{}", url.authority.host, url.authority.port.unwrap_or(443)));
        timeout(CONNECT_TIMEOUT, http_client::connect(address.unwrap_or_default()))
            .map(|it| matches!(it, Ok(Ok(_))))
            .boxed()
    }

    fn pursue(&self, host: Host, claim: LogPosition) -> BoxFuture<'_, ()> {
        async move {
            let order = Claimed { host, claim };
            tracing::info!(host = %order.host, "ordering a certificate");
            let ended = timeout(ORDER_TIME, busy::with_retry_after(self.proceed(&order))).await;
            if let Err(error) = ended.unwrap_or(Err(OrderError::Slow)) {
                self.give_up(order, error).await;
            }
        }
        .boxed()
    }
}
