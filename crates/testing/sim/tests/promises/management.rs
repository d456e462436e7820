//! The profile `management` exercises what its checkers look at, and they catch their mutants.

use std::process::Command;

use sim::{Level, ManagementTally, Mutant, Profile, Setup};

#[test]
fn tokens_are_accepted_then_refused_and_conditional_writes_conflict() {
    let tallies = [0, 1].map(|seed| {
        let report = sim::perform(Setup::new(seed, Level::L1, Profile::Management));
        assert!(report.is_good(), "seed {seed}: {:?} {:?}", report.stuck, report.violations);
        report.tally
    });
    let total = |count: fn(&ManagementTally) -> usize| -> usize {
        tallies.iter().map(|tally| count(&tally.management)).sum()
    };
    for (what, count, least) in [
        ("revocations", total(|it| it.revocations), 10),
        ("accepted", total(|it| it.accepted), 100),
        ("refused", total(|it| it.refused), 100),
        ("without_lease", total(|it| it.without_lease), 10),
        ("commands_applied", total(|it| it.commands_applied), 5),
        ("commands_after_revocation", total(|it| it.commands_after_revocation), 5),
        ("writes_applied", total(|it| it.writes_applied), 10),
        ("conflicts", total(|it| it.conflicts), 10),
        ("kills", tallies.iter().map(|it| it.kills).sum(), 1),
        ("cuts", tallies.iter().map(|it| it.cuts).sum(), 1),
        ("halts", tallies.iter().map(|it| it.halts).sum(), 1),
    ] {
        assert!(count >= least, "{what}: {count}, expected at least {least}: {tallies:#?}");
    }
}

/// `--mutants` runs them without the real Raft group.
#[test]
fn mutants_of_tokens_and_conditions_are_caught_in_a_short_run() {
    for mutant in Mutant::ALL.into_iter().filter(|it| it.profile() == Profile::Management) {
        let line = format!("0 --profile management --mutant {}", mutant.as_str());
        let output = Command::new(env!("CARGO_BIN_EXE_sim")).args(line.split(' ')).output();
        let output = output.expect("cargo built the program for this test");
        let report = String::from_utf8_lossy(&output.stdout);
        assert!(report.contains(&format!("\n  {} at ", mutant.breaks())), "sim {line}\n{report}");
    }
}
