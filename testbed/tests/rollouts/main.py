"""Checks rehearsals, staged rollouts and automatic rollbacks on a testbed with nine edges."""

import argparse
import signal
import sys
import tempfile
import time
import traceback
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path

import changes
import figures
import operations
from mesh import Site, start_mesh

CHECKS = figures.CHECKS | changes.CHECKS | operations.CHECKS
# These run before the others: one has a deadline, and busy edges throttle functions.
WAVES = {"figure.bad-gateway": 0, "mistake.function-throws": 1, "harmless.function": 1}
# The number of rehearsals that an edge runs at once.
CONCURRENT_MAX = 8


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("testbed", type=Path, help="the program testbed")
    parser.add_argument("--shoal", type=Path, help="the program shoal; default: that in testbed")
    parser.add_argument("checks", nargs="*", help="beginnings of names; default: all checks")
    arguments = parser.parse_intermixed_args()
    names = [name for name in CHECKS if name.startswith(tuple(arguments.checks or [""]))]
    if not names:
        parser.error(f"no such check: expected one of {', '.join(CHECKS)}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    began = time.monotonic()
    with (
        tempfile.TemporaryDirectory(prefix="shoal-rollouts-") as home,
        start_mesh(arguments.testbed, arguments.shoal, Path(home)) as mesh,
    ):
        print(f"{len(mesh.edges)} edges are ready after {time.monotonic() - began:.0f} s")
        waves = [[name for name in names if WAVES.get(name) == it] for it in (0, 1, None)]
        failed = [name for wave in waves for name in run_all(mesh, wave)]
    seconds = time.monotonic() - began
    print(f"{len(names) - len(failed)} of {len(names)} checks passed in {seconds:.0f} s")
    return f"failed: {', '.join(failed)}" if failed else 0


def run_all(mesh, names):
    """Runs checks concurrently, and returns the names of those that fail."""
    failed = []
    pool = ThreadPoolExecutor(CONCURRENT_MAX)
    try:
        running = {pool.submit(run, mesh, name): name for name in names}
        for future in as_completed(running):
            name = running[future]
            if error := future.exception():
                failed.append(name)
                print(f"FAILED {name}\n{''.join(traceback.format_exception(error))}", flush=True)
            else:
                print(f"ok     {name} {future.result()}", flush=True)
    finally:
        pool.shutdown(wait=False, cancel_futures=True)
    return failed


def run(mesh, name):
    """Each check gets a distribution of its own, and returns what it has measured."""
    began = time.monotonic()
    with Site(mesh, name.replace(".", "-")) as site:
        measured = CHECKS[name](site)
    return f"({time.monotonic() - began:.0f} s)" + (f": {measured}" if measured else "")


if __name__ == "__main__":
    sys.exit(main())
