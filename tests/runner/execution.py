"""Runs test programs, several at a time."""

import math
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from .cargo import CARGO
from .outcome import Outcome, report


def count_cpus() -> int:
    """The CPUs that this process may use, within the quota of its container."""
    cpus = len(os.sched_getaffinity(0))
    try:
        quota, period = map(int, Path("/sys/fs/cgroup/cpu.max").read_text().split())
    except (OSError, ValueError):
        return cpus
    return min(cpus, math.ceil(quota / period))


CPUS = count_cpus()

# Programs that start meshes of processes, longest first.
MESHES = ["shoal/tests", "testbed/smoke", "testbed/rollouts", "testbed/deployments"]
# Programs that compute and have no real timeouts. They run with a lower priority.
CPU_BOUND = re.compile(r"(sim|advice|caching|control|edge|model|placement|policy|serve)/.*")

POLL_SECONDS = 0.1
# Between two lines of progress, if they are not for a terminal.
PROGRESS_SECONDS = 30
# Is called at once with the program and name of each failed test, since a run may be interrupted.
OnFailure = Callable[[str, str], None]
RESULT = re.compile(r"\btest (\S+)(?: - should panic)? \.\.\. (.*)\n")


@dataclass(frozen=True)
class Program:
    """A test executable, named PACKAGE/TARGET, and the tests that it is to run."""

    name: str
    executable: str
    manifest: Path
    tests: tuple[str, ...]

    @property
    def starts_meshes(self) -> bool:
        return self.name in MESHES

    @property
    def is_cpu_bound(self) -> bool:
        return CPU_BOUND.fullmatch(self.name) is not None

    @property
    def threads(self) -> int:
        """Tests that run at a time. More meshes than this keep each other from the CPUs."""
        if given := os.environ.get("RUST_TEST_THREADS"):
            return int(given)
        if self.name == "testbed/smoke":
            return 1
        return CPUS if self.is_cpu_bound else CPUS + 1

    @property
    def rank(self) -> tuple[int, bool, bool, str]:
        mesh = MESHES.index(self.name) if self.starts_meshes else len(MESHES)
        return mesh, self.name != "sim/promises", self.is_cpu_bound, self.name


class Run:
    """A program that is running."""

    def __init__(self, program: Program, directory: Path) -> None:
        self.program = program
        self.began = time.monotonic()
        self.seconds_by_test: dict[str, float] = {}
        # The harness begins the tests in the order of their names, the next whenever one ends.
        self.waiting = sorted(program.tests, reverse=True)
        self.running: dict[str, float] = {}
        for _ in range(program.threads):
            self.begin_next_test(self.began)
        # Not pipes, which a process that a failed test leaves behind would keep open.
        self.out = directory / f"{Path(program.executable).name}.out"
        self.err = self.out.with_suffix(".err")
        self.chars_read = 0
        self.has_named_failure = False
        environment = os.environ | {
            "CARGO": CARGO,
            "CARGO_MANIFEST_DIR": str(program.manifest.parent),
            "CARGO_MANIFEST_PATH": str(program.manifest),
            "RUST_TEST_THREADS": str(program.threads),
            # `shoal serve` lists the user's nodes there.
            "XDG_STATE_HOME": str(directory / "state"),
        }
        nice = ["nice", "-n", "19"] if program.is_cpu_bound else []
        with self.out.open("w") as out, self.err.open("w") as err:
            self.process = subprocess.Popen(
                [*nice, program.executable, "--exact", *program.tests],
                cwd=program.manifest.parent,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=err,
            )

    def poll(self, progress: "Progress") -> Outcome | None:
        """Notes the tests that have ended. Returns the outcome once the program has."""
        has_ended, wait_status, usage = os.wait4(self.process.pid, os.WNOHANG)
        now = time.monotonic()
        output = self.out.read_text(errors="replace")
        for result in RESULT.finditer(output, self.chars_read):
            self.chars_read = result.end()
            if result[1] in self.running:
                self.seconds_by_test[result[1]] = now - self.running.pop(result[1])
                self.begin_next_test(now)
                progress.count(self.program.name, result[1], result[2] == "FAILED")
                self.has_named_failure |= result[2] == "FAILED"
        if not has_ended:
            return None
        status = self.process.returncode = os.waitstatus_to_exitcode(wait_status)
        output += self.err.read_text(errors="replace")
        if "test result: " not in output:
            output += f"it ended during these tests: {', '.join(self.running)}\n"
            status = status or 1
            for test in self.running:
                progress.count(self.program.name, test, True)
        elif status != 0 and not self.has_named_failure:
            # Other output has broken a result's line, or the program has failed after its tests.
            for test in self.running or self.program.tests:
                progress.on_failure(self.program.name, test)
        seconds = now - self.began
        cpu_seconds = usage.ru_utime + usage.ru_stime
        return Outcome(
            self.program.name, status, seconds, cpu_seconds, output, self.seconds_by_test
        )

    def begin_next_test(self, now: float) -> None:
        if self.waiting:
            self.running[self.waiting.pop()] = now


