"""What a CDN does all day: many URLs, video and tiers, with a disk cache, a log and HSTS.

Viewers have TLS, Chrome's headers and 16 connections, each with URLs of its own.
"""

import random
import tempfile
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import inputs
import traffic
import viewers
from harness.bench import run
from harness.processes import program
from rows import ANONYMOUS, HOST, KIB, MIX_KIB, SESSION, UNIQUE, Row, Site, image
from samples import Sample, take
from scenarios import Scenario, Workload
from servers import HAPROXY, NGINX, NodeSettings, Server, Setup
from upstream import Origin
from viewers import Round

CONNECTIONS = 16
SEGMENT_KIB = 2 * KIB
ONE_NODE = Setup(Site("cdn"), (NodeSettings(memory_mib=256, disk_gib=4),))
TIERS = Setup(
    Site("cdn"), tuple(NodeSettings(tier, 256, 4) for tier in ["shield", "regional", "edge"])
)

MANY = [image(4, at) for at in range(10_000)]
# 800 MiB.
TAIL = [image(kib, at) for at, kib in enumerate([*MIX_KIB, *MIX_KIB, 512] * 488)]
TAIL_WEIGHTS = [rank**-0.8 for rank in range(1, len(TAIL) + 1)]
SEGMENTS = [image(SEGMENT_KIB, at) for at in range(400)]


def send(
    server: Server,
    origin: Origin,
    paths: list[str],
    streams: int,
    headers: dict[str, str],
    connections: int = CONNECTIONS,
) -> Round:
    def connection(at: int) -> list[float]:
        own = paths[at::connections]
        row = Row("cdn", "", own, headers=headers, connections=1, streams=streams)
        return viewers.h2load(row, server, origin, len(own))

    with ThreadPoolExecutor(connections) as pool:
        return Round.of([it for own in pool.map(connection, range(connections)) for it in own])


def filling(paths: list[str]) -> Callable[[Server], None]:
    def fill(server: Server) -> None:
        # The scheme is in the cache key, so this needs TLS too.
        urls = "".join(f"https://{HOST}{path}\n" for path in paths)
        with tempfile.NamedTemporaryFile() as file:
            Path(file.name).write_text(urls)
            to = f"--connect-to=127.0.0.1:{server.ports.https}"
            run([program("h2load"), to, f"-n{2 * len(paths)}", "-m2", f"-i{file.name}"])

    return fill


def hits(
    paths: list[str], requests: int, streams: int, weights: Sequence[float] | None = None
) -> Workload:
    # Each server gets the same requests, and others in each round.
    rngs: dict[str, random.Random] = {}

    def measure(server: Server, origin: Origin) -> Sample:
        drawn = rngs.setdefault(server.name, random.Random(0)).choices(paths, weights, k=requests)
        with origin.expecting(server.name, 0, viewers.TOLERANCE * requests):
            return take(server, lambda: send(server, origin, drawn, streams, {}))

    return Workload(measure, ONE_NODE, filling(paths))


def new(path: str, requests: int, setup: Setup, headers: dict[str, str]) -> Workload:
    def measure(server: Server, origin: Origin) -> Sample:
        paths = viewers.unique(path, requests)
        with origin.expecting(server.name, requests, requests):
            return take(server, lambda: send(server, origin, paths, 1, headers))

    # New memory costs a VM much more than that of a full cache.
    return Workload(measure, setup, filling(SEGMENTS[:140]))


def video_over_http3(server: Server, origin: Origin) -> Sample:
    paths = SEGMENTS[:20]

    def connection(_: int) -> None:
        with tempfile.TemporaryDirectory(dir=origin.home) as directory:
            command = [program("gtlsclient"), "--quiet", "--exit-on-all-streams-close"]
            command += [f"--download={directory}", "127.0.0.1", str(server.ports.https)]
            run([*command, *(f"https://localhost{path}" for path in paths)])
            sizes = [file.stat().st_size for file in Path(directory).iterdir()]
        if sizes != [SEGMENT_KIB * KIB] * len(paths):
            raise SystemExit(f"{server.name} has sent segments of {sizes} bytes")

    def download() -> Round:
        with ThreadPoolExecutor(2) as pool:
            return Round(len(paths) * len(list(pool.map(connection, range(4)))))

    return take(server, download)


def compressed_page(server: Server, origin: Origin) -> Sample:
    pages = traffic.private_pages(origin, [inputs.page_of_98_kb()], 800)
    compressed = replace(pages, is_compressed=True)
    compressed.compare(compressed.draw(server)[0], server)
    return compressed.measure(server, origin)


def beside_nginx(name: str, what: str, workload: Workload) -> Scenario:
    return Scenario(name, what, workload, peers=(NGINX,))


def beside_both(name: str, what: str, workload: Workload) -> Scenario:
    """For what needs no disk cache, which HAProxy lacks."""
    return Scenario(name, what, workload, peers=(HAPROXY, NGINX))


CDN = [
    beside_nginx("many", "hits on 10,000 URLs of 4 KiB", hits(MANY, 24_000, 4)),
    beside_both(
        "new-private",
        "private pages of 16 KiB, each URL new",
        new(f"/orders/{UNIQUE}", 8_000, ONE_NODE, SESSION),
    ),
    beside_both(
        "compressed-private",
        "private pages of 98 KB, compressed for each viewer",
        Workload(compressed_page, Setup(Site("compress"))),
    ),
    beside_nginx(
        "tail",
        "a long tail of 1 to 512 KiB, three times the memory",
        hits(TAIL, 12_000, 4, TAIL_WEIGHTS),
    ),
    beside_nginx("video", "video segments of 2 MiB from disk", hits(SEGMENTS, 400, 1)),
    beside_nginx(
        "fill", "new objects of 16 KiB", new(image(16, UNIQUE), 8_000, ONE_NODE, ANONYMOUS)
    ),
    beside_both(
        "tiers",
        "new objects of 16 KiB through three tiers",
        new(image(16, UNIQUE), 3_200, TIERS, ANONYMOUS),
    ),
    beside_both(
        "tiers-video",
        "new segments through three tiers",
        new(image(SEGMENT_KIB, UNIQUE), 64, TIERS, ANONYMOUS),
    ),
    Scenario("h3-video", "segments from memory over HTTP/3", Workload(video_over_http3, ONE_NODE)),
]
