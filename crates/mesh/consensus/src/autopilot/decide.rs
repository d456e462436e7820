//! The decision about the next change of the membership: a pure function, tested by a table of
//! cases.
//!
//! A node is *fit* while it is in the roster, may vote, and has not been dead
//! for too long. It is *able* if it is also alive now. If there are fewer fit voters than wanted,
//! an able node is added; otherwise unfit or surplus voters are removed, and last a vote moves to
//! another region. Every step is decided from scratch.

use std::time::Duration;

use model::{Instance, Moment, Region};

use super::{Candidate, Learner, Seats, Service, Step};

/// How long a node must have been alive before it takes the vote of a healthy voter.
const STABLE_AFTER: Duration = Duration::from_secs(10);

/// The next change worth making at `now`, if any.
pub fn next_step(now: Moment, view: &Seats) -> Option<Step> {
    if view.joint {
        return Some(Step::Settle);
    }
    let alive = view.voters.iter().filter(|voter| view.is_alive(**voter)).count();
    if alive < quorum(view.voters.len()) {
        return None;
    }
    if let Some(stranger) = view.learners.iter().find(|one| view.candidate(one.instance).is_none())
    {
        return Some(Step::Remove(stranger.instance));
    }
    // Such a voter never answers again. With it, a quorum would need its successor too, and be lost
    // for good if that one lost its log as well.
    let has_left = |voter: &&Instance| **voter != view.me && view.candidate(**voter).is_none();
    if let Some(gone) = view.voters.iter().find(has_left).filter(|gone| view.may_lose(**gone)) {
        return Some(Step::Remove(*gone));
    }
    // openraft lets a leader go on that has completed its own demotion to a learner.
    let must_yield = view.retires(view.me) || !view.voters.contains(&view.me);
    if must_yield && !view.successors().is_empty() {
        return Some(Step::TransferLeadership);
    }
    let is_barred = |one: &Instance| view.candidate(*one).is_some_and(|it| !view.may_vote(it));
    if let Some(barred) = view.idle().find(is_barred) {
        return Some(Step::Remove(barred));
    }
    let fit = view.fit_voters(now);
    let wanted = view.wanted(now);
    if fit.len() < wanted {
        let leaver = || view.irreplaceable(&fit).or_else(|| view.out_of_even(now, &fit));
        return view.newcomer(&fit, wanted).or_else(|| leaver().map(Step::Remove));
    }
    if let Some(leaver) = view.leaver(now, &fit, wanted) {
        return Some(Step::Remove(leaver));
    }
    let Some((voter, learner)) = view.better_spread(now, &fit) else {
        return view.idle().max().map(Step::Remove).or_else(|| view.former_voter());
    };
    match view.learners.iter().find(|one| one.instance == learner) {
        None => Some(Step::AddLearner(learner)),
        Some(progress) => view.has_the_log(progress).then_some(Step::Swap { voter, learner }),
    }
}

const fn quorum(voters: usize) -> usize {
    voters / 2 + 1
}

impl Seats {
    /// The other voters that are alive, and stay.
    pub(super) fn successors(&self) -> Vec<Instance> {
        let stays = |voter: &Instance| self.candidate(*voter).is_some_and(|it| self.is_able(it));
        self.voters.iter().copied().filter(|voter| *voter != self.me && stays(voter)).collect()
    }

    /// The number of voters that the group should have. It only grows to five if enough nodes are
    /// alive, but it stays there during short failures, so that a restart does not shrink the
    /// group.
    fn wanted(&self, now: Moment) -> usize {
        let count = |counts: &dyn Fn(&Candidate) -> bool| {
            self.candidates.iter().filter(|candidate| counts(candidate)).count()
        };
        let listed = count(&|candidate| self.may_vote(candidate));
        let fit = count(&|candidate| self.is_fit(now, candidate.instance));
        let able = count(&|candidate| self.is_able(candidate));
        match self.voters.len() {
            _ if listed < 3 => 1,
            _ if able >= 7 => 5,
            4.. if fit >= 5 => 5,
            2.. => 3,
            _ if able >= 3 => 3,
            _ => 1,
        }
    }

