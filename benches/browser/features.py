"""Times each feature through the interface that users call, on a small and a large input.

Features of requests are in CPU time. The ratios are to nginx doing the same, and to Shoal sending
the same bodies without the feature. Commands and the console are in time by the clock.

  features                                     all rows
  features jwt images --rounds 3               some rows
  features esi --program old --program new     two builds
  features folder --perf profiles              also keeps a profile of each input
"""

import argparse
import json
import signal
import statistics
import time
from pathlib import Path

import arguments
import management
import network
import rounds
import upstream
from feature_rows import FEATURES
from harness.bench import supervise
from harness.processes import program, spawn
from rounds import BASELINE, median_ratio
from scenarios import Scenario
from servers import NGINX, NGINX_MODULES, Cache
from tables import Table, number
from upstream import Origin

PROFILED_ROUNDS = 3


def main() -> None:
    options = parse_arguments()
    builds = arguments.builds(options)
    network.isolate()
    network.set_mtu(network.ETHERNET_MTU)
    with upstream.start() as origin:
        if features := [name for name in FEATURES if name in options.rows]:
            time_requests(features, builds, origin, options)
        if interfaces := [name for name in management.ROWS if name in options.rows]:
            time_management(interfaces, builds, origin, options)


def parse_arguments() -> argparse.Namespace:
    names = [*FEATURES, *management.ROWS]
    parser = arguments.parser(__doc__, names, [NGINX])
    parser.prog = "features"
    parser.add_argument("--rounds", type=int, default=5, help="default: %(default)s")
    parser.add_argument("--perf", type=Path, metavar="DIR", help="for the files of `perf record`")
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    if not arguments.is_chosen(options, "shoal"):
        parser.error("all figures are Shoal's: add --server shoal")
    options.rows = options.rows or names
    return options


def time_requests(
    names: list[str], builds: list[Cache], origin: Origin, options: argparse.Namespace
) -> None:
    scenarios = [scenario for name in names for scenario in FEATURES[name](origin)]
    arguments.print_versions(options, (peer for it in scenarios for peer in it.peers))
    labels = {
        "row": names,
        "input": [it.what for it in scenarios],
        "build": [it.name for it in builds],
    }
    table = None if options.json else Table(labels, ["CPU µs", "/ nginx", "/ plain"], width=9)
    for at, scenario in enumerate(scenarios):
        turns = rounds.turns_of(scenario, builds, arguments.peers(options, scenario.peers))
        micros = rounds.cpu_micros(rounds.take_turns(turns, origin, options.rounds))
        if table:
            for build in builds:
                table.line(scenario.name, scenario.what, build.name, *cells(micros, build.name))
        else:
            found = {"name": scenario.name, "input": scenario.what, "cpu_micros": micros}
            print(json.dumps(found), flush=True)
        if options.perf:
            options.perf.mkdir(parents=True, exist_ok=True)
            size = "large" if at % 2 else "small"
            profile(scenario, builds[-1], origin, options.perf / f"{scenario.name}-{size}.data")


def cells(micros: dict[str, list[float]], build: str) -> list[str]:
    references = [micros.get(NGINX) or micros.get(NGINX_MODULES), micros.get(build + BASELINE)]
    ratios = [median_ratio(micros[build], it) if it else None for it in references]
    return [number(statistics.median(micros[build]), 0), *(number(it, 2) for it in ratios)]


def profile(scenario: Scenario, build: Cache, origin: Origin, file: Path) -> None:
    file.unlink(missing_ok=True)
    with rounds.warm(build, scenario.workload, origin) as server:
        command = [program("perf"), "record", "--no-buildid-cache", "--event=cpu-clock"]
        command += [f"--output={file}", f"--pid={','.join(map(str, server.processes()))}"]
        perf = spawn(command, origin.home / "perf.log")
        try:
            perf.wait_until(lambda: file.stat().st_size)
            # The file is there before the first sample is taken.
            time.sleep(0.5)
            for _ in range(PROFILED_ROUNDS):
                scenario.workload.measure(server, origin)
        finally:
            perf.child.send_signal(signal.SIGINT)
            perf.child.wait()


def time_management(
    names: list[str], builds: list[Cache], origin: Origin, options: argparse.Namespace
) -> None:
    labels = {
        "row": names,
        "action": [action for name in names for action in management.ROWS[name]],
        "build": [it.name for it in builds],
    }
    table = None
    if not options.json:
        print(f"\nSmall: {management.SMALL}. Large: {management.LARGE}.\n")
        table = Table(labels, ["small, ms", "large, ms", "large / small"], width=9)
    for name, action, times in management.measure(names, builds, origin, options.rounds):
        if not table:
            print(json.dumps({"name": name, "action": action, "ms": times}), flush=True)
            continue
        for build, sizes in times.items():
            medians = [number(statistics.median(it), 0) for it in sizes.values()]
            ratio = median_ratio(sizes["large"], sizes["small"])
            table.line(name, action, build, *medians, number(ratio, 2))


if __name__ == "__main__":
    supervise(main)
