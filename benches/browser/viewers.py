"""One round of requests from h2load or wrk. A round with a wrong answer ends the bench."""

import re
import subprocess
import time

from rows import CHROME, HOST, Row
from servers import Origin, Server, program

# The share of hits that may reach the origin, and of other requests that may not.
TOLERANCE = 0.02


def cpu_micros(row: Row, server: Server, origin: Origin) -> float:
    """The server's CPU time for each request."""
    fetched, before = origin.requests(), server.cpu_seconds()
    requests = send(row, server, origin)
    seconds, fetched = server.cpu_seconds() - before, origin.requests() - fetched
    if abs(fetched / requests - row.reaches_origin) > TOLERANCE:
        raise SystemExit(f"{server.name}: {fetched} of {requests} requests reached the origin")
    return 1e6 * seconds / requests


def send(row: Row, server: Server, origin: Origin) -> int:
    """Returns the number of requests."""
    headers = [f"-H{name}: {value}" for name, value in (CHROME | row.headers).items()]
    if row.is_clear_text:
        return wrk(row, server, origin, headers)
    # With one stream, each connection has one request.
    batch = row.connections if row.streams == 1 else row.requests
    for _ in range(row.requests // batch):
        h2load(row, server, origin, [*headers, f"-n{batch}"])
    return row.requests


def h2load(row: Row, server: Server, origin: Origin, options: list[str]) -> None:
    if row.body_bytes:
        (origin.home / "body").write_text("item=42&note=".ljust(row.body_bytes, "x"))
        options = [*options, "-Hcontent-type: application/x-www-form-urlencoded"]
        options.append(f"--data={origin.home / 'body'}")
    # Chrome's windows and cipher.
    options = [*options, "-w23", "-W24", "--tls13-ciphers=TLS_AES_128_GCM_SHA256"]
    options += [f"-c{row.connections}", f"-m{row.streams}", "--groups=X25519"]
    urls = [f"https://{HOST}{path}" for path in row.paths]
    output = run([program("h2load"), *options, f"--connect-to=127.0.0.1:{server.https}", *urls])
    total = re.search(r"requests: (\d+) total", output)
    facts = ["TLSv1.3", "protocol: h2", f" {total and total[1]} {row.status // 100}xx", " 0 failed"]
    if not all(fact in output for fact in facts):
        raise SystemExit(f"{server.name} has answered wrongly:\n{output}")


def wrk(row: Row, server: Server, origin: Origin, headers: list[str]) -> int:
    options = ["-t1", "-d1", f"-c{2 * row.connections}", f"-HHost: {HOST}", *headers]
    if "UNIQUE" in row.paths[0]:
        path = row.paths[0].replace("UNIQUE", f"{time.time_ns()}-' .. n .. '")
        script = f"n = 0\nrequest = function() n = n + 1; return wrk.format('GET', '{path}') end\n"
        (origin.home / "unique.lua").write_text(script)
        options.append(f"--script={origin.home / 'unique.lua'}")
    output = run([program("wrk"), *options, f"http://127.0.0.1:{server.http}{row.paths[0]}"])
    requests = re.search(r"(\d+) requests in", output)
    if not requests or "Non-2xx" in output or "Socket errors" in output:
        raise SystemExit(f"{server.name} has answered wrongly:\n{output}")
    return int(requests[1])


def run(command: list[str]) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout
