//! The testbed as people use it, on every backend that this machine offers: up, load, faults,
//! chaos, down, and nothing left. What is run and what is skipped is said.
//!
//! Chaos lasts eight seconds on plain processes; under `CI` half a minute on each backend.
//! `TESTBED_CHAOS=5m TESTBED_BACKENDS=process,netns` chooses otherwise.

#[path = "smoke/continents.rs"]
mod continents;
#[path = "smoke/far_link.rs"]
mod far_link;
#[path = "../../tests/skip.rs"]
mod skip;

use std::io::Write;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::sync::{Mutex, PoisonError};

use serde_json::Value;
use tempfile::TempDir;

/// Two regions, one node that may vote, two edges.
const THREE: &str = r#"
name = "three-nodes"
[mesh]
lease_seconds = 3
[regions.eu]
[regions.us]
[within]
delay_ms = 0.5
[[link]]
between = ["eu", "us"]
delay_ms = 20
jitter_ms = 2
[[node]]
name = "mid-eu-1"
region = "eu"
tiers = ["regional", "shield"]
[[node]]
name = "edge-eu-1"
region = "eu"
tiers = ["edge"]
[[node]]
name = "edge-us-1"
region = "us"
tiers = ["edge"]
[[origin]]
name = "origin"
region = "eu"
"#;

/// How often a status is read until it shows a change: each time starts two processes.
const LOOKS_MAX: usize = 500;

/// One mesh at a time: machines that run tests are small.
static TURN: Mutex<()> = Mutex::new(());

struct Testbed {
    directory: TempDir,
    backend: &'static str,
}

impl Testbed {
    fn new(backend: &'static str) -> Testbed {
        let directory = tempfile::Builder::new()
            .prefix("shoal-testbed-")
            .tempdir()
            .expect("a test has what it needs");
        std::fs::write(directory.path().join("three.toml"), THREE)
            .expect("a test has what it needs");
        Testbed { directory, backend }
    }

    fn state(&self) -> std::path::PathBuf {
        self.directory.path().join("state")
    }

    fn run(&self, arguments: &[&str]) -> Output {
        self.command(arguments).output().expect("a test has what it needs")
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_testbed"));
        command.arg("--state").arg(self.state()).args(arguments).stdin(Stdio::null());
        command.current_dir(self.directory.path());
        command
    }

    /// Its standard output as JSON, if all went well.
    fn well(&self, arguments: &[&str]) -> Value {
        let output = self.run(&[&["--json"], arguments].concat());
        let (out, err) = (text(&output.stdout), text(&output.stderr));
        assert!(output.status.success(), "{} {arguments:?}: {out}{err}", self.backend);
        serde_json::from_str(&out).unwrap_or(Value::Null)
    }

    fn up(&self) {
        let scene = self.well(&["up", "--topology", "three.toml", "--backend", self.backend]);
        assert_eq!(scene["nodes"].as_array().expect("a test has what it needs").len(), 3);
    }

    /// The address at which peers reach the first node.
    fn peer_address(&self) -> String {
        let scene = std::fs::read(self.state().join("scene.json")).expect("it is up");
        let scene: Value = serde_json::from_slice(&scene).expect("it is JSON");
        scene["nodes"][0]["mesh"].as_str().expect("it has an address").to_owned()
    }

    fn down(&self) {
        self.well(&["down"]);
        assert!(!self.state().exists(), "the state directory is left");
    }
}

