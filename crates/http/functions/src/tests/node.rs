//! The built-in modules against those of Node.js, which CloudFront's are modelled on.

use std::hash::{BuildHasher, RandomState};
use std::process::Command;

use super::*;

const CALLS: &str = include_str!("node.js");
/// Of about 50 calls each.
const ROUNDS: usize = 100;

#[test]
fn modules_behave_as_in_node() {
    let seed = std::env::var("SEED").map(|seed| seed.parse().unwrap());
    let seed: u32 = seed.unwrap_or_else(|_| RandomState::new().hash_one(0) as u32);
    eprintln!("SEED={seed}");
    let outcomes = format!("outcomes({seed}, {ROUNDS})");

    let program = format!("{CALLS}\nprocess.stdout.write(JSON.stringify({outcomes}));");
    let Ok(node) = Command::new("node").args(["-e", &program]).output() else {
        return skip::missing("Node.js");
    };
    assert!(node.status.success(), "{}", String::from_utf8_lossy(&node.stderr));
    let expected: Vec<String> = serde_json::from_slice(&node.stdout).unwrap();

    let code = format!("{CALLS}\nfunction handler() {{ return {outcomes}; }}");
    let found: Vec<String> = serde_json::from_value(unhurried(&code).unwrap()).unwrap();
    let different = found.iter().zip(&expected).filter(|(found, expected)| found != expected);
    let report: Vec<_> =
        different.take(10).map(|(here, node)| format!("here {here}\nnode {node}")).collect();
    assert!(report.is_empty(), "SEED={seed}\n{}", report.join("\n"));
    assert!(found.len() == expected.len() && found.len() > ROUNDS);
}
