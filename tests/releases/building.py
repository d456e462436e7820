"""Checks last_release.py, in a workspace of two tiny packages: building.py PROGRAM TEST."""

import json
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from harness.last_release import COMMIT, NO_SOURCE_EXIT_CODE, ROOT
from version import CARGO, ENVIRONMENT, commit, run

SCRIPT = "tests/harness/last_release.py"
LIBRARY = {
    "Cargo.toml": 'package = { name = "library", version = "1.0.0", edition = "2024" }',
    "build.rs": """fn main() {
        println!("cargo::rerun-if-env-changed=FLAVOR");
        println!("cargo::rerun-if-env-changed=CARGO_MANIFEST_DIR");
    }""",
    "src/lib.rs": "",
}
WORKSPACE = """
[profile.dev.package]
library = {{ opt-level = {level} }}

[workspace]
resolver = "3"
members = ["shoal", "cli"]
default-members = ["shoal"]
"""
PACKAGE = """
package = {{ name = "{name}", version = "1.2.3", edition = "2024" }}
dependencies = {{ {dependency} }}
"""


def write(directory, files):
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)


def files_of(flavor, level, library):
    """A workspace whose program prints `flavor`."""
    dependency = f'library.git = "file://{library}"'
    return {
        ".gitignore": "/target\n",
        ".cargo/config.toml": f'env.FLAVOR = "{flavor}"',
        "Cargo.toml": WORKSPACE.format(level=level),
        "cli/Cargo.toml": PACKAGE.format(name="cli", dependency=dependency),
        "cli/src/lib.rs": f'pub fn main() {{ print!("{flavor}") }}',
        "shoal/Cargo.toml": PACKAGE.format(name="shoal", dependency='cli.path = "../cli"'),
        "shoal/src/main.rs": "fn main() { cli::main() }",
    }


def create_checkout(directory):
    """Returns it and its release, which has the same version but other profiles and settings."""
    library = directory / "library"
    write(library, LIBRARY)
    commit(library)
    checkout = directory / "checkout"
    write(checkout, files_of("release", 1, library))
    run(checkout, CARGO, "generate-lockfile", CARGO_HOME=str(directory / "cargo"))
    commit(checkout)
    release = run(checkout, "git", "rev-parse", "HEAD").strip()
    write(checkout, files_of("main", 0, library))
    write(checkout, {SCRIPT: (ROOT / SCRIPT).read_text().replace(COMMIT, release)})
    commit(checkout)
    return checkout, release


def start_script(checkout):
    """As a test starts it."""
    variables = {"CARGO_HOME": str(checkout.parent / "cargo"), "CARGO_MANIFEST_DIR": str(checkout)}
    return subprocess.Popen(
        [sys.executable, "-B", checkout / SCRIPT],
        env=ENVIRONMENT | variables,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )


def build(checkout):
    """Returns the names of what Cargo has compiled."""
    home = str(checkout.parent / "cargo")
    lines = run(checkout, CARGO, "build", "--message-format=json", CARGO_HOME=home).splitlines()
    return {one["target"]["name"] for one in map(json.loads, lines) if one.get("fresh") is False}


def compiled_files(checkout):
    files = {path for path in checkout.glob("target/debug/build/*/*/out/*") if path.suffix != ".d"}
    assert files, "Cargo has another layout"
    return files


def last_release_is_built_once_with_the_libraries_of_the_checkout(directory):
    checkout, release = create_checkout(directory)
    assert "library" in build(checkout)
    before = compiled_files(checkout)

    scripts = [start_script(checkout) for _ in range(2)]
    paths, progress = zip(*(script.communicate() for script in scripts), strict=True)
    program = checkout / "target/releases" / release / "shoal"
    assert paths == (f"{program}\n",) * 2, progress
    assert re.findall(r"Compiling\S* (\w+)", "".join(progress)) == ["cli", "shoal"], progress
    assert run(directory, program) == "release"
    assert list(program.parent.iterdir()) == [program]
    assert compiled_files(checkout) == before

    assert run(checkout, "target/debug/shoal") == "main"
    assert build(checkout) == set()
    assert run(checkout, "target/debug/shoal") == "main"


def missing_source_of_the_last_release_names_the_next_step(directory):
    checkout, release = create_checkout(directory)
    run(directory, "git", "clone", "--depth=1", f"file://{checkout}", "shallow")
    write(directory / "tarball", {SCRIPT: (checkout / SCRIPT).read_text()})
    for name, next_step in (("shallow", f"git fetch origin {release}"), ("tarball", "clone")):
        script = start_script(directory / name)
        path, error = script.communicate()
        assert (script.returncode, path) == (NO_SOURCE_EXIT_CODE, ""), error
        assert next_step in error, error


def last_release_is_the_last_that_is_listed_and_recorded(_directory):
    page = (ROOT / "docs/operating/upgrading.md").read_text()
    release, listed = re.findall(r"^\| (\d+\.\d+) \| `(\w+)` \|", page, re.MULTILINE)[-1]
    assert COMMIT.startswith(listed), f"set COMMIT in {SCRIPT} to that of {release}, {listed}"
    assert (ROOT / "tests/releases" / release / "data.tar.gz").exists(), f"record {release}"


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="shoal-") as temporary:
        globals()[sys.argv[2]](Path(temporary).resolve())
