"""What does not fit a row: tiers, disks, crowds, ESI, HTTP/3 and handshakes.

Unless a scenario says otherwise, requests use HTTP/1.1 without TLS, and have no browser headers.
"""

import json
import math
import secrets
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass

import http1
import viewers
from rows import KIB, UNIQUE, Site, image
from samples import Sample, take
from servers import CADDY, NGINX, NGINX_COPYING, VARNISH, NodeSettings, Server, Setup
from upstream import ESI_PAGE_BYTES, Origin
from viewers import Round

CROWD = 2_000
RELAYED_KIB = 10 * KIB
RELAYED_OBJECTS = 16
# Four times as much as the memory of `WITH_DISK` holds, in an order that is not that of writing.
ON_DISK = [image(64, at * 7_921 % 4_000) for at in range(4_000)]

WITH_DISK = (NodeSettings(memory_mib=64, disk_gib=2),)
TIERS = (NodeSettings("shield"), NodeSettings("regional"), NodeSettings("edge"))


@dataclass(frozen=True)
class Workload:
    # One round.
    measure: Callable[[Server, Origin], Sample]
    setup: Setup = Setup()
    # Fills the cache, before the first round.
    fill: Callable[[Server], object] = lambda _: None
    warm_up_rounds: int = 1


@dataclass(frozen=True)
class Scenario:
    name: str
    what: str
    workload: Workload
    # The result of a round, from its sample and that of the baseline.
    figure: Callable[[Sample, Sample], float] = lambda sample, _: sample.cpu_micros
    unit: str = "µs"
    # What the same build does for comparison. Without it, a sample is its own baseline.
    baseline: Workload | None = None
    # Other servers with the same workload.
    peers: tuple[str, ...] = ()


def crowd(server: Server, origin: Origin) -> Sample:
    paths = [f"/slow/{secrets.token_hex(8)}"] * CROWD
    port = server.ports.http
    # The pause lets the server accept all connections.
    return take(server, lambda: Round.of(http1.fetch(port, paths, 256 * KIB, CROWD, None, 0.2)))


def fill_esi(server: Server) -> None:
    if len(http1.request(server.ports.http, "/esi/page").body) != ESI_PAGE_BYTES:
        raise SystemExit(f"{server.name} does not assemble the ESI page")


def esi(server: Server, origin: Origin) -> Sample:
    with origin.expecting(server.name, 0, 0):
        return take(server, lambda: viewers.wrk(server, ["/esi/page"], 64))


def fill_memory(server: Server) -> None:
    """A cache is nearly always full, and reuses its memory. New memory costs a VM much more."""
    http1.fetch(server.ports.http, [image(KIB, at) for at in range(600)], KIB * KIB, 16)


def misses(server: Server, origin: Origin) -> Sample:
    return take(server, lambda: viewers.wrk(server, [image(1, UNIQUE)], 64))


def relay(server: Server, origin: Origin) -> Sample:
    """Another edge has requested the objects, so the regional has them."""
    paths = viewers.unique(image(RELAYED_KIB, UNIQUE), RELAYED_OBJECTS)

    def through(port: int) -> Round:
        return Round.of(http1.fetch(port, paths, RELAYED_KIB * KIB, 4))

    through(server.nodes[-2].http)
    with origin.expecting(server.name, 0, 0):
        return take(server, lambda: through(server.ports.http))


def fill_one(server: Server) -> None:
    http1.request(server.ports.http, image(1))


def hits(connections: int) -> Callable[[Server, Origin], Sample]:
    return lambda server, _: take(server, lambda: viewers.wrk(server, [image(1)], connections))


def hits_beside_purges(server: Server, origin: Origin) -> Sample:
    with ThreadPoolExecutor() as pool:
        load = pool.submit(viewers.wrk, server, [image(1, UNIQUE)], 16)
        purges = pool.submit(purge_during, server, load)
        sample = hits(64)(server, origin)
    load.result()
    purges.result()
    return sample


