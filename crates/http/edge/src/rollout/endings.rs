//! Counts how the requests of a rollout end: complete, broken off, or given up by their viewers.

use std::sync::Arc;

use http::{Method, StatusCode};
use ports::Account;
use ports::account::{BrokenBy, Side, Staging};

use super::{Url, update};
use crate::Edge;

/// A request that waits for the head of its response. If this is dropped, its viewer has left.
pub(crate) struct Waiting {
    edge: Arc<Edge>,
    staging: Staging,
    url: Option<Url>,
    is_read: bool,
    is_answered: bool,
}

impl Waiting {
    /// Counts the request as waiting, if it is part of a rollout.
    #[inline]
    pub(crate) fn begin(edge: &Arc<Edge>, account: &Account) -> Option<Box<Waiting>> {
        let staging = account.staging.as_deref().filter(|it| it.side != Side::Chosen)?;
        edge.rollouts.update(&staging.current.name, staging.stage, |tally| {
            tally.of(staging.side).endings.waiting += 1;
        });
        Some(Box::new(Waiting {
            edge: edge.clone(),
            staging: staging.clone(),
            url: Url::of(account),
            is_read: is_read(account),
            is_answered: false,
        }))
    }

    /// The head has arrived.
    pub(crate) fn answer(&mut self) {
        self.is_answered = true;
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        let Waiting { edge, staging, url, is_read, is_answered } = self;
        let is_abandoned = !*is_answered;
        let is_abandoned_read = is_abandoned && *is_read;
        update(
            edge,
            staging,
            || url.take(),
            |tally| {
                let endings = &mut tally.of(staging.side).endings;
                endings.waiting = endings.waiting.saturating_sub(1);
                endings.ended += u64::from(is_abandoned);
                endings.incomplete += u64::from(is_abandoned);
                endings.incomplete_reads += u64::from(is_abandoned_read);
                is_abandoned_read
            },
        );
    }
}

/// Counts a request whose response has ended, if it is part of a rollout.
pub(crate) fn count_end(edge: &Arc<Edge>, account: &mut Account) {
    let Some(staging) = account.staging.take() else { return };
    let status = account.status;
    // A WebSocket ends in whatever way one side likes, and no version is to blame for a purge.
    let is_incomplete = status != StatusCode::SWITCHING_PROTOCOLS
        && account.broken_by.is_some_and(|by| by != BrokenBy::Purge);
    let is_incomplete_read = is_incomplete && is_read(account);
    update(
        edge,
        &staging,
        || Url::of(account),
        |tally| {
            let endings = &mut tally.of(staging.side).endings;
            endings.ended += 1;
            endings.incomplete += u64::from(is_incomplete);
            endings.incomplete_reads += u64::from(is_incomplete_read);
            endings.redirects +=
                u64::from(status.is_redirection() && status != StatusCode::NOT_MODIFIED);
            if account.broken_by.is_none()
                && status == StatusCode::OK
                && account.method == Method::GET
            {
                endings.add_size(account.sent_bytes);
            }
            is_incomplete_read
        },
    );
}

fn is_read(account: &Account) -> bool {
    matches!(account.method, Method::GET | Method::HEAD)
}
