"""Nodes of any build of the program, as their operator and their viewers use them."""

import json
import os
import random
import re
import sys
import tempfile
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from functools import cached_property
from http.client import HTTPException
from pathlib import Path
from typing import Any, Self

from .client import Response, request
from .content import HOST, VersionedOrigin
from .ports import free_address, port_of
from .processes import Completed, Process, describe, execute, spawn
from .waiting import TIMEOUT_SECONDS, until

# Of each node's log, after a failure.
TAIL_LINES = 15


class Mesh(ExitStack):
    """Nodes that come from `add`, `serve` or `attach`. Those that it has started end with it.

    Nodes and commands run in `directory`. Without one, the mesh has a temporary directory with a
    new CA.
    """

    def __init__(
        self,
        program: str | Path,
        directory: Path | None = None,
        *,
        site_origin: str = "",
        timeout: float = TIMEOUT_SECONDS,
        command_timeout: float | None = TIMEOUT_SECONDS,
        stops_gracefully: bool = False,
        prints_commands: bool = False,
    ) -> None:
        super().__init__()
        # A link is not resolved, since the testbed is `shoal` only under that name.
        self.program = os.path.abspath(program)
        # Of the first site, as `shoal serve --origin` takes it.
        self.site_origin = site_origin
        # In seconds, for a node to start, join or stop.
        self.timeout = timeout
        self.command_timeout = command_timeout
        self.stops_gracefully = stops_gracefully
        self.prints_commands = prints_commands
        self.environment = {
            name: value for name, value in os.environ.items() if not name.startswith("SHOAL_")
        }
        self.nodes: list[Node] = []
        # Also those that have left `nodes`, or have not joined yet.
        self.started: list[Node] = []
        if directory:
            self.directory = directory.absolute()
        else:
            self.directory = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="shoal-")))
            self.run("ca", "init", "tls", "--mesh=releases", code=0)

    def __exit__(self, *failure: Any) -> bool:
        """Shows the nodes' logs after a failure, and fails if a node has panicked."""
        for node in reversed(self.started):
            if self.stops_gracefully:
                node.process.stop()
            else:
                node.kill()
        logs = {node.name: node.log().splitlines() for node in self.started}
        if failure[0]:
            for name, lines in logs.items():
                print(f"--- {name}", *lines[-TAIL_LINES:], sep="\n", file=sys.stderr)
        is_handled = bool(super().__exit__(*failure))
        panics = [line for lines in logs.values() for line in lines if "panicked at " in line]
        assert not panics, panics[0]
        return is_handled

    @cached_property
    def origin(self) -> VersionedOrigin:
        """Starts at its first use."""
        return VersionedOrigin().start()

    @property
    def admins(self) -> list[str]:
        return [node.admin for node in self.nodes if node.admin]

    @property
    def edges(self) -> list[str]:
        """The addresses for viewers."""
        return [node.http for node in self.nodes if node.http]

    def ports(self) -> list[int]:
        return [port_of(address) for address in self.edges]

    def add(
        self, name: str, *flags: str, tiers: str = "edge,regional,shield", region: str = "eu"
    ) -> "Node":
        """A `shoal node` with a certificate and a loopback address of its own, not started yet."""
        self.run("ca", "issue", name, f"--region={region}", f"--tiers={tiers}", "--dir=tls", code=0)
        ip = "127." + ".".join(str(random.randint(100, 250)) for _ in range(3))
        node = self.create_node(name, "node", ip)
        node.flags += [f"--name={name}", "--tls-dir=tls", "--memory-mib=128", *flags]
        self.nodes.append(node)
        return node

    def serve(self, *flags: str) -> "Node":
        """Starts a `shoal serve` with its defaults. All but the first join by an invitation.

        The node is in `nodes` only once all others know it.
        """
        node = self.create_node(f"node-{len(self.nodes) + 1}", "serve", "127.0.0.1")
        node.flags += [f"--https={free_address()}", *flags]
        if self.nodes:
            node.start(once=[f"--join={self.json('invite')['token']}"])
        else:
            node.start(once=[f"--origin={self.site_origin}"])
        self.wait_for([*self.nodes, node])
        return node

    def attach(self, name: str, *, http: str = "", admin: str = "") -> None:
        """Adds a node that another program runs, with those of its addresses that are known."""
        self.nodes.append(Node(self, name, http=http, admin=admin))

    def create_node(self, name: str, command: str, ip: str) -> "Node":
        node = Node(self, name, command, http=free_address(ip), admin=free_address(ip))
        node.peers = free_address(ip)
        node.flags += [f"--data-dir={name}", f"--listen={node.peers}"]
        node.flags += [f"--http={node.http}", f"--admin-listen={node.admin}"]
        return node

    def wait_for(self, nodes: list["Node"]) -> None:
        """Makes them the nodes of the mesh, once each knows that just these run, and has a site."""

        def is_member(node: Node) -> bool:
            members = node.api("/v1/status")["nodes"]
            leases = [not member["fenced"] for member in members if member["alive"]]
            has_site = bool(node.api("/v1/distributions")["distributions"])
            return leases == [True] * len(nodes) and has_site

        nodes[-1].wait_until("all nodes know each other", lambda: all(map(is_member, nodes)))
        self.nodes = nodes

    def wait_until_current(self) -> None:
        """For large changes: a node that is busy with one can seem dead, and is not waited for."""

        def status(admin: str) -> Any:
            return request(admin, "/v1/status").json()

        def is_current(admin: str) -> bool:
            seen = status(admin)
            are_alive = all(node["alive"] for node in seen["nodes"])
            return are_alive and bool(seen["log"]["applied_index"] >= index)

        index = max(status(admin)["log"]["applied_index"] for admin in self.admins)
        until("all nodes are current", lambda: all(map(is_current, self.admins)), self.timeout)

    def run(
        self, *arguments: str | Path, code: int | None = None, token: str | None = None
    ) -> Completed:
        """Runs the program to its end, and requires the exit code `code` if one is given."""
        environment = self.environment | ({"SHOAL_ADMIN_TOKEN": token} if token else {})
        command = [self.program, *arguments]
        done = execute(
            command, code, cwd=self.directory, env=environment, timeout=self.command_timeout
        )
        if self.prints_commands:
            print("$ shoal", *arguments, "\n" + (done.stdout + done.stderr)[:1500])
        return done

    def shoal(self, *arguments: str | Path, succeeds: bool = True) -> str:
        """`Node.shoal` at the first node."""
        return self.nodes[0].shoal(*arguments, succeeds=succeeds)

    def json(self, *arguments: str | Path) -> Any:
        """`Node.json` at the first node."""
        return self.nodes[0].json(*arguments)

    def get(
        self,
        target: str,
        headers: Mapping[str, str] | None = None,
        edge: int = 0,
        **options: Any,
    ) -> Response:
        """A viewer's request. The host is the first edge, since its port is in the cache key."""
        headers = {"Host": self.edges[0], **(headers or {})}
        return request(self.edges[edge], target, headers=headers, **options)


