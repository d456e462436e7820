"""What happens to the connectors of one tunnel. Of four nodes, at least one holds none at first."""

import asyncio
import signal
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager

from harness.processes import Process
from members import Member, Servers, create_tunnel
from shoppers import Viewer

OUTAGE_SECONDS = 15
# Until a node has noticed that a connector is silent.
NOTICE_SECONDS = 1.5


class Tunnel:
    def __init__(self, servers: Servers) -> None:
        self.servers = servers
        self.mesh = servers.start_mesh(4, "tunnel.toml")
        self.token = create_tunnel(self.mesh, "home")

    @contextmanager
    def connector(self, member: Member) -> Iterator[Process]:
        process = self.servers.start_connector(self.mesh, self.token, member)
        try:
            yield process
        finally:
            process.child.send_signal(signal.SIGCONT)
            process.child.terminate()
            process.child.wait()

    async def failures(self, path: str = "/", timeout: float = 5) -> int:
        """Of three reads and three writes at each node."""
        viewers = [Viewer(port) for port in self.mesh.ports() * 3]
        lines = [f"POST {path}", f"GET {path}"]
        sent = (it.send(line + it.address, timeout) for it in viewers for line in lines)
        return sum(it.has_failed for it in await asyncio.gather(*sent))

    async def begin_slow_requests(self) -> asyncio.Task[int]:
        task = asyncio.create_task(self.failures("/slow", 3 * OUTAGE_SECONDS))
        await asyncio.sleep(0.5)
        return task

    def states(self) -> list[str]:
        [tunnel] = self.mesh.json("tunnel", "list")["tunnels"]
        return sorted(it["state"] for it in tunnel["connectors"])


async def origin_down(tunnel: Tunnel) -> int:
    with tunnel.connector(tunnel.servers.a), tunnel.connector(tunnel.servers.b):
        failed = await tunnel.failures()
        tunnel.servers.a.signal_all(signal.SIGKILL)
        await asyncio.sleep(0.3)
        failed += await tunnel.failures("/slow") + await tunnel.failures()
        if (states := tunnel.states()) != ["origin-down", "up"]:
            raise SystemExit(f"`tunnel list` shows {states}")
    tunnel.servers.a.start()
    return failed


async def only_line_silent(tunnel: Tunnel) -> int:
    with tunnel.connector(tunnel.servers.a) as connector:
        earlier = await tunnel.begin_slow_requests()
        connector.child.send_signal(signal.SIGSTOP)
        await asyncio.sleep(NOTICE_SECONDS)
        meanwhile = await tunnel.begin_slow_requests()
        await asyncio.sleep(OUTAGE_SECONDS - NOTICE_SECONDS)
        connector.child.send_signal(signal.SIGCONT)
        return await earlier + await meanwhile + await tunnel.failures()


async def one_line_silent(tunnel: Tunnel) -> int:
    with tunnel.connector(tunnel.servers.a) as connector, tunnel.connector(tunnel.servers.b):
        failed = await tunnel.failures()
        connector.child.send_signal(signal.SIGSTOP)
        await asyncio.sleep(NOTICE_SECONDS)
        return failed + await tunnel.failures()


async def replaced(tunnel: Tunnel) -> int:
    with tunnel.connector(tunnel.servers.a) as old:
        earlier = await tunnel.begin_slow_requests()
        with tunnel.connector(tunnel.servers.a):
            old.child.terminate()
            failed = 0
            while old.child.poll() is None:
                failed += await tunnel.failures()
            return failed + await earlier + await tunnel.failures()


EVENTS: dict[str, Callable[[Tunnel], Coroutine[None, None, int]]] = {
    "origin-down": origin_down,
    "only-line-silent": only_line_silent,
    "one-line-silent": one_line_silent,
    "sigterm": replaced,
}
