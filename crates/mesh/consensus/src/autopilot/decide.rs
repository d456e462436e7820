//! The decision about the next change of the membership: a pure function, tested by a table of
//! cases.
//!
//! A node is *fit* while it is in the roster, its tiers allow it to vote, and it has not been dead
//! for too long. It is *able* if it is also alive now. If there are fewer fit voters than wanted,
//! an able node is added; otherwise unfit or surplus voters are removed, and last a vote moves to
//! another region. Every step is decided from scratch.

use std::time::Duration;

use model::{Instance, Moment, Region};

use super::{Candidate, Learner, Seats, Step};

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
    let fit = view.fit_voters(now);
    let wanted = view.wanted(now);
    if fit.len() < wanted {
        let leaver = || view.out_of_even(now, &fit).map(Step::Remove);
        return view.newcomer(&fit, wanted).or_else(leaver);
    }
    if let Some(leaver) = view.leaver(now, &fit, wanted) {
        return Some(Step::Remove(leaver));
    }
    let Some((voter, learner)) = view.better_spread(now, &fit) else {
        return view.idle().map(Step::Remove);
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
    /// The number of voters that the group should have. It only grows to five if enough nodes are
    /// alive, but it stays there during short failures, so that a restart does not shrink the
    /// group.
    fn wanted(&self, now: Moment) -> usize {
        let count = |counts: &dyn Fn(&Candidate) -> bool| {
            self.candidates.iter().filter(|candidate| counts(candidate)).count()
        };
        let listed = count(&|candidate| candidate.may_vote);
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
        let outsiders = self.candidates.iter().filter(|candidate| {
            let learns = self.learners.iter().any(|one| one.instance == candidate.instance);
            self.is_able(candidate) && !learns && !self.voters.contains(&candidate.instance)
        });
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

    /// A learner that is no longer needed. One that lost its vote while it was dead stays until it
    /// has learned that from the log; otherwise it would call elections for ever after its return.
    fn idle(&self) -> Option<Instance> {
        let told = |learner: &&Learner| {
            self.is_alive(learner.instance) && learner.matched >= Some(self.membership_index)
        };
        self.learners.iter().filter(told).map(|learner| learner.instance).max()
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
            candidate.may_vote && !gone
        })
    }

    fn is_able(&self, candidate: &Candidate) -> bool {
        candidate.may_vote && self.is_alive(candidate.instance)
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
mod tests {
    use super::*;
    use crate::autopilot::Rules;

    const NOW: Moment = Moment::at(Duration::from_secs(1_000));
    const COMMITTED: u64 = 10_000;

    /// The name of the case, the voters, the learners with the entries that they lack, the roster,
    /// and the expected step.
    type Case<'a> = (&'a str, &'a [u64], &'a [(u64, u64)], &'a str, Option<Step>);

    /// `roster` has one word per node: its number and region, then `!` if it has been dead for
    /// long, `?` if for a moment, `-` if it may not vote, `+` if it has just started, `<` if it
    /// needs its peers to be near.
    fn seats(voters: &[u64], learners: &[(u64, u64)], roster: &str) -> Seats {
        let candidates = roster.split_whitespace().map(|word| {
            let plain = word.trim_end_matches(['!', '?', '-', '+', '<']);
            let (number, region) = plain.split_at(plain.find(char::is_alphabetic).unwrap());
            let since = if word.contains('!') { 900 } else { 990 + u64::from(word.contains('+')) };
            Candidate {
                instance: Instance(number.parse().unwrap()),
                region: region.parse().unwrap(),
                may_vote: !word.contains('-'),
                alive: !word.contains(['!', '?']),
                since: Moment::at(Duration::from_secs(since)),
                tolerates_distance: !word.contains('<'),
            }
        });
        let learner = |(number, behind): &(u64, u64)| Learner {
            instance: Instance(*number),
            matched: Some(COMMITTED - behind),
        };
        Seats {
            me: Instance(1),
            voters: voters.iter().copied().map(Instance).collect(),
            learners: learners.iter().map(learner).collect(),
            joint: false,
            membership_index: COMMITTED - 2,
            committed: COMMITTED,
            candidates: candidates.collect(),
            rules: Rules::default(),
        }
    }

    fn add(number: u64) -> Option<Step> {
        Some(Step::AddLearner(Instance(number)))
    }

    fn promote(number: u64) -> Option<Step> {
        Some(Step::Promote(Instance(number)))
    }

    fn swap(voter: u64, learner: u64) -> Option<Step> {
        Some(Step::Swap { voter: Instance(voter), learner: Instance(learner) })
    }

    fn remove(number: u64) -> Option<Step> {
        Some(Step::Remove(Instance(number)))
    }

    #[test]
    fn one_step_is_chosen_for_every_view() {
        let cases: &[Case] = &[
            ("alone", &[1], &[], "1a", None),
            ("two nodes, one voter", &[1], &[], "1a 2a", None),
            ("grow, other region first", &[1], &[], "1a 2a 3b", add(3)),
            ("grow in pairs", &[1], &[(3, 0)], "1a 2a 3b", add(2)),
            ("wait for both", &[1], &[(2, 900), (3, 0)], "1a 2a 3b", None),
            ("both are ready", &[1], &[(2, 64), (3, 0)], "1a 2a 3b", promote(3)),
            ("one behind by one too many", &[1], &[(2, 65), (3, 0)], "1a 2a 3b", None),
            ("then the other", &[1, 3], &[(2, 10)], "1a 2a 3b", promote(2)),
            ("three are enough for six", &[1, 2, 3], &[], "1a 2b 3c 4a 5b 6c", None),
            ("seven call for five", &[1, 2, 3], &[], "1a 2b 3c 4a 5b 6c 7d", add(7)),
            ("five stay while five can", &[1, 2, 3, 4, 5], &[], "1a 2a 3a 4a 5a", None),
            ("a restart shrinks nothing", &[1, 2, 3, 4, 5], &[], "1a 2a 3a 4a 5a?", None),
            ("four of five left", &[1, 2, 3, 4, 5], &[], "1a 2a 3a 4a 5a!", remove(5)),
            ("and on to three", &[1, 2, 3, 4], &[], "1a 2b 3b 4a 5a!", remove(4)),
            ("pure edges never vote", &[1], &[], "1a 2a- 3b-", None),
            ("the dead are not chosen", &[1], &[], "1a 2a 3a 4b? 5b!", add(2)),
            ("a dead voter, a spare", &[1, 2, 3], &[], "1a 2b 3c! 4b 5c", add(5)),
            ("replaced before removed", &[1, 2, 3], &[(5, 0)], "1a 2b 3c! 4b 5c", promote(5)),
            ("the spare is behind", &[1, 2, 3], &[(5, 65)], "1a 2b 3c! 4b 5c", None),
            ("then removed", &[1, 2, 3, 5], &[], "1a 2b 3c! 4b 5c", remove(3)),
            ("dead, but not for long", &[1, 2, 3], &[], "1a 2b 3c? 4b 5c", None),
            ("dead, and no spare", &[1, 2, 3], &[], "1a 2b 3c!", None),
            ("gone from the roster at once", &[1, 2, 3], &[], "1a 2b 4c", remove(3)),
            ("and replaced afterwards", &[1, 2], &[], "1a 2b 4c", add(4)),
            ("a voter that may not vote", &[1, 2, 3], &[], "1a 2b 3c- 4c", add(4)),
            ("is removed once replaced", &[1, 2, 3, 4], &[], "1a 2b 3c- 4c", remove(3)),
            ("the roster shrank", &[1, 2, 3], &[], "1a 2b", remove(3)),
            ("and on to one", &[1, 2], &[], "1a 2b", remove(2)),
            ("no quorum", &[1, 2, 3], &[], "1a 2b! 3c! 4a 5b", None),
            ("never below a living quorum", &[1, 2, 3, 4, 5], &[], "1a 2b 3c- 4a? 5b?", None),
            ("even, and no node to add", &[1, 2], &[], "1a 2b 3c!", remove(2)),
            ("even, the third is restarting", &[1, 2], &[], "1a 2b 3c?", None),
            ("a dead learner stays", &[1, 2, 3], &[(4, 900)], "1a 2b 3c 4a!", None),
            ("one that catches up stays", &[1, 2, 3], &[(4, 900)], "1a 2b 3c 4a", None),
            ("one that missed its demotion stays", &[1, 2, 3], &[(4, 3)], "1a 2b 3c 4a", None),
            ("one that has it is removed", &[1, 2, 3], &[(4, 2)], "1a 2b 3c 4a", remove(4)),
            ("one with the log is removed", &[1, 2, 3], &[(4, 0)], "1a 2b 3c 4a", remove(4)),
            ("a learner outside the roster", &[1, 2, 3], &[(4, 900)], "1a 2b 3c", remove(4)),
            ("a learner dead for a moment", &[1], &[(2, 0), (3, 0)], "1a 2a? 3b 4a", add(4)),
            ("this leader left the roster", &[1, 2, 3], &[], "2b 3c 4a", add(4)),
            ("and goes last", &[1, 2, 3, 4, 5], &[], "2b 3c 4a 6a", remove(5)),
            ("a second region gets the log", &[1, 2, 3], &[], "1a 2a 3a 4b", add(4)),
            ("catches up", &[1, 2, 3], &[(4, 65)], "1a 2a 3a 4b", None),
            ("and gets a vote", &[1, 2, 3], &[(4, 0)], "1a 2a 3a 4b", swap(3, 4)),
            ("but not two of three", &[1, 2, 4], &[], "1a 2a 3a 4b 5b", None),
            ("no swap with a new process", &[1, 2, 3], &[], "1a 2a 3a 4b+", None),
            ("nor with an edge", &[1, 2, 3], &[], "1a 2a 3a 4b-", None),
            ("nor while a voter is down", &[1, 2, 3], &[(4, 9)], "1a 2a? 3a 4b", None),
            ("nor with a node that must be near", &[1, 2, 3], &[], "1a 2a 3a 4b<", None),
            ("nor beside such a voter", &[1, 2, 3], &[], "1a 2a< 3a 4b", None),
        ];
        for (what, voters, learners, roster, expect) in cases {
            let view = seats(voters, learners, roster);
            assert_eq!(next_step(NOW, &view), *expect, "{what}");
        }
    }

    #[test]
    fn a_silent_learner_gets_no_vote_however_short_the_log_is() {
        let mut view = Seats { committed: 9, ..seats(&[1], &[(2, 0), (3, 0)], "1a 2a 3b") };
        view.learners[1].matched = None;
        assert_eq!(next_step(NOW, &view), None);
    }

    #[test]
    fn a_half_done_change_is_completed_first() {
        let view = Seats { joint: true, ..seats(&[1, 2, 3], &[], "1a 2b 3c! 4c") };
        assert_eq!(next_step(NOW, &view), Some(Step::Settle));
    }

    /// Applies steps until there are none; a learner has the log at once.
    fn settle(mut view: Seats) -> Vec<u64> {
        for _ in 0..50 {
            let Some(step) = next_step(NOW, &view) else {
                return view.voters.iter().map(|voter| voter.0).collect();
            };
            match step {
                Step::Settle => view.joint = false,
                Step::AddLearner(instance) => {
                    view.learners.push(Learner { instance, matched: Some(COMMITTED) });
                }
                Step::Promote(instance) => {
                    view.learners.retain(|learner| learner.instance != instance);
                    view.voters.push(instance);
                }
                Step::Swap { voter, learner } => {
                    view.learners.retain(|one| one.instance != learner);
                    view.learners.push(Learner { instance: voter, matched: Some(COMMITTED) });
                    view.voters.retain(|one| *one != voter);
                    view.voters.push(learner);
                }
                Step::Remove(instance) => {
                    view.learners.retain(|learner| learner.instance != instance);
                    if view.voters.contains(&instance) {
                        view.voters.retain(|voter| *voter != instance);
                        view.learners.push(Learner { instance, matched: Some(COMMITTED) });
                    }
                }
            }
        }
        unreachable!("the steps never end: {view:?}")
    }

    #[test]
    fn the_steps_end_at_an_odd_count_spread_over_the_regions() {
        let cases: &[(&[u64], &str, &[u64])] = &[
            (&[1], "1a 2a 3a 4b 5c", &[1, 4, 5]),
            (&[1], "1a 2a 3a 4a 5b 6b 7b", &[1, 5, 2, 6, 3]),
            (&[1, 2, 3], "1a 2a! 3b 4a 5c", &[1, 3, 5]),
            (&[1, 2, 3, 4, 5], "1a 2a! 3b! 4a 5c", &[1, 4, 5]),
            (&[1, 2, 3], "1a", &[1, 2, 3]),
            (&[1, 2], "1a 2b 3c!", &[1]),
            (&[1, 2, 3], "1a 2a 3a 4b 5b 6c", &[1, 4, 6]),
            (&[1, 2, 3, 4, 5], "1a 2a 3a 4a 5a 6b 7b 8c", &[1, 2, 6, 8, 7]),
        ];
        for (voters, roster, expect) in cases {
            assert_eq!(settle(seats(voters, &[], roster)), *expect, "{roster}");
        }
    }
}
