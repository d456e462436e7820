"""Builds the last release, unless its program is kept already, and prints the program's path.

The build uses the libraries that this checkout has compiled, so it has this checkout's profiles,
toolchain and `.cargo/config.toml`. The exit code is 3 if the release's source is not available.
"""

import fcntl
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

# Release 0.6.
COMMIT = "c7d49510543da173ad887ce1bc56d21d1823cecf"

ROOT = Path(__file__).resolve().parents[2]
CARGO = os.environ.get("CARGO", "cargo")
# Cargo sets these for a test. A library's build script that watches one would run again, in this
# build and in the checkout's next one.
TEST_VARIABLES = ("CARGO_MANIFEST_", "CARGO_PKG_", "CARGO_BIN_", "OUT_DIR")
ENVIRONMENT = {
    name: value for name, value in os.environ.items() if not name.startswith(TEST_VARIABLES)
}
# A table ends at the next line that begins with a bracket.
PROFILE_TABLE = re.compile(r"^\[profile[.\]].*\n(?:(?!\[).*\n)*", re.MULTILINE)
NO_SOURCE_EXIT_CODE = 3


def main() -> None:
    program = ROOT / "target/releases" / COMMIT / "shoal"
    program.parent.mkdir(parents=True, exist_ok=True)
    with open(program.parent.with_suffix(".lock"), "w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            report("waiting for another build of the last release")
            fcntl.flock(lock, fcntl.LOCK_EX)
        if not program.exists():
            require_commit()
            report(f"building the last release, which takes some minutes, into {program}")
            build(program)
    print(program)


def require_commit() -> None:
    if not (ROOT / ".git").exists():
        next_step = "this is no git checkout, so clone the repository"
    elif not shutil.which("git"):
        next_step = "install git"
    elif subprocess.run(git("cat-file", "-e", COMMIT), capture_output=True).returncode != 0:
        next_step = f"run `git fetch origin {COMMIT}`, or `git fetch --unshallow`"
    else:
        return
    report(f"the last release's commit {COMMIT[:9]} is not available: {next_step}")
    sys.exit(NO_SOURCE_EXIT_CODE)


def build(program: Path) -> None:
    source = program.with_name("source")
    # A build that was killed has left its source.
    shutil.rmtree(source, ignore_errors=True)
    source.mkdir()
    try:
        export(source)
        artifacts = compile_workspace(source)
        [built] = [Path(one["executable"]) for one in artifacts if one["executable"]]
        # A copy, since Cargo's file is a hard link into the build directory.
        draft = shutil.copy(built, source / "program")
        with open(draft, "rb") as file:
            os.fsync(file.fileno())
        os.replace(draft, program)
        remove_artifacts(artifacts)
    finally:
        shutil.rmtree(source)


def export(source: Path) -> None:
    """Writes the release's source, with this checkout's profiles."""
    archive = subprocess.check_output(git("archive", COMMIT))
    # With the commit's time on the files, Cargo could take an earlier release's crates for fresh.
    subprocess.run(["tar", "--extract", "--touch", "-f-", "-C", source], input=archive, check=True)
    manifest = source / "Cargo.toml"
    profiles = PROFILE_TABLE.findall((ROOT / "Cargo.toml").read_text() + "\n")
    manifest.write_text(PROFILE_TABLE.sub("", manifest.read_text() + "\n") + "".join(profiles))


def compile_workspace(source: Path) -> list[Any]:
    """Builds the default members, which fix the libraries' features. Returns their artifacts."""
    variables = {
        # The libraries are shared, but the program does not replace target/debug/shoal.
        "CARGO_BUILD_BUILD_DIR": str(build_directory()),
        "CARGO_TARGET_DIR": str(source / "target"),
        # A wrapper gives the workspace's crates file names of their own. Without one they would
        # replace those of the checkout whenever both have the same version.
        "RUSTC_WORKSPACE_WRAPPER": "env",
        "CARGO_INCREMENTAL": "0",
    }
    flags = [f"--manifest-path={source}/Cargo.toml", "--message-format=json-render-diagnostics"]
    messages = map(json.loads, cargo("build", "--locked", *flags, **variables).splitlines())
    artifacts = [one for one in messages if one["reason"] == "compiler-artifact"]
    return [one for one in artifacts if Path(one["manifest_path"]).is_relative_to(source)]


def remove_artifacts(artifacts: list[Any]) -> None:
    """Frees the space that the release's own crates take in the build directory."""
    files = [Path(name) for one in artifacts for name in one["filenames"]]
    # Of the program, Cargo names only a hard link to its own file.
    for path in list(build_directory().glob("debug/build/shoal/*/out/shoal*")):
        if any(map(path.samefile, files)):
            files.append(path)
    for path in files:
        path.unlink(missing_ok=True)


def build_directory() -> Path:
    return Path(json.loads(cargo("metadata", "--no-deps", "--format-version=1"))["build_directory"])


def cargo(*arguments: str, **variables: str) -> str:
    """Cargo takes its toolchain and configuration from the directory in which it runs."""
    environment = ENVIRONMENT | variables
    return subprocess.check_output([CARGO, *arguments], cwd=ROOT, env=environment, text=True)


def git(*arguments: str) -> list[str]:
    return ["git", "-C", str(ROOT), *arguments]


def report(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


if __name__ == "__main__":
    try:
        main()
    except subprocess.CalledProcessError as error:
        sys.exit(f"the last release was not built: {error}")
