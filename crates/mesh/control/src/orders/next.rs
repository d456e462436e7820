//! What an edge does next about certificates: a function of the replicated state, the time, and who
//! asks.

use std::collections::BTreeSet;

use model::{Certificate, Host, LogPosition, Moment};

use crate::acme::{Account, Claimant, Order, Placed, Watch};
use crate::invites::Digest;
use crate::orders::{FirstIssued, RateLimit};
use crate::state::State;
pub use crate::state::ordered_hosts::{certificate, ordered_hosts};
use crate::state::ordered_hosts::{is_cname_target, is_ordered};

/// Attempts without a refusal after which a first certificate is late: a few minutes.
const ATTEMPTS: u32 = 5;
/// The same for the seconds that the CA has told us to wait.
const WAIT_SECONDS: u64 = 60 * 60;
/// Seconds for which an edge that cannot change the DNS leaves an order to others, after the
/// authority found no proof: the name may lead elsewhere.
const DNS_FIRST: u64 = 5;

/// The edge that asks.
#[derive(Clone, Copy, Debug)]
pub struct Edge<'a> {
    /// Its process.
    pub claimant: &'a Claimant,
    /// Whether it can change the DNS, without which nobody gets a certificate for a wildcard.
    pub changes_dns: bool,
    /// What it knows of the hosts' first certificates.
    pub first_issued: &'a FirstIssued,
}

/// The time, by both clocks of the edge.
#[derive(Clone, Copy, Debug)]
pub struct Now {
    /// Seconds since 1970.
    pub date: u64,
    /// For what must not depend on the date.
    pub moment: Moment,
}

/// An order to claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Take {
    /// The host.
    pub host: Host,
    /// The expired claim that this one replaces, if any.
    pub replaces: Option<LogPosition>,
}

/// Where an order stands, for the edge that has claimed it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage<'a> {
    /// The claim is another's, or nobody needs the certificate any more.
    Over,
    /// The mesh needs an account first.
    Register,
    /// The authority has to get the order.
    Place,
    /// The authority has it.
    Complete(&'a Placed),
}

/// The order that the edge should claim now. Hosts without a certificate come first, and of these
/// the aliases. Of several, each process takes another one. Until there is an account, all take the
/// same, since each would register its own.
pub fn take(state: &State, watch: &Watch, now: Now, me: Edge<'_>) -> Option<Take> {
    let acme = state.acme();
    acme.authority()?;
    state.vault().recipient()?;
    // Without its private half, the edge could not use the account.
    state.vault().key_for(&me.claimant.node)?;
    let rate_limit = RateLimit::at(state, me.first_issued, now.date);
    let takeable = |host: Host| {
        let host = &host;
        let claim = acme.order(host).and_then(|order| order.claim.as_ref());
        let is_free = claim.is_none_or(|claim| watch.has_expired(host, claim, now.moment));
        let replaces = claim.map(|claim| claim.renewed);
        let allows_dns = allows_dns(state, host);
        let changes_dns = me.changes_dns || state.dns_provider_of(host).is_some();
        let is_able = (changes_dns && allows_dns) || !needs_dns(host);
        let trouble = acme.order(host).and_then(|order| order.trouble.as_ref());
        let is_refused = trouble.is_some_and(|trouble| trouble.refusals > 0);
        let later = if is_refused && allows_dns && !changes_dns { DNS_FIRST } else { 0 };
        let at = (due_at(state, host, now.date) + later).max(rate_limit.open_at(state, host));
        (is_able && is_free && at <= now.date).then(|| Take { host: host.clone(), replaces })
    };
    let due: Vec<Take> = ordered_hosts(state).into_iter().filter_map(takeable).collect();
    let rank = |Take { host, .. }: &Take| {
        (certificate(state, host).is_some(), is_cname_target(state, host))
    };
    let best = due.iter().map(rank).min()?;
    let first: Vec<&Take> = due.iter().filter(|take| rank(take) == best).collect();
    let place = match has_account(state) {
        true => usize::try_from(me.claimant.incarnation).unwrap_or_default(),
        false => 0,
    };
    first.get(place % first.len()).map(|take| (*take).clone())
}

