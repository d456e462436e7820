//! The port through which `serve` reads the replica and its lease, and submits purges.

use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use arc_swap::Guard;
use control::changes::Widening;
use control::{Actor, Command, CommandId, State};
use follow::{Credentials, Follow, Queued, SubmitError};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Either, select};
use model::token::VIEWER;
use model::{
    Attributes, DistributionName, Guessed, Invalidation, Level, LogPosition, Moment, Tags, Viewer,
};
use ports::{Knowledge, Noted, Purged, Purger};

/// This node's view of the log.
pub struct Ledger(pub Arc<Follow>);

impl ports::Ledger for Ledger {
    fn knowledge(&self) -> Knowledge {
        // The lease must be read first: then the state has at least what the lease covers.
        let valid_until = self.0.valid_until();
        Knowledge { valid_until, state: self.0.replica.state(), tentative: self.0.tentative() }
    }

    fn state(&self) -> Guard<Arc<State>> {
        self.0.replica.state()
    }

    fn reach(&self, position: LogPosition, patience: Duration) -> BoxFuture<'static, bool> {
        let follow = self.0.clone();
        async move {
            if follow.replica.applied() >= position {
                return true;
            }
            let reached = pin!(follow.replica.reach(position));
            matches!(select(reached, follow.host.sleep(patience)).await, Either::Left(_))
        }
        .boxed()
    }

    fn confirm(&self, patience: Duration) -> BoxFuture<'static, bool> {
        let follow = self.0.clone();
        async move { follow::confirm(&follow, patience).await.is_some() }.boxed()
    }

    fn purge(
        &self,
        purge: Invalidation,
        Purger { viewer, date }: Purger,
        level: Level,
        patience: Duration,
    ) -> BoxFuture<'static, Purged> {
        let follow = self.0.clone();
        async move {
            let id = CommandId(follow.host.dice());
            let command = Command::Invalidate(purge);
            let actor = Actor {
                name: VIEWER.parse().expect("it is a name"),
                token: None,
                address: viewer.map(Viewer::address),
                node: follow.name.clone(),
                time: date.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs(),
            };
            let caller = Credentials { actor, token: None };
            match follow::submit_as(&follow, (id, &caller), command, level, patience).await {
                Ok(receipt) => {
                    Purged::Reached { id: id.to_string(), level: receipt.progressed.level }
                }
                Err(SubmitError::Refused(refusal)) => Purged::Refused(refusal.to_string()),
                Err(SubmitError::Unacceptable(reason)) => Purged::Refused(reason),
                Err(SubmitError::Unknown { reason, .. }) => Purged::Unknown(reason),
            }
        }
        .boxed()
    }

    fn change(
        &self,
        purge: Invalidation,
        guessed: &[Guessed],
        patience: Duration,
    ) -> BoxFuture<'static, Option<Noted>> {
        let Queued { ticket, widenings } = follow::change(&self.0, &purge, guessed);
        widenings.iter().for_each(|(distribution, widening)| log_widening(distribution, widening));
        let follow = self.0.clone();
        async move {
            follow.await_change(ticket, patience).await.then_some(())?;
            let follow::Noted { position, is_alone } = follow.noted(ticket, &purge.distribution)?;
            Some(Noted { position, is_alone })
        }
        .boxed()
    }

    fn has_pending_changes(&self) -> bool {
        self.0.has_pending_changes()
    }

    fn pending_change(
        &self,
        url: &Attributes,
        tags: Option<&Tags>,
        timeout: Duration,
    ) -> Option<BoxFuture<'static, bool>> {
        let (ticket, follow) = (self.0.pending_change(url, tags)?, self.0.clone());
        Some(async move { follow.await_change(ticket, timeout).await }.boxed())
    }

    fn may_serve_unproven(&self, state: &State) -> bool {
        self.0.may_serve_unproven(state)
    }

    fn applied_at(&self, moment: Moment) -> LogPosition {
        self.0.applied_at(moment)
    }
}

fn log_widening(distribution: &DistributionName, widening: &Widening) {
    match widening {
        Widening::Prefix(prefix) => tracing::info!(
            %distribution, %prefix,
            "unsafe requests change too many URLs with this prefix: each now invalidates all of \
             them; a behavior with caching disabled avoids that"
        ),
        Widening::Site => tracing::warn!(
            %distribution,
            "unsafe requests changed more URLs than can be recorded: older copies of the whole \
             site are fetched again; unsafe_methods = \"ignore\" avoids that"
        ),
    }
}
