"""Starts the caches: builds of Shoal, and the servers that it is compared with."""

import ipaddress
import os
import re
import secrets
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from string import Template

import http1
import peers
from harness.bench import CONFIGS, configure, create_mesh
from harness.mesh import Mesh, Node
from harness.ports import free_port, is_listening
from harness.processes import program, running
from rows import LISTED_ADDRESS, Site, image
from upstream import Origin

HAPROXY = "HAProxy"
NGINX = "nginx"
NGINX_COPYING = "nginx without sendfile"
NGINX_MODULES = "nginx with modules"
VARNISH = "Varnish"
CADDY = "Caddy"
H2O = "h2o"


@dataclass(frozen=True)
class Cache:
    """A build of Shoal, or without one the server of that name."""

    name: str
    build: Path | None = None
    # Whether nginx and HAProxy are those in PATH, and not the newer ones of tests/packages.
    is_system: bool = False

    def command(self) -> list[str]:
        """Of nginx or HAProxy."""
        if self.name == NGINX_MODULES:
            return peers.extracted("nginx")
        if self.name == HAPROXY:
            return [program("haproxy")] if self.is_system else peers.extracted("haproxy")
        return [program("nginx")] if self.is_system else peers.newest_nginx()


@dataclass(frozen=True)
class NodeSettings:
    tiers: str = "edge,regional,shield"
    memory_mib: int = 512
    disk_gib: int = 0


def apply_site(mesh: Mesh, file: str, origin: Origin) -> list[int]:
    mesh.shoal("apply", "-f", file)
    return []


@dataclass(frozen=True)
class Setup:
    site: Site = Site()
    # The first one forms the mesh or asks the origin, and viewers ask the last one.
    nodes: tuple[NodeSettings, ...] = (NodeSettings(),)
    # Added to the command of each node.
    flags: tuple[str, ...] = ()
    workers: int = 2
    # A command that runs the server, such as valgrind.
    wrapper: tuple[str, ...] = ()
    https_address: str = "127.0.0.1"
    # Applies Shoal's site file, and returns the ids of the processes that it has started for it.
    deploy: Callable[[Mesh, str, Origin], list[int]] = apply_site


@dataclass(frozen=True)
class Ports:
    http: int
    https: int
    admin: int
    mesh: int


@dataclass(frozen=True)
class Server:
    name: str
    # One of each for every node.
    pids: list[int]
    nodes: list[Ports]
    # Only of Shoal.
    mesh: Mesh | None = None
    # Of further processes whose work counts, such as a tunnel's connector.
    other_pids: list[int] = field(default_factory=list)

    @property
    def ports(self) -> Ports:
        return self.nodes[-1]

    def processes(self) -> list[int]:
        """With their child processes."""
        lists = (Path(f"/proc/{pid}/task/{pid}/children").read_text() for pid in self.pids)
        children = [int(child) for text in lists for child in text.split()]
        return [*self.pids, *self.other_pids, *children]

    def cpu_seconds(self) -> float:
        """Of all threads, in the kernel too, and of children that have ended."""
        # This is how clock_getcpuclockid(3) names the clock of a process.
        running = sum(time.clock_gettime(~pid << 3 | 2) for pid in self.processes())
        return running + sum(map(ended_children_seconds, self.pids))

    def thread_seconds(self) -> dict[str, float]:
        """The CPU time of the last node's threads, by their names."""
        seconds: defaultdict[str, float] = defaultdict(float)
        for task in Path(f"/proc/{self.pids[-1]}/task").iterdir():
            # A thread may end meanwhile.
            with suppress(OSError):
                name = (task / "comm").read_text().strip()
                seconds[name] += int((task / "schedstat").read_text().split()[0]) / 1e9
        return seconds

    def resident_mib(self) -> float:
        texts = "".join(Path(f"/proc/{pid}/status").read_text() for pid in self.processes())
        return sum(map(int, re.findall(r"VmRSS:\s*(\d+)", texts))) / 1024


