//! Rollouts among purges, crashes and partitions mix no versions, and their checker catches its
//! mutant.

use sim::{Level, Mutant, Profile, Promise, Report, Setup};

fn run(seed: u64, mutant: Option<Mutant>) -> Report {
    sim::perform(Setup { mutant, ..Setup::new(seed, Level::L0, Profile::Rollouts) })
}

#[test]
fn good_candidates_are_promoted_and_broken_ones_rolled_back_without_a_mixed_answer() {
    let (mut kills, mut cuts) = (0, 0);
    for seed in 0..2 {
        let Report { stuck, violations, tally, .. } = run(seed, None);
        assert!(stuck.is_none() && violations.is_empty(), "seed {seed}: {stuck:?} {violations:?}");
        assert!(tally.rollouts.promoted > 1 && tally.rollouts.rolled_back > 0, "{tally:?}");
        (kills, cuts) = (kills + tally.kills, cuts + tally.cuts);
    }
    assert!(kills > 0 && cuts > 0, "{kills} kills, {cuts} cuts");
}

#[test]
fn tiers_that_are_not_told_the_version_are_caught() {
    let violations = run(0, Some(Mutant::Versionless)).violations;
    assert!(violations.iter().any(|it| it.promise == Promise::OneVersion), "{violations:?}");
}

#[test]
fn a_rewrite_that_overwrites_the_viewers_url_is_caught() {
    let violations = run(0, Some(Mutant::OverwrittenUrl)).violations;
    assert!(violations.iter().any(|it| it.promise == Promise::Fenced), "{violations:?}");
}