impl Drop for Testbed {
    fn drop(&mut self) {
        if self.state().exists() {
            let said = text(&self.run(&["down"]).stderr);
            assert!(std::thread::panicking() || local::first_panic(&said).is_none(), "{said}");
        }
        let out = self.directory.path().join("out");
        if std::thread::panicking() && out.exists() {
            self.directory.disable_cleanup(true);
            say(&format!("schedule, outcome and logs of the failed run: {}", out.display()));
        }
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Up, load, a death that viewers do not notice, a return at a new address, a slow disk, down.
fn story(backend: &'static str) {
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let testbed = Testbed::new(backend);
    testbed.up();
    let load = ["load", "--rate", "40", "--for", "2s", "--viewers", "4"];
    let seen = testbed.well(&load);
    assert!(
        seen["requests"].as_u64().expect("a test has what it needs") > 20 && seen["failed"] == 0,
        "{seen}"
    );
    testbed.well(&["fault", "kill", "mid-eu-1"]);
    let status = testbed.well(&["status"]);
    assert_eq!(status["faults"][0]["fault"]["kind"], "kill", "{status}");
    assert_eq!(testbed.well(&load)["failed"], 0, "a death above the edges was noticed");
    let refused = testbed.run(&["fault", "damage-log", "edge-us-1"]);
    assert!(text(&refused.stderr).contains("has no Raft log"), "{}", text(&refused.stderr));
    let old = testbed.peer_address();
    testbed.well(&["fault", "move", "mid-eu-1"]);
    assert_ne!(testbed.peer_address(), old);
    testbed.well(&["fault", "heal"]);
    let inside = testbed.run(&["exec", "edge-us-1", "shoal", "status", "--json"]);
    assert!(inside.status.success(), "{}", text(&inside.stderr));
    a_slow_disk_is_waited_for(&testbed);
    let status = || testbed.well(&["exec", "edge-us-1", "shoal", "status", "--json"]).to_string();
    let has_found = (0..LOOKS_MAX).any(|_| status().contains(&testbed.peer_address()));
    assert!(has_found, "the edge does not know the new address: {}", status());
    testbed.down();
}

/// The only voter writes every command to its disk before it counts.
fn a_slow_disk_is_waited_for(testbed: &Testbed) {
    let slow = testbed.run(&["fault", "slow-disk", "mid-eu-1", "--delay", "200ms"]);
    if !slow.status.success() {
        let why = text(&slow.stderr);
        assert!(why.contains("cannot be slowed down here"), "{why}");
        return skip::missing(&format!("a disk that can be throttled: {}", why.trim()));
    }
    // Load on the machine only adds time, so the fastest commit counts.
    let slow = [(); 3].map(|()| commit_ms(testbed));
    assert!(slow.iter().all(|ms| *ms >= 100), "{}: commits took {slow:?} ms", testbed.backend);
    testbed.well(&["fault", "heal"]);
    let is_healed = (0..LOOKS_MAX).any(|_| commit_ms(testbed) < 100);
    assert!(is_healed, "{}: the disk stays slow", testbed.backend);
}

/// How long the leader took to commit a purge.
fn commit_ms(testbed: &Testbed) -> u64 {
    let purge = "exec mid-eu-1 shoal purge /never --distribution testbed --wait committed --json";
    let receipt = testbed.well(&purge.split(' ').collect::<Vec<_>>());
    receipt["committed_ms"].as_u64().expect("a receipt has the time")
}

fn is_root() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    status.lines().any(|line| line.starts_with("Uid:\t0\t0"))
}

/// Why a backend that needs the link emulator is not offered here.
fn lacks_emulator() -> Option<&'static str> {
    let has_tun = Path::new("/dev/net/tun").exists();
    match (is_root(), has_tun) {
        (false, _) => Some("not root"),
        (true, false) => Some("no /dev/net/tun"),
        (true, true) => None,
    }
}

fn lacks_engine() -> Option<&'static str> {
    let mut command = Command::new("docker");
    command.arg("info").stdout(Stdio::null()).stderr(Stdio::null());
    let answers = command.status().is_ok_and(|status| status.success());
    (!answers).then_some("no Docker engine answers")
}

/// Whether this machine has what the backend needs; if not, that is reported.
fn is_offered(backend: &str) -> bool {
    let lack = match backend {
        "netns" => lacks_emulator(),
        "docker" => lacks_emulator().or_else(lacks_engine),
        _process => None,
    };
    if let Some(why) = lack {
        skip::missing(&format!("the {backend} backend: {why}"));
    }
    lack.is_none()
}

/// Said past the test harness, which would keep it to itself.
fn say(words: &str) {
    writeln!(std::io::stderr(), "{words}").expect("standard error is open");
}

fn story_if_offered(backend: &'static str) {
    if is_offered(backend) {
        story(backend);
    }
}

#[test]
fn a_mesh_of_processes_is_set_up_broken_and_taken_away() {
    story_if_offered("process");
}

#[test]
fn a_mesh_of_namespaces_is_set_up_broken_and_taken_away() {
    story_if_offered("netns");
}

#[test]
fn a_mesh_of_containers_is_set_up_broken_and_taken_away() {
    story_if_offered("docker");
}

/// The backends on which chaos runs.
fn chosen() -> Vec<&'static str> {
    const ALL: [&str; 3] = ["process", "netns", "docker"];
    match std::env::var("TESTBED_BACKENDS") {
        Ok(asked) => {
            ALL.into_iter().filter(|one| asked.split(',').any(|own| own == *one)).collect()
        }
        Err(_) if skip::is_ci() => ALL.to_vec(),
        Err(_) => vec!["process"],
    }
}

