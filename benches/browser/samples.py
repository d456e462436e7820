"""What is measured in one timed round."""

import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from servers import Server
from viewers import Round

# Hundredths of a second that the host of a virtual machine may take from it in one round. A longer
# pause would be the p99 of whichever server has its turn.
STEAL_TICKS_MAX = 2
REPEATS_MAX = 3


@dataclass(frozen=True)
class Sample:
    # Of all the server's processes, for each request.
    cpu_micros: float
    per_second: float
    p50_ms: float | None
    p99_ms: float | None
    resident_mib: float
    # Of the last node's CPU time, in the threads that it has only once.
    access_log_percent: float | None
    cache_disk_percent: float | None


def take(server: Server, send: Callable[[], Round]) -> Sample:
    before = server.cpu_seconds()
    threads_before = server.thread_seconds()
    began = time.monotonic()
    done = send()
    percent = thread_percent(threads_before, server.thread_seconds())
    return Sample(
        cpu_micros=1e6 * (server.cpu_seconds() - before) / done.requests,
        per_second=done.requests / (time.monotonic() - began),
        p50_ms=done.p50_ms,
        p99_ms=done.p99_ms,
        resident_mib=server.resident_mib(),
        access_log_percent=percent.get("access-log"),
        cache_disk_percent=percent.get("cache-disk"),
    )


def thread_percent(before: dict[str, float], after: dict[str, float]) -> dict[str, float]:
    used = {name: max(0, seconds - before.get(name, 0)) for name, seconds in after.items()}
    return {name: 100 * seconds / sum(used.values()) for name, seconds in used.items() if seconds}


def without_steal(measure: Callable[[], Sample]) -> Sample:
    """Repeats a round in which the machine was paused, whatever it has found."""
    for _ in range(1 + REPEATS_MAX):
        before = steal_ticks()
        sample = measure()
        if steal_ticks() - before <= STEAL_TICKS_MAX:
            break
    return sample


def steal_ticks() -> int:
    return int(Path("/proc/stat").read_text().split()[8])
