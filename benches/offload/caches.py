"""The origin, and the two caches in front of it: a mesh of Shoal, and nginx."""

import getpass
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from harness.bench import configure, create_mesh, run
from harness.mesh import Node
from harness.ports import free_port, is_listening
from harness.processes import program, running
from workloads import FILM_BYTES, MIB, SIZES

# nginx enforces `max_size` every ten seconds, in which the bench would fill its disks many times.
CLOCK_FACTOR = 1000
# Until gossip has told each node the sizes of the others.
GOSSIP_SECONDS = 2


@dataclass(frozen=True)
class Origin:
    port: int
    log: Path

    def take_sent(self) -> list[int]:
        """The size of each response since the last call."""
        sent = [int(line) for line in self.log.read_text().split()]
        self.log.write_text("")
        return sent


@dataclass(frozen=True)
class Cache:
    ports: list[int]
    node: Node | None = None

    def written_bytes(self) -> int:
        nodes = self.node.api("/v1/caches")["nodes"] if self.node else []
        return sum(disk["written_bytes"] for node in nodes for disk in node["disks"])


@contextmanager
def start_origin(home: Path) -> Iterator[Origin]:
    for size in [*SIZES, FILM_BYTES]:
        (home / str(size)).write_bytes(bytes(size))
    port = free_port()
    with running(nginx_command(configure("origin.conf", home, port=port)), home) as process:
        process.wait_until(partial(is_listening, port))
        yield Origin(port, home / "sent")


@contextmanager
def start_nginx(min_uses: int, home: Path, origin: Origin, disks: list[int]) -> Iterator[Cache]:
    upstreams = ""
    for number, size in enumerate(disks):
        name = f"cache{number}"
        (home / name).mkdir()
        configure("cache.conf", home / name, name=name, size=size)
        upstreams += f"server unix:{name}.socket weight={round(10 * size / min(disks))};"
    port = free_port()
    values = {"origin": origin.port, "min_uses": min_uses, "user": getpass.getuser()}
    file = configure("nginx.conf", home, port=port, upstreams=upstreams, **values)
    # The program `faketime` would not pass SIGTERM on.
    library = run([program("faketime"), "now", "printenv", "LD_PRELOAD"]).strip()
    env = ["env", f"--chdir={home}", f"LD_PRELOAD={library}", f"FAKETIME=+0 x{CLOCK_FACTOR}"]
    with running(env + nginx_command(file), home) as process:
        process.wait_until(partial(is_listening, port))
        for left_behind in Path("/dev/shm").glob(f"*faketime_*_{process.child.pid}"):
            left_behind.unlink()
        yield Cache([port])
        held = 0
        for path in home.glob("*/files/*"):
            with suppress(FileNotFoundError):
                held += path.stat().st_size
        if not 0.9 < held / sum(disks) < 1.05:
            raise SystemExit(f"nginx holds {held} bytes on disks of {sum(disks)}")


def nginx_command(file: str) -> list[str]:
    return [program("nginx"), "-e", "stderr", "-c", file]


@contextmanager
def start_shoal(shoal: str, home: Path, origin: Origin, disks: list[int]) -> Iterator[Cache]:
    # In the ratio of the default to a disk of 1 GiB, for each of five nodes.
    memory_mib = sum(disks) // MIB // 20
    with create_mesh(shoal, home, origin.port) as mesh:
        for size in disks:
            mesh.serve(f"--memory-mib={memory_mib}", f"--disk-gib={size / MIB / 1024}")
        time.sleep(GOSSIP_SECONDS)
        yield Cache(mesh.ports(), mesh.nodes[0])
