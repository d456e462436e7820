"""Checks the version and the commit that a build reports: version.py PROGRAM TEST.

The tests of the commit run the real build script in a workspace of one tiny package.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CARGO = os.environ.get("CARGO", "cargo")
ENVIRONMENT = {
    name: value
    for name, value in os.environ.items()
    if name == "CARGO_HOME" or not name.startswith(("CARGO_", "GIT_", "SHOAL_"))
} | {"GIT_CONFIG_GLOBAL": os.devnull, "GIT_CONFIG_NOSYSTEM": "1"}
FILES = {
    ".gitignore": "/target\n",
    "Cargo.toml": """
        workspace = { resolver = "3", members = ["crates/shoal"] }
        profile.dist.inherits = "release"
        profile.measure.inherits = "release"
    """,
    "crates/shoal/Cargo.toml": 'package = { name = "shoal", version = "1.2.3", edition = "2024" }',
    "crates/shoal/src/main.rs": 'fn main() { print!(env!("LONG_VERSION")) }',
}


def run(directory, *command, **variables):
    ended = subprocess.run(
        command, cwd=directory, env=ENVIRONMENT | variables, capture_output=True, text=True
    )
    assert ended.returncode == 0, ended.stderr
    return ended.stdout


def create_source(directory):
    for name, text in FILES.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)
    shutil.copy(ROOT / "crates/shoal/build.rs", directory / "crates/shoal")
    return directory


def commit(directory):
    """Commits everything, and returns the version that a build of it must print."""
    if not (directory / ".git").exists():
        run(directory, "git", "init")
    run(directory, "git", "add", ".")
    author = ["-c", "user.name=Test", "-c", "user.email=test@example.org"]
    run(directory, "git", *author, "commit", "--allow-empty", "--message=Change")
    return f"1.2.3 ({run(directory, 'git', 'rev-parse', 'HEAD')[:9]})"


def build(directory, profile, **variables):
    """Returns what the program prints, and whether Cargo compiled it."""
    flags = [f"--profile={profile}", "--message-format=json-render-diagnostics"]
    lines = run(directory, CARGO, "build", *flags, **variables).splitlines()
    artifact = next(one for one in map(json.loads, lines) if one.get("executable"))
    return run(directory, artifact["executable"]), "fresh" if artifact["fresh"] else "compiled"


def installed_profiles_follow_the_commit(_program, directory):
    source = create_source(directory / "source")
    version = commit(source)
    assert build(source, "dist") == (version, "compiled")
    version = commit(source)
    run(source, "git", "pack-refs", "--all")
    assert build(source, "dist") == (version, "compiled")
    assert build(source, "dist") == (version, "fresh")
    version = commit(source)
    assert build(source, "dist") == (version, "compiled")

    run(source, CARGO, "install", f"--git=file://{source}", CARGO_HOME=str(directory / "cargo"))
    assert run(directory, "cargo/bin/shoal") == version

    worktree = directory / "worktree"
    run(source, "git", "worktree", "add", "--detach", worktree)
    assert build(worktree, "release") == (version, "compiled")
    version = commit(worktree)
    assert build(worktree, "release") == (version, "compiled")


def commit_rebuilds_nothing_in_other_profiles(_program, directory):
    source = create_source(directory / "release/build/source")
    for profile in ("dev", "measure"):
        commit(source)
        assert build(source, profile) == ("1.2.3", "compiled")
        commit(source)
        assert build(source, profile) == ("1.2.3", "fresh")


def source_tarball_has_only_a_given_commit(_program, directory):
    source = create_source(directory / "source")
    commit(directory)
    assert build(source, "release") == ("1.2.3", "compiled")
    assert build(source, "release") == ("1.2.3", "fresh")
    assert build(source, "release", SHOAL_COMMIT="0123456789ab")[0] == "1.2.3 (012345678)"
    commit(source)
    assert build(source, "release", SHOAL_COMMIT="")[0] == "1.2.3"
    try:
        build(source, "release", SHOAL_COMMIT="main")
    except AssertionError as error:
        assert 'SHOAL_COMMIT is "main"' in str(error), error
    else:
        raise AssertionError("a branch was accepted as a commit")


def chart_and_changelog_have_the_version(program, directory):
    printed = run(directory, Path(program).resolve(), "--version")
    match = re.fullmatch(r"shoal (\S+)( \([0-9a-fA-F]+\))?\n", printed)
    assert match, printed
    version = match[1]
    chart = (ROOT / "cluster/helm/shoal/Chart.yaml").read_text()
    assert f'\nversion: {version}\nappVersion: "{version}"\n' in chart, f"{version}: {chart}"
    newest = re.findall(r"^## (\S+)", (ROOT / "CHANGELOG.md").read_text(), re.MULTILINE)[0]
    assert newest == version, f"the changelog begins with {newest}, not with {version}"


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="shoal-") as temporary:
        globals()[sys.argv[2]](sys.argv[1], Path(temporary))
