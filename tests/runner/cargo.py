"""Builds test programs with Cargo."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from . import workspace
from .workspace import Target, Workspace

CARGO = os.environ.get("CARGO") or shutil.which("cargo") or "cargo"
# The simulator has a profile of its own, which has the same name, and shares its build with
# `cargo sim`.
SIM = "sim"


def read_workspace(root: Path) -> Workspace:
    output = run(root, ["metadata", "--no-deps", "--format-version=1"])
    return workspace.parse(json.loads(output))


def build(space: Workspace, programs: list[Target]) -> dict[Target, str]:
    """Builds these programs and no others, and returns their files."""
    files = {}
    for arguments in build_arguments(space, programs):
        command = ["test", "--no-run", "--message-format=json-render-diagnostics", *arguments]
        for line in run(space.root, command).splitlines():
            message = json.loads(line) if line.startswith("{") else {}
            if message.get("executable") and message["profile"]["test"]:
                files[Path(message["target"]["src_path"]).resolve()] = message["executable"]
    return {program: files[program.root_file] for program in programs}


def build_arguments(space: Workspace, programs: list[Target]) -> list[list[str]]:
    """The arguments of as few calls of Cargo as possible, since one call uses the CPUs best."""
    # `--lib` holds for all packages of a call, so those whose unit tests are not wanted go apart.
    unwanted = {it.package for it in space.programs if it.kind == "lib" and it not in programs}
    calls: dict[tuple[bool, bool], list[Target]] = {}
    for program in programs:
        calls.setdefault((program.package == SIM, program.package in unwanted), []).append(program)
    arguments = []
    for (is_simulator, _), targets in sorted(calls.items()):
        packages = {it.package for it in targets} | set(
            () if is_simulator else space.default_members
        )
        flags = {"--lib" if it.kind == "lib" else f"--{it.kind}={it.target_name}" for it in targets}
        flags |= {f"--package={name}" for name in packages}
        arguments.append(sorted(flags) + ([f"--profile={SIM}"] if is_simulator else []))
    return arguments


def list_tests(program: Target, executable: str) -> list[str]:
    command = [executable, "--list", "--format=terse"]
    listed = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout
    tests = re.findall(r"^(.+): test$", listed, re.MULTILINE)
    if missed := [test for test in tests if test not in program.sources.tests]:
        sys.exit(
            f"FAILED: {program.name} has the test {missed[0]}, which a filter would miss, since "
            "tests/runner/sources.py does not find it. Run `cargo fmt --all`, or extend that file."
        )
    return tests


def run(root: Path, arguments: list[str]) -> str:
    """Returns Cargo's output. If Cargo fails, it has said why, and this process ends too."""
    try:
        cargo = subprocess.run([CARGO, *arguments], cwd=root, stdout=subprocess.PIPE, text=True)
    except FileNotFoundError:
        sys.exit(f"{CARGO} is not installed, or not in PATH: see https://rustup.rs")
    if cargo.returncode != 0:
        sys.exit(cargo.returncode)
    return cargo.stdout