/// Where the order for `host` stands, for the owner of the claim that began at `claim`.
pub fn stage<'a>(state: &'a State, host: &Host, claim: LogPosition) -> Stage<'a> {
    let acme = state.acme();
    let own = acme
        .order(host)
        .filter(|order| order.claim.as_ref().is_some_and(|held| held.since == claim));
    match own {
        Some(_) if acme.authority().is_none() || !is_ordered(state, host) => Stage::Over,
        None => Stage::Over,
        Some(_) if !has_account(state) => Stage::Register,
        Some(Order { placed: Some(placed), .. }) => Stage::Complete(placed),
        Some(Order { placed: None, .. }) => Stage::Place,
    }
}

/// Whether there is an account, and edges have its private key.
fn has_account(state: &State) -> bool {
    state.acme().account().is_some() && state.vault().secret(&Account::key_name()).is_some()
}

/// Whether the DNS must change to prove that `host` is ours: it is a wildcard (RFC 8555 §7.1.3).
pub fn needs_dns(host: &Host) -> bool {
    host.as_str().starts_with("*.")
}

/// Whether a DNS hook can prove that `host` is ours. In the mesh's own zone it cannot: the CA would
/// ask our name servers for the TXT record (RFC 8555 §8.4), and they have none.
pub fn allows_dns(state: &State, host: &Host) -> bool {
    !state.zone().is_some_and(|zone| zone.contains(host))
}

/// The certificates that the authority should revoke now: somebody may know their private keys, and
/// edges serve others in their place.
pub fn revocable(state: &State) -> impl Iterator<Item = (&Digest, &[u8])> {
    let held = state.certificates().filter_map(|(_, held)| held.certificate.chain.first());
    let served: BTreeSet<&[u8]> = held.map(Vec::as_slice).collect();
    let distrusted = state.distrusted().map(|(digest, leaf)| (digest, leaf.as_slice()));
    distrusted.filter(move |(_, leaf)| !served.contains(leaf))
}

/// The hosts whose certificate is late: less than a sixth of its life is left, or there is none
/// after several attempts, or for hours to come.
pub fn late(state: &State, date: u64) -> usize {
    let is_late = |host: &Host| match certificate(state, host) {
        Some(Certificate { issued, expires, .. }) => {
            date.saturating_add(expires.saturating_sub(*issued) / 6) >= *expires
        }
        None => {
            let trouble = state.acme().order(host).and_then(|order| order.trouble.as_ref());
            trouble.is_some_and(|trouble| {
                let wait = trouble.retry_at.saturating_sub(trouble.at);
                trouble.refusals > 0 || trouble.attempts >= ATTEMPTS || wait >= WAIT_SECONDS
            })
        }
    };
    ordered_hosts(state).into_iter().filter(is_late).count()
}

/// When the certificate for `host` should be renewed, in seconds since 1970; none if there is none.
/// Without other advice that is after two thirds of its life, and never after nine tenths.
pub fn renewal_at(state: &State, host: &Host) -> Option<u64> {
    let Certificate { issued, expires, .. } = certificate(state, host)?;
    let tenth = expires.saturating_sub(*issued) / 10;
    let said = state.acme().order(host).and_then(|order| order.renew_at);
    Some(said.unwrap_or(issued + tenth * 20 / 3).min(issued + tenth * 9))
}

/// When to renew a certificate for which the authority suggests this window, in seconds since 1970
/// (RFC 9773 §4.2): at a random time in it, so that not all certificates are renewed at once. None
/// if the time that is `known` still fits.
pub fn planned([start, end]: [u64; 2], known: Option<u64>, dice: u128) -> Option<u64> {
    let length = end.saturating_sub(start).max(1);
    let drawn = start.saturating_add((dice % u128::from(length)) as u64);
    let fits = known.is_some_and(|known| known == 0 || (start..=end.max(start)).contains(&known));
    (!fits).then_some(drawn.max(1))
}

/// When somebody should work on the order for `host`, in seconds since 1970.
pub fn due_at(state: &State, host: &Host, now: u64) -> u64 {
    let order = state.acme().order(host);
    let is_under_way = order.is_some_and(|order| order.placed.is_some());
    let wanted = renewal_at(state, host).filter(|_| !is_under_way).unwrap_or_default();
    let trouble = order.and_then(|order| order.trouble.as_ref());
    wanted.max(trouble.map_or(0, |trouble| trouble.open_at(now)))
}
