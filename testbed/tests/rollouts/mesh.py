"""The testbed, and a site on it as its operator and its viewers use it."""

import contextlib
import http.client
import itertools
import json
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

from harness.mesh import Mesh
from harness.processes import execute
from harness.waiting import until
from origin import Origin

EDGES = 9
# For anything that must happen. Only a failing check waits so long.
TIMEOUT_SECONDS = 120
# Exit codes of `apply --rehearse` and `rollout wait`.
REHEARSAL_FAILED, TOO_LITTLE_TRAFFIC, ROLLED_BACK, STILL_RUNNING = 3, 4, 3, 4
# Part of every cookie value and query string that viewers send.
SECRET = "s3cret"


@dataclass(frozen=True)
class Request:
    edge: str
    target: str
    headers: dict = field(default_factory=dict)


@dataclass(frozen=True)
class Response:
    request: Request
    status: int
    headers: http.client.HTTPMessage
    body: str

    @property
    def is_hit(self):
        return self.headers.get("X-Cache", "").startswith("Hit")


@contextlib.contextmanager
def start_mesh(testbed, shoal, home):
    """Nine edges, and one node that is their regional and shield."""
    testbed = [testbed.resolve(), "--state", home / "state", "--json"]
    program = ["--program", shoal.resolve()] if shoal else []
    tiers = {"mid": ["regional", "shield"]} | {f"edge-{n + 1}": ["edge"] for n in range(EDGES)}
    topology = {
        "name": "nine-edges",
        "mesh": {"memory_mib": 32},
        "regions": {"eu": {}},
        "within": {"delay_ms": 0.5},
        "node": [{"name": name, "region": "eu", "tiers": it} for name, it in tiers.items()],
        "origin": [{"name": "origin", "region": "eu"}],
    }
    file = home / "topology.toml"
    file.write_text(toml(topology))
    try:
        up = execute([*testbed, "up", "--topology", file, *program])
        mid, *edges = json.loads(up.stdout)["nodes"]
        mesh = Mesh(home / "state/bin/shoal", home, command_timeout=TIMEOUT_SECONDS)
        mesh.environment["SHOAL_ADMIN"] = f"http://{mid['admin']}"
        mesh.environment["SHOAL_ADMIN_TOKEN_FILE"] = str(home / "state/admin.token")
        for edge in edges:
            mesh.attach(edge["name"], http=edge["http"])
        yield mesh
    finally:
        down = execute([*testbed, "down"], code=None)
        assert "panicked at " not in down.stderr, down.stderr


