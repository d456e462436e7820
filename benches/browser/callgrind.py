"""Counts the instructions of a running server with callgrind, by call chain."""

import re
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from harness.bench import run
from harness.processes import program

# Frames of a chain: enough to get from the allocator or a header map up to Shoal's own code.
CALLERS = 28
# Otherwise glibc copies and clears with `rep`, which callgrind counts for each byte.
TUNABLES = (
    "glibc.cpu.x86_rep_movsb_threshold=0x7fffffff:glibc.cpu.x86_rep_stosb_threshold=0x7fffffff"
)
# Under valgrind on a busy machine, a node may renew its lease late.
LONG_LEASE = "--lease=60"

# For `read_code`: an instruction cache of 32 KiB, and costs by address.
CACHE_OPTIONS = ("--cache-sim=yes", "--I1=32768,8,64", "--dump-instr=yes", "--compress-pos=no")
# The functions of glibc and jemalloc that return memory. A quote begins the list of callers.
ALLOCATOR = re.compile(r"(_rjem_)?(malloc|mallocx|calloc|realloc|rallocx)('|$)")

# A function, its caller, and so on.
Chain = tuple[str, ...]


@dataclass(frozen=True)
class CodeProfile:
    # By the file and the address of an instruction.
    executions: Counter[tuple[str, str]]
    cache_misses: Counter[tuple[str, str]]


def wrapper(file: Path, has_chains: bool) -> tuple[str, ...]:
    """The command that runs a server. It counts nothing outside `count`."""
    return (
        "env",
        f"GLIBC_TUNABLES={TUNABLES}",
        program("valgrind"),
        "--tool=callgrind",
        "--instr-atstart=no",
        "--fair-sched=yes",
        "--dump-line=no",
        f"--separate-callers={CALLERS if has_chains else 0}",
        f"--callgrind-out-file={file}",
    )


def count(pid: int, file: Path, rounds: list[Callable[[], object]]) -> list[Path]:
    """Returns a profile of each round, of a server that was started with `file`."""
    control(pid, "instrumentation", "on")
    for send in rounds:
        send()
        control(pid, "dump")
    control(pid, "instrumentation", "off")
    return [file.with_name(f"{file.name}.{at + 1}") for at in range(len(rounds))]


def control(pid: int, *words: str) -> None:
    run([program("vgdb"), f"--pid={pid}", *words])


def read(profile: Path) -> Counter[Chain]:
    """The instructions of each function itself, for each chain of its callers.

    The format is https://valgrind.org/docs/manual/cl-format.html.
    """
    names: dict[str, str] = {}
    costs: Counter[str] = Counter()
    function = ""
    total = 0
    with profile.open() as lines:
        for line in lines:
            if line.startswith(("fn=", "cfn=")):
                # Only the first mention of a function has its name after its number.
                number, _, name = line.rstrip().partition("=")[2].partition(" ")
                names.setdefault(number, name)
                if line.startswith("fn="):
                    function = number
            elif line.startswith("calls="):
                # The next line has the inclusive cost of the call.
                next(lines)
            elif line[0] in "0123456789+-*":
                costs[function] += sum(map(int, line.split()[1:]))
            elif line.startswith("totals:"):
                total = int(line.split()[1])
    if not total or costs.total() != total:
        raise SystemExit(f"{profile} has a total of {total}, but its lines have {costs.total()}")
    chains: Counter[Chain] = Counter()
    for number, cost in costs.items():
        chains[tuple(names[number].split("'"))] += cost
    return chains


def read_allocations(profile: Path) -> Counter[Chain]:
    """The calls of the allocator, for each chain of its callers."""
    names: dict[str, str] = {}
    allocations: Counter[Chain] = Counter()
    function = ""
    with profile.open() as lines:
        for line in lines:
            if line.startswith(("fn=", "cfn=")):
                number, _, name = line.rstrip().partition("=")[2].partition(" ")
                function = names.setdefault(number, name)
            elif line.startswith("calls=") and ALLOCATOR.match(function):
                calls = int(line.removeprefix("calls=").split()[0])
                allocations[tuple(function.split("'"))] += calls
    if not allocations:
        raise SystemExit(f"{profile} has no allocations: the program needs symbols")
    return allocations


def read_code(profile: Path) -> CodeProfile:
    """Of a server that was started with `CACHE_OPTIONS`."""
    executions: Counter[tuple[str, str]] = Counter()
    cache_misses: Counter[tuple[str, str]] = Counter()
    events: list[str] = []
    file = ""
    with profile.open() as lines:
        for line in lines:
            if line.startswith("0x"):
                # Costs of zero are left out at the end.
                address, *numbers = line.split()
                costs = dict(zip(events, map(int, numbers), strict=False))
                executions[file, address] += costs.get("Ir", 0)
                cache_misses[file, address] += costs.get("I1mr", 0)
            elif line.startswith("events:"):
                events = line.split()[1:]
            elif line.startswith("ob="):
                file = line.split()[0]
            elif line.startswith("calls="):
                next(lines)
    if not cache_misses.total():
        raise SystemExit(f"{profile} has no misses of the instruction cache")
    return CodeProfile(executions, cache_misses)
