"""Rounds of requests. A round with a wrong response ends the bench."""

import re
import socket
import ssl
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path

import http1
from harness.bench import run
from harness.processes import SERVER_TIMEOUT_SECONDS, program
from rows import CHROME, HOST, SESSION, UNIQUE, Row
from servers import Server
from upstream import Origin

# In a round of fixed duration, the share of requests by which the origin's count may be off.
TOLERANCE = 0.02
WRK_REPORT = """
done = function(sum, took)
  local errors = sum.errors.status + sum.errors.read + sum.errors.write + sum.errors.timeout
  print('done', sum.requests, errors, took:percentile(50), took:percentile(99))
end
"""


@dataclass(frozen=True)
class Round:
    requests: int
    p50_ms: float | None = None
    p99_ms: float | None = None

    @staticmethod
    def of(latencies_seconds: list[float]) -> "Round":
        ordered = sorted(1e3 * seconds for seconds in latencies_seconds)
        return Round(len(ordered), ordered[len(ordered) // 2], ordered[len(ordered) * 99 // 100])


def fill(row: Row, server: Server, origin: Origin) -> None:
    """Requests each of the row's objects once, so that the cache has them."""
    if not row.reaches_origin:
        cookies = {name: value for name, value in row.headers.items() if name == "cookie"}
        once = replace(row, headers=cookies, status=200, connections=1, streams=1, reconnects=False)
        unchecked(once, server, origin, len(row.paths))


def send(row: Row, server: Server, origin: Origin, requests: int) -> Round:
    """Exactly so many requests. Of a hit none may reach the origin, of other rows all must."""
    fetches = requests if row.reaches_origin else 0
    with origin.expecting(server.name, fetches, fetches):
        return unchecked(row, server, origin, requests)


def send_for_a_second(row: Row, server: Server, origin: Origin) -> Round:
    """The same for a row in clear text, as fast as the server answers."""
    before = origin.requests()
    done = wrk(server, row.paths, row.connections, CHROME | row.headers)
    fetches = origin.requests_since(before)
    if abs(fetches / done.requests - row.reaches_origin) > TOLERANCE:
        raise SystemExit(f"{server.name}: {fetches} of {done.requests} requests reached the origin")
    return done


def check_stored(row: Row, server: Server, origin: Origin) -> None:
    """Ends the bench if the server does not store the responses of a row of misses."""
    if UNIQUE in row.paths[0] and row.headers != SESSION:
        same = replace(row, paths=unique(row.paths[0], 1), connections=1)
        send(same, server, origin, 1)
        send(replace(same, reaches_origin=False), server, origin, 1)


def unchecked(row: Row, server: Server, origin: Origin, requests: int) -> Round:
    if row.is_clear_text:
        paths = unique(row.paths[0], requests)
        size = response_bytes(row, origin)
        headers = CHROME | row.headers
        return Round.of(http1.fetch(server.ports.http, paths, size, row.connections, headers))
    if UNIQUE in row.paths[0]:
        row = replace(row, paths=unique(row.paths[0], requests))
    batch = row.connections if row.reconnects else requests
    batches = [h2load(row, server, origin, batch) for _ in range(requests // batch)]
    return Round.of([latency for latencies in batches for latency in latencies])


def unique(path: str, count: int) -> list[str]:
    prefix = time.time_ns()
    return [path.replace(UNIQUE, f"{prefix}-{at:06}") for at in range(count)]


def response_bytes(row: Row, origin: Origin, requests: int = 1) -> int:
    """Of the bodies that the origin has for so many requests on one connection."""
    if row.status == 304:
        return 0
    sizes = [origin.body_bytes(path) for path in row.paths]
    return sum(sizes[at % len(sizes)] for at in range(requests))


def h2load(row: Row, server: Server, origin: Origin, requests: int) -> list[float]:
    """Returns the latencies in seconds."""
    size = row.connections * response_bytes(row, origin, requests // row.connections)
    return h2load_expecting(range(size, size + 1), row, server, requests)


def h2load_expecting(sizes: range, row: Row, server: Server, requests: int) -> list[float]:
    """The same, where all bodies together must have one of `sizes`."""
    options = [f"-H{name}: {value}" for name, value in (CHROME | row.headers).items()]
    # Chrome's windows and cipher.
    options += ["-w23", "-W24", "--tls13-ciphers=TLS_AES_128_GCM_SHA256", "--groups=X25519"]
    options += [f"-n{requests}", f"-c{row.connections}", f"-m{row.streams}"]
    if row.rate:
        options.append(f"--rps={row.rate / row.connections}")
    options += [f"--connect-to=127.0.0.1:{server.ports.https}", f"-N{SERVER_TIMEOUT_SECONDS}"]
    urls = [f"https://{HOST}{path}" for path in row.paths]
    with tempfile.NamedTemporaryFile("r") as log, tempfile.NamedTemporaryFile() as body:
        if row.body_bytes:
            Path(body.name).write_text("item=42&note=".ljust(row.body_bytes, "x"))
            options += ["-Hcontent-type: application/x-www-form-urlencoded", f"--data={body.name}"]
        output = run([program("h2load"), *options, f"--log-file={log.name}", *urls])
        # Each line has the start, the status and the duration in microseconds.
        lines = [line.split() for line in log]
    data = re.search(r"\((\d+)\) data", output)
    is_complete = data and int(data[1]) in sizes
    has_facts = all(fact in output for fact in ["TLSv1.3", "protocol: h2", " 0 failed"])
    statuses = Counter(int(line[1]) for line in lines)
    if statuses != {row.status: requests} or not is_complete or not has_facts:
        expected = f"{requests} times {row.status} with {sizes[0]} to {sizes[-1]} bytes in all"
        found = f"got {dict(statuses)}:\n{output}"
        raise SystemExit(f"{server.name}, {row.name}: expected {expected}, {found}")
    return [int(line[2]) / 1e6 for line in lines]


def wrk(
    server: Server, paths: list[str], connections: int, headers: dict[str, str] | None = None
) -> Round:
    """One second of requests over HTTP/1.1, for the paths in turn."""
    script = WRK_REPORT
    if UNIQUE in paths[0]:
        path = paths[0].replace(UNIQUE, f"{time.time_ns()}-' .. n .. '")
        script += f"n = 0\nrequest = function() n = n + 1; return wrk.format('GET', '{path}') end\n"
    elif len(paths) > 1:
        script += f"n = 0\npaths = {{{', '.join(map(repr, paths))}}}\n"
        script += (
            "request = function() n = n % #paths + 1; return wrk.format('GET', paths[n]) end\n"
        )
    options = ["-t1", "-d1", f"-c{connections}", f"-HHost: {HOST}"]
    options += [f"-H{name}: {value}" for name, value in (headers or {}).items()]
    with tempfile.NamedTemporaryFile(suffix=".lua") as file:
        Path(file.name).write_text(script)
        url = f"http://127.0.0.1:{server.ports.http}{paths[0]}"
        output = run([program("wrk"), *options, f"--script={file.name}", url])
    report = re.search(r"^done\t([1-9]\d*)\t0\t(\d+)\t(\d+)", output, re.MULTILINE)
    if not report:
        raise SystemExit(f"{server.name} has answered with errors, or not at all:\n{output}")
    return Round(int(report[1]), int(report[2]) / 1e3, int(report[3]) / 1e3)


def http3(server: Server, path: str, connections: int, requests: int) -> Round:
    """Each connection has as many requests in flight as the server allows."""
    command = [program("gtlsclient"), "--no-quic-dump", "--no-http-dump"]
    command += ["--exit-on-all-streams-close", f"--nstreams={requests // connections}"]
    # To an IP address it sends the server name `localhost`, whatever `--sni` says.
    command += ["127.0.0.1", str(server.ports.https), f"https://localhost{path}"]
    with ThreadPoolExecutor(connections) as pool:
        found = sum(pool.map(lambda _: run(command).count("[:status: 200]"), range(connections)))
    if found != requests:
        raise SystemExit(f"{server.name}: {found} of {requests} responses over HTTP/3 were 200")
    return Round(requests)


def handshakes(server: Server, connections: int, count: int) -> Round:
    """Full TLS 1.3 handshakes, so many `connections` at a time, without requests."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.set_ecdh_curve("X25519")

    def handshake(viewer: int) -> float:
        began = time.monotonic()
        stream = http1.connect(server.ports.https, viewer)
        with context.wrap_socket(stream, server_hostname=HOST) as secured:
            seconds = time.monotonic() - began
            # Waits for the server to close, so that the round has all of its work.
            secured.shutdown(socket.SHUT_WR)
            while secured.recv(4096):
                pass
        return seconds

    with ThreadPoolExecutor(connections) as pool:
        return Round.of(list(pool.map(handshake, range(count))))
