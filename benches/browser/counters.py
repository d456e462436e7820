"""Takes the counts of `counts`. Each starts its own nodes, and checks their responses."""

import re
import socket
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

import callgrind
import cdn
import http1
import inputs
import network
import servers
import stages
import traffic
import viewers
from harness.bench import CONFIGS, run
from harness.processes import program
from rows import CHROME, HOST, KIB, ROWS, SESSION, SHOAL_ROWS, UNIQUE, Row, Site, image
from servers import NGINX, Cache, NodeSettings, Server, Setup
from upstream import Origin

NAMED_ROWS = {row.name: row for row in [*ROWS, *SHOAL_ROWS]}
CONNECTIONS = 4
# Under callgrind.
WARM_UP_REQUESTS = 40
# Work that follows a node's first requests, such as creating its traffic history, is in no round.
START_UP_SECONDS = 22
PROFILED_REQUESTS = 200
PROFILED_PAGES = 20
# Longer than an edge waits before it commits the purges of viewers' writes.
COMMIT_SECONDS = 2
SYNC_CALLS = ["fsync", "fdatasync", "sync_file_range", "syncfs"]
# After its start, a mesh elects its voters and measures its links.
SETTLE_SECONDS = 8
IDLE_SECONDS = 10


def post_copies(build: Cache, origin: Origin) -> float:
    row = replace(NAMED_ROWS["post"], connections=CONNECTIONS)
    requests = 2_000
    copied = copied_bytes(
        build, Setup(), origin, lambda it: viewers.send(row, it, origin, requests)
    )
    return copied / requests / KIB


def video_copies(build: Cache, origin: Origin) -> float:
    nodes = tuple(replace(it, memory_mib=128, disk_gib=1) for it in cdn.TIERS.nodes)
    segments = 24

    def send(server: Server) -> None:
        paths = viewers.unique(image(cdn.SEGMENT_KIB, UNIQUE), segments)
        cdn.send(server, origin, paths, 1, {}, CONNECTIONS)

    copied = copied_bytes(build, replace(cdn.TIERS, nodes=nodes), origin, send)
    return copied / (segments * cdn.SEGMENT_KIB * KIB)


def copied_bytes(
    build: Cache, setup: Setup, origin: Origin, send: Callable[[Server], object]
) -> int:
    """By all nodes, in the second of two rounds."""
    with tempfile.TemporaryDirectory(dir=origin.home) as directory:
        library = f"{directory}/copies.so"
        flags = ["-O2", "-shared", "-fPIC", "-fno-builtin", "-U_FORTIFY_SOURCE"]
        run([program("cc"), *flags, "-o", library, str(CONFIGS / "copies.c")])
        wrapper = ("env", f"LD_PRELOAD={library}", f"COPIES={directory}")
        with servers.start(build, replace(setup, wrapper=wrapper), origin) as server:

            def total() -> int:
                files = (Path(directory, str(pid)) for pid in server.pids)
                return sum(int.from_bytes(it.read_bytes(), sys.byteorder) for it in files)

            send(server)
            before = total()
            send(server)
            return total() - before


def private_allocations(build: Cache, origin: Origin) -> float:
    setup = replace(cdn.ONE_NODE, nodes=(NodeSettings(memory_mib=256, disk_gib=1),))
    return allocations(NAMED_ROWS["new-private"], build, setup, origin)


def miss_allocations(build: Cache, origin: Origin) -> float:
    return allocations(replace(NAMED_ROWS["miss"], connections=1), build, Setup(), origin)


def allocations(row: Row, build: Cache, setup: Setup, origin: Origin) -> float:
    """Without those of background tasks, which may run in only one of the two rounds."""
    with profiles(row, build, setup, origin, has_chains=True) as files:
        busy, quiet = (
            stages.of_requests(callgrind.read_allocations(file)).total() for file in files
        )
    return (busy - quiet) / PROFILED_REQUESTS


