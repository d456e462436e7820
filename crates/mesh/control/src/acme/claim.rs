//! Claims: who works on an order, and until when.
//!
//! Clocks may differ, so nobody compares them. The claimant counts from before it sent the command,
//! and stops in time by its own clock. The others count from when they saw the claim in the log,
//! and wait longer, since their clocks may be faster. Only then may one of them claim the order,
//! and the log accepts the first that does. So there are never two at work on one order.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{Host, LogPosition, Moment, NodeName};
use serde::{Deserialize, Serialize};

use crate::acme::Acme;
use crate::lease::wait_for;

/// A process of an edge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claimant {
    /// The edge.
    pub node: NodeName,
    /// The number that the process drew at its start.
    pub incarnation: u64,
}

/// A claim, as the log has it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    /// Who has it.
    pub by: Claimant,
    /// The position at which it began: it tells this claim from all others.
    pub since: LogPosition,
    /// The position at which it was last renewed.
    pub renewed: LogPosition,
    /// How long it lasts from then on, in milliseconds.
    pub lasts_ms: u32,
}

impl Claim {
    fn lasts(&self) -> Duration {
        Duration::from_millis(self.lasts_ms.into())
    }
}

/// A claim, as its claimant sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tenure {
    asked_at: Moment,
    lasts: Duration,
}

impl Tenure {
    /// The claim for which the command was made at `asked_at`, before it was sent.
    pub fn new(asked_at: Moment, lasts: Duration) -> Tenure {
        Tenure { asked_at, lasts }
    }

    /// How long the claimant may still work.
    pub fn left(&self, now: Moment) -> Duration {
        self.lasts.saturating_sub(now.since(self.asked_at))
    }

    /// Whether it should renew the claim: after a third, so that there is time to try again.
    pub fn is_due(&self, now: Moment) -> bool {
        now.since(self.asked_at) >= self.lasts / 3
    }
}

/// When a process first saw each claim of others.
#[derive(Clone, Debug, Default)]
pub struct Watch(BTreeMap<Host, (LogPosition, Moment)>);

impl Watch {
    /// Looks at the claims in the log. To be called often: a claim counts from when it was seen.
    pub fn look(&mut self, acme: &Acme, now: Moment) {
        let claimed = |host: &Host| acme.order(host).and_then(|order| order.claim.as_ref());
        self.0.retain(|host, _| claimed(host).is_some());
        for (host, claim) in
            acme.orders().filter_map(|(host, order)| Some((host, order.claim.as_ref()?)))
        {
            match self.0.get(host) {
                Some((renewed, _)) if *renewed == claim.renewed => {}
                Some(_) | None => drop(self.0.insert(host.clone(), (claim.renewed, now))),
            }
        }
    }

    /// Whether `claim` has surely expired.
    pub fn has_expired(&self, host: &Host, claim: &Claim, now: Moment) -> bool {
        let seen = self.0.get(host).filter(|(renewed, _)| *renewed == claim.renewed);
        seen.is_some_and(|(_, seen_at)| now.since(*seen_at) > wait_for(claim.lasts()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::acme::Order;

    const LASTS: Duration = Duration::from_secs(20);

    fn at(seconds: u64) -> Moment {
        Moment::at(Duration::from_secs(seconds))
    }

    fn claimed(host: &Host, renewed: u64) -> (Acme, Claim) {
        let by = Claimant { node: "a".parse().unwrap(), incarnation: 1 };
        let [since, renewed] = [1, renewed].map(|index| LogPosition::new(0, index));
        let claim = Claim { by, since, renewed, lasts_ms: LASTS.as_millis() as u32 };
        let mut acme = Acme::default();
        acme.orders.insert(host.clone(), Order { claim: Some(claim.clone()), ..Order::default() });
        (acme, claim)
    }

    #[test]
    fn a_claim_counts_for_others_from_when_they_saw_it_and_longer_than_for_its_claimant() {
        let host = Host::parse("a.example").unwrap();
        let (acme, claim) = claimed(&host, 1);
        let mut watch = Watch::default();
        assert!(!watch.has_expired(&host, &claim, at(1_000)), "never seen");
        watch.look(&acme, at(1_000));
        watch.look(&acme, at(1_010));
        assert!(!watch.has_expired(&host, &claim, at(1_024)));
        assert!(watch.has_expired(&host, &claim, at(1_025)));
        let tenure = Tenure::new(at(0), LASTS);
        assert_eq!(
            (tenure.left(at(19)), tenure.left(at(21))),
            (at(1).since(at(0)), Duration::ZERO)
        );
    }

    #[test]
    fn a_renewed_claim_counts_anew() {
        let host = Host::parse("a.example").unwrap();
        let mut watch = Watch::default();
        watch.look(&claimed(&host, 1).0, at(0));
        let (acme, claim) = claimed(&host, 2);
        assert!(!watch.has_expired(&host, &claim, at(100)));
        watch.look(&acme, at(100));
        assert!(!watch.has_expired(&host, &claim, at(120)));
        assert!(watch.has_expired(&host, &claim, at(125)));
        watch.look(&Acme::default(), at(126));
        assert!(watch.0.is_empty());
    }

    #[test]
    fn a_claimant_renews_with_time_for_two_more_attempts() {
        let tenure = Tenure::new(at(30), LASTS);
        assert!(!tenure.is_due(at(36)) && tenure.is_due(at(37)));
    }
}
