"""Two members with gunicorn, and the proxies and connectors before them."""

import os
import signal
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from tempfile import mkdtemp

from harness.bench import configure, create_mesh
from harness.mesh import Mesh
from harness.ports import free_port, is_listening
from harness.processes import Process, program, running


class Member:
    def __init__(self, home: Path, stack: ExitStack) -> None:
        home.mkdir()
        self.home = home
        self.stack = stack
        self.port = free_port()
        self.start()

    def start(self) -> None:
        command = ["setsid", program("gunicorn"), f"--bind=127.0.0.1:{self.port}", "--threads=32"]
        command += [f"--chdir={self.home}", f"--pythonpath={Path(__file__).resolve().parent}"]
        command += ["--graceful-timeout=3", "--keep-alive=30", "shop"]
        self.process = self.stack.enter_context(running(command, self.home))
        self.process.wait_until(partial(is_listening, self.port))

    def signal_all(self, number: signal.Signals) -> None:
        os.killpg(self.process.child.pid, number)


class Servers:
    """Their processes end with `stack`."""

    def __init__(self, shoal: str, home: Path, stack: ExitStack) -> None:
        self.shoal = shoal
        self.home = Path(mkdtemp(dir=home))
        self.stack = stack
        self.a = Member(self.home / "a", stack)
        self.b = Member(self.home / "b", stack)

    def start_haproxy(self) -> list[int]:
        port = free_port()
        file = configure("haproxy.cfg", self.home, port=port, a=self.a.port, b=self.b.port)
        self.start([program("haproxy"), "-db", "-f", file]).wait_until(partial(is_listening, port))
        return [port]

    def start_pool(self, nodes: int) -> list[int]:
        members = {it.home.name: f"127.0.0.1:{it.port}" for it in [self.a, self.b]}
        return self.start_mesh(nodes, "pool.toml", **members).ports()

    def start_pool_of_tunnels(self) -> list[int]:
        mesh = self.start_mesh(1, "pool.toml", a="tunnel://a", b="tunnel://b")
        for member in [self.a, self.b]:
            self.start_connector(mesh, create_tunnel(mesh, member.home.name), member)
        return mesh.ports()

    def start_mesh(self, nodes: int, site: str, **values: str) -> Mesh:
        home = Path(mkdtemp(dir=self.home))
        mesh = self.stack.enter_context(create_mesh(self.shoal, home, self.b.port))
        for _ in range(nodes):
            mesh.serve()
        mesh.shoal("apply", configure(site, mesh.directory, **values))
        return mesh

    def start_connector(self, mesh: Mesh, token: str, member: Member) -> Process:
        process = self.start([self.shoal, "tunnel", "run", token, f"--to=127.0.0.1:{member.port}"])
        uplinks = min(3, len(mesh.nodes))
        process.wait_until(lambda: process.log.read_text().count("is connected") >= uplinks)
        return process

    def start(self, command: list[str]) -> Process:
        return self.stack.enter_context(running(command, Path(mkdtemp(dir=self.home))))


def create_tunnel(mesh: Mesh, name: str) -> str:
    return str(mesh.json("tunnel", "create", name, "--site=site")["token"])
