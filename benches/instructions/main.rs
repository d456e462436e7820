//! How many instructions the hot paths take, held to a budget: unlike times, they are the same on a
//! busy machine, so a test can notice that a change made every hit dearer.
//!
//! `cargo test -p shoal --test instructions` runs each path under valgrind, few times and many
//! times; the difference leaves out what it costs to start. The build is that of tests, so the
//! figures are higher than those of the program. After an intended change: `UPDATE=1` before the
//! same command. To see where instructions go, keep callgrind's file and read it with
//! `callgrind_annotate`. With `-- --ignored --nocapture`, large lists of rules are counted instead.

#[path = "../hit/world.rs"]
mod world;
#[path = "../../tests/skip.rs"]
mod skip;

mod paths;
mod browser;
mod rules;

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::{env, fs, thread};

/// Objects that the simulated world has in its cache.
const OBJECTS: u64 = 10;
/// How often a path is taken in the two runs that are compared.
const TURNS: [u64; 2] = [100, 600];
/// Set for the runs under valgrind: the path and how often to take it.
const PATH: &str = "COUNTED_PATH";
const BUDGET: &str = "../../benches/instructions/budget.json";

type Figures = BTreeMap<String, u64>;

#[test]
fn hot_paths_keep_to_their_budget() {
    if let Ok(path) = env::var(PATH) {
        let (name, turns) = path.split_once(' ').expect("a path and a number");
        let mut all = paths::ALL.iter().chain(&paths::LISTS);
        let (_, take) = all.find(|(other, _)| *other == name).expect("a path");
        return take(turns.parse().expect("a number"));
    }
    if Command::new("valgrind").arg("--version").output().is_err() {
        return skip::missing("valgrind");
    }
    let counted: Figures = thread::scope(|scope| {
        let counting = paths::ALL.map(|(name, _)| (name, scope.spawn(|| instructions(name))));
        counting.map(|(name, figure)| (name.to_owned(), figure.join().expect("a count"))).into()
    });
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(BUDGET);
    if env::var_os("UPDATE").is_some() {
        let text = serde_json::to_string_pretty(&counted).expect("plain values");
        fs::write(&file, text + "\n").expect("a writable budget");
    }
    let budget = fs::read_to_string(&file).expect("a budget");
    let budget: Figures = serde_json::from_str(&budget).expect("names and figures");
    assert!(
        budget.len() == counted.len()
            && counted.iter().all(|(name, now)| is_near(*now, budget[name])),
        "instructions: {counted:?}, and the budget is {budget:?}. If a difference of more than 5 % \
         is meant, run: UPDATE=1 cargo test -p shoal --test instructions"
    );
    assert!(is_near(counted["rules"], counted["hit"]), "rules cost more than 5 %: {counted:?}");
}

#[test]
#[ignore = "valgrind takes minutes to fill the lists"]
#[expect(clippy::print_stdout, reason = "the figures are its result")]
fn large_lists_cost_about_as_much_as_small_ones() {
    let [small, large] = paths::LISTS.map(|(name, _)| instructions(name));
    println!("a hit takes {small} instructions past small lists, and {large} past large ones");
    assert!(large < small + small / 10);
}

/// Whether two figures differ by 5 % at most.
fn is_near(now: u64, budget: u64) -> bool {
    now.abs_diff(budget) * 20 <= budget
}

/// What taking the path once costs.
fn instructions(name: &str) -> u64 {
    let [few, many] = TURNS.map(|turns| total(name, turns));
    (many - few) / (TURNS[1] - TURNS[0])
}

/// The instructions of a process that takes the path `turns` times.
fn total(name: &str, turns: u64) -> u64 {
    let run = Command::new("valgrind")
        .args(["--tool=callgrind", "--callgrind-out-file=/dev/null"])
        .arg(env::current_exe().expect("this program"))
        .args(["--exact", "hot_paths_keep_to_their_budget"])
        .env(PATH, format!("{name} {turns}"))
        .output()
        .expect("valgrind runs");
    let said = String::from_utf8_lossy(&run.stderr);
    let collected = said.lines().find_map(|line| line.split_once("Collected : "));
    match collected {
        Some((_, figure)) if run.status.success() => figure.parse().expect("a number"),
        _ => panic!("{name}: {said}{}", String::from_utf8_lossy(&run.stdout)),
    }
}