def private_cache_misses(build: Cache, origin: Origin) -> float:
    """In the code that at least every second request runs, which leaves out samples and timers."""
    row = NAMED_ROWS["new-private"]
    with profiles(row, build, Setup(), origin, has_chains=False) as files:
        busy, quiet = map(callgrind.read_code, files)
    executions = busy.executions - quiet.executions
    usual = [at for at, count in executions.items() if count >= PROFILED_REQUESTS / 2]
    return sum(busy.cache_misses[at] - quiet.cache_misses[at] for at in usual) / PROFILED_REQUESTS


@contextmanager
def profiles(
    row: Row, build: Cache, setup: Setup, origin: Origin, has_chains: bool
) -> Iterator[list[Path]]:
    """Of two rounds that differ only by `PROFILED_REQUESTS`, which are sent one at a time.

    They have either the chains of callers, or the misses of the instruction cache.
    """
    with tempfile.TemporaryDirectory(dir=origin.home) as directory:
        file = Path(directory) / "profile"
        wrapper = callgrind.wrapper(file, has_chains)
        wrapper += () if has_chains else callgrind.CACHE_OPTIONS
        with servers.start(build, profiled(setup, wrapper), origin) as server:
            viewers.check_stored(row, server, origin)
            send = partial(viewers.send, row, server, origin)
            pair = equally_long(partial(send, PROFILED_REQUESTS + 1), partial(send, 1))

            def warm_up() -> None:
                send(WARM_UP_REQUESTS)
                time.sleep(START_UP_SECONDS)
                send(WARM_UP_REQUESTS)

            _, *files = callgrind.count(server.pids[0], file, [warm_up, *pair])
        yield files


def profiled(setup: Setup, wrapper: tuple[str, ...]) -> Setup:
    return replace(setup, flags=(callgrind.LONG_LEASE,), workers=1, wrapper=wrapper)


def equally_long(
    first: Callable[[], object], second: Callable[[], object]
) -> list[Callable[[], object]]:
    """Two rounds of which the second lasts as long as the first, so timers do as much in both."""
    seconds = 0.0

    def timed() -> None:
        nonlocal seconds
        began = time.monotonic()
        first()
        seconds = time.monotonic() - began

    def padded() -> None:
        end = time.monotonic() + seconds
        second()
        time.sleep(max(0, end - time.monotonic()))

    return [timed, padded]


def compression_instructions(build: Cache, origin: Origin) -> float:
    """In millions, beyond those for the same page to a viewer that accepts no coding."""
    pages = traffic.private_pages(origin, [inputs.page_of_98_kb()], PROFILED_PAGES)
    compressed = replace(pages, is_compressed=True)
    plain = replace(pages, headers=SESSION | {"accept-encoding": "identity"})
    with tempfile.TemporaryDirectory(dir=origin.home) as directory:
        file = Path(directory) / "profile"
        setup = profiled(Setup(Site("compress")), callgrind.wrapper(file, has_chains=False))
        with servers.start(build, setup, origin) as server:
            sends = [partial(it.measure, server, origin) for it in [compressed, plain]]
            sends[0]()
            files = callgrind.count(server.pids[0], file, equally_long(*sends))
        more, less = (callgrind.read(it).total() for it in files)
    return (more - less) / PROFILED_PAGES / 1e6


def compression_bytes(build: Cache, origin: Origin) -> float:
    """As a ratio to those of nginx's gzip."""
    pages = traffic.private_pages(origin, [inputs.page_of_98_kb()], 1)

    def size(cache: Cache) -> int:
        with servers.start(cache, Setup(Site("compress")), origin) as server:
            return len(pages.compare(pages.draw(server)[0], server).body)

    return size(build) / size(Cache(NGINX, is_system=True))


def post_syncs(build: Cache, origin: Origin) -> float:
    row = replace(NAMED_ROWS["post"], connections=1, streams=1, rate=5)
    requests = 50
    with tempfile.NamedTemporaryFile(dir=origin.home) as log:
        # With -D, the node and not strace is the process that is started.
        strace = (program("strace"), "-D", "-f", "--seccomp-bpf", "-qq", "-A", f"-o{log.name}")
        wrapper = (*strace, f"--trace={','.join(SYNC_CALLS)}", "--signal=none")
        with servers.start(build, replace(mesh_of(3), wrapper=wrapper), origin) as server:

            def total_after(posts: int) -> int:
                viewers.send(row, server, origin, posts)
                time.sleep(COMMIT_SECONDS)
                return len(re.findall(rf"({'|'.join(SYNC_CALLS)})\(", Path(log.name).read_text()))

            time.sleep(START_UP_SECONDS)
            before = total_after(5)
            return (total_after(requests) - before) / requests


