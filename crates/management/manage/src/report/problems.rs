//! Problems that the traffic does not show: a lost quorum, and what will stop working on a date.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use control::State;
use model::sort::{self, CollectTree};
use model::{Certificate, CertificateOrigin, Distribution, LogPosition, NodeName, Right, Token};
use wire::history::DAY;
use wire::incidents::{Expiry, ExpiryKind, GetNodeReport, NodeReport};

use crate::ports::leader;
use crate::session::{Manager, Session};
use crate::view::Trouble;

/// The id of the problem that explains why nodes are down.
pub(crate) const QUORUM: &str = "quorum";
/// So long before its expiry, something is a problem.
const NOTICE_SECONDS: u64 = 14 * DAY as u64;
/// A token is in use if it has changed or purged anything within this time.
const USE_SECONDS: u64 = 45 * DAY as u64;
/// So long after its expiry, a token is no longer one.
const EXPIRED_TOKEN_SECONDS: u64 = 3 * DAY as u64;
const NAMED_MAX: usize = 20;

impl Manager {
    /// The part of this node's report that this layer knows.
    pub fn node_report(&self) -> NodeReport {
        let observed = self.0.observed();
        NodeReport {
            problems: observed.failed_deliveries.clone(),
            used_tokens: observed.used_tokens.clone(),
            expiries: Vec::new(),
        }
    }

    /// What expires in the mesh's configuration, as far as this node knows.
    pub fn expiries(&self) -> Vec<Expiry> {
        self.own_session().expiries(&self.node_report().used_tokens)
    }
}

impl Session {
    /// Set while this node has no lease. An election is shorter than one.
    pub(super) fn lost_quorum(&self) -> Option<Trouble> {
        if self.log.leased_state().is_some() {
            return None;
        }
        let peers = self.members.peers();
        // A node that this process has never heard of may be a voter.
        let voters =
            peers.iter().filter(|it| it.tiers.may_vote() && (it.votes || it.protocol.is_none()));
        let (live, dead): (Vec<_>, Vec<_>) = voters.partition(|it| it.alive);
        let dead = Vec::from_iter(dead.iter().map(|it| it.name.as_str()));
        // A leader without a quorum goes on leading, but has no lease.
        let lease_of = |leader: &NodeName| self.process.facts().get(leader)?.0.lease;
        let has_quorum = |leader: &NodeName| {
            dead.len() < live.len() || lease_of(leader).is_some_and(|it| it <= self.state().lease())
        };
        let cause = match dead.len() {
            _ if leader(&peers).is_some_and(|it| has_quorum(&it)) => {
                format!("node {} has no lease", self.me.name)
            }
            0 => "the mesh has no leader".to_owned(),
            _ => format!("the mesh has no quorum without {}", dead.join(", ")),
        };
        let mut others = peers.iter().filter(|it| it.name != self.me.name);
        let advice = match !dead.is_empty() && others.all(|it| it.protocol.is_none()) {
            true => {
                ". This node has heard of no other: if they have moved or were replaced, start it with --seed"
            }
            false => "",
        };
        Some(Trouble::new(
            QUORUM.into(),
            format!("{cause}: serving goes on, but purges and changes wait{advice}"),
        ))
    }

    /// What expires soon, and what nodes report of themselves.
    pub(super) async fn reported_problems(&self) -> Vec<Trouble> {
        let mut all = NodeReport::default();
        for report in self.nodes.ask_all(&GetNodeReport).await.into_values().flatten() {
            all.used_tokens.extend(report.used_tokens);
            if !self.is_scoped() {
                all.problems.extend(report.problems);
                all.expiries.extend(report.expiries);
            }
        }
        let now = self.process.date().as_secs();
        let expiries = self.expiries(&all.used_tokens).into_iter().chain(all.expiries);
        let soon = sort::distinct(expiries.filter(|it| it.at <= now + NOTICE_SECONDS));
        let more = soon.len().saturating_sub(NAMED_MAX);
        let more = (more > 0).then(|| {
            Trouble::new("more/expiries".into(), format!("and {more} more expire within two weeks"))
        });
        let reported = all.problems.into_iter().map(|(id, what)| Trouble::new(id, what));
        soon.iter()
            .take(NAMED_MAX)
            .map(|it| describe(it, now))
            .chain(more)
            .chain(reported)
            .collect()
    }

    fn expiries(&self, used_tokens: &BTreeSet<String>) -> Vec<Expiry> {
        let now = self.process.date().as_secs();
        let state = self.state();
        let mut all = certificates(&state, now);
        all.extend(state.distributions().flat_map(|site| of_site(site)));
        let whole = self.log.state();
        let recent = whole
            .audit(LogPosition::ZERO)
            .into_iter()
            .filter(|entry| entry.time + USE_SECONDS > now);
        let actors: BTreeSet<_> =
            recent.filter_map(|entry| Some(entry.actor.as_ref()?.name.as_str())).collect_tree();
        for token in whole.tokens().filter(|token| self.may_know_of(token)) {
            let name = token.name.as_str();
            let is_used = token.is_tunnel() || actors.contains(name) || used_tokens.contains(name);
            let at = token
                .expires
                .filter(|at| is_used && at.saturating_add(EXPIRED_TOKEN_SECONDS) > now);
            all.extend(at.map(|at| Expiry { at, kind: ExpiryKind::Token, name: name.to_owned() }));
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
fn certificates(state: &State, now: u64) -> Vec<Expiry> {
    let mut last = BTreeMap::<&str, u64>::new();
    for (_, held) in state.certificates() {
        for host in &held.certificate.hosts {
            let expires = last.entry(host.as_str()).or_default();
            *expires = held.certificate.expires.max(*expires);
        }
    }
    let ordered: BTreeSet<_> =
        control::orders::next::ordered_hosts(state).iter().map(ToString::to_string).collect_tree();
    let counts = |name: &str, it: &Certificate| {
        let is_overdue = it.expires.saturating_sub(now) < it.expires.saturating_sub(it.issued) / 6;
        let is_served = || it.hosts.iter().any(|host| state.distribution_for(host).is_some());
        let needs_operator = it.origin == CertificateOrigin::Imported
            || if ordered.contains(name) { is_overdue } else { is_served() };
        needs_operator && it.hosts.iter().any(|host| last[host.as_str()] == it.expires)
    };
    let counted =
        state.certificates().filter(|(name, held)| counts(name.as_str(), &held.certificate));
    counted
        .map(|(name, held)| Expiry {
            at: held.certificate.expires,
            kind: ExpiryKind::Certificate,
            name: name.to_string(),
        })
        .collect()
}

/// Of an origin's CAs only the last counts, since bundles have old ones.
fn of_site(site: &Distribution) -> Vec<Expiry> {
    let expiry = |kind, whose: String, at| Expiry {
        at,
        kind,
        name: format!("of {whose} in site {}", site.name),
    };
    let clients =
        site.client_roots.iter().flat_map(|roots| lint::certificate_expiries(roots.as_str()));
    let origins = site.origins.iter().filter_map(|origin| {
        lint::certificate_expiries(origin.roots.as_ref()?).into_iter().max_by_key(|(_, at)| *at)
    });
    let roots = clients
        .chain(origins)
        .map(|(subject, at)| expiry(ExpiryKind::Certificate, format!("the CA {subject}"), at));
    let crls = lint::crl_expiries(site).into_iter().filter(|(_, at)| *at < u64::MAX);
    roots.chain(crls.map(|(issuer, at)| expiry(ExpiryKind::Crl, issuer, at))).collect()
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