def ended_children_seconds(pid: int) -> float:
    """`cutime` and `cstime` of proc_pid_stat(5). Images are resized by child processes."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")


@contextmanager
def start(cache: Cache, setup: Setup, origin: Origin) -> Iterator[Server]:
    with tempfile.TemporaryDirectory(dir=origin.home) as directory:
        home = Path(directory)
        if cache.build:
            starting = shoal(cache.name, str(cache.build), setup, origin, home)
        else:
            starting = chain(cache, setup, origin, home)
        with starting as server:
            for path, source, status in setup.site.probes:
                found = http1.request(server.ports.http, path, source=source).status
                if found != status:
                    raise SystemExit(f"{cache.name}: {path} has status {found}, not {status}")
            yield server


@contextmanager
def chain(cache: Cache, setup: Setup, origin: Origin, home: Path) -> Iterator[Server]:
    """One server for each node, with TLS between them."""
    tiers: list[Server] = []
    with ExitStack() as stack:
        for at in range(len(setup.nodes)):
            (directory := home / str(at)).mkdir()
            parent = replace(origin, port=tiers[-1].ports.https) if tiers else origin
            scheme = "https" if tiers else "http"
            tiers.append(stack.enter_context(peer(cache, setup, parent, scheme, directory)))
        yield Server(cache.name, [it.pids[0] for it in tiers], [it.ports for it in tiers])


@contextmanager
def peer(cache: Cache, setup: Setup, origin: Origin, scheme: str, home: Path) -> Iterator[Server]:
    name = cache.name
    ports = free_ports()

    def config(file: str, **values: object) -> str:
        return configure_server(file, setup, ports, origin, home, **values)

    if name == HAPROXY:
        tls = "ssl verify none alpn http/1.1" if scheme == "https" else ""
        command = [*cache.command(), "-f", config("haproxy.cfg", tls=tls)]
    elif name == VARNISH:
        command = [program("varnishd"), "-F", "-j", "none", "-s", "malloc,512m"]
        command += ["-f", config("varnish.vcl"), "-n", str(home / "varnish")]
        command += ["-a", f"127.0.0.1:{ports.http}", "-T", "none"]
    elif name == H2O:
        command = [program("h2o"), "-c", config("h2o.conf", files=origin.home / "files")]
    elif name == CADDY:
        command = ["env", f"HOME={home}", f"GOMAXPROCS={setup.workers}", program("caddy"), "run"]
        command += ["--config", config("Caddyfile", files=origin.home / "files")]
    else:
        sendfile = "off" if name == NGINX_COPYING else "on"
        # With one worker, the process that is started is the one that serves.
        master = "off" if setup.workers == 1 else "on"
        modules = peers.load_modules() if name == NGINX_MODULES else ""
        values = {"sendfile": sendfile, "master": master, "scheme": scheme, "modules": modules}
        command = [*cache.command(), "-e", "stderr", "-c", config("nginx.conf", **values)]
    with running([*setup.wrapper, *command], home) as process:
        process.wait_until(lambda: is_listening(ports.https if name == CADDY else ports.http))
        yield Server(name, [process.child.pid], [ports])


@contextmanager
def shoal(name: str, build: str, setup: Setup, origin: Origin, home: Path) -> Iterator[Server]:
    (home / "secret").touch(0o600)
    (home / "secret").write_text(secrets.token_hex(32))
    nodes = [free_ports() for _ in setup.nodes]
    with create_mesh(build, home, origin.port) as mesh:
        for at, (settings, ports) in enumerate(zip(setup.nodes, nodes, strict=True)):
            node = Node(mesh, f"node-{at}", admin=f"127.0.0.1:{ports.admin}")
            mesh.nodes.append(node)
            node.data.mkdir()
            disk = f"disk = [{{ size_gib = {settings.disk_gib} }}]" if settings.disk_gib else ""
            file = configure_server("node.toml", setup, ports, origin, node.data, disk=disk)
            node.wrapper = ["env", f"TOKIO_WORKER_THREADS={setup.workers}", *setup.wrapper]
            node.flags = [
                f"--config={file}",
                f"--name={node.name}",
                f"--tiers={settings.tiers}",
                f"--memory-mib={settings.memory_mib}",
                f"--join-secret-file={home / 'secret'}",
                f"--seed=127.0.0.1:{nodes[0].mesh}" if at else "--bootstrap",
                *setup.flags,
            ]
            node.start().ready()
        write_lists(setup.site, home)
        file = configure_server("site.toml", setup, nodes[0], origin, home)
        other_pids = setup.deploy(mesh, file, origin)
        if setup.site.addresses:
            mesh.shoal("addresses", "import", "scanners", home / "scanners.txt")
        # Until all nodes know each other to be alive.
        time.sleep(0.5 * (len(nodes) - 1))
        node.wait_until("the site has hits", partial(serves_hits, nodes[-1]))
        yield Server(name, [it.pid for it in mesh.nodes], nodes, mesh, other_pids)


def configure_server(
    file: str, setup: Setup, ports: Ports, origin: Origin, home: Path, **values: object
) -> str:
    """Puts configs/SITE-FILE, if there is one, in the place of `${site}`."""
    values |= vars(ports) | {
        "workers": setup.workers,
        "address": setup.https_address,
        "origin": origin.port,
        "bucket": origin.bucket_port,
        "shared": origin.home,
        "configs": CONFIGS,
        "pem": origin.home / "site.pem",
    }
    addition = CONFIGS / f"{setup.site.name}-{file}"
    parts = {"site": addition.read_text() if addition.exists() else "", "source": setup.site.source}
    texts = {name: Template(it).safe_substitute(values, home=home) for name, it in parts.items()}
    return configure(file, home, **texts, **values)


def write_lists(site: Site, home: Path) -> None:
    (home / "moved.csv").write_text("".join(f"/img/{at}/old,/\n" for at in range(site.redirects)))
    # Spread over 128.0.0.0/2.
    spread = (1 << 31 | at * 2_654_435_761 % (1 << 30) for at in range(1, site.addresses))
    addresses = [LISTED_ADDRESS, *(str(ipaddress.IPv4Address(number)) for number in spread)]
    (home / "scanners.txt").write_text("\n".join(addresses))


def serves_hits(ports: Ports) -> bool:
    """A node that is ready may still be fenced for a moment, and then revalidates every copy."""
    return "; hit" in http1.request(ports.http, image(1, "ready")).headers.get("Cache-Status", "")


def free_ports() -> Ports:
    return Ports(free_port(), free_port(), free_port(), free_port())