class Node:
    """A node of a mesh. Its data directory and its log have its name."""

    # The latest one. A node has none before its first start.
    process: Process

    def __init__(
        self, mesh: Mesh, name: str, command: str = "node", *, http: str = "", admin: str = ""
    ) -> None:
        self.mesh = mesh
        self.name = name
        self.command = command
        self.http = http
        self.admin = admin
        self.peers = ""
        self.flags: list[str] = []
        # A command that runs the program, such as valgrind.
        self.wrapper: Sequence[str] = ()
        self.environment = mesh.environment
        self.data = mesh.directory / name
        self.log_file = mesh.directory / f"{name}.log"

    @property
    def pid(self) -> int:
        return self.process.child.pid

    def arguments(self) -> list[str]:
        return [self.command, *self.flags]

    def start(self, program: str | None = None, *, once: Sequence[str] = ()) -> Self:
        """`program` replaces that of the mesh, and `once` adds flags, both only for this start."""
        command = [*self.wrapper, program or self.mesh.program, *self.arguments(), *once]
        self.process = spawn(command, self.log_file, cwd=self.mesh.directory, env=self.environment)
        if self not in self.mesh.started:
            self.mesh.started.append(self)
        return self

    def stop(self) -> None:
        """Sends SIGTERM, and expects exit code 0."""
        self.process.child.terminate()
        code = self.process.child.wait(self.mesh.timeout)
        assert code == 0, f"{self.name} ended with {code}"

    def kill(self) -> None:
        self.process.kill()

    def log(self) -> str:
        return self.log_file.read_text(errors="replace") if self.log_file.exists() else ""

    def wait_until(self, what: str, condition: Callable[[], object]) -> Self:
        self.process.wait_until(condition, what, self.mesh.timeout)
        return self

    def is_ready(self) -> bool:
        return request(self.admin, "/readyz").status == 200

    def ready(self) -> Self:
        return self.wait_until(f"{self.name} is ready", self.is_ready)

    def leased(self) -> Self:
        """Waits until it may answer from its cache."""

        def has_lease() -> bool:
            nodes = self.api("/v1/status")["nodes"]
            return any(node["name"] == self.name and not node["fenced"] for node in nodes)

        return self.wait_until(f"{self.name} has a lease", has_lease).ready()

    def sees_all_alive(self) -> bool:
        nodes = self.api("/v1/status")["nodes"]
        return len([node for node in nodes if node["alive"]]) == len(self.mesh.nodes)

    def voters(self) -> int:
        nodes = self.api("/v1/status")["nodes"]
        return len([node for node in nodes if node["alive"] and node["role"] != "follower"])

    def term(self) -> int:
        return int(re.findall(r"^shoal_raft_term (\d+)", self.metrics(), re.MULTILINE)[0])

    def counter(self, name: str) -> int:
        """The sum of a metric over its labels."""
        return sum(map(int, re.findall(rf"^{name}(?:{{.*}})? (\d+)", self.metrics(), re.MULTILINE)))

    def metrics(self) -> str:
        return request(self.admin, "/metrics").text

    def get(self, path: str, host: str = HOST, **headers: str) -> Response:
        """A viewer's request."""
        return request(self.http, path, headers={"Host": host, **headers})

    def api(self, target: str, method: str = "GET", body: Any = None) -> Any:
        response = request(self.admin, target, method, body)
        if response.status >= 300:
            raise HTTPException(f"{target}: {response.text}")
        return json.loads(response.body)

    def run(
        self, *arguments: str | Path, code: int | None = None, token: str | None = None
    ) -> Completed:
        """`Mesh.run` with this node's admin address."""
        return self.mesh.run(*arguments, f"--admin=http://{self.admin}", code=code, token=token)

    def shoal(self, *arguments: str | Path, succeeds: bool = True, token: str | None = None) -> str:
        """The output of a command that must succeed, or the errors of one that must fail."""
        done = self.run(*arguments, token=token)
        assert (done.returncode == 0) == succeeds, describe(done)
        return done.stdout if succeeds else done.stderr

    def json(self, *arguments: str | Path, token: str | None = None) -> Any:
        return json.loads(self.shoal(*arguments, "--json", token=token))

    def apply(
        self, sites: str, *flags: str, succeeds: bool = True, token: str | None = None
    ) -> str:
        (self.mesh.directory / "sites.toml").write_text(sites)
        return self.shoal("apply", "-f", "sites.toml", *flags, succeeds=succeeds, token=token)
