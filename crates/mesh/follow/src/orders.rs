//! Orders: an edge claims orders for certificates, and lets its ACME client work on them while it
//! has the claim.
//!
//! The claim is renewed meanwhile. If that fails until it expires, the work is dropped where it
//! stands: then another edge may continue it. `control::acme` has the rules.

use std::time::Duration;

use control::acme::{Change, Claimant, Tenure, Watch};
use control::orders::FirstIssued;
use control::orders::next::{self, Edge, Now, Take};
use control::{Command, CommandId};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, poll_fn, select};
use futures_util::stream::FuturesUnordered;
use model::limits::orders::{ORDER_CLAIM, ORDERS_AT_ONCE};
use model::{Host, Level, LogPosition};
use parking_lot::Mutex;

use crate::run_while::run_while;
use crate::{Follow, SubmitError, submit};

/// The shortest pause between two looks for an order. It is up to twice as long, so that not all
/// edges claim the same one.
const LOOK: Duration = Duration::from_millis(500);
/// How long to wait for a claim before the next look.
const PATIENCE: Duration = Duration::from_secs(5);
/// How long a claim lasts.
const LASTS_MS: u32 = ORDER_CLAIM.as_millis() as u32;

/// The part of an edge that deals with the certificate authority.
pub trait AcmeClient: Send + Sync {
    /// The date, in seconds since 1970.
    fn date(&self) -> u64;
    /// Whether it can change the DNS.
    fn changes_dns(&self) -> bool;
    /// Whether it can connect to the CA.
    fn reaches_authority(&self) -> BoxFuture<'_, bool> {
        async { true }.boxed()
    }
    /// Works on the order for `host` until it is over or has to wait. The edge's claim began at
    /// `claim`. When it expires, the future is not polled again.
    fn pursue(&self, host: Host, claim: LogPosition) -> BoxFuture<'_, ()>;
}

/// Claims orders and works on them, for as long as the node runs.
pub async fn order_certificates(node: &Follow, client: &dyn AcmeClient) {
    let me = Claimant { node: node.name.clone(), incarnation: node.incarnation };
    let (mut watch, mut first_issued) = (Watch::default(), FirstIssued::default());
    let mut running: FuturesUnordered<BoxFuture<'_, ()>> = FuturesUnordered::new();
    loop {
        let part = u32::try_from(node.host.dice() % 3).unwrap_or_default();
        run_while(node.host.tick(LOOK + LOOK * part / 2), &mut running).await;
        let now = Now { date: client.date(), moment: node.host.now() };
        let take = {
            let state = node.replica.state();
            watch.look(state.acme(), now.moment);
            first_issued.observe(&state);
            let changes_dns = client.changes_dns();
            let edge = Edge { claimant: &me, changes_dns, first_issued: &first_issued };
            let has_time = running.len() < ORDERS_AT_ONCE;
            has_time.then(|| next::take(&state, &watch, now, edge)).flatten()
        };
        if let Some(take) = take
            && run_while(is_needed(node, client).boxed(), &mut running).await
        {
            running.push(work(node, client, take, &me).boxed());
        }
    }
}

/// An edge that cannot connect leaves the orders to others. If none of them places or completes one,
/// it tries, so that operators get the error.
async fn is_needed(node: &Follow, client: &dyn AcmeClient) -> bool {
    let before = node.replica.state().vault().version();
    if !client.reaches_authority().await {
        node.host.sleep(PATIENCE).await;
    }
    node.replica.state().vault().version() == before
}

async fn work(node: &Follow, client: &dyn AcmeClient, take: Take, me: &Claimant) {
    let Take { host, replaces } = take;
    let asked_at = node.host.now();
    let change = Change::Claim { host: host.clone(), by: me.clone(), lasts_ms: LASTS_MS, replaces };
    let Ok(since) = change_orders(node, change, PATIENCE).await else { return };
    let tenure = Mutex::new(Tenure::new(asked_at, ORDER_CLAIM));
    let mut pursuit = client.pursue(host.clone(), since);
    let pursuit = poll_fn(|context| {
        let tenure = *tenure.lock();
        match tenure.left(node.host.now()).is_zero() {
            true => std::task::Poll::Ready(()),
            false => pursuit.poll_unpin(context),
        }
    });
    let keep = keep_claim(node, &host, since, &tenure).boxed();
    select(keep, pursuit).await;
}

/// Renews the claim that began at `since`. Returns when it is lost.
async fn keep_claim(node: &Follow, host: &Host, since: LogPosition, tenure: &Mutex<Tenure>) {
    loop {
        let held = *tenure.lock();
        let asked_at = node.host.now();
        let left = held.left(asked_at);
        if left.is_zero() {
            return;
        }
        if !held.is_due(asked_at) {
            node.host.sleep(LOOK.min(left)).await;
            continue;
        }
        let change = Change::Keep { host: host.clone(), claim: since, lasts_ms: LASTS_MS };
        match change_orders(node, change, left).await {
            Ok(_) => {
                let next = Tenure::new(asked_at, ORDER_CLAIM);
                *tenure.lock() = next;
            }
            Err(SubmitError::Refused(_) | SubmitError::Unacceptable(_)) => return,
            Err(SubmitError::Unknown { .. }) => {}
        }
    }
}

/// Submits `change`, and returns its position once it is applied here.
pub async fn change_orders(
    node: &Follow,
    change: Change,
    patience: Duration,
) -> Result<LogPosition, SubmitError> {
    let (id, command) = (CommandId(node.host.dice()), Command::Acme(change));
    let receipt = submit(node, id, command, Level::Committed, patience).await?;
    let position = receipt.progressed.position;
    select(Box::pin(node.replica.reach(position)), node.host.sleep(patience)).await;
    Ok(position)
}
