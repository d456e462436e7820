"""Upgrades a mesh of three nodes under load, node by node: rolling.py OLD_PROGRAM NEW_PROGRAM.

Viewers use the nodes whose /readyz answers 200, as behind a load balancer in which a node is
disabled before it is stopped. They check every byte, and that nothing is older than the last fenced
purge. No request is retried, and the exit code is 1 if one failed.
"""

import http.client
import itertools
import random
import sys
import threading
import time
from collections import Counter
from pathlib import Path

from kit import MIB, Mesh, Node, content, eventually

VIEWERS = 6
PROBE_SECONDS = 0.1
# Until the last new connection has reached a disabled node. Its downloads may take longer.
DISABLE_SECONDS = 0.5
# Between two steps of the upgrade.
REQUESTS = 400


class Load:
    """The load balancer and its viewers."""

    def __init__(self, mesh: Mesh) -> None:
        self.mesh, self.ready = mesh, list(mesh.nodes)
        self.fenced_version = mesh.origin.version
        self.counts: Counter[str] = Counter()
        self.disabled: Node | None = None
        self.phase = "all nodes are old"
        self.failures: list[str] = []
        self.seconds: list[float] = []
        self.lock, self.ending, self.numbers = threading.Lock(), False, itertools.count()
        work = [self.probe] + [self.view] * VIEWERS
        self.threads = [threading.Thread(target=target, daemon=True) for target in work]
        for thread in self.threads:
            thread.start()

    def probe(self) -> None:
        def is_ready(node: Node) -> bool:
            try:
                return node.is_ready()
            except (OSError, http.client.HTTPException):
                return False

        while not self.ending:
            self.ready = [node for node in self.mesh.nodes if is_ready(node)]
            time.sleep(PROBE_SECONDS)

    def view(self) -> None:
        while not self.ending:
            number, oldest, began = next(self.numbers), self.fenced_version, time.monotonic()
            kind, path, part = choose(number)
            headers = {"Range": f"bytes={part.start}-{part.stop - 1}"} if part.stop else {}
            try:
                node = random.choice([node for node in self.ready if node is not self.disabled])
                response = node.get(path, **headers)
                versions = range(oldest, self.mesh.origin.version + 1)
                is_right = any(response.body == content(path, one)[part] for one in versions)
                failure = "" if is_right else f"{response.status} {response.body[:80]!r}"
            except (OSError, http.client.HTTPException, IndexError) as error:
                failure = repr(error)
            self.count(kind)
            self.seconds.append(time.monotonic() - began)
            if failure:
                self.failures.append(f"while {self.phase}: {path} {headers}: {failure}")

    def count(self, what: str) -> None:
        with self.lock:
            self.counts[what] += 1

    def wait(self) -> None:
        enough = len(self.seconds) + REQUESTS
        eventually("viewers are answered", lambda: len(self.seconds) >= enough)

    def end(self) -> None:
        self.ending = True
        for thread in self.threads:
            thread.join()


def choose(number: int) -> tuple[str, str, slice]:
    """The kind of a request, its path, and its range."""
    first = random.randrange(7 * MIB)
    match number % 40:
        case 0:
            return "new objects of 9 MiB", f"/large/new-{number}", slice(None)
        case 10 | 30:
            return "popular objects of 9 MiB", f"/large/{random.randrange(3)}", slice(None)
        case 5 | 15 | 25 | 35:
            return "ranges of 2 MiB", f"/large/{random.randrange(6)}", slice(first, first + 2 * MIB)
        case other if other % 4 == 1:
            return "new small objects", f"/new/{number}", slice(None)
    return "popular small objects", f"/popular/{random.randrange(20)}", slice(None)


def command(load: Load, node: Node) -> None:
    """A fenced purge and an apply through `node`, which every node must obey."""
    origin = load.mesh.origin
    origin.version += 1
    node.shoal("purge", "/*", "--distribution=demo", "--wait=fenced")
    load.fenced_version = origin.version
    name = f"site-{origin.version}"
    node.apply(origin.distribution(name, f"{name}.example"))
    for other in load.mesh.nodes:
        eventually(name, lambda other=other: other.get("/a", f"{name}.example").status == 200)
    load.count("fenced purges and applies, each")


def main(old: str, new: str) -> int:
    with Mesh(old) as mesh:
        first = mesh.add("node-1", "--bootstrap", "--disk-gib=1").start().leased()
        for name in ("node-2", "node-3"):
            mesh.add(name, f"--seed={first.peers}", "--disk-gib=1").start().leased()
        eventually("all vote", lambda: first.voters() == 3)
        # By default, a purge breaks off the downloads that it covers.
        first.apply(mesh.origin.distribution() + "[distribution.purging]\nstop_in_flight = false\n")
        leader, load = first.api("/v1/status")["leader"], Load(mesh)
        for node in sorted(mesh.nodes, key=lambda node: node.name == leader):
            load.wait()
            load.phase, load.disabled = f"{node.name} stops", node
            time.sleep(DISABLE_SECONDS)
            node.stop()
            load.phase = f"{node.name} is down"
            load.wait()
            load.disabled = None
            node.start(str(Path(new).resolve())).ready()
            load.phase = f"{node.name} is the last upgraded node"
            for through in mesh.nodes:
                load.wait()
                command(load, through)
            protocols = [one["protocol"] for one in node.api("/v1/status")["nodes"]]
            print(f"{node.name} is upgraded: protocols {protocols}, {len(load.failures)} failed")
        load.wait()
        load.end()
        for what, count in sorted(load.counts.items()):
            print(f"{count:7} {what}")
        seconds = sorted(load.seconds)
        p50, p99 = (seconds[len(seconds) * percent // 100] for percent in (50, 99))
        print(
            f"{len(seconds)} requests, {len(load.failures)} failed;",
            f"p50 {p50:.3f} s, p99 {p99:.3f} s, slowest {seconds[-1]:.3f} s",
        )
        print(*load.failures[:20], sep="\n")
        for node in mesh.nodes:
            print(*(line for line in node.log().splitlines() if "ERROR" in line), sep="\n", end="")
    return 1 if load.failures else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