    /// Adds or promotes a node; none while a learner catches up or no node is able. From an odd
    /// number of voters, two learners are brought up to date before the first is promoted.
    fn newcomer(&self, fit: &[&Candidate], wanted: usize) -> Option<Step> {
        let replaces = fit.len() < self.voters.len();
        let completes = self.voters.len().is_multiple_of(2);
        let needed = if replaces || completes { 1 } else { 2.min(wanted - fit.len()) };
        let mut regions: Vec<&Region> = fit.iter().map(|voter| &voter.region).collect();
        let mut learning: Vec<&Learner> = Vec::new();
        for _ in 0..needed {
            let Some((candidate, learner)) = self.able_learner(&regions, &learning) else {
                let outsider = self.able_outsider(&regions)?;
                return Some(Step::AddLearner(outsider.instance));
            };
            regions.push(&candidate.region);
            learning.push(learner);
        }
        let ready = learning.iter().all(|learner| self.has_the_log(learner));
        learning.first().filter(|_| ready).map(|learner| Step::Promote(learner.instance))
    }

    fn able_learner(
        &self,
        regions: &[&Region],
        besides: &[&Learner],
    ) -> Option<(&Candidate, &Learner)> {
        let others = self.learners.iter().filter(|learner| !besides.contains(learner));
        let able = others.filter_map(|learner| {
            let candidate = self.candidate(learner.instance)?;
            self.is_able(candidate).then_some((candidate, learner))
        });
        able.min_by_key(|(candidate, _)| rank(regions, candidate))
    }

    fn able_outsider(&self, regions: &[&Region]) -> Option<&Candidate> {
        let outsiders =
            self.candidates.iter().filter(|it| self.is_able(it) && !self.is_in_group(it.instance));
        outsiders.min_by_key(|candidate| rank(regions, candidate))
    }

    /// A voter, and a node in a region with at least two voters less. None unless all voters work.
    fn better_spread(&self, now: Moment, fit: &[&Candidate]) -> Option<(Instance, Instance)> {
        let works = |one: &Candidate| self.is_able(one) && one.tolerates_distance;
        if fit.iter().filter(|voter| works(voter)).count() < self.voters.len() {
            return None;
        }
        let regions: Vec<&Region> = fit.iter().map(|voter| &voter.region).collect();
        let others = self.candidates.iter().filter(|one| !self.voters.contains(&one.instance));
        let stable = others.filter(|one| works(one) && now.since(one.since) >= STABLE_AFTER);
        let (fewest, successor) = stable.map(|one| rank(&regions, one)).min()?;
        let (most, voter) = rank(&regions, self.candidate(self.most_crowded(fit)?)?);
        (most >= fewest + 2).then_some((voter, successor))
    }

    /// The next voter to remove: an unfit one first, then a surplus one; this leader last.
    fn leaver(&self, now: Moment, fit: &[&Candidate], wanted: usize) -> Option<Instance> {
        let unfit = self.voters.iter().copied().filter(|voter| !self.is_fit(now, *voter));
        let order = |voter: &Instance| (*voter == self.me, self.is_alive(*voter), *voter);
        let surplus = || self.most_crowded(fit).filter(|_| fit.len() > wanted);
        unfit.min_by_key(order).or_else(surplus).filter(|leaver| self.may_lose(*leaver))
    }

    /// A retiring voter whose vote no node can take. It will be stopped, so the group survives as
    /// many failures without it.
    fn irreplaceable(&self, fit: &[&Candidate]) -> Option<Instance> {
        let is_spare = |one: &Candidate| self.is_able(one) && !self.voters.contains(&one.instance);
        if fit.is_empty() || self.candidates.iter().any(is_spare) {
            return None;
        }
        let mut others = self.voters.iter().copied().filter(|voter| *voter != self.me);
        others.find(|voter| self.retires(*voter) && self.may_lose(*voter))
    }

    /// With an even number of voters and no node to add, one voter is removed: the group survives
    /// as many failures without it.
    fn out_of_even(&self, now: Moment, fit: &[&Candidate]) -> Option<Instance> {
        let hope = self.candidates.iter().any(|candidate| {
            let outside = !self.voters.contains(&candidate.instance);
            self.is_fit(now, candidate.instance) && (outside || !self.is_alive(candidate.instance))
        });
        let stuck = self.voters.len().is_multiple_of(2) && !hope;
        stuck.then(|| self.leaver(now, fit, fit.len().saturating_sub(1))).flatten()
    }