/// What the judge says of one backend; each has faults of its own.
fn trial(testbed: &Testbed, last: &str) -> Value {
    let seed = match testbed.backend {
        "netns" => "4",
        "docker" => "5",
        _process => "3",
    };
    let chaos = ["chaos", "--seed", seed, "--for", last, "--rate", "30", "--replays", "0"];
    let outcome = testbed.well(&[&chaos[..], &["--out", "out"]].concat());
    testbed.down();
    outcome
}

#[test]
fn chaos_finds_nothing_on_any_backend() {
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let usual = if skip::is_ci() { "30s" } else { "8s" };
    let last = std::env::var("TESTBED_CHAOS").unwrap_or_else(|_| usual.to_owned());
    let offered: Vec<_> = chosen().into_iter().filter(|backend| is_offered(backend)).collect();
    say(&format!("chaos for {last} on {}", offered.join(", ")));
    for testbed in offered.into_iter().map(Testbed::new) {
        testbed.up();
        let outcome = trial(&testbed, &last);
        let promised = outcome["bound"].as_u64().expect("a test has what it needs");
        assert!(promised > 0, "nothing was promised: {outcome}");
        say(&format!("chaos on {} found nothing: {outcome}", testbed.backend));
    }
}

/// The connectors are killed in turn, and so is a node that holds them.
const CONNECTOR_FAULTS: &str = r#"{ "seed": 6, "for_ms": 22000, "steps": [
  { "at_ms": 1000, "last_ms": 0, "whom": ["origin"], "fault": { "kind": "connector-kill" } },
  { "at_ms": 5000, "last_ms": 0, "whom": ["origin"], "fault": { "kind": "connector-kill" } },
  { "at_ms": 9000, "last_ms": 6000, "whom": ["edge-eu-1"], "fault": { "kind": "kill" } },
  { "at_ms": 13000, "last_ms": 0, "whom": ["origin"], "fault": { "kind": "connector-kill" } }
] }"#;

#[test]
fn chaos_finds_nothing_while_connectors_are_killed() {
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let testbed = Testbed::new("process");
    let file = |name: &str| testbed.directory.path().join(name);
    std::fs::write(file("three.toml"), format!("{THREE}connectors = 2\n")).expect("a file");
    std::fs::write(file("faults.json"), CONNECTOR_FAULTS).expect("a file");
    let chaos = ["chaos", "--topology", "three.toml", "--schedule", "faults.json", "--out", "out"];
    let outcome = testbed.well(&[&chaos[..], &["--rate", "30", "--replays", "0"]].concat());
    assert!(outcome["faults"] == 4 && outcome["bound"].as_u64() > Some(0), "{outcome}");
}

/// Two owners retire and join again, one of them the first voter, and then one is slow.
const RETIREMENTS: &str = r#"{ "seed": 7, "for_ms": 50000, "steps": [
  { "at_ms": 1000, "last_ms": 0, "whom": ["mid-eu-2"], "fault": { "kind": "retire" } },
  { "at_ms": 18000, "last_ms": 0, "whom": ["mid-eu-1"], "fault": { "kind": "retire" } },
  { "at_ms": 35000, "last_ms": 10000, "whom": ["mid-eu-3"],
    "fault": { "kind": "slow", "delay_ms": 150 } } ] }"#;

#[test]
fn chaos_finds_nothing_while_owners_retire_join_and_are_slow() {
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let testbed = Testbed::new("process");
    let file = |name: &str| testbed.directory.path().join(name);
    std::fs::write(file("five.toml"), with_three_voters()).expect("a file");
    std::fs::write(file("faults.json"), RETIREMENTS).expect("a file");
    let chaos = ["chaos", "--topology", "five.toml", "--schedule", "faults.json", "--out", "out"];
    let outcome = testbed.well(&[&chaos[..], &["--rate", "30", "--replays", "0"]].concat());
    assert!(outcome["faults"] == 3 && outcome["bound"].as_u64() > Some(0), "{outcome}");
}

/// The disks and the folder of the first voter hang.
const HANG: &str = r#"{ "seed": 8, "for_ms": 25000, "steps": [
  { "at_ms": 1000, "last_ms": 18000, "whom": ["mid-eu-1"], "fault": { "kind": "hangs" } } ] }"#;

#[test]
fn chaos_finds_nothing_while_the_disks_of_a_voter_hang() {
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    if !is_offered("netns") {
        return;
    }
    let testbed = Testbed::new("netns");
    let file = |name: &str| testbed.directory.path().join(name);
    std::fs::write(file("five.toml"), with_three_voters()).expect("a file");
    std::fs::write(file("faults.json"), HANG).expect("a file");
    let chaos = ["chaos", "--topology", "five.toml", "--schedule", "faults.json", "--out", "out"];
    let outcome = testbed.well(&[&chaos[..], &["--rate", "30", "--replays", "0"]].concat());
    assert!(outcome["faults"] == 1 && outcome["bound"].as_u64() > Some(0), "{outcome}");
}

