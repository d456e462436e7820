"""Finds, configures, starts and stops the programs of the bench."""

import os
import resource
import shutil
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from string import Template

CONFIGS = Path(__file__).parent / "configs"
# Long enough for a server under valgrind on a busy machine.
TIMEOUT_SECONDS = 300
STOP_SECONDS = 20
OPEN_FILES = 16_384
# Debian's packages, where they are not named after the program.
PACKAGES = {
    "chromedriver": "chromium-driver",
    "gtlsclient": "ngtcp2-client",
    "h2load": "nghttp2-client",
    "varnishd": "varnish",
    "vgdb": "valgrind",
}

used_ports: set[int] = set()


@dataclass(frozen=True)
class Process:
    child: subprocess.Popen[bytes]
    log: Path

    def wait_until(self, is_ready: Callable[[], bool]) -> None:
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while not is_ready():
            if self.child.poll() is not None or time.monotonic() > deadline:
                raise SystemExit(f"{self.child.args!r} does not start:\n{self.log.read_text()}")
            time.sleep(0.05)


def supervise(main: Callable[[], None]) -> None:
    """Runs a bench, so that Ctrl-C and SIGTERM also stop the servers that it has started."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    # Children inherit the limit. A server under valgrind cannot raise its own.
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(OPEN_FILES, hard), hard))
    try:
        main()
    except KeyboardInterrupt:
        raise SystemExit(130) from None


@contextmanager
def running(command: list[str], home: Path) -> Iterator[Process]:
    """Ends it with SIGTERM: only then does a build for PGO write its profile."""
    with (home / "log").open("w") as log:
        child = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    try:
        yield Process(child, home / "log")
    finally:
        stop(child)


def stop(child: subprocess.Popen[bytes]) -> None:
    """Repeats SIGTERM, since nginx misses one that arrives just before it waits for events."""
    for _ in range(TIMEOUT_SECONDS // STOP_SECONDS):
        child.terminate()
        with suppress(subprocess.TimeoutExpired):
            child.wait(STOP_SECONDS)
            return
    child.kill()
    child.wait()


def run(command: list[str]) -> str:
    """Returns all that it prints."""
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if done.returncode:
        raise SystemExit(f"{command[0]} has failed:\n{done.stdout[-4000:]}")
    return done.stdout


def program(name: str) -> str:
    found = shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin")
    if not found:
        raise SystemExit(f"{name} is missing: apt install {PACKAGES.get(name, name)}")
    return found


def configure(file: str, home: Path, **values: object) -> str:
    """Writes one of configs/ with its `${names}` replaced. nginx's own variables stay."""
    text = Template((CONFIGS / file).read_text()).safe_substitute(values, home=home)
    (home / file).write_text(text)
    return str(home / file)


def accepts(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def free_port() -> int:
    while True:
        with socket.create_server(("127.0.0.1", 0)) as probe:
            port = int(probe.getsockname()[1])
        if port not in used_ports:
            used_ports.add(port)
            return port