def purge_during(server: Server, load: Future[Round]) -> None:
    """One URL after another, each as soon as the last one is fenced."""
    headers = {"Host": "localhost", "Content-Type": "application/json"}
    while not load.done():
        purge = json.dumps({"distribution": "site", "paths": [f"/{secrets.token_hex(8)}"]})
        response = http1.request(server.ports.admin, "/v1/invalidations", headers, purge)
        if response.status >= 300:
            raise SystemExit(f"{server.name} refuses a purge: {response.body.decode()}")


def fill_disk(server: Server) -> None:
    http1.fetch(server.ports.http, sorted(ON_DISK), 64 * KIB, 16)


def disk(server: Server, origin: Origin) -> Sample:
    with origin.expecting(server.name, 0, viewers.TOLERANCE * len(ON_DISK)):
        return take(server, lambda: viewers.wrk(server, ON_DISK, 16))


def hits_beside_disk(server: Server, origin: Origin) -> Sample:
    with ThreadPoolExecutor() as pool:
        reads = pool.submit(viewers.wrk, server, ON_DISK, 8)
        writes = pool.submit(viewers.wrk, server, [image(64, UNIQUE)], 8)
        sample = hits(8)(server, origin)
    reads.result()
    writes.result()
    return sample


def http3(server: Server, origin: Origin) -> Sample:
    # The first round fetches the object.
    with origin.expecting(server.name, 0, 1):
        return take(server, lambda: viewers.http3(server, image(1), 32, 16_000))


def handshakes(server: Server, origin: Origin) -> Sample:
    return take(server, lambda: viewers.handshakes(server, 32, 4_000))


def p99(sample: Sample) -> float:
    return sample.p99_ms or math.nan


SCENARIOS = [
    Scenario(
        "crowd",
        "2,000 viewers of an uncached 256 KiB, origin latency 500 ms, p99",
        Workload(crowd),
        lambda sample, _: p99(sample),
        "ms",
        peers=(NGINX, VARNISH),
    ),
    Scenario(
        "esi",
        "ESI page of 20 KiB with five cached fragments",
        Workload(esi, Setup(Site("esi")), fill_esi),
        peers=(VARNISH,),
    ),
    Scenario(
        "hop",
        "each hop of a miss of 1 KiB between nodes with full caches",
        Workload(misses, Setup(nodes=TIERS), fill_memory),
        lambda three, one: (three.cpu_micros - one.cpu_micros) / 2,
        baseline=Workload(misses, fill=fill_memory),
    ),
    Scenario(
        "relay",
        "10 MiB from node to node to viewer",
        Workload(
            relay,
            # The regional must still have what the other edge has requested.
            Setup(
                nodes=(
                    NodeSettings("shield"),
                    NodeSettings("regional", 4096),
                    NodeSettings("edge"),
                    NodeSettings("edge"),
                )
            ),
            warm_up_rounds=3,
        ),
        lambda sample, _: sample.cpu_micros * 1e3 / (RELAYED_KIB * KIB),
        "s per GB",
    ),
    Scenario(
        "busy",
        "hits beside misses, disk writes, logs and purges, p99",
        Workload(hits_beside_purges, Setup(Site("logged"), WITH_DISK), fill_one),
        lambda busy, alone: p99(busy) / p99(alone),
        "times hits alone",
        baseline=Workload(hits(64), Setup(nodes=WITH_DISK), fill_one),
    ),
    Scenario(
        "disk",
        "hit of 64 KiB from disk, in the page cache",
        Workload(disk, Setup(nodes=WITH_DISK), fill_disk),
        peers=(NGINX_COPYING, NGINX),
    ),
    Scenario(
        "busy-disk",
        "hits beside a busy disk, p99",
        Workload(hits_beside_disk, Setup(nodes=WITH_DISK), fill_disk),
        lambda busy, alone: p99(busy) / p99(alone),
        "times hits alone",
        baseline=Workload(hits(8), Setup(nodes=WITH_DISK), fill_one),
    ),
    Scenario(
        "http3", "hit of 1 KiB over HTTP/3", Workload(http3, Setup(Site("http3"))), peers=(CADDY,)
    ),
    Scenario(
        "handshake",
        "full TLS 1.3 handshake, ECDSA P-256, X25519",
        Workload(handshakes),
        peers=(NGINX,),
    ),
]
