//! What a request has tried, and what it does after a fill has not answered it. This is pure.

use std::mem;
use std::sync::Arc;

use model::Moment;
use model::limits::RESTARTS_MAX;
use wire::exchange::{Failure, Mode};

use crate::buffer::Absent;
use crate::buffer::server_error::ServerError;
use crate::cache_request::Purpose;
use crate::failure::{self, CacheError};

/// How often purges may overtake a request before it asks the origin itself. The fill that it joins
/// may be that of a later request, which purges have overtaken in a higher tier.
const OVERTAKEN_MAX: usize = 3;

/// All that changes while a request takes its states.
#[derive(Default)]
pub(super) struct Attempt {
    restarts: usize,
    /// Those of them that purges have caused.
    overtaken: usize,
    /// Reads from a disk since the last restart.
    pub(super) loads: usize,
    /// The entries that previous owners have sent for it.
    pub(super) moves: usize,
    pub(super) coalescing: Coalescing,
    /// Whether it has joined a fill since the last restart.
    pub(super) has_joined: bool,
    pub(super) has_led: bool,
    pub(super) has_compared: bool,
    /// Whether only its directives have kept it from the copy that it found last.
    pub(super) is_reload: bool,
    /// Whether it is a reload beyond the rate limit.
    pub(super) is_limited: bool,
    /// Until when that limit has last held it.
    pub(super) throttled_until: Option<Moment>,
    /// When a fill that it joined last showed that the origin answers.
    pub(super) answered_at: Option<Moment>,
    /// Whether it has waited for a response that was not for it.
    pub(super) has_waited_in_vain: bool,
}

/// Whether a request may wait for a fill that another one began.
#[derive(Default)]
pub(super) enum Coalescing {
    #[default]
    Allowed,
    /// It may not: the fill that it joined had a response for one request only.
    Alone,
    /// It may, and has waited for this error: it only starts a fill if that has a retry left.
    AfterError(Arc<ServerError>),
}

/// Why a request has no response yet.
pub(super) enum RetryReason {
    /// A fill or a comparison has ended, and may have stored a copy.
    CacheChanged,
    /// A previous owner has sent an entry.
    Moved,
    /// A purge has covered the response.
    Purged,
    /// The response was cached upstream before the fill began.
    TooOld,
    /// The first slice is not of the manifest's version, or that was purged meanwhile.
    OtherVersion,
    /// The response is for another request only, or is another variant.
    NotShared,
    /// It is a 5xx for another request only.
    ServerError(Arc<ServerError>),
    /// The head of another request's fill has not arrived in time.
    Timeout,
    Failed(Failure),
}

/// What it does then.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Recovery {
    Restart,
    /// Restart, and accept the next response even if a purge covers that too.
    AcceptNext,
    /// Restart, and ask the origin itself.
    BypassCaches,
    Pass,
    Fail(CacheError),
}

impl Attempt {
    pub(super) fn new(mode: Mode) -> Attempt {
        let coalescing = if mode == Mode::Alone { Coalescing::Alone } else { Coalescing::Allowed };
        Attempt { coalescing, ..Attempt::default() }
    }

    /// Whether it has waited for a fill that ended in a 5xx.
    pub(super) fn has_seen_error(&self) -> bool {
        matches!(self.coalescing, Coalescing::AfterError(_))
    }

    /// Whether it is a reload that waits for a revalidation for all. It stops that once these have
    /// brought an error, or responses that cannot be shared.
    pub(super) fn shares_reload(&self) -> bool {
        self.is_limited
            && match self.coalescing {
                Coalescing::Allowed => true,
                Coalescing::Alone => !self.has_waited_in_vain,
                Coalescing::AfterError(_) => false,
            }
    }

