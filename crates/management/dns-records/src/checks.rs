//! Asks a provider's name servers whether they give the records that the mesh has written.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::dns::DomainState;

use crate::account::Account;
use crate::domain::{Domain, serves};

/// How often name servers are asked: while a write propagates, and else.
const CHECK_SOON: Duration = Duration::from_secs(1);
const CHECK: Duration = Duration::from_secs(30);

/// The task that asks for those of `domains` whose time it is.
pub(crate) fn batch_if_due(domains: &[&Arc<Domain>]) -> Option<BoxFuture<'static, ()>> {
    let due = Vec::from_iter(domains.iter().filter(|it| is_due(it)).map(|it| Arc::clone(it)));
    let account = due.first()?.account.clone();
    Some(async move { check(&account, &due).await }.boxed())
}

fn is_due(domain: &Domain) -> bool {
    let now = domain.account.now();
    let entry = domain.entry();
    let status = domain.status();
    let lags =
        status.change.is_some() || status.served.iter().flatten().any(|it| !serves(it, &entry.own));
    let is_propagating =
        matches!(status.state, DomainState::Propagating | DomainState::Held) && lags;
    let pause = match is_propagating {
        true => CHECK.min(CHECK_SOON + now.since(status.state_since) / 10),
        false => CHECK,
    };
    status.served_at.is_none_or(|at| now.since(at) >= pause)
}

async fn check(account: &Account, domains: &[Arc<Domain>]) {
    domains.iter().for_each(|it| it.status().served_at = Some(account.now()));
    let Ok(client) = account.client() else { return };
    let sets = Vec::from_iter(domains.iter().map(|it| it.set()));
    let mut changes = Vec::new();
    for (domain, served) in domains.iter().zip(client.served(&sets).await) {
        let own = domain.entry().own;
        let mut status = domain.status();
        match served {
            Ok(served) => {
                // The provider is only asked once that can end the wait, since each call counts.
                let may_be_done = served.iter().all(|it| it.error.is_some() || serves(it, &own));
                changes.extend(status.change.clone().filter(|_| may_be_done));
                status.served = Some(served);
            }
            // A read finds the same error, and reports it.
            Err(_) if status.error().is_none() => status.reads_requested += 1,
            Err(_) => {}
        }
    }
    for change in model::sort::distinct(changes) {
        // A credential may lack the right to ask.
        if client.has_propagated(&change).await != Ok(false) {
            domains.iter().for_each(|it| drop(it.status().change.take_if(|it| *it == change)));
        }
    }
}
