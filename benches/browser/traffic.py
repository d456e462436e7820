"""Workloads of a browser's requests for varied URLs, whose responses are known."""

import gzip
import random
import secrets
import subprocess
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from pathlib import Path

import http1
import viewers
from harness.client import Response
from harness.processes import program
from rows import ANONYMOUS, CHROME, SESSION, Row
from samples import Sample, take
from scenarios import Workload
from servers import Server, Setup
from upstream import Origin
from viewers import Round

CONNECTIONS = 4
STREAMS = 2
# Of so many responses, every byte is compared. In a round, only statuses and sizes are checked.
COMPARED = 8


@dataclass(frozen=True)
class Exchange:
    path: str
    # Of the response, after decoding.
    body: bytes


@dataclass(frozen=True)
class Traffic:
    # The requests of one round.
    draw: Callable[[Server], list[Exchange]]
    # Requested once before the first round, so that the cache has them.
    cached: Callable[[Server], list[Exchange]] = lambda _: []
    headers: dict[str, str] = field(default_factory=lambda: ANONYMOUS)
    upload_bytes: int = 0
    is_compressed: bool = False
    # How many requests the origin gets for each of a round, at least and at most.
    fetches: tuple[float, float] = (0, 0)
    # Before each round.
    pause_seconds: float = 0

    def workload(self, setup: Setup) -> Workload:
        def fill(server: Server) -> None:
            if cached := self.cached(server):
                self.send(cached, server)
            for exchange in self.draw(server)[:COMPARED]:
                self.compare(exchange, server)

        return Workload(self.measure, setup, fill)

    def measure(self, server: Server, origin: Origin) -> Sample:
        exchanges = self.draw(server)
        time.sleep(self.pause_seconds)
        least, most = (len(exchanges) * it for it in self.fetches)
        with origin.expecting(server.name, least, most):
            return take(server, lambda: self.send(exchanges, server))

    def send(self, exchanges: list[Exchange], server: Server) -> Round:
        def connection(at: int) -> list[float]:
            own = exchanges[at::CONNECTIONS]
            row = Row(
                own[0].path,
                "",
                [it.path for it in own],
                headers=self.headers,
                body_bytes=self.upload_bytes,
                connections=1,
                streams=STREAMS,
            )
            size = sum(len(it.body) for it in own)
            sizes = range(size // 50, size // 2) if self.is_compressed else range(size, size + 1)
            return viewers.h2load_expecting(sizes, row, server, len(own))

        with ThreadPoolExecutor(CONNECTIONS) as pool:
            return Round.of([it for own in pool.map(connection, range(CONNECTIONS)) for it in own])

    def compare(self, exchange: Exchange, server: Server) -> Response:
        upload = bytes(self.upload_bytes) or None
        headers = CHROME | self.headers
        response = http1.request_over_tls(server.ports.https, exchange.path, headers, upload)
        if response.status != 200 or decoded(response) != exchange.body:
            found = f"{response.status}\n{response.headers}{response.body[:200]!r}"
            raise SystemExit(f"{server.name}: {exchange.path} is not as expected: {found}")
        return response


def decoded(response: Response) -> bytes:
    match response.headers["Content-Encoding"]:
        case "gzip":
            return gzip.decompress(response.body)
        case "zstd":
            return subprocess.check_output([program("zstd"), "-d"], input=response.body)
        case _:
            return response.body


def hits(exchanges: list[Exchange], requests: int) -> Traffic:
    """Requests for some of these, all of which are cached."""
    return Traffic(lambda _: random.choices(exchanges, k=requests), lambda _: exchanges)


def private_pages(origin: Origin, files: list[Path], requests: int) -> Traffic:
    pages = static(origin, secrets.token_hex(4), files)

    def draw(_: Server) -> list[Exchange]:
        chosen = (pages[at % len(pages)] for at in range(requests))
        return [replace(it, path=renewed(it.path).replace("/static", "/reports")) for it in chosen]

    return Traffic(draw, headers=SESSION, fetches=(1, 1))


def private(path: str, body: bytes, requests: int) -> Traffic:
    def draw(_: Server) -> list[Exchange]:
        return [Exchange(it, body) for it in viewers.unique(path, requests)]

    return Traffic(draw, headers=SESSION, fetches=(1, 1))


def renewed(path: str) -> str:
    """Another URL of a file of `static`."""
    return path.replace("/0/", f"/{secrets.token_hex(8)}/", 1)


def static(origin: Origin, directory: str, files: Iterable[Path]) -> list[Exchange]:
    """Copies files to the origin, which lets caches store them."""
    found = []
    for at, file in enumerate(files):
        path = f"{directory}/{at}{file.suffix}"
        found.append(Exchange(f"/static/0/{path}", file.read_bytes()))
        write(origin, path, found[-1].body)
    return found


def write(origin: Origin, path: str, content: bytes) -> None:
    file = origin.home / "files" / path
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(content)
