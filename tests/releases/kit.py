"""An origin and nodes as processes of any build of the program, all on loopback addresses."""

import http.client
import json
import os
import random
import re
import socket
import struct
import subprocess
import tempfile
import time
import zlib
from collections.abc import Callable
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import Any, NamedTuple, TypeVar

from scripted_origin import Reply, Request, ScriptedOrigin

HERE = Path(__file__).parent
HOST = "demo.example"
MIB = 1024 * 1024
TIMEOUT_SECONDS = 60
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("SHOAL_")}

T = TypeVar("T")


class Response(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: bytes


def request(
    address: str,
    target: str,
    method: str = "GET",
    body: Any = None,
    headers: dict[str, str] | None = None,
) -> Response:
    """Sends one request on a new connection; `body` is sent as JSON, unless it is bytes."""
    with closing(http.client.HTTPConnection(address, timeout=TIMEOUT_SECONDS)) as connection:
        headers = dict(headers or {})
        if body is not None and not isinstance(body, bytes):
            headers["Content-Type"], body = "application/json", json.dumps(body)
        connection.request(method, target, body, headers)
        response = connection.getresponse()
        return Response(response.status, response.headers, response.read())


def eventually(what: str, look: Callable[[], T | None]) -> T:
    """Waits until `look` returns something true."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while time.monotonic() < deadline:
        with suppress(OSError, http.client.HTTPException):
            if seen := look():
                return seen
        time.sleep(0.05)
    raise TimeoutError(what)


def version_of(path: str, version: int) -> int:
    """Objects below /large never change, since a node must break off a download if one does."""
    return 1 if path.startswith("/large/") else version


def content(path: str, version: int) -> bytes:
    """What the origin sends: 9 MiB below /large, 3 MiB below /medium, and otherwise one line.

    Below /scripts, that follows a text which all of them share. Below /images, it is a PNG.
    """
    line = f"{path} version {version_of(path, version)}\n".encode()
    if path.startswith("/images/"):
        return png(random.Random(line).randbytes(3))
    if path.startswith("/scripts/"):
        return random.Random(0).randbytes(20_000).hex().encode() + line
    size = {"large": 9 * MIB, "medium": 3 * MIB}.get(path.split("/")[1], len(line))
    return (line * (size // len(line) + 1))[:size]


def png(rgb: bytes) -> bytes:
    """64 by 48 pixels of one color, not compressed."""

    def chunk(kind: bytes, data: bytes) -> bytes:
        return len(data).to_bytes(4) + kind + data + zlib.crc32(kind + data).to_bytes(4)

    header = chunk(b"IHDR", struct.pack(">IIBBBBB", 64, 48, 8, 2, 0, 0, 0))
    pixels = chunk(b"IDAT", zlib.compress((b"\0" + rgb * 64) * 48, level=0))
    return b"\x89PNG\r\n\x1a\n" + header + pixels + chunk(b"IEND", b"")


class Origin(ScriptedOrigin):
    """Serves `content` with ranges. A response never expires, and its tag is its file name.

    Paths below /broken get 500.
    """

    def __init__(self) -> None:
        super().__init__(self.reply)
        self.version = 1
        self.missing: list[str] = []
        # The paths of conditional requests.
        self.revalidated: set[str] = set()
        self.start()

    def distribution(self, name: str = "demo", host: str = HOST) -> str:
        """A distribution for it, in a form that every release reads."""
        return f"""
[[distribution]]
name = "{name}"
aliases = ["{host}"]
origins = [{{ id = "web", domain_name = "127.0.0.1", http_port = {self.server_port} }}]
[distribution.default_cache_behavior]
target_origin_id = "web"
cache_policy = {{ max_ttl_seconds = 2000000000 }}
"""

    def reply(self, request: Request) -> Reply:
        if request.method in ("DELETE", "POST"):
            return Reply(204)
        if request.target in self.missing:
            return Reply(404)
        if request.target.startswith("/broken/"):
            return Reply(500)
        version = version_of(request.target, self.version)
        body = content(request.target, version)
        etag = f'"{version}"'
        headers = {
            "ETag": etag,
            "Cache-Control": "max-age=2000000000",
            "Accept-Ranges": "bytes",
            "Cache-Tag": request.target.rsplit("/", 1)[1],
        }
        if request.target.startswith("/images/"):
            headers["Content-Type"] = "image/png"
        wanted = re.fullmatch(r"bytes=(\d+)-(\d*)", request.headers.get("Range", ""))
        known = request.headers.get("If-None-Match")
        if known:
            self.revalidated.add(request.target)
        if known == etag:
            return Reply(304, headers | {"ETag": etag})
        if wanted and request.headers.get("If-Range", etag) == etag:
            first, last = int(wanted[1]), min(int(wanted[2] or len(body)), len(body) - 1)
            headers["Content-Range"] = f"bytes {first}-{last}/{len(body)}"
            return Reply(206, headers, body[first : last + 1])
        return Reply(200, headers, body)


class Mesh(ExitStack):
    """A directory with a new CA, an origin, and nodes that are killed at the end."""

    def __init__(self, program: str) -> None:
        super().__init__()
        self.program = str(Path(program).resolve())
        self.directory = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="shoal-")))
        self.origin = Origin()
        self.nodes: list[Node] = []
        self.shoal("ca", "init", "tls", "--mesh=releases")

    def __exit__(self, failure: object, *rest: object) -> bool:
        for node in self.nodes:
            node.kill()
            if failure:
                print(f"--- {node.name}", *node.log().splitlines()[-15:], sep="\n")
        logs = [line for node in self.nodes for line in node.log().splitlines()]
        is_handled = bool(super().__exit__(failure, *rest))
        if panics := [line for line in logs if "panicked at " in line]:
            raise RuntimeError(panics[0])
        return is_handled

    def run(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        """Runs the program to its end."""
        return subprocess.run(
            [self.program, *arguments],
            cwd=self.directory,
            env=ENVIRONMENT,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=TIMEOUT_SECONDS,
            check=False,
        )

    def shoal(self, *arguments: str) -> str:
        """The output of a command that must succeed."""
        ended = self.run(*arguments)
        if ended.returncode != 0:
            raise RuntimeError(f"shoal {' '.join(arguments)}: {ended.stdout}{ended.stderr}")
        return ended.stdout

    def add(
        self, name: str, *flags: str, tiers: str = "edge,regional,shield", region: str = "eu"
    ) -> "Node":
        """A node with a certificate, not started yet."""
        self.shoal("ca", "issue", name, f"--region={region}", f"--tiers={tiers}", "--dir=tls")
        self.nodes.append(Node(self, name, list(flags)))
        return self.nodes[-1]


class Node:
    """A node on a loopback address of its own. Its data directory has its name."""

    def __init__(self, mesh: Mesh, name: str, flags: list[str]) -> None:
        self.mesh, self.name, self.flags = mesh, name, flags
        self.data = mesh.directory / name
        self.environment = ENVIRONMENT
        self.process: subprocess.Popen[bytes] | None = None
        ip = "127." + ".".join(str(random.randint(100, 250)) for _ in range(3))
        with ExitStack() as sockets:
            ports = [sockets.enter_context(socket.create_server((ip, 0))) for _ in range(3)]
            self.peers, self.http, self.admin = (f"{ip}:{port.getsockname()[1]}" for port in ports)

    def arguments(self) -> list[str]:
        return [
            "node",
            f"--name={self.name}",
            f"--data-dir={self.name}",
            "--tls-dir=tls",
            f"--listen={self.peers}",
            f"--http={self.http}",
            f"--admin-listen={self.admin}",
            "--memory-mib=128",
            *self.flags,
        ]

    def start(self, program: str | None = None) -> "Node":
        with open(self.mesh.directory / f"{self.name}.log", "ab") as log:
            self.process = subprocess.Popen(
                [program or self.mesh.program, *self.arguments()],
                cwd=self.mesh.directory,
                env=self.environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        return self

    def is_ready(self) -> bool:
        return request(self.admin, "/readyz").status == 200

    def ready(self) -> "Node":
        eventually(f"{self.name} is ready", self.is_ready)
        return self

    def leased(self) -> "Node":
        """Waits until it may answer from its cache."""

        def has_lease() -> bool:
            nodes = self.api("/v1/status")["nodes"]
            return any(node["name"] == self.name and not node["fenced"] for node in nodes)

        eventually(f"{self.name} has a lease", has_lease)
        return self.ready()

    def sees_all_alive(self) -> bool:
        nodes = self.api("/v1/status")["nodes"]
        return sum(node["alive"] for node in nodes) == len(self.mesh.nodes)

    def voters(self) -> int:
        nodes = self.api("/v1/status")["nodes"]
        return sum(node["alive"] and node["role"] != "follower" for node in nodes)

    def term(self) -> int:
        page = request(self.admin, "/metrics").body.decode()
        return int(re.findall(r"^shoal_raft_term (\d+)", page, re.MULTILINE)[0])

    def counter(self, name: str) -> int:
        """The sum of a metric over its labels."""
        page = request(self.admin, "/metrics").body.decode()
        return sum(map(int, re.findall(rf"^{name}(?:{{.*}})? (\d+)", page, re.MULTILINE)))

    def stop(self) -> None:
        """Sends SIGTERM, and expects exit code 0."""
        if self.process:
            self.process.terminate()
            if code := self.process.wait(TIMEOUT_SECONDS):
                raise RuntimeError(f"{self.name} ended with {code}")

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    def log(self) -> str:
        file = self.mesh.directory / f"{self.name}.log"
        return file.read_text() if file.exists() else ""

    def get(self, path: str, host: str = HOST, **headers: str) -> Response:
        """A viewer's request."""
        return request(self.http, path, headers={"Host": host, **headers})

    def api(self, target: str, method: str = "GET", body: Any = None) -> Any:
        response = request(self.admin, target, method, body)
        if response.status >= 300:
            raise http.client.HTTPException(f"{target}: {response.body.decode()}")
        return json.loads(response.body)

    def shoal(self, *arguments: str) -> str:
        return self.mesh.shoal(*arguments, f"--admin=http://{self.admin}")

    def apply(self, sites: str, *flags: str) -> str:
        (self.mesh.directory / "sites.toml").write_text(sites)
        return self.shoal("apply", "-f", "sites.toml", *flags)