def connection_memory(build: Cache, origin: Origin) -> float:
    """In KiB, of 500 connections that have had one hit."""
    count = 500
    with servers.start(build, Setup(), origin) as server, ExitStack() as stack:

        def anonymous_kib_after(connections: int) -> int:
            for viewer in range(connections):
                stack.enter_context(used_http2_connection(server, viewer))
            # Buffers may be freed once a connection is idle.
            time.sleep(3)
            text = Path(f"/proc/{server.pids[0]}/smaps_rollup").read_text()
            return int(re.findall(r"Anonymous:\s*(\d+)", text)[0])

        # The first ones also pay for what a node allocates only once.
        before = anonymous_kib_after(100)
        return (anonymous_kib_after(count) - before) / count


def used_http2_connection(server: Server, viewer: int) -> socket.socket:
    """h2load cannot leave a connection open, so this speaks just enough of RFC 9113."""
    data = 0
    headers = 1
    settings = 4
    end_stream = 1
    end_headers = 4
    acknowledgement = 1

    def frame(kind: int, flags: int, stream_id: int, payload: bytes = b"") -> bytes:
        return len(payload).to_bytes(3) + bytes([kind, flags]) + stream_id.to_bytes(4) + payload

    def literal(text: str) -> bytes:
        return bytes([len(text)]) + text.encode()

    fields = {":method": "GET", ":scheme": "https", ":authority": HOST, ":path": image(4)} | CHROME
    # As a browser's, each field enters the server's table (RFC 7541 §6.2.1).
    block = b"".join(b"\x40" + literal(name) + literal(value) for name, value in fields.items())
    stream = http1.connect_with_tls(server.ports.https, viewer, "h2")
    stream.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(settings, 0, 0))
    stream.sendall(frame(headers, end_stream | end_headers, 1, block))
    with stream.makefile("rb") as reader:
        left = 4 * KIB
        while left:
            if len(head := reader.read(9)) < 9:
                raise SystemExit(f"{server.name} has closed a connection within a response")
            payload = reader.read(int.from_bytes(head[:3]))
            left -= len(payload) if head[3] == data else 0
    stream.sendall(frame(settings, acknowledgement, 0))
    return stream


def idle_wakeups(build: Cache, origin: Origin) -> float:
    """In a second. A thread wakes as often as it has gone to sleep."""
    with servers.start(build, mesh_of(1), origin) as server:
        time.sleep(SETTLE_SECONDS)
        before = sleeps_by_thread(server.pids[0])
        time.sleep(IDLE_SECONDS)
        after = sleeps_by_thread(server.pids[0])
    return sum(count - before.get(thread, 0) for thread, count in after.items()) / IDLE_SECONDS


def sleeps_by_thread(pid: int) -> dict[str, int]:
    sleeps = {}
    for task in Path(f"/proc/{pid}/task").iterdir():
        # A thread may end meanwhile.
        with suppress(OSError):
            status = (task / "status").read_text()
            sleeps[task.name] = int(re.findall(r"\bvoluntary_ctxt_switches:\s*(\d+)", status)[0])
    return sleeps


def idle_traffic(build: Cache, origin: Origin) -> float:
    """In kbit/s, sent by each node."""
    nodes = 17
    with servers.start(build, mesh_of(nodes), origin) as server:
        assert server.mesh
        server.mesh.wait_until_current()
        time.sleep(SETTLE_SECONDS)
        before = network.loopback_bytes()
        time.sleep(IDLE_SECONDS)
        return (network.loopback_bytes() - before) * 8 / 1e3 / IDLE_SECONDS / nodes


def mesh_of(nodes: int) -> Setup:
    return Setup(nodes=(NodeSettings(memory_mib=256),) * nodes)
