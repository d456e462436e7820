"""The origin: nginx with the site's files."""

import gzip
import random
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import http1
import websocket
from harness.bench import configure, run
from harness.ports import free_port, is_listening
from harness.processes import program, running
from rows import ETAG, HOST, KIB, MIX_KIB, image

# How long the origin takes for a path below /slow/.
DELAY_SECONDS = 0.5
CART = '{"items": 1}'
ESI_FRAGMENTS = 5
ESI_PAGE_BYTES = 20 * KIB


@dataclass(frozen=True)
class Origin:
    port: int
    # Has the files of all servers.
    home: Path
    # Of a second server, to which it redirects.
    bucket_port: int

    @contextmanager
    def expecting(self, name: str, least: float, most: float) -> Iterator[None]:
        """Ends the bench unless the server `name` sends so many requests meanwhile."""
        before = self.requests()
        yield
        if not least <= (found := self.requests_since(before)) <= most:
            expected = f"{least:.0f} to {most:.0f}"
            raise SystemExit(f"{name}: {found} requests reached the origin, expected {expected}")

    def body_bytes(self, path: str) -> int:
        """Of its response to a browser. It reads the file, since a request would be counted."""
        if path == "/cart":
            return len(CART)
        if path.startswith("/orders/"):
            return 16 * KIB
        files = {"/account": "page.html", "/app.js": "app.js.gz"}
        name = files.get(path) or f"{path.split('/')[-2]}.webp"
        return (self.home / "files" / name).stat().st_size

    def requests(self) -> int:
        return int(http1.request(self.port, "/status").body.splitlines()[2].split()[2])

    def requests_since(self, before: int) -> int:
        # nginx counts the request for its status too.
        return self.requests() - before - 1


@contextmanager
def start() -> Iterator[Origin]:
    """It also makes the directory and the certificate of the caches."""
    with (
        tempfile.TemporaryDirectory(prefix="shoal-bench-") as directory,
        serving(Delay) as delay,
        serving(websocket.Echo) as echo,
    ):
        home = Path(directory)
        write_files(home / "files")
        write_certificate(home)
        origin = Origin(free_port(), home, free_port())
        values = {"origin": origin.port, "delay": delay, "etag": ETAG, "cart": CART}
        values |= {"bucket": origin.bucket_port, "echo": echo}
        config = configure("origin.conf", home, **values)
        with running([program("nginx"), "-e", "stderr", "-c", config], home) as process:
            process.wait_until(lambda: is_listening(origin.port))
            yield origin


def write_files(files: Path) -> None:
    files.mkdir()
    rng = random.Random(0)
    for kib in [*sorted(set(MIX_KIB)), 1024, 10 * 1024, 512, 2 * 1024]:
        (files / f"{kib}.webp").write_bytes(rng.randbytes(kib * KIB))
    words = [rng.randbytes(3).hex() for _ in range(400)]
    text = " ".join(rng.choices(words, k=4 * KIB)).encode()
    (files / "page.html").write_bytes(text[: 4 * KIB])
    (files / "app.js").write_bytes(text[: 20 * KIB])
    (files / "app.js.gz").write_bytes(gzip.compress(text[: 20 * KIB]))
    # Half of the ESI page is its own text, and half are fragments.
    part = "<p>".ljust(ESI_PAGE_BYTES // ESI_FRAGMENTS // 2, "x")
    includes = (f'{part}<esi:include src="/esi/part/{at}"/>' for at in range(ESI_FRAGMENTS))
    (files / "template.html").write_text("".join(includes))
    (files / "part.html").write_text(part)


def write_certificate(home: Path) -> None:
    key = home / "key.pem"
    chain = home / "chain.pem"
    request = ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    names = ["-subj", f"/CN={HOST}", "-addext", f"subjectAltName=DNS:{HOST},DNS:localhost"]
    run([program("openssl"), *request, *names, "-keyout", str(key), "-out", str(chain)])
    (home / "site.pem").touch(0o600)
    (home / "site.pem").write_text(key.read_text() + chain.read_text())


class Delay(BaseHTTPRequestHandler):
    """nginx cannot sleep without a module, so it asks this server first."""

    def do_GET(self) -> None:
        time.sleep(DELAY_SECONDS)
        self.send_response_only(200)
        self.send_header("X-Accel-Redirect", image(256))
        self.end_headers()


@contextmanager
def serving(handler: type[BaseHTTPRequestHandler]) -> Iterator[int]:
    """Yields the port."""
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()