    pub(super) fn after(
        &mut self,
        reason: RetryReason,
        purpose: Purpose,
        may_pass: bool,
        is_unknown_viewer: bool,
    ) -> Recovery {
        let fail = |failure| Recovery::Fail(CacheError::Failed(failure));
        let has_joined = mem::take(&mut self.has_joined);
        let mut recovery = Recovery::Restart;
        match reason {
            RetryReason::CacheChanged => {}
            RetryReason::Moved => self.moves += 1,
            // Only the viewer's own edge starts over.
            RetryReason::Purged if !purpose.is_for_viewer() => return fail(Failure::Overtaken),
            RetryReason::Purged => {
                self.overtaken += 1;
                let is_starving = self.overtaken >= OVERTAKEN_MAX;
                recovery = if is_starving { Recovery::BypassCaches } else { Recovery::AcceptNext };
            }
            RetryReason::OtherVersion => recovery = Recovery::AcceptNext,
            RetryReason::TooOld => recovery = Recovery::BypassCaches,
            // The next fill is likelier to suit. If it does not either, requests would queue.
            RetryReason::NotShared if !self.has_waited_in_vain => self.has_waited_in_vain = true,
            RetryReason::Timeout if may_pass => return Recovery::Pass,
            RetryReason::NotShared | RetryReason::Timeout => self.coalescing = Coalescing::Alone,
            RetryReason::ServerError(_) if self.has_seen_error() => {
                return fail(Failure::ServerError);
            }
            RetryReason::ServerError(error) => self.coalescing = Coalescing::AfterError(error),
            // These are about the request that started the fill, here or in a higher tier.
            RetryReason::Failed(Failure::Crowded | Failure::Duplicate)
                if purpose.is_for_viewer() => {}
            // The fill that it joined may have been that of an unknown viewer.
            RetryReason::Failed(Failure::OverBudget) if has_joined && !is_unknown_viewer => {
                self.coalescing = Coalescing::Alone
            }
            // The target may have refused another viewer's URL.
            RetryReason::Failed(Failure::Redirect) if has_joined => {
                self.coalescing = Coalescing::Alone
            }
            RetryReason::Failed(failure) => return fail(failure),
        }
        self.loads = 0;
        self.restarts += 1;
        if self.restarts < RESTARTS_MAX { recovery } else { Recovery::Fail(CacheError::Restarted) }
    }
}

impl RetryReason {
    /// The failure that a stale copy may replace.
    pub(super) fn failure(&self) -> Option<Failure> {
        match self {
            RetryReason::Failed(failure) => Some(*failure),
            RetryReason::ServerError(_) => Some(Failure::ServerError),
            _ => None,
        }
    }

    pub(super) fn as_str(&self) -> &'static str {
        match self {
            RetryReason::CacheChanged => "cache-changed",
            RetryReason::Moved => "moved",
            RetryReason::Purged => "purged",
            RetryReason::TooOld => "too-old",
            RetryReason::OtherVersion => "other-version",
            RetryReason::NotShared => "not-shared",
            RetryReason::ServerError(_) => "origin-error",
            RetryReason::Timeout => "collapse-timeout",
            RetryReason::Failed(failure) => failure::detail(*failure),
        }
    }
}

impl From<Absent> for RetryReason {
    fn from(absent: Absent) -> RetryReason {
        match absent {
            Absent::Failed(failure) => RetryReason::Failed(failure),
            Absent::Overtaken => RetryReason::Purged,
            Absent::OtherVersion => RetryReason::OtherVersion,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(attempt: &mut Attempt, reason: RetryReason) -> Recovery {
        attempt.after(reason, Purpose::Viewer, true, false)
    }

    #[test]
    fn restarts_of_all_kinds_share_one_limit() {
        let mut attempt = Attempt::default();
        for _ in 1..RESTARTS_MAX {
            assert_eq!(after(&mut attempt, RetryReason::OtherVersion), Recovery::AcceptNext);
        }
        assert_eq!(after(&mut attempt, RetryReason::TooOld), Recovery::Fail(CacheError::Restarted));
    }

    #[test]
    fn only_a_request_that_joined_tries_again_beyond_the_budget() {
        let mut attempt = Attempt { has_joined: true, ..Attempt::default() };
        let recoveries =
            [(); 2].map(|()| after(&mut attempt, RetryReason::Failed(Failure::OverBudget)));
        assert_eq!(
            recoveries,
            [Recovery::Restart, Recovery::Fail(CacheError::Failed(Failure::OverBudget))]
        );
    }
}