class Progress:
    """A line that a terminal overwrites, and that a log gets now and then."""

    def __init__(self, tests: int, on_failure: OnFailure) -> None:
        self.on_failure = on_failure
        self.tests = tests
        self.ended = 0
        self.began = time.monotonic()
        self.shown = self.began

    def count(self, program: str, test: str, has_failed: bool) -> None:
        self.ended += 1
        if has_failed:
            self.on_failure(program, test)
            self.clear()
            print(f"FAILED {program} {test}", flush=True)

    def show(self, runs: list[Run]) -> None:
        now = time.monotonic()
        parts = (
            f"{it.program.name} {len(it.seconds_by_test)}/{len(it.program.tests)}" for it in runs
        )
        line = f"{now - self.began:.0f} s, {self.ended} of {self.tests} tests: {', '.join(parts)}"
        if sys.stdout.isatty():
            self.clear()
            print(line[: shutil.get_terminal_size().columns - 1], end="", flush=True)
        elif now - self.shown >= PROGRESS_SECONDS:
            self.shown = now
            print(line, flush=True)

    def clear(self) -> None:
        if sys.stdout.isatty():
            print("\r\x1b[K", end="")


def run_all(
    programs: list[Program], jobs: int, directory: Path, on_failure: OnFailure
) -> list[Outcome]:
    pending = sorted(programs, key=lambda program: program.rank)
    meshes_max = max(1, CPUS // 2)
    progress = Progress(sum(len(program.tests) for program in programs), on_failure)
    runs: list[Run] = []
    outcomes = []
    try:
        while pending or runs:
            meshes = sum(run.program.starts_meshes for run in runs)
            ready = [one for one in pending if meshes < meshes_max or not one.starts_meshes]
            if ready and len(runs) < jobs:
                pending.remove(ready[0])
                runs.append(Run(ready[0], directory))
                continue
            progress.show(runs)
            time.sleep(POLL_SECONDS)
            for run in list(runs):
                if outcome := run.poll(progress):
                    runs.remove(run)
                    outcomes.append(outcome)
                    progress.clear()
                    report(outcome)
    finally:
        # Before any output, which fails if the terminal has closed.
        for run in runs:
            terminate(run.process.pid)
        for run in runs:
            print(f"\ninterrupted {run.program.name}: {', '.join(run.running)}")
    return outcomes


def terminate(pid: int) -> None:
    """Ends a process and its descendants: a test program that is ended does not stop its nodes."""
    children = []
    for file in Path(f"/proc/{pid}/task").glob("*/children"):
        with suppress(OSError):
            children += file.read_text().split()
    with suppress(ProcessLookupError):
        os.kill(pid, signal.SIGTERM)
    for child in children:
        terminate(int(child))
