"""How a test program ended, and the report of that."""

import re
import sys
from dataclasses import dataclass

# The summary of failures must fit into the end of the output, which is all that CI's report keeps.
SUMMARY_LINES_MAX = 30
SUMMARY_COLUMNS_MAX = 500
FAILURE = re.compile(r"^---- ([^\n]+) stdout ----\n(.*?)(?=^---- |^failures:$)", re.M | re.S)
# Tests append the logs of their nodes to an error, and Rust appends a backtrace.
APPENDIX = re.compile(
    r"\d{4}-\d\d-\d\dT[\d:.]+Z |stack backtrace:| +\d+: | +at \S+:\d+|note: .*RUST_BACKTRACE"
)
# What tests/skip.rs prints for a test that lacks its tool. The harness counts that test as passed.
SKIPPED = re.compile(r"SKIPPED (\S+): ")
COUNTS = re.compile(r"^test result: \w+\. (\d+) passed; (\d+) failed; (\d+) ignored", re.MULTILINE)


@dataclass(frozen=True)
class Outcome:
    """How a program ended."""

    program: str
    status: int
    seconds: float
    cpu_seconds: float
    output: str
    seconds_by_test: dict[str, float]

    @property
    def passed(self) -> int:
        return self.counts[0] - self.lacking_tools

    @property
    def failed(self) -> int:
        """A program that has crashed counts as one test."""
        return max(self.counts[1], self.status != 0)

    @property
    def skipped(self) -> int:
        return self.counts[2] + self.lacking_tools

    @property
    def lacking_tools(self) -> int:
        """The tests that the harness has counted as passed, though they lacked a tool."""
        failed = {test for test, _ in self.failures}
        return min(self.counts[0], len(set(SKIPPED.findall(self.output)) - failed))

    @property
    def counts(self) -> list[int]:
        """The tests that the harness has counted as passed, failed and ignored."""
        lines = COUNTS.findall(self.output)
        return [int(count) for count in lines[-1]] if lines else [0, 0, 0]

    @property
    def output_without_passes(self) -> str:
        passed = set(re.findall(r"^test (.+) \.\.\. ok$", self.output, re.MULTILINE))
        progress = re.compile(r"^test (.+) (?:\.\.\. ok|has been running for .*)\n", re.MULTILINE)
        return progress.sub(lambda line: "" if line[1] in passed else line[0], self.output)

    @property
    def failures(self) -> list[tuple[str, str]]:
        """The name and text of each failed test. A program that has crashed names none."""
        crash = f"ended with status {self.status}", self.output_without_passes
        return FAILURE.findall(self.output) or [crash]


def report(outcome: Outcome) -> None:
    verdict = "ok" if outcome.status == 0 else "FAILED"
    times = f"{outcome.seconds:7.1f} s {outcome.cpu_seconds:7.1f} s of CPU"
    skipped = f" ({outcome.skipped} skipped)" if outcome.skipped else ""
    print(f"{verdict:6} {times} {outcome.passed:5} passed  {outcome.program}{skipped}")
    if outcome.status == 0:
        for note in re.findall(r"(?:SKIPPED|NOTE) .*", outcome.output):
            print(f"       {note}")
    else:
        print(outcome.output_without_passes)
        print(f"{outcome.program} ended with status {outcome.status}")
    sys.stdout.flush()


def report_slowest(outcomes: list[Outcome], count: int) -> None:
    tests = [
        (seconds, f"{outcome.program} {test}")
        for outcome in outcomes
        for test, seconds in outcome.seconds_by_test.items()
    ]
    if slowest := sorted(tests, reverse=True)[:count]:
        print("slowest tests, including their waits for a CPU and for other tests:")
        for seconds, test in slowest:
            print(f"{seconds:14.1f} s  {test}")


def summarize(failed: list[Outcome]) -> None:
    """Repeats the end of each failure. `.ci/run` finds the summary by its first line."""
    print("summary of failures:")
    for outcome in failed:
        for test, text in outcome.failures:
            print(f"FAILED {outcome.program} {test}")
            lines = [line for line in text.splitlines() if line and not APPENDIX.match(line)]
            for line in lines[-SUMMARY_LINES_MAX:]:
                print(f"    {line[:SUMMARY_COLUMNS_MAX]}")
    print(f"FAILED: {', '.join(outcome.program for outcome in failed)}")


def report_totals(outcomes: list[Outcome]) -> None:
    passed = sum(outcome.passed for outcome in outcomes)
    failed = sum(outcome.failed for outcome in outcomes)
    skipped = sum(outcome.skipped for outcome in outcomes)
    print(f"{passed} passed, {failed} failed, {skipped} skipped", flush=True)
