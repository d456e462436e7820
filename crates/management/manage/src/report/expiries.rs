//! What will stop working on a date: certificates, CRLs and tokens.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use control::State;
use model::resource::Kind;
use model::sort;
use model::{Certificate, CertificateOrigin, Distribution, LogPosition, Right, Token};
use wire::history::DAY;
use wire::incidents::{Expiry, ExpiryKind};

use crate::session::{Manager, Session};
use crate::view::Trouble;

/// So long before its expiry, something is a problem at the earliest.
const NOTICE_SECONDS: u64 = 14 * DAY as u64;
/// It is none before the last of so many parts of its lifetime. ACME clients renew in the last third.
const LIFETIME_PARTS: u64 = 6;
/// A token is in use if it has changed or purged anything within this time.
const USE_SECONDS: u64 = 45 * DAY as u64;
/// So long after its expiry, a token is no longer one.
const EXPIRED_TOKEN_SECONDS: u64 = 3 * DAY as u64;

/// Something that is valid for a time.
#[derive(Clone, Debug)]
pub struct Lifetime {
    /// What it is, and its end.
    pub expiry: Expiry,
    /// In seconds since 1970; 0 if that is not known.
    began: u64,
}

impl Lifetime {
    /// The lifetime of `name`, which is `valid` for these seconds since 1970.
    pub fn new(kind: ExpiryKind, name: String, valid: Range<u64>) -> Lifetime {
        Lifetime { expiry: Expiry { at: valid.end, kind, name }, began: valid.start }
    }

    /// Whether its end is a problem at `now`.
    pub fn ends_soon(&self, now: u64) -> bool {
        let notice = NOTICE_SECONDS.min(self.expiry.at.saturating_sub(self.began) / LIFETIME_PARTS);
        self.expiry.at <= now + notice
    }
}

impl Manager {
    /// What expires in the mesh's configuration, as far as this node knows.
    pub fn lifetimes(&self) -> Vec<Lifetime> {
        self.own_session().lifetimes(&self.own_problems().used_tokens)
    }
}

impl Session {
    /// What expires soon in the configuration, and among what nodes have `reported`.
    pub(super) fn expiring(
        &self,
        used_tokens: &BTreeSet<String>,
        reported: Vec<Expiry>,
    ) -> Vec<Trouble> {
        let now = self.process.date().as_secs();
        let reported = reported.into_iter().map(|expiry| Lifetime { expiry, began: 0 });
        let all = self.lifetimes(used_tokens).into_iter().chain(reported);
        let soon = sort::distinct(all.filter(|it| it.ends_soon(now)).map(|it| it.expiry));
        soon.iter().map(|it| describe(it, now)).collect()
    }

    fn lifetimes(&self, used_tokens: &BTreeSet<String>) -> Vec<Lifetime> {
        let now = self.process.date().as_secs();
        let state = self.state();
        let mut all = certificates(&state, now);
        all.extend(state.distributions().flat_map(|site| of_site(site)));
        let whole = self.log.state();
        let audit = whole.audit(LogPosition::ZERO);
        let events = audit.iter().flat_map(|entry| entry.events.iter().map(|it| (it, entry.time)));
        let of_tokens = events.filter_map(|(event, time)| {
            Some((event.key.as_ref().filter(|key| key.kind() == Kind::Token)?.name(), time))
        });
        let created: BTreeMap<_, _> = of_tokens.collect();
        let recent = audit.iter().filter(|entry| entry.time + USE_SECONDS > now);
        let actors: BTreeSet<_> =
            recent.filter_map(|entry| Some(entry.actor.as_ref()?.name.as_str())).collect();
        for token in whole.tokens().filter(|token| self.may_know_of(token)) {
            let name = token.name.as_str();
            let is_used = token.is_tunnel() || actors.contains(name) || used_tokens.contains(name);
            let at = token
                .expires
                .filter(|at| is_used && at.saturating_add(EXPIRED_TOKEN_SECONDS) > now);
            let began = created.get(name).copied().unwrap_or_default();
            all.extend(at.map(|at| Lifetime::new(ExpiryKind::Token, name.to_owned(), began..at)));
        }
        all
    }

