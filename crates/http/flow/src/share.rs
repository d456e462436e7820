//! Shares: how many requests each node may have in progress at an origin, so that the whole mesh
//! never has more than the origin takes.
//!
//! Nobody is asked for permission. All nodes divide the limit by the same roster, so the sum is
//! right as long as they know the same one. When it changes, a node gives up at once what it loses,
//! and takes what it gains only [`handover`] later, when all others have given theirs up. Two
//! things can still exceed the limit for a while: a request that began before the change and takes
//! longer than that, and a node without contact to the log, which keeps its share while others may
//! be given it.

use std::time::Duration;

use model::Moment;

/// The most that the direct part has, as a divisor of the limit, if it has enough for every node.
const DIRECT: u32 = 5;
/// How long requests may continue that were sent before a node gave up a part of its share.
const ENDS_WITHIN: Duration = Duration::from_secs(5);

/// A node's claim to a share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Claim {
    /// Its capacity, as the ring weighs it.
    pub capacity: u32,
    /// What it needs its share for.
    pub needs: Needs,
}

/// What a node needs its share for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Needs {
    /// It fetches for many nodes, since it stands before the origin.
    Shields,
    /// It only asks the origin for what no cache may answer, and when it reaches no shield.
    Passes,
}

/// Divides `limit` among `claims`; the shares are in the same order, and their sum is `limit`
/// unless nobody claims anything.
///
/// A fifth is for the nodes that pass requests on, or more if that gives none to some of them, but
/// never more than half. The rest is for shields. Each part is divided by capacity.
pub fn divide(limit: u32, claims: &[Claim]) -> Vec<u32> {
    let claiming = |needs| {
        let weights = claims.iter().map(move |claim| match claim.needs == needs {
            true => u64::from(claim.capacity.max(1)),
            false => 0,
        });
        weights.collect::<Vec<u64>>()
    };
    let (shields, passes) = (claiming(Needs::Shields), claiming(Needs::Passes));
    let passing = passes.iter().filter(|weight| **weight > 0).count();
    let passing = u32::try_from(passing).unwrap_or(u32::MAX);
    let direct = match (passing, shields.iter().any(|weight| *weight > 0)) {
        (0, _) => 0,
        (_, false) => limit,
        (_, true) => (limit / DIRECT).max(passing.min(limit / 2)),
    };
    let (above, below) = (portions(limit - direct, &shields), portions(direct, &passes));
    above.zip(below).map(|(above, below)| above + below).collect()
}

/// Divides `whole` by `weights`. What is left by rounding goes to the first ones.
fn portions(whole: u32, weights: &[u64]) -> impl Iterator<Item = u32> {
    let total: u64 = weights.iter().sum();
    let (mut weight_before, mut given) = (0, 0);
    weights.iter().map(move |weight| {
        // The sum of all portions so far is always the rounded portion of the weights so far.
        weight_before += weight;
        let due = u64::from(whole) * weight_before;
        let due = due.div_ceil(total.max(1)) as u32;
        due - std::mem::replace(&mut given, due)
    })
}

/// How long after a change of the roster a node may take what it gains. Within `lease`, every other
/// node has applied the change too, or knows that it has lost contact.
pub fn handover(lease: Duration) -> Duration {
    lease + ENDS_WITHIN
}

/// The share that one node may use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Allotment {
    share: u32,
    /// What it may use until the present share counts, and when that is.
    until: Option<(u32, Moment)>,
}

impl Allotment {
    /// A share that counts at once: nobody else can have a part of it.
    pub fn of(share: u32) -> Allotment {
        Allotment { share, until: None }
    }

    /// What the node may have in progress.
    pub fn usable(&self, now: Moment) -> u32 {
        match self.until {
            Some((usable, until)) if now < until => usable.min(self.share),
            Some(_) | None => self.share,
        }
    }

    /// What it will have when nothing changes any more.
    pub fn share(&self) -> u32 {
        self.share
    }

    /// Notes the node's share by a new roster.
    pub fn change(&mut self, now: Moment, share: u32, handover: Duration) {
        if share != self.share {
            let usable = self.usable(now).min(share);
            *self = Allotment { share, until: Some((usable, now.plus(handover))) };
        }
    }
}

#[cfg(test)]
mod tests;
