//! Rate limits hold over nine edges, also after partitions, and their checker catches its mutants.

use sim::{Level, Mutant, Profile, Promise, Report, Setup};

fn run(seed: u64, mutant: Option<Mutant>) -> Report {
    sim::perform(Setup { mutant, ..Setup::new(seed, Level::L0, Profile::Limits) })
}

#[test]
fn five_times_the_limit_over_nine_edges_gets_at_most_a_tenth_more() {
    for seed in 0..2 {
        let Report { stuck, violations, tally, .. } = run(seed, None);
        assert!(stuck.is_none() && violations.is_empty(), "seed {seed}: {stuck:?} {violations:?}");
        assert!(
            (600..=660).contains(&tally.admitted_max) && tally.cuts > 0,
            "seed {seed}: {tally:?}"
        );
    }
}

#[test]
fn lost_refusals_and_double_counts_are_caught() {
    for (mutant, how) in
        [(Mutant::LostRefusals, "the mesh admitted"), (Mutant::DoubleCounts, "below 600")]
    {
        let violations = run(0, Some(mutant)).violations;
        let is_caught =
            violations.iter().any(|it| it.promise == Promise::RateLimit && it.how.contains(how));
        assert!(is_caught, "{mutant:?}: {violations:?}");
    }
}
