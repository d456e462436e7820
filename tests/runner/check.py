"""Tests tests/run in a small workspace of its own: check.py TEST."""

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

TESTS = Path(__file__).resolve().parent.parent

MANIFEST = """\
[workspace]
resolver = "3"
members = ["crates/*"]
default-members = ["crates/shoal"]

[profile.sim]
inherits = "dev"
"""
# Each test appends its name to the file $RAN. It fails if that name is in $FAIL, crashes if it is
# in $ABORT, and waits for a child process if it is in $HANG.
RECORD = """\
pub fn record(name: &str) {
    use std::io::Write;
    let sleep = || std::process::Command::new("sleep").arg("600").spawn().unwrap();
    let child = (var("HANG") == name).then(sleep);
    if let Some(child) = &child {
        std::fs::write(var("RAN") + ".pid", child.id().to_string()).unwrap();
    }
    let file = std::fs::File::options().create(true).append(true).open(var("RAN"));
    file.unwrap().write_all(format!("{name}\\n").as_bytes()).unwrap();
    assert!(var("FAIL") != name);
    if var("ABORT") == name {
        std::process::abort();
    }
    if let Some(mut child) = child {
        child.wait().unwrap();
    }
}

fn var(name: &str) -> String {
    std::env::var(name).unwrap_or_default()
}
"""
BROWSER = """\
#[test]
fn browser() {
    if std::env::var("LACKS").is_ok() {
        crate::skip::missing("a browser");
        crate::skip::missing("a driver");
    }
}
"""


def case(name):
    return f'#[test]\nfn {name}() {{\n    base::record("{name}");\n}}\n'


def package(name, dependencies="", dev_dependencies=""):
    def table(names):
        return "".join(f'{it} = {{ path = "../{it}" }}\n' for it in names.split())

    head = f'[package]\nname = "{name}"\nedition = "2024"\n'
    return (
        f"{head}[dependencies]\n{table(dependencies)}[dev-dependencies]\n{table(dev_dependencies)}"
    )


FILES = {
    "Cargo.toml": MANIFEST,
    ".gitignore": "/target\n__pycache__\n",
    "guide.md": "",
    "crates/base/Cargo.toml": package("base"),
    "crates/base/src/lib.rs": RECORD,
    "crates/edge/Cargo.toml": package("edge", "base"),
    "crates/edge/src/lib.rs": 'pub const PAGE: &str = include_str!("../../../page.html");\n'
    "#[cfg(test)]\nmod tests;\n",
    "page.html": "",
    "crates/edge/src/tests.rs": case("edge_unit"),
    "crates/edge/tests/requests.rs": case("edge_request"),
    "crates/hedge/Cargo.toml": package("hedge", "base", "edge"),
    "crates/hedge/src/lib.rs": case("hedge_unit"),
    "crates/sim/Cargo.toml": package("sim", "base edge"),
    "crates/sim/src/lib.rs": case("sim_unit"),
    "crates/shoal/Cargo.toml": package("shoal", "base hedge"),
    "crates/shoal/src/main.rs": "fn main() {}\n",
    "crates/shoal/tests/tests/main.rs": "mod clients;\nmod skip;\nmod tidy;\n" + case("mesh"),
    "crates/shoal/tests/tests/tidy.rs": case("tidy"),
    "crates/shoal/tests/tests/skip.rs": (TESTS / "skip.rs").read_text(),
    "crates/shoal/tests/tests/clients.rs": case("curl") + BROWSER,
}
FIRST_TIER = {"edge_unit", "edge_request", "hedge_unit", "mesh", "tidy"}


