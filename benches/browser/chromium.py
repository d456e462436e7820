"""Chromium with an empty profile, driven by WebDriver."""

import base64
import hashlib
import json
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.request import ProxyHandler, Request, build_opener

from harness.bench import run
from harness.ports import free_port, is_listening
from harness.processes import program, running
from rows import HOST

FLAGS = [
    "--headless=new",
    "--no-sandbox",
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--no-proxy-server",
    "--disable-background-networking",
    "--disable-component-update",
    "--window-size=1280,900",
]
# A new browser keeps the CPUs busy for a while.
START_SECONDS_MAX = 4
POLL_SECONDS = 0.25


@dataclass(frozen=True)
class Driver:
    port: int
    # The hash of the servers' public key.
    pin: str

    def visit(self, address: str, has_quic: bool, path: str, script: str) -> Any:
        """Loads `path` from the server at `address`, and returns the result of `script`."""
        flags = [f"--ignore-certificate-errors-spki-list={self.pin}"]
        flags.append(f"--host-resolver-rules=MAP {HOST} {address}, MAP * ~NOTFOUND")
        flags.append("--origin-to-force-quic-on=*" if has_quic else "--disable-quic")
        with self.browser(flags) as session:
            return self.load(session, f"https://{HOST}{path}", script)

    @contextmanager
    def browser(self, flags: list[str]) -> Iterator[str]:
        """Yields the path of its session."""
        options = {"args": [*FLAGS, *flags]}
        wanted = {"goog:chromeOptions": options, "timeouts": {"script": 120_000}}
        session = "/" + self.call("", {"capabilities": {"alwaysMatch": wanted}})["sessionId"]
        try:
            wait_until_idle()
            yield session
        finally:
            self.call(session, {}, "DELETE")

    def load(self, session: str, url: str, script: str, *arguments: object) -> Any:
        self.call(f"{session}/url", {"url": url})
        return self.call(f"{session}/execute/sync", {"script": script, "args": arguments})

    def call(self, path: str, body: object, method: str = "POST") -> Any:
        url = f"http://127.0.0.1:{self.port}/session{path}"
        request = Request(url, json.dumps(body).encode(), method=method)
        with build_opener(ProxyHandler({})).open(request) as response:
            return json.load(response)["value"]


@contextmanager
def start(home: Path) -> Iterator[Driver]:
    key = run([program("openssl"), "pkey", "-pubout", "-in", str(home / "key.pem")])
    digest = hashlib.sha256(base64.b64decode("".join(key.splitlines()[1:-1]))).digest()
    driver = Driver(free_port(), base64.b64encode(digest).decode())
    (home / "driver").mkdir()
    # A real browser does not take the CPUs from the link and the server.
    command = ["nice", program("chromedriver"), f"--port={driver.port}"]
    with running(command, home / "driver") as process:
        process.wait_until(lambda: is_listening(driver.port))
        yield driver


def wait_until_idle() -> None:
    """Until the machine uses less than a fifth of one CPU."""
    for _ in range(round(START_SECONDS_MAX / POLL_SECONDS)):
        before = busy_seconds()
        time.sleep(POLL_SECONDS)
        if busy_seconds() - before < POLL_SECONDS / 5:
            return


def busy_seconds() -> float:
    return sum(map(int, Path("/proc/stat").read_text().split()[1:4])) / 100
