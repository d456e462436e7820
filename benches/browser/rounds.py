"""Paired rounds: the servers take turns, so that other work on the machine matters little."""

import statistics
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial

import samples
import servers
from samples import Sample
from scenarios import Scenario, Workload
from servers import Cache, Server
from upstream import Origin

# Each server's samples, in the order of the rounds.
Rounds = dict[str, list[Sample]]
# Ends the name of a build that runs a scenario's baseline.
BASELINE = ", baseline"


def turns_of(
    scenario: Scenario, builds: list[Cache], peers: list[Cache]
) -> list[tuple[Cache, Workload]]:
    turns = [(cache, scenario.workload) for cache in [*builds, *peers]]
    if scenario.baseline:
        turns += [(Cache(one.name + BASELINE, one.build), scenario.baseline) for one in builds]
    return turns


def take_turns(turns: list[tuple[Cache, Workload]], origin: Origin, count: int) -> Rounds:
    rounds: Rounds = {cache.name: [] for cache, _ in turns}
    with ExitStack() as stack:
        measures = {}
        for cache, workload in turns:
            server = stack.enter_context(warm(cache, workload, origin))
            measures[cache.name] = partial(workload.measure, server, origin)
        for _ in range(count):
            for name, measure in measures.items():
                rounds[name].append(samples.without_steal(measure))
    return rounds


@contextmanager
def warm(cache: Cache, workload: Workload, origin: Origin) -> Iterator[Server]:
    """A server that is ready for its first round."""
    with servers.start(cache, workload.setup, origin) as server:
        workload.fill(server)
        for _ in range(workload.warm_up_rounds):
            workload.measure(server, origin)
        yield server


def cpu_micros(rounds: Rounds) -> dict[str, list[float]]:
    return {name: [sample.cpu_micros for sample in taken] for name, taken in rounds.items()}


def median_ratio(values: list[float], references: list[float]) -> float:
    return statistics.median(a / b for a, b in zip(values, references, strict=True))