class Checkout:
    def __init__(self, directory):
        self.root = Path(directory).resolve() / "checkout"
        self.ran = self.root.with_name("ran")
        for name, text in FILES.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)
        shutil.copytree(TESTS / "runner", self.root / "tests/runner")
        shutil.copy(TESTS / "run", self.root / "tests")
        self.append("tests/runner/suites.py", 'ALL = (FIRST_TIER, SIMULATOR, "clients")\n')
        others = ("CI", "RUST_TEST_THREADS", "CARGO_TARGET_DIR", "CARGO_BUILD_")
        self.environment = {
            name: value for name, value in os.environ.items() if not name.startswith(others)
        } | {"RAN": str(self.ran)}
        self.command(os.environ.get("CARGO", "cargo"), "generate-lockfile", "--offline")
        self.command("git", "init")
        self.commit()

    def command(self, *words):
        subprocess.run(words, cwd=self.root, check=True, capture_output=True)

    def commit(self):
        self.command("git", "add", ".")
        settings = ["user.name=A", "user.email=a@example.com", "commit.gpgsign=false"]
        self.command("git", *(word for it in settings for word in ("-c", it)), "commit", "-m.")

    def append(self, name, text="\n"):
        with (self.root / name).open("a") as file:
            file.write(text)

    def start(self, *arguments, **variables):
        self.ran.write_text("")
        return subprocess.Popen(
            [self.root / "tests/run", *arguments],
            env=self.environment | variables,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def run(self, *arguments, status=0, **variables):
        """Returns the tests that ran."""
        process = self.start(*arguments, **variables)
        self.output = process.communicate()[0]
        assert process.returncode == status, f"{arguments}: {process.returncode}\n{self.output}"
        return set(self.ran.read_text().split())

    def built(self):
        """The test programs that Cargo has built, by their profile's directory and their target."""
        files = self.root.glob("target/*/build/*/*/fingerprint/test-*.json")
        return {f"{file.parents[4].name} {file.stem.removeprefix('test-')}" for file in files}


def expect(seen, expected):
    assert seen == expected, f"expected {expected}, got {seen}"


def is_running(pid):
    """A process that has ended has no command line, even before its parent has waited for it."""
    try:
        return Path(f"/proc/{pid}/cmdline").read_bytes() != b""
    except OSError:
        return False


def only_the_selected_programs_are_built(checkout):
    expect(checkout.run("nothing", status=1), set())
    assert "no test matches" in checkout.output, checkout.output
    expect(checkout.built(), set())
    expect(checkout.run("edge_request", "hedge_"), {"edge_request", "hedge_unit"})
    expect(checkout.built(), {"debug integration-test-requests", "debug lib-hedge"})
    expect(checkout.run("-p", "edge"), {"edge_unit", "edge_request"})
    expect(checkout.run("-p", "edge/lib"), {"edge_unit", "hedge_unit"})
    expect(len(checkout.built()), 3)
    expect(checkout.run(), FIRST_TIER)
    assert not (checkout.root / "target/sim").exists()
    expect(checkout.run("-p", "sim"), {"sim_unit"})
    assert "sim lib-sim" in checkout.built() and "debug lib-sim" not in checkout.built()
    expect(checkout.run("clients::cu"), {"curl"})


def changes_select_what_they_can_affect(checkout):
    everything = FIRST_TIER | {"sim_unit"}
    with_edge = everything - {"mesh"}
    expect(checkout.run("--changed"), set())
    for name, expected in {
        "crates/edge/src/tests.rs": {"edge_unit", "tidy"},
        "crates/edge/tests/requests.rs": {"edge_request", "tidy"},
        "crates/edge/tests/new.json": {"edge_unit", "edge_request", "tidy"},
        "crates/edge/src/lib.rs": with_edge,
        "crates/edge/src/console.js": with_edge,
        "crates/edge/Cargo.toml": with_edge,
        "page.html": everything,
        "crates/hedge/src/lib.rs": {"hedge_unit", "mesh", "tidy"},
        "guide.md": {"mesh", "tidy"},
        "Cargo.toml": everything,
    }.items():
        checkout.append(name)
        expect((name, checkout.run("--changed")), (name, expected))
        checkout.commit()
    assert "can affect these suites too: clients\n" in checkout.output, checkout.output
    expect(checkout.run("--since", "HEAD~", "-p", "hedge"), {"hedge_unit"})
    expect(checkout.run("--since", "unknown", status=1), set())


def all_goes_on_with_the_suites_that_have_not_passed(checkout):
    process = checkout.start("--all", HANG="sim_unit")
    while "sim_unit" not in checkout.ran.read_text():
        assert process.poll() is None, process.communicate()[0]
        time.sleep(0.05)
    process.send_signal(signal.SIGTERM)
    output = process.communicate()[0]
    assert process.returncode == 130 and "interrupted sim/lib" in output, output
    deadline = time.monotonic() + 30
    while is_running(checkout.ran.with_suffix(".pid").read_text()):
        assert time.monotonic() < deadline, "the test's child still runs"
        time.sleep(0.05)
    expect(checkout.run("--all", FAIL="sim_unit", status=1), {"sim_unit", "curl"})
    expect(checkout.run("--all"), {"sim_unit"})
    expect(checkout.run("--all"), set())
    # A later failure takes a pass back, and a part of a suite is no pass.
    expect(checkout.run(FAIL="mesh", status=1), FIRST_TIER)
    expect(checkout.run("mesh"), {"mesh"})
    expect(checkout.run("--all"), FIRST_TIER)
    expect(checkout.run("curl", FAIL="curl", status=1), {"curl"})
    expect(checkout.run("--all"), {"curl"})
    expect(checkout.run("curl", FAIL="curl", SHOAL_LOG="debug", status=1), {"curl"})
    expect(checkout.run("--all"), set())
    expect(checkout.run("curl", ABORT="curl", status=1), {"curl"})
    expect(checkout.run("--all"), {"curl"})
    everything = FIRST_TIER | {"sim_unit", "curl"}
    expect(checkout.run("--all", "--again"), everything)
    expect(checkout.run("--all", SHOAL_KILLS="1"), everything)
    expect(checkout.run("--all"), set())
    checkout.append("guide.md")
    expect(checkout.run("--all"), everything)


def a_test_without_its_tool_is_skipped_and_fails_in_ci(checkout):
    record = checkout.root / "target/passed-suites.json"
    for threads in ("1", "2"):
        checkout.run("--suite", "clients", LACKS="1", RUST_TEST_THREADS=threads)
        assert "\n1 passed, 0 failed, 1 skipped\n" in checkout.output, checkout.output
        assert "SKIPPED clients::browser: it needs a browser" in checkout.output, checkout.output
    expect(list(json.loads(record.read_text()).values()), [[]])
    checkout.run("--suite", "clients", LACKS="1", CI="true", status=1)
    assert "\n1 passed, 1 failed, 0 skipped\n" in checkout.output, checkout.output


def a_test_that_filters_would_miss_fails_the_run(checkout):
    checkout.append("crates/hedge/src/lib.rs", "#[test] fn unformatted() {}\n")
    expect(checkout.run("-p", "hedge", status=1), set())
    assert "hedge/lib has the test unformatted" in checkout.output, checkout.output
    # Also if it is the only test of its program.
    checkout.append("crates/base/src/lib.rs", "#[test] fn alone() {}\n")
    expect(checkout.run(status=1), set())
    assert "base/lib has the test alone" in checkout.output, checkout.output


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory:
        globals()[sys.argv[1]](Checkout(directory))
