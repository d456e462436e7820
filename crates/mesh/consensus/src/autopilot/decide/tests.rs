use super::*;
use crate::autopilot::Rules;

const NOW: Moment = Moment::at(Duration::from_secs(1_000));
const COMMITTED: u64 = 10_000;

/// The name of the case, the voters, the learners with the entries that they lack, the roster,
/// and the expected step.
type Case<'a> = (&'a str, &'a [u64], &'a [(u64, u64)], &'a str, Option<Step>);

/// `roster` has one word per node: its number and region, then `!` if it has been dead for
/// long, `?` if for a moment, `-` if it may not vote, `+` if it has just started, `<` if it
/// needs its peers to be near, `~` if it is drained, `>` if it retires, `*` if it claims a vote.
fn seats(voters: &[u64], learners: &[(u64, u64)], roster: &str) -> Seats {
    let candidates = roster.split_whitespace().map(|word| {
        let plain = word.trim_end_matches(['!', '?', '-', '+', '<', '~', '>', '*']);
        let (number, region) = plain.split_at(plain.find(char::is_alphabetic).unwrap());
        let since = if word.contains('!') { 900 } else { 990 + u64::from(word.contains('+')) };
        Candidate {
            instance: Instance(number.parse().unwrap()),
            region: region.parse().unwrap(),
            may_vote: !word.contains('-'),
            service: match word.contains('>') {
                true => Service::Retiring,
                false if word.contains('~') => Service::Drained,
                false => Service::Active,
            },
            claims_vote: word.contains('*'),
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
        ("a drained voter keeps its vote", &[1, 2, 3], &[], "1a 2a 3a~ 4a", None),
        ("a drained node gets none", &[1, 2, 3], &[], "1a 2a 3a! 4a~", None),
        ("nor keeps the log", &[1, 2, 3], &[(4, 0)], "1a 2a 3a! 4a~", remove(4)),
        ("a retiring voter is replaced", &[1, 2, 3], &[], "1a 2a 3a> 4a", add(4)),
        ("and waits for that", &[1, 2, 3], &[(4, 65)], "1a 2a 3a> 4a", None),
        ("unless the spare is dead", &[1, 2, 3], &[], "1a 2a 3a> 4a!", remove(3)),
        ("but keeps the quorum", &[1, 2, 3], &[], "1a 2a? 3a>", None),
        ("a retiring leader", &[1, 2, 3], &[], "1a> 2a> 3a", Some(Step::TransferLeadership)),
        (
            "one without a vote",
            &[2, 3, 4],
            &[(1, 0)],
            "1a 2a 3a 4a",
            Some(Step::TransferLeadership),
        ),
        ("finds a successor first", &[1, 2, 3], &[], "1a> 2a> 3a> 4a", add(4)),
        ("or stays", &[1, 2, 3], &[], "1a> 2a> 3a>", None),
        ("a former voter gets the log", &[1, 2, 3], &[], "1a 2a 3a 4a*", add(4)),
        ("until it knows", &[1, 2, 3], &[(4, 0)], "1a 2a 3a 4a*", None),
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
            Step::TransferLeadership => view.me = view.successors()[0],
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
        (&[1], "1a> 2a", &[2]),
        (&[1, 2, 3], "1a 2a 3a>", &[1]),
        (&[1, 2, 3], "1a> 2a> 3a 4a 5a", &[3, 4, 5]),
        (&[1, 2, 3], "1a> 2a> 3a> 4a 5a 6a", &[4, 5, 6]),
        (&[1, 2, 3], "1a> 2a 3a! 4a", &[2, 3, 4]),
        (&[1, 2, 4], "1a> 2a 3a! 4a", &[2]),
    ];
    for (voters, roster, expect) in cases {
        assert_eq!(settle(seats(voters, &[], roster)), *expect, "{roster}");
    }
}