class Site(contextlib.ExitStack):
    """A distribution with its own host name and origin."""

    def __init__(self, mesh, name):
        super().__init__()
        self.mesh, self.name, self.host = mesh, name, f"{name}.test"
        self.edges = [node.name for node in mesh.nodes]
        self.origin = self.enter_context(Origin("main"))
        self.viewer = self.enter_context(Viewer(mesh, self.host))
        # Other tables of its site file, such as keys.
        self.definitions = {}

    def shoal(self, *arguments, code=0):
        return self.mesh.run(*arguments, code=code)

    def json(self, *arguments, code=0):
        return json.loads(self.shoal(*arguments, "--json", code=code).stdout)

    def change(self, origin=None, default=None, **keys):
        """The command that applies the site with these keys of its origin, of its default
        behavior, and of the distribution itself."""
        distribution = {
            "name": self.name,
            "aliases": [self.host],
            "origins": [self.origin.settings | (origin or {})],
            "default_cache_behavior": default or {},
        }
        file = self.mesh.directory / f"{self.name}.toml"
        file.write_text(toml(self.definitions | {"distribution": [distribution | keys]}))
        return ["apply", "--file", file]

    def function(self, body):
        """Writes the development stage of the site's function; returns the command to publish."""
        file = self.mesh.directory / f"{self.name}.js"
        file.write_text(f"function handler(event) {{ const request = event.request; {body} }}")
        self.shoal("function", "put", file)
        return ["function", "publish", self.name]

    def create(self, **settings):
        self.shoal(*self.change(**settings))
        wait("all edges have the site", lambda: set(self.at_edges(lambda it: it.status)) == {200})

    def everywhere(self, *targets, headers=None):
        """A request for each target at each edge."""
        return [Request(edge, target, headers or {}) for target in targets for edge in self.edges]

    def send(self, requests):
        return [self.viewer.get(request) for request in requests]

    def at_edges(self, value, headers=None):
        """The `value` of an uncached response, from each edge."""
        return [value(it) for it in self.send(self.everywhere("/api/ping", headers=headers))]

    def warm(self, requests):
        wait("edges have cached the pages", lambda: all(it.is_hit for it in self.send(requests)))

    @contextlib.contextmanager
    def load(self, requests, per_second=40):
        """Sends `requests()` again and again. Yields the growing list of responses."""
        responses, stop = [], threading.Event()

        def run():
            with Viewer(self.mesh, self.host) as viewer:
                for request in itertools.chain.from_iterable(iter(requests, None)):
                    due = time.monotonic() + 1 / per_second
                    responses.append(viewer.get(request))
                    if stop.wait(max(0, due - time.monotonic())):
                        return

        with ThreadPoolExecutor(1) as pool:
            running = pool.submit(run)
            try:
                yield responses
            finally:
                stop.set()
            running.result()

    def rehearse(self, change, requests, code):
        """Rehearses a change on exactly these requests. Returns the report, and the responses."""
        flags = ["--rehearse", "3s", "--min-requests", str(len(requests)), "--json"]
        command = [self.mesh.program, *change, *flags]
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
        with subprocess.Popen(command, env=self.mesh.environment, **pipes) as process:
            note = process.stderr.readline()
            # The command ends the rehearsal, so it is paused for as long as the requests take.
            process.send_signal(signal.SIGSTOP)
            try:
                self.origin.requests.clear()
                responses = self.send(requests)
            finally:
                process.send_signal(signal.SIGCONT)
            out, err = process.communicate(timeout=TIMEOUT_SECONDS)
        assert f"rehearsing on {EDGES} edges" in note, note + err + out
        report = json.loads(out)["rehearsal"]
        assert process.returncode == code, f"exit code {process.returncode}: {out}{err}"
        assert SECRET not in out + err, out + err
        assert report["judged"] == report["requests"] == len(requests), report
        return report, responses

    def roll_out(self, change, *flags):
        return self.json(*change, "--rollout", *flags)["rollout"]

    def rollout(self):
        return self.json("rollout", "status", self.name)["rollouts"][-1]

    def rollout_end(self, code):
        timeout = f"{TIMEOUT_SECONDS - 10}s"
        return self.json("rollout", "wait", self.name, "--timeout", timeout, code=code)


class Viewer(contextlib.AbstractContextManager):
    """Keeps one connection to each edge."""

    def __init__(self, mesh, host, source="127.0.0.1"):
        self.host = host
        options = {"timeout": TIMEOUT_SECONDS, "source_address": (source, 0)}
        self.connections = {
            node.name: http.client.HTTPConnection(node.http, **options) for node in mesh.nodes
        }

    def __exit__(self, *_):
        for connection in self.connections.values():
            connection.close()

    def get(self, request):
        connection = self.connections[request.edge]
        connection.request("GET", request.target, headers={"Host": self.host} | request.headers)
        response = connection.getresponse()
        return Response(request, response.status, response.headers, response.read().decode())


def wait(what, condition):
    return until(what, condition, TIMEOUT_SECONDS, pause_seconds=0.1)


def toml(table):
    return "".join(f"{key} = {inline(value)}\n" for key, value in table.items())


def inline(value):
    if isinstance(value, dict):
        return "{" + ", ".join(f"{key} = {inline(it)}" for key, it in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(inline, value)) + "]"
    return json.dumps(value)
