//! Why an order failed, and when to try again.
//!
//! Authorities limit failures: Let's Encrypt allows 5 for each name, account and hour. So a refused
//! order waits a quarter of an hour, and then twice as long each time. If the authority only found
//! no proof, there are two more attempts before that: it may have asked an edge that had just died,
//! or a port that is closed, and the next attempt uses another one. An operator can ask for an
//! attempt at once, but not for more than the limit. If the authority cannot be reached, nothing
//! counts there, and the pauses are shorter.

use model::limits::orders::{ORDER_REFUSALS_MAX, ORDER_REFUSALS_WINDOW, ORDER_RETRY_MAX};
use serde::{Deserialize, Serialize};

/// Characters of a reason that are kept: the authority chooses them.
const REASON_CHARS_MAX: usize = 400;
/// Seconds to wait after the authority found no proof for the first and the second time.
const SOON: [u64; 2] = [10, 2 * 60];

/// How an attempt failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// The authority refused the order, and counts that.
    Refused,
    /// The authority was busy or unreachable, or the mesh was not ready: the order can continue.
    Unready,
    /// The order cannot continue, but nobody was refused: a new one is needed.
    Lost,
    /// The authority found no proof, and counts that. A new order may be proven in another way.
    Unproven,
}

/// One failed attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// When, in seconds since 1970.
    pub at: u64,
    /// How.
    pub kind: Kind,
    /// Why, in a sentence.
    pub reason: String,
    /// How many seconds the authority wants us to wait, if it said so.
    pub wait_seconds: Option<u32>,
}

/// The failures of an order since the last certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trouble {
    /// When the last attempt failed, in seconds since 1970.
    pub at: u64,
    /// Why.
    pub reason: String,
    /// The number of failed attempts.
    pub attempts: u32,
    /// How many of them the authority refused.
    pub refusals: u32,
    /// When the next one is due, in seconds since 1970.
    pub retry_at: u64,
    /// When the authority last refused the order, the latest time last.
    refused_at: Vec<u64>,
}

impl Trouble {
    /// Adds `failure` to what happened `before`.
    pub fn after(before: Option<&Trouble>, failure: &Failure) -> Trouble {
        let Failure { at, kind, reason, wait_seconds } = failure;
        let attempts = before.map_or(0, |before| before.attempts).saturating_add(1);
        let mut refused_at = before.map(|before| before.refused_at.clone()).unwrap_or_default();
        let mut refusals = before.map_or(0, |before| before.refusals);
        if matches!(kind, Kind::Refused | Kind::Unproven) {
            refusals = refusals.saturating_add(1);
            refused_at.push(*at);
            let excess = refused_at.len().saturating_sub(ORDER_REFUSALS_MAX);
            refused_at.drain(..excess);
        }
        let wait = match kind {
            Kind::Refused => pause([15 * 60, 24 * 60 * 60], attempts),
            Kind::Unready | Kind::Lost => pause([15, 60 * 60], attempts),
            Kind::Unproven if refusals <= 2 => SOON[refusals as usize - 1],
            Kind::Unproven => pause([15 * 60, 24 * 60 * 60], refusals - 2),
        };
        let wait = wait.max(wait_seconds.unwrap_or_default().into());
        Trouble {
            at: *at,
            reason: reason.chars().take(REASON_CHARS_MAX).collect(),
            attempts,
            refusals,
            retry_at: at.saturating_add(wait.min(ORDER_RETRY_MAX.as_secs())),
            refused_at,
        }
    }

    /// When the next attempt may begin, in seconds since 1970, as seen at `now`. A time that no
    /// pause can explain was written by a node with a wrong clock, and does not count.
    pub fn open_at(&self, now: u64) -> u64 {
        let is_full = self.refused_at.len() >= ORDER_REFUSALS_MAX;
        let oldest = self.refused_at.first().filter(|_| is_full);
        let allowed = oldest.map_or(0, |at| at.saturating_add(ORDER_REFUSALS_WINDOW.as_secs()));
        let at = self.retry_at.max(allowed);
        if at > now.saturating_add(ORDER_RETRY_MAX.as_secs()) { 0 } else { at }
    }