    fn may_know_of(&self, token: &Token) -> bool {
        let is_within = token
            .distributions
            .as_ref()
            .is_some_and(|sites| sites.iter().all(|it| self.token.covers(it.as_str())));
        !self.is_scoped()
            || token.name == self.token.name
            || is_within && self.token.has(Right::Admin)
    }
}

/// Those that no other one replaces. An ordered one counts once its renewal is overdue.
fn certificates(state: &State, now: u64) -> Vec<Lifetime> {
    let mut last = BTreeMap::<&str, u64>::new();
    for (_, held) in state.certificates() {
        for host in &held.certificate.hosts {
            let expires = last.entry(host.as_str()).or_default();
            *expires = held.certificate.expires.max(*expires);
        }
    }
    let ordered: BTreeSet<_> =
        control::orders::next::ordered_hosts(state).iter().map(ToString::to_string).collect();
    let counts = |name: &str, it: &Certificate| {
        let is_overdue =
            it.expires.saturating_sub(now) < it.expires.saturating_sub(it.issued) / LIFETIME_PARTS;
        let is_served = || it.hosts.iter().any(|host| state.distribution_for(host).is_some());
        let needs_operator = it.origin == CertificateOrigin::Imported
            || if ordered.contains(name) { is_overdue } else { is_served() };
        needs_operator && it.hosts.iter().any(|host| last[host.as_str()] == it.expires)
    };
    let counted =
        state.certificates().filter(|(name, held)| counts(name.as_str(), &held.certificate));
    counted
        .map(|(name, held)| {
            let valid = held.certificate.issued..held.certificate.expires;
            Lifetime::new(ExpiryKind::Certificate, name.to_string(), valid)
        })
        .collect()
}

/// Of an origin's CAs only the last counts, since bundles have old ones.
fn of_site(site: &Distribution) -> Vec<Lifetime> {
    let expiry = |kind, whose: String, valid| {
        Lifetime::new(kind, format!("of {whose} in site {}", site.name), valid)
    };
    let clients =
        site.client_roots.iter().flat_map(|roots| lint::certificate_expiries(roots.as_str()));
    let origins = site.origins.iter().filter_map(|origin| {
        lint::certificate_expiries(origin.roots.as_ref()?)
            .into_iter()
            .max_by_key(|(_, valid)| valid.end)
    });
    let roots = clients.chain(origins).map(|(subject, valid)| {
        expiry(ExpiryKind::Certificate, format!("the CA {subject}"), valid)
    });
    let crls = lint::crl_expiries(site).into_iter().filter(|(_, valid)| valid.end < u64::MAX);
    roots.chain(crls.map(|(issuer, valid)| expiry(ExpiryKind::Crl, issuer, valid))).collect()
}

fn describe(Expiry { at, kind, name }: &Expiry, now: u64) -> Trouble {
    let (noun, next) = match kind {
        ExpiryKind::Certificate => ("certificate", "renew or replace it"),
        ExpiryKind::Crl => ("CRL", "apply the CA's present one"),
        ExpiryKind::Token => ("token", "give its users a new one, and revoke it"),
    };
    let time = model::duration::format(Duration::from_secs(at.abs_diff(now)), [100, 100, 48]);
    let when = if *at > now { format!("expires in {time}") } else { format!("expired {time} ago") };
    Trouble::new(
        format!("expiry/{}/{name}", noun.to_lowercase()),
        format!("the {noun} {name} {when}: {next}"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn end_is_a_problem_at_two_weeks_or_a_sixth_of_the_lifetime() {
        let day = u64::from(DAY);
        for (days, notice_days) in [(6, 1), (42, 7), (90, 14), (3_650, 14)] {
            let it = Lifetime::new(ExpiryKind::Certificate, String::new(), day..(days + 1) * day);
            let first = (days + 1 - notice_days) * day;
            assert!(!it.ends_soon(first - 1) && it.ends_soon(first), "{days}");
        }
    }
}
