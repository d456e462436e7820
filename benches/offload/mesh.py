"""A mesh of nodes from `serve` and `invite`, with no settings but their ports and sizes."""

import json
import subprocess
from contextlib import ExitStack
from dataclasses import dataclass, field
from functools import partial
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

from processes import Process, free_port, run, running

ROOT = Path(__file__).resolve().parents[2]


@dataclass
class Node:
    name: str
    flags: list[str]
    http: int = field(default_factory=free_port)
    admin: int = field(default_factory=free_port)
    process: Process = field(init=False)


class Mesh:
    """Its processes end with `stack`."""

    def __init__(self, shoal: str, home: Path, origin: int, stack: ExitStack) -> None:
        self.shoal = shoal
        self.home = home
        self.origin = origin
        self.stack = stack
        self.nodes: list[Node] = []

    def add(self, *flags: str) -> None:
        name = f"node-{len(self.nodes) + 1}"
        node = Node(name, [f"--data-dir={self.home / name}", *flags])
        listeners = {"http": node.http, "admin-listen": node.admin}
        listeners |= {"listen": free_port(), "https": free_port()}
        node.flags += [f"--{flag}=127.0.0.1:{port}" for flag, port in listeners.items()]
        first = f"--origin=127.0.0.1:{self.origin}"
        if self.nodes:
            first = f"--join={json.loads(self.command('invite', '--json'))['token']}"
        self.start(node, first)

    def start(self, node: Node, *flags: str) -> None:
        logs = self.home / f"log-{node.name}"
        logs.mkdir(exist_ok=True)
        command = [self.shoal, "serve", *node.flags, *flags]
        node.process = self.stack.enter_context(running(command, logs))
        self.wait_for([*self.nodes, node])

    def wait_for(self, nodes: list[Node]) -> None:
        """Makes them the nodes of the mesh, once each knows that just these run."""
        for node in nodes:
            nodes[-1].process.wait_until(partial(is_ready, node.admin, len(nodes)))
        self.nodes = nodes

    def command(self, *words: str) -> str:
        return run([self.shoal, f"--admin=http://127.0.0.1:{self.nodes[0].admin}", *words])

    def ports(self) -> list[int]:
        return [node.http for node in self.nodes]


def build() -> str:
    command = ["cargo", "build", "--profile=measure", "--package=shoal"]
    subprocess.run(command, cwd=ROOT, check=True)
    return str(ROOT / "target/measure/shoal")


def is_ready(admin: int, nodes: int) -> bool:
    try:
        leases = [not node["fenced"] for node in get(admin, "/v1/status")["nodes"] if node["alive"]]
        return leases == [True] * nodes and bool(get(admin, "/v1/distributions")["distributions"])
    except (OSError, KeyError, ValueError):
        return False


def get(port: int, path: str) -> Any:
    connection = HTTPConnection("127.0.0.1", port, timeout=30)
    connection.request("GET", path)
    return json.load(connection.getresponse())
