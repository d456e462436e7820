//! Keeps new certificates within the CA's limit for each registered domain.
//!
//! Let's Encrypt has a token bucket for each registered domain: 50 certificates, refilled evenly
//! over a week. Renewals are exempt. Edges compute the same bucket from the certificates in the
//! log, and wait when it is empty. Others may use the domain too, so the CA can still answer 429.
//!
//! The name that a distribution with aliases has in the zone is mostly just the target of a CNAME.
//! Such names leave half of the bucket to aliases, and to the domain's other users.

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use model::{CertificateAuthority, CertificateOrigin, Host};

use crate::state::State;
use crate::state::ordered_hosts::{certificate, is_cname_target};

const WEEK_SECONDS: u64 = 7 * 24 * 60 * 60;
/// By how much Let's Encrypt backdates certificates.
const BACKDATED_SECONDS: u64 = 60 * 60;
/// How the URL of its production directory begins, and its limit.
const LETS_ENCRYPT: (&str, u32) = ("https://acme-v02.api.letsencrypt.org/", 50);

/// For each host, the date of the first ordered certificate that this process saw.
///
/// The log does not say whether a certificate was a renewal. One that is older than the process
/// counts as new, which errs on the safe side for a week at most.
#[derive(Clone, Debug, Default)]
pub struct FirstIssued(BTreeMap<Host, u64>);

impl FirstIssued {
    /// Takes note of the certificates in the log.
    pub fn observe(&mut self, state: &State) {
        let certificates = state.certificates().map(|(_, held)| &held.certificate);
        let ordered = certificates.filter(|one| one.origin == CertificateOrigin::Ordered);
        let hosts = ordered.flat_map(|one| one.hosts.iter().map(|host| (host, one.issued)));
        let first = |(host, issued): (&Host, u64)| {
            self.0.remove_entry(host).unwrap_or_else(|| (host.clone(), issued))
        };
        self.0 = hosts.map(first).collect();
    }
}

/// The buckets of all registered domains, at one time.
#[derive(Clone, Debug, Default)]
pub struct RateLimit {
    /// The size of a bucket. None if there is no limit.
    per_week: Option<u64>,
    /// When each bucket is full again, in seconds since 1970.
    full_at: BTreeMap<String, u64>,
}

impl RateLimit {
    /// The buckets at `now`, in seconds since 1970. An order in progress has taken its token.
    pub fn at(state: &State, first: &FirstIssued, now: u64) -> RateLimit {
        let Some(per_week) = state.acme().authority().and_then(per_week) else {
            return RateLimit::default();
        };
        let issued = first.0.iter().map(|(host, at)| (at.saturating_add(BACKDATED_SECONDS), host));
        let pending = state
            .acme()
            .orders()
            .map(|(host, _)| (now, host))
            .filter(|(_, host)| is_in_progress(state, host) && !first.0.contains_key(*host));
        let mut taken: Vec<_> = issued.chain(pending).collect();
        taken.sort_by_key(|(at, _)| *at);
        let mut full_at = BTreeMap::<String, u64>::new();
        for (at, host) in taken {
            let full_at = full_at.entry(RateLimit::domain_of(host).to_owned()).or_default();
            *full_at = at.min(now).max(*full_at) + WEEK_SECONDS.div_ceil(per_week);
        }
        RateLimit { per_week: Some(per_week), full_at }
    }

    /// From when on the limit allows an order for `host`, in seconds since 1970.
    pub fn open_at(&self, state: &State, host: &Host) -> u64 {
        let Some(per_week) = self.per_week else { return 0 };
        if certificate(state, host).is_some() || is_in_progress(state, host) {
            return 0;
        }
        let tokens = if is_cname_target(state, host) { per_week.div_ceil(2) } else { per_week };
        let full_at = self.full_at.get(RateLimit::domain_of(host)).copied().unwrap_or_default();
        full_at.saturating_sub((tokens - 1) * WEEK_SECONDS.div_ceil(per_week))
    }

    /// The domain that `host` counts for: `example.co.uk` for `*.shop.example.co.uk`.
    pub fn domain_of(host: &Host) -> &str {
        let name = host.as_str().strip_prefix("*.").unwrap_or(host.as_str());
        psl2::lookup(name).and_then(|found| found.registrable_domain()).unwrap_or(name)
    }
}

fn per_week(authority: &CertificateAuthority) -> Option<u64> {
    let (directory, limit) = LETS_ENCRYPT;
    let default = authority.directory.starts_with(directory).then_some(limit);
    authority.certificates_per_domain_per_week.map(NonZeroU32::get).or(default).map(u64::from)
}

fn is_in_progress(state: &State, host: &Host) -> bool {
    state.acme().order(host).is_some_and(|order| order.claim.is_some() || order.placed.is_some())
}
