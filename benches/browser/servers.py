"""Starts the origin and the caches, each with two workers and no access log."""

import gzip
import os
import random
import shutil
import socket
import subprocess
import time
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from string import Template

from rows import ETAG, HOST, KIB, MIX_KIB, Row

CONFIGS = Path(__file__).parent / "configs"
START_SECONDS = 30
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


@dataclass(frozen=True)
class Server:
    name: str
    pid: int
    http: int
    https: int

    def cpu_seconds(self) -> float:
        """Of all threads, in the kernel too, and of its child processes."""
        children = Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text().split()
        # This is how clock_getcpuclockid(3) names the clock of a process.
        return sum(time.clock_gettime(~pid << 3 | 2) for pid in [self.pid, *map(int, children)])


@dataclass(frozen=True)
class Origin:
    port: int
    # Has the files of all servers.
    home: Path

    def requests(self) -> int:
        with OPENER.open(f"http://127.0.0.1:{self.port}/status") as response:
            return int(response.read().splitlines()[2].split()[2])


def program(name: str) -> str:
    found = shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin")
    if not found:
        raise SystemExit(f"{name} is missing: apt install nginx haproxy nghttp2-client wrk openssl")
    return found


@contextmanager
def origin(home: Path) -> Iterator[Origin]:
    """nginx with the site's files. It also makes the certificate of the caches."""
    files, rng = home / "files", random.Random(0)
    files.mkdir()
    for kib in {*MIX_KIB, 1024}:
        (files / f"{kib}.webp").write_bytes(rng.randbytes(kib * KIB))
    words = [rng.randbytes(3).hex() for _ in range(400)]
    text = " ".join(rng.choices(words, k=4 * KIB)).encode()
    (files / "page.html").write_bytes(text[: 4 * KIB])
    (files / "app.js").write_bytes(text[: 20 * KIB])
    (files / "app.js.gz").write_bytes(gzip.compress(text[: 20 * KIB]))
    request = ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    names = ["-subj", f"/CN={HOST}", "-addext", f"subjectAltName=DNS:{HOST}", "-keyout", "-"]
    pem = subprocess.run([program("openssl"), *request, *names], capture_output=True, check=True)
    (home / "site.pem").write_bytes(pem.stdout)
    found = Origin(free_port(), home)
    config = configure("origin.conf", home, origin=found.port, etag=ETAG)
    with running([program("nginx"), "-e", "stderr", "-c", config], home, found.port):
        yield found


@contextmanager
def cache(name: str, row: Row, upstream: Origin) -> Iterator[Server]:
    """`nginx`, `HAProxy`, or the path of a build of Shoal."""
    http, https, admin, peers = (free_port() for _ in range(4))
    home = upstream.home / str(http)
    home.mkdir()
    pem = str(upstream.home / "site.pem")
    values = {"http": http, "https": https, "origin": upstream.port, "pem": pem}

    def config(file: str) -> str:
        rules = CONFIGS / f"rules-{file}"
        text = rules.read_text() if row.has_rules and rules.exists() else ""
        return configure(file, home, rules=text, **values)

    if name == "nginx":
        command = [program("nginx"), "-e", "stderr", "-c", config("nginx.conf")]
    elif name == "HAProxy":
        command = [program("haproxy"), "-f", config("haproxy.cfg")]
    else:
        ports = {"http": http, "https": https, "admin-listen": admin, "listen": peers}
        command = ["env", "TOKIO_WORKER_THREADS=2", name, "serve", f"--data-dir={home / 'node'}"]
        command += [f"--origin=http://127.0.0.1:{upstream.port}", "--memory-mib=512"]
        command += [f"--{flag}=127.0.0.1:{port}" for flag, port in ports.items()]
    with running(command, home, https) as pid:
        if name not in ("nginx", "HAProxy"):
            wait_for_greeting(home / "log")
            for words in [
                ["apply", "-f", config("site.toml")],
                ["import", "certificate", "shop", "--chain", pem, "--key", pem],
            ]:
                flag = f"--admin=http://127.0.0.1:{admin}"
                subprocess.run([name, *words, flag], stdout=subprocess.DEVNULL, check=True)
        yield Server(name, pid, http, https)


def configure(file: str, home: Path, **values: object) -> str:
    """Writes one of configs/ with its `${names}` replaced. nginx's own variables stay."""
    text = Template((CONFIGS / file).read_text()).safe_substitute(values, home=home)
    (home / file).write_text(text)
    return str(home / file)


@contextmanager
def running(command: list[str], home: Path, port: int) -> Iterator[int]:
    with (home / "log").open("w") as log:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    try:
        deadline = time.monotonic() + START_SECONDS
        while not accepts(port):
            if process.poll() is not None or time.monotonic() > deadline:
                raise SystemExit(f"{command[0]} does not start:\n{(home / 'log').read_text()}")
            time.sleep(0.05)
        yield process.pid
    finally:
        process.terminate()
        process.wait()


def wait_for_greeting(log: Path) -> None:
    deadline = time.monotonic() + START_SECONDS
    while "Ctrl-C" not in log.read_text():
        if time.monotonic() > deadline:
            raise SystemExit(f"Shoal does not start:\n{log.read_text()}")
        time.sleep(0.05)


def accepts(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return int(probe.getsockname()[1])
