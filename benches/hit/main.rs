//! What a hit in memory costs: the whole request story of an edge, from the parsed request to the
//! response, without sockets.
//!
//! Budget: 2 µs and 20 small allocations (header map, key, `Cache-Status`), no body byte copied. It
//! is a budget for reading beside each other's figures, not a timed test: machines are noisy.
//!
//! Purges of other content must not be felt: a hit with a million of them outstanding may cost 5 %
//! more than one with none. Both are timed in one run, in turn, and their ratio is printed. While
//! the log is at rest a hit looks up no purge, since its copy was checked before; the ratio with a
//! purge of something else before every turn is printed as well, to be read beside it. Nor may a
//! path of 8 KiB of slashes be dear: with purges at every depth a hit on it may cost 25 % more.
//!
//! `cargo bench -p edge --bench hit`

mod site;

use std::time::{Duration, Instant};

use control::{Command, Site};
use divan::{AllocProfiler, Bencher};
use http::StatusCode;
use lab::{Lab, Stamps};
use model::limits::URL_BYTES_MAX;

use site::{NODE, apply, deep, lab, other, request, target};

#[global_allocator]
static ALLOCATOR: AllocProfiler = AllocProfiler::system();

const PURGES_MAX: u64 = 1_000_000;
const OBJECTS: u64 = 1_000;

fn main() {
    print_ratios();
    print_depths();
    divan::main();
}

/// Times a hit of every object on a node without purges and on one with many, in turn, and
/// compares the middle times: with the log at rest, and with one purge before each turn.
#[expect(clippy::print_stdout, reason = "a bench reports to whoever runs it")]
fn print_ratios() {
    let labs = [lab(0), lab(PURGES_MAX)];
    for (log, moves) in [("at rest", false), ("moving", true)] {
        let mut times = [const { Vec::new() }; 2];
        for turn in 0..201 {
            for (lab, times) in labs.iter().zip(&mut times) {
                if moves {
                    lab.purge(&other(turn % 2));
                }
                times.push(time(lab));
            }
        }
        let [without, with] = times.map(|mut times| {
            times.sort_unstable();
            times[times.len() / 2]
        });
        let ratio = with.as_secs_f64() / without.as_secs_f64();
        println!(
            "log {log}: {PURGES_MAX} purges outstanding cost a hit {ratio:.3} of what none do"
        );
        println!("({with:?} and {without:?} for {OBJECTS} hits)");
    }
}

#[expect(clippy::disallowed_methods, reason = "a bench measures only for itself")]
fn time(lab: &Lab) -> Duration {
    let began = Instant::now();
    (0..OBJECTS).for_each(|object| drop(site::hit(lab, request(&target(object)))));
    began.elapsed()
}

/// Times hits on the deepest path, before and after purges of other directories at every depth;
/// before each hit one more, so that its copy is looked up.
#[expect(clippy::print_stdout, reason = "a bench reports to whoever runs it")]
#[expect(clippy::disallowed_methods, reason = "a bench measures only for itself")]
fn print_depths() {
    let (deep, labs) = (deep(), [lab(0), lab(0)]);
    let mut times = [const { Vec::new() }; 2];
    for turn in 0..2_001 {
        for (purges, (lab, times)) in labs.iter().zip(&mut times).enumerate() {
            if purges > 0 {
                lab.purge(&format!("{}other/*", "/".repeat(1 + turn % 64)));
            }
            let began = Instant::now();
            drop(site::hit(lab, request(&deep)));
            times.push(began.elapsed());
        }
    }
    let [before, after] = times.map(|mut times| {
        times.sort_unstable();
        times[times.len() / 2]
    });
    let ratio = after.as_secs_f64() / before.as_secs_f64();
    println!(
        "a path of {URL_BYTES_MAX} slashes: purges of directories cost a hit {ratio:.3} of what \
         none do"
    );
    println!("({after:?} and {before:?})");
}

/// A hit on restricted content by a viewer who has shown the same signature before.
#[divan::bench(sample_size = 100)]
fn signed_hit(bencher: Bencher<'_, '_>) {
    let lab = lab(0);
    apply(&lab, restricted(&lab));
    ask(bencher, &lab, &signed("Signature"));
}

/// A hit with a URL of the same length, on content that everybody may have.
#[divan::bench(sample_size = 100)]
fn long_hit(bencher: Bencher<'_, '_>) {
    let lab = lab(0);
    ask(bencher, &lab, &signed("signature"));
}

fn signed(name: &str) -> String {
    // As long as one of RSA-2048.
    let signature = policy::access::encode(&Stamps::GOOD.repeat(64));
    format!("{}&Expires=4000000000&{name}={signature}&Key-Pair-Id=k", target(0))
}

fn ask(bencher: Bencher<'_, '_>, lab: &Lab, target: &str) {
    bencher.with_inputs(|| request(target)).bench_local_values(|request| {
        let response = site::hit(lab, request);
        assert_eq!(response.status, StatusCode::OK);
        response
    });
}

/// From now on, every request for the site needs a signature.
fn restricted(lab: &Lab) -> Command {
    let pem = include_str!("../../crates/mesh/control/tests/rsa.pem");
    let definitions = serde_json::json!({
        "public_keys": [{ "name": "k", "pem": pem }],
        "key_groups": [{ "name": "g", "keys": ["k"] }],
    });
    let known =
        lab.world(NODE).ledger.state().distributions().next().expect("a site").as_ref().clone();
    let mut site = known.clone();
    site.default_cache_behavior.trusted_key_groups = vec!["g".parse().expect("a letter")];
    let definitions = serde_json::from_value(definitions).expect("definitions");
    let known = Site { distributions: vec![known], ..Site::default() };
    Command::Apply(Site { definitions, distributions: vec![site] }.changes(&known).into())
}

#[divan::bench(args = [0, 1_000, 100_000, PURGES_MAX], sample_size = 100)]
fn hit(bencher: Bencher<'_, '_>, purges: u64) {
    let lab = lab(purges);
    ask(bencher, &lab, &target(0));
}
