"""Upgrades three nodes under load, and downgrades them: rolling.py PROGRAM TEST OLD_PROGRAM.

Viewers use the nodes whose /readyz answers 200, as behind a load balancer in which a node is
disabled before it is stopped. They check every byte, and that nothing is older than the last fenced
purge. No request is retried, and none may fail.
"""

import http.client
import itertools
import json
import random
import sys
import threading
import time
from collections import Counter
from contextlib import closing, suppress
from pathlib import Path

import history
from harness.content import MIB, content
from harness.mesh import Mesh, Node
from harness.waiting import WaitTimeout, eventually

VIEWERS = 6
PROBE_SECONDS = 0.1
# Until the last new connection has reached a disabled node. Its downloads may take longer.
DISABLE_SECONDS = 0.5
# Between two steps of the upgrade.
REQUESTS = 400
# A site that the viewers do not use.
QUIET_HOST = "quiet.example"
DEMO_SETTINGS = """
# By default, a purge breaks off the downloads that it covers.
[distribution.purging]
stop_in_flight = false
# The downloads must not evict the quiet site's objects.
[distribution.cache_share]
disk_max_percent = 50
"""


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

    def close(self) -> None:
        self.ending = True
        for thread in self.threads:
            thread.join()

    def report(self) -> None:
        for what, count in sorted(self.counts.items()):
            print(f"{count:7} {what}")
        seconds = sorted(self.seconds)
        p50, p99 = (seconds[len(seconds) * percent // 100] for percent in (50, 99))
        print(f"p50 {p50:.3f} s, p99 {p99:.3f} s, slowest {seconds[-1]:.3f} s")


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


class Writer:
    """Changes the mesh through its nodes, and checks that all of it lasts."""

    def __init__(self, load: Load) -> None:
        self.load = load
        self.mesh = load.mesh
        self.sites: list[str] = []
        self.purges: list[str] = []
        self.failed_requests: list[str] = []
        # What the caches must still have of the quiet site, by path.
        self.cached: dict[str, bytes] = {}
        self.purged: list[str] = []

    def write_through(self, node: Node) -> None:
        """A fenced purge and an apply, which every node must obey, and a failed request."""
        origin = self.mesh.origin
        origin.version += 1
        receipt = node.shoal("purge", "/*", "--distribution=demo", "--wait=fenced", "--json")
        self.load.fenced_version = origin.version
        self.purges.append(json.loads(receipt)["id"])
        for other in self.mesh.nodes:
            body = other.get("/popular/0").body
            self.load.count("popular small objects")
            assert body == content("/popular/0", origin.version), f"{other.name} sends {body!r}"

        name = f"site-{origin.version}"
        node.apply(origin.distribution(name, f"{name}.example"))
        self.sites.append(name)
        for other in self.mesh.nodes:
            eventually(name, lambda other=other: other.get("/a", f"{name}.example").status == 200)

        response = node.get(f"/broken/{origin.version}", QUIET_HOST)
        assert response.status == 500, response
        self.failed_requests.append(response.headers["Shoal-Request-Id"])

    def fill_caches(self, build: str) -> None:
        """Caches objects and purges one. None is requested again until all nodes have restarted."""
        self.cached = {}
        for path in (f"/{build}/kept", f"/medium/{build}", f"/{build}/purged"):
            self.cached[path] = content(path, self.mesh.origin.version)
            for node in self.mesh.nodes:
                assert node.get(path, QUIET_HOST).body == self.cached[path], path
        self.purged = [self.cached.popitem()[0]]
        self.mesh.nodes[0].shoal("purge", *self.purged, "--distribution=quiet", "--wait=fenced")

    def assert_caches_last(self, are_confirmed: bool) -> None:
        """The new build has the origin confirm the copies of 0.6, which are outdated by now."""
        for path in [*self.cached, *self.purged]:
            bodies = {node.leased().get(path, QUIET_HOST).body for node in self.mesh.nodes}
            # A node that avoids a slow owner may fetch anew, but the owner itself has its copy.
            current = content(path, self.mesh.origin.version)
            if path in self.cached and are_confirmed:
                assert path in self.mesh.origin.revalidated, f"no node has kept {path}"
                assert bodies == {current}, f"{path} was not confirmed"
            elif path in self.cached:
                assert bodies - {current} == {self.cached[path]}, f"no node has kept {path}"
            else:
                assert bodies == {current}, f"{path} was purged: {bodies}"

    def assert_state_lasts(self) -> None:
        """Every node has the sites, the purges, the audit trail and the failed requests."""
        trails = []
        for node in self.mesh.nodes:
            sites = {one["name"] for one in node.api("/v1/distributions")["distributions"]}
            assert sites == {"demo", "quiet", *self.sites}, f"{node.name}: {sites}"
            purges = node.api("/v1/invalidations?limit=1000")["invalidations"]
            listed = [one["id"] for one in reversed(purges) if one["distribution"] == "demo"]
            assert listed == self.purges, f"{node.name}: {listed}"
            histories = [node.api(f"/v1/resources/distribution/{it}/history") for it in self.sites]
            assert all(len(one["versions"]) == 1 for one in histories), histories
            trails.append((node.api("/v1/audit")["events"], histories))
            eventually(
                f"{node.name} finds the failed requests",
                lambda node=node: (
                    [one["id"] for one in history.failed_requests(node, "quiet")]
                    == self.failed_requests
                ),
            )
        assert all(trail == trails[0] for trail in trails), trails


def upgrade_and_downgrade_under_load_lose_nothing(new: str, old: str) -> None:
    with Mesh(old) as mesh:
        first = mesh.add("node-1", "--bootstrap", "--disk-gib=1").start().leased()
        for name in ("node-2", "node-3"):
            mesh.add(name, f"--seed={first.peers}", "--disk-gib=1").start().leased()
        eventually("all vote", lambda: first.voters() == 3)
        first.apply(mesh.origin.distribution() + DEMO_SETTINGS)
        first.apply(mesh.origin.distribution("quiet", QUIET_HOST))
        with closing(Load(mesh)) as load:
            writer = Writer(load)
            for build, program in (("new", new), ("old", old)):
                writer.fill_caches(f"before-{build}")
                replace_nodes(writer, build, program)
                writer.assert_caches_last(are_confirmed=build == "new")
        load.report()
        assert not load.failures, "\n".join(load.failures[:20])
        assert_history_is_exact(mesh, load.counts.total())
        for node in mesh.nodes:
            assert not (node.data / "lost").exists(), f"{node.name} has discarded its log"


def replace_nodes(writer: Writer, build: str, program: str) -> None:
    """Restarts one node after another with `program`, the leader last."""
    load, nodes = writer.load, writer.mesh.nodes
    leader = nodes[0].api("/v1/status")["leader"]
    for node in sorted(nodes, key=lambda node: node.name == leader):
        load.wait()
        load.phase, load.disabled = f"{node.name} stops for the {build} build", node
        time.sleep(DISABLE_SECONDS)
        node.stop()
        load.phase = f"{node.name} is down for the {build} build"
        load.wait()
        load.disabled = None
        node.start(program).ready()
        load.phase = f"{node.name} is the last node that got the {build} build"
        for through in nodes:
            load.wait()
            writer.write_through(through)
        writer.assert_state_lasts()
        assert not load.failures, "\n".join(load.failures[:20])
        print(f"{node.name} runs the {build} build", flush=True)


def assert_history_is_exact(mesh: Mesh, requests: int) -> None:
    for node in mesh.nodes:
        with suppress(WaitTimeout):
            eventually("all count", lambda n=node: history.count_requests(n, "demo") >= requests)
        counted = history.count_requests(node, "demo")
        assert counted == requests, f"{node.name} reports {counted} of {requests} requests"


if __name__ == "__main__":
    program, test, old = sys.argv[1:]
    globals()[test](str(Path(program).resolve()), str(Path(old).resolve()))