    /// The surplus voter to remove: a dead one, or one of the region with most voters; never this
    /// leader.
    fn most_crowded(&self, fit: &[&Candidate]) -> Option<Instance> {
        let crowd = |region: &Region| fit.iter().filter(|voter| voter.region == *region).count();
        let others = fit.iter().filter(|voter| voter.instance != self.me);
        let order = |voter: &&&Candidate| {
            (!self.is_alive(voter.instance), crowd(&voter.region), voter.instance)
        };
        others.max_by_key(order).map(|voter| voter.instance)
    }

    /// Whether a quorum of the remaining voters would be alive.
    fn may_lose(&self, leaver: Instance) -> bool {
        let rest = self.voters.iter().filter(|voter| **voter != leaver);
        let alive = rest.filter(|voter| self.is_alive(**voter)).count();
        let remaining = self.voters.len() - 1;
        remaining > 0 && alive >= quorum(remaining)
    }

    /// The learners that can be removed. One that lost its vote while it was dead stays until it
    /// has learned that from the log; otherwise it would call elections for ever after its return.
    fn idle(&self) -> impl Iterator<Item = Instance> {
        let told = |learner: &&Learner| {
            let knows = |it: &Candidate| it.alive && !it.claims_vote;
            learner.instance != self.me
                && learner.matched >= Some(self.membership_index)
                && self.candidate(learner.instance).is_some_and(knows)
        };
        self.learners.iter().filter(told).map(|learner| learner.instance)
    }

    /// Sends the log to a node that was deleted as a voter and has joined again, so that it learns
    /// that it has no vote.
    fn former_voter(&self) -> Option<Step> {
        let mut claiming = self.candidates.iter().filter(|it| it.alive && it.claims_vote);
        claiming.find(|it| !self.is_in_group(it.instance)).map(|it| Step::AddLearner(it.instance))
    }

    fn has_the_log(&self, learner: &Learner) -> bool {
        learner.matched >= Some(self.committed.saturating_sub(self.rules.lag_max))
    }

    fn fit_voters(&self, now: Moment) -> Vec<&Candidate> {
        let fit = self.voters.iter().filter(|voter| self.is_fit(now, **voter));
        fit.filter_map(|voter| self.candidate(*voter)).collect()
    }

    fn is_fit(&self, now: Moment, instance: Instance) -> bool {
        self.candidate(instance).is_some_and(|candidate| {
            let gone_after = self.rules.gone_after;
            let gone = !self.is_alive(instance) && now.since(candidate.since) > gone_after;
            self.may_vote(candidate) && !gone
        })
    }

    fn is_able(&self, candidate: &Candidate) -> bool {
        self.may_vote(candidate) && self.is_alive(candidate.instance)
    }

    fn may_vote(&self, candidate: &Candidate) -> bool {
        candidate.may_vote
            && match candidate.service {
                Service::Active => true,
                Service::Drained => self.voters.contains(&candidate.instance),
                Service::Retiring => false,
            }
    }

    fn retires(&self, instance: Instance) -> bool {
        self.candidate(instance).is_some_and(|it| it.service == Service::Retiring)
    }

    fn is_in_group(&self, instance: Instance) -> bool {
        self.voters.contains(&instance) || self.learners.iter().any(|it| it.instance == instance)
    }

    /// This leader counts as alive, whatever gossip says.
    fn is_alive(&self, instance: Instance) -> bool {
        instance == self.me || self.candidate(instance).is_some_and(|candidate| candidate.alive)
    }

    fn candidate(&self, instance: Instance) -> Option<&Candidate> {
        self.candidates.iter().find(|candidate| candidate.instance == instance)
    }
}

/// The rank of a node to add, lower is better: few voters in its region, then the smaller instance.
fn rank(regions: &[&Region], candidate: &Candidate) -> (usize, Instance) {
    let neighbours = regions.iter().filter(|region| ***region == candidate.region).count();
    (neighbours, candidate.instance)
}

#[cfg(test)]
mod tests;
