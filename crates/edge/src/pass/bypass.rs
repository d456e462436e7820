//! Reads that a behavior's `bypass` lists. No copy answers them, not even if the origin fails.

use std::mem;
use std::sync::Arc;

use caching::Why;
use policy::bypass::Match;
use ports::Account;
use ports::account::Verdict;
use serve::cache_request::Consistency;
use serve::refusal::Refusal;
use serve::respond::passed;
use serve::{Response, World, limits, pass as read};

use crate::visit::Visit;

/// Why `visit` bypasses the cache, if it does.
pub(crate) fn reason(visit: &Visit) -> Option<Match> {
    let Visit { resolved, headers, .. } = visit;
    if visit.ruled.as_ref().is_some_and(|ruled| ruled.bypasses_cache) {
        return Some(Match::Rule);
    }
    resolved.bypass(headers)
}

/// The origin's response to `visit`.
pub(crate) async fn send(
    world: &Arc<World>,
    mut visit: Box<Visit>,
    reason: Match,
    account: &mut Account,
) -> Result<Response, Refusal> {
    limits::check_miss(world, visit.miss_limits(), account)?;
    (account.verdict, account.detail) = (Verdict::Forwarded(Why::Bypass), Some(reason.as_str()));
    let connection = visit.connection(false);
    let headers = mem::take(&mut visit.headers);
    let request = visit.cache_request(world, headers, account.began, Consistency::Unconfirmed);
    let answer = read::for_viewer(world, &request, connection).await?;
    Ok(passed::to_viewer(world, &request, *answer, account))
}