fn with_three_voters() -> String {
    let owner = |it| {
        format!("[[node]]\nname = 'mid-eu-{it}'\nregion = 'eu'\ntiers = ['regional', 'shield']\n")
    };
    format!("{THREE}{}{}", owner(2), owner(3))
}

/// Three faults, of which one matters.
const FAULTS: &str = r#"{ "seed": 5, "for_ms": 9000, "steps": [
  { "at_ms": 500, "last_ms": 2500, "whom": ["origin"],
    "fault": { "kind": "origin-slow", "delay_ms": 5 } },
  { "at_ms": 800, "last_ms": 2500, "whom": ["edge-us-1"],
    "fault": { "kind": "slow", "delay_ms": 20 } },
  { "at_ms": 1000, "last_ms": 2500, "whom": ["edge-eu-1"],
    "fault": { "kind": "loss", "percent": 1.0 } } ] }"#;

/// Purges are held back while the node is slow, and the judge is told otherwise.
#[test]
fn a_failing_run_leaves_the_one_fault_that_matters() {
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let testbed = Testbed::new("process");
    let file = |name: &str| testbed.directory.path().join(name);
    let json = |name: &str| -> Value {
        let text = std::fs::read_to_string(file(name)).expect(name);
        serde_json::from_str(&text).expect(name)
    };
    std::fs::write(file("faults.json"), FAULTS).expect("a test has what it needs");
    let chaos = ["chaos", "--topology", "three.toml", "--schedule", "faults.json", "--out", "out"];
    let output = testbed.run(&[&chaos[..], &["--mutant", "slow"]].concat());
    let said = text(&output.stdout) + &text(&output.stderr);
    assert!(!output.status.success(), "the judge did not notice: {said}");
    assert_eq!(json("out/outcome.json")["violations"][0]["offence"], "stale", "{said}");
    assert_eq!(json("out/schedule.json")["steps"].as_array().map(Vec::len), Some(3), "{said}");
    assert!(file("out/logs/edge-us-1.txt").exists(), "no logs: {said}");
    let shortest = json("out/shortest.json");
    assert_eq!(shortest["steps"].as_array().map(Vec::len), Some(1), "{shortest} {said}");
    assert_eq!(shortest["steps"][0]["fault"]["kind"], "slow", "{shortest}");
    assert!(!testbed.state().exists(), "the state directory is left");
}

#[test]
fn a_launch_day_plays_verified_content_and_fences_its_purge() {
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let testbed = Testbed::new("process");
    testbed.up();
    // Its limits are for a full run on an idle machine, so the exit code does not count here.
    let output = testbed.run(&["--json", "launch", "--for=6s", "--players=12", "--titles=2"]);
    let said = text(&output.stdout) + &text(&output.stderr);
    let day: Value = serde_json::from_slice(&output.stdout).expect(&said);
    let total = |key: &str| day["mesh"]["total"][key].as_u64().expect(&said);
    assert!(total("starts") > 0 && total("requests") >= 2 * total("starts"), "{said}");
    assert_eq!((total("corrupt"), total("stale")), (0, 0), "{said}");
    assert!(total("edge") > 0 && total("origin_requests") > 0, "{said}");
    assert!(day["purge_fenced_ms"].is_u64() && day["killed_shield"] == "mid-eu-1", "{said}");
    let out = testbed.directory.path().join("report");
    std::fs::create_dir(&out).expect("the directory is new");
    std::fs::write(out.join("launch-short.json"), &output.stdout).expect("it is writable");
    testbed.well(&["report", "report", "--only-write"]);
    let page = std::fs::read_to_string(out.join("report.md")).expect("it was written");
    assert!(page.contains("| corrupt responses | 0 | 0 | yes |"), "{page}");
    assert!(page.contains("| origin alone | not possible"), "{page}");
    testbed.down();
}

#[test]
fn mistakes_are_said_in_words() {
    let testbed = Testbed::new("process");
    for (arguments, words) in [
        (&["status"][..], "no mesh is running"),
        (&["up", "--topology", "nowhere"][..], "one of one-node, three-regions"),
        (&["up", "--topology", "three-continents"][..], "add `--backend netns`"),
        (&["launch", "--for", "1s"][..], "from 6s to 1h"),
        (&["fault", "kill", "a", "--for", "soon"][..], "such as 30s"),
    ] {
        let output = testbed.run(arguments);
        let said = text(&output.stderr);
        assert!(!output.status.success() && said.contains(words), "{arguments:?}: {said}");
    }
}