    /// Lets the next attempt begin as soon as the authority's limits allow.
    pub(crate) fn hurry(&mut self) {
        self.retry_at = 0;
    }
}

/// Seconds to wait after so many failed attempts: the first time, and at most.
fn pause([first, longest]: [u64; 2], attempts: u32) -> u64 {
    let [first, longest] = [first, longest].map(std::time::Duration::from_secs);
    model::duration::back_off(first, attempts.saturating_sub(1), longest).as_secs()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(at: u64, kind: Kind) -> Failure {
        Failure { at, kind, reason: "no".into(), wait_seconds: None }
    }

    #[test]
    fn a_refused_order_never_exceeds_the_limits_of_the_authority() {
        const START: u64 = 1_800_000_000;
        let every = [(false, Kind::Refused), (true, Kind::Refused), (false, Kind::Unproven)];
        for (hurries, kind) in every.into_iter().chain([(true, Kind::Unproven)]) {
            let (mut now, mut trouble, mut refused) = (START, None::<Trouble>, Vec::new());
            while now < START + 24 * 60 * 60 {
                if hurries && let Some(trouble) = &mut trouble {
                    trouble.hurry();
                }
                if trouble.as_ref().is_none_or(|trouble| trouble.open_at(now) <= now) {
                    trouble = Some(Trouble::after(trouble.as_ref(), &failure(now, kind)));
                    refused.push(now);
                }
                now += 10;
            }
            assert!(refused.len() > 5);
            for last in &refused {
                let hour = refused.iter().filter(|at| (last - 3_600..=*last).contains(*at));
                assert!(hour.count() <= 5, "{refused:?}");
            }
        }
    }

    #[test]
    fn an_order_without_proof_is_tried_again_soon_in_other_ways() {
        let (mut now, mut trouble, mut pauses) = (1_800_000_000, None, Vec::new());
        for _ in 0..6 {
            let next = Trouble::after(trouble.as_ref(), &failure(now, Kind::Unproven));
            pauses.push(next.open_at(now) - now);
            now = next.open_at(now);
            trouble = Some(next);
        }
        // The fourth one waits until the first is an hour old.
        assert_eq!(pauses, [10, 120, 900, 2_570, 3_600, 7_200]);
    }

    #[test]
    fn an_unreachable_authority_is_tried_again_soon_and_then_each_hour() {
        let mut trouble = None;
        let pauses = (0..12).map(|_| {
            let next = Trouble::after(trouble.as_ref(), &failure(1_000, Kind::Unready));
            let pause = next.open_at(1_000) - 1_000;
            trouble = Some(next);
            pause
        });
        let pauses: Vec<u64> = pauses.collect();
        assert_eq!((pauses[..4].to_vec(), pauses[11]), (vec![15, 30, 60, 120], 3_600));
    }

    #[test]
    fn the_authority_may_ask_for_a_longer_pause_but_not_for_ever() {
        let waiting =
            |seconds| Failure { wait_seconds: Some(seconds), ..failure(0, Kind::Refused) };
        let retry_at = |seconds| Trouble::after(None, &waiting(seconds)).retry_at;
        assert_eq!([retry_at(1), retry_at(3_600)], [900, 3_600]);
        assert_eq!(retry_at(u32::MAX), ORDER_RETRY_MAX.as_secs());
    }

    #[test]
    fn a_node_with_a_wrong_clock_stops_nobody() {
        let trouble = Trouble::after(None, &failure(4_000_000_000, Kind::Refused));
        assert_eq!(trouble.open_at(1_800_000_000), 0);
        let long = Failure { reason: "x".repeat(10_000), ..failure(0, Kind::Refused) };
        assert_eq!(Trouble::after(None, &long).reason.len(), REASON_CHARS_MAX);
    }
}
