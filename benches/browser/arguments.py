"""The arguments that the benches share: which rows, on which servers."""

import argparse
import json
import os
import subprocess
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path

from peers import version
from servers import HAPROXY, NGINX, NGINX_MODULES, Cache

ROOT = Path(__file__).resolve().parents[2]
BUILD = ["cargo", "build", "--locked", "--profile", "measure", "-p", "shoal"]


def parser(description: str | None, rows: list[str], peers: list[str]) -> argparse.ArgumentParser:
    def row(name: str) -> str:
        if name not in rows:
            raise argparse.ArgumentTypeError(f"no row {name}: expected some of {', '.join(rows)}")
        return name

    found = argparse.ArgumentParser(
        description=description, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    found.add_argument("rows", nargs="*", type=row, metavar="ROW", help=", ".join(rows))
    found.add_argument(
        "--program",
        type=executable,
        action="append",
        metavar="FILE",
        help=f"a build of Shoal; repeat it to compare builds (default: {' '.join(BUILD)})",
    )
    choice = found.add_mutually_exclusive_group()
    choice.add_argument(
        "--server",
        type=str.lower,
        choices=["shoal", *map(str.lower, peers)],
        action="append",
        help="run only this server; can be repeated",
    )
    choice.add_argument(
        "--alone", dest="server", action="store_const", const=["shoal"], help="run only Shoal"
    )
    found.add_argument(
        "--system-peers",
        action="store_true",
        help="use the nginx and HAProxy in PATH, not the newer ones of `tests/packages benches`",
    )
    found.add_argument("--json", action="store_true", help="print a line of JSON for each row")
    return found


def executable(text: str) -> Path:
    if not Path(text).is_file() or not os.access(text, os.X_OK):
        raise argparse.ArgumentTypeError(f"{text} is not an executable file")
    return Path(text)


def builds(options: argparse.Namespace) -> list[Cache]:
    """The chosen builds of Shoal. Several are named by their paths."""
    if not is_chosen(options, "shoal"):
        return []
    paths: list[Path] = options.program or [build()]
    names = ["Shoal"] if len(paths) == 1 else [str(path) for path in paths]
    if len(set(names)) < len(names):
        names = [f"{name} #{at}" for at, name in enumerate(names, 1)]
    return [Cache(name, path.resolve()) for name, path in zip(names, paths, strict=True)]


def peers(options: argparse.Namespace, names: Sequence[str]) -> list[Cache]:
    """Those of `names` that are chosen."""
    chosen = [name for name in names if is_chosen(options, name.split()[0].lower())]
    return [Cache(name, is_system=options.system_peers) for name in chosen]


def print_versions(options: argparse.Namespace, names: Iterable[str]) -> None:
    """Of the chosen nginx and HAProxy among `names`. Beside JSON they go to standard error."""
    known = sorted({HAPROXY, NGINX, NGINX_MODULES}.intersection(names))
    if lines := [f"{it.name}: {version(it.command())}\n" for it in peers(options, known)]:
        print("".join(lines), file=sys.stderr if options.json else sys.stdout, flush=True)


def is_chosen(options: argparse.Namespace, server: str) -> bool:
    return not options.server or server in options.server


def build() -> Path:
    command = [*BUILD, "--message-format=json-render-diagnostics"]
    done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE)
    if done.returncode:
        raise SystemExit(f"`{' '.join(BUILD)}` has failed")
    files = (json.loads(line).get("executable") for line in done.stdout.splitlines())
    return next(Path(file) for file in files if file and Path(file).name == "shoal")
