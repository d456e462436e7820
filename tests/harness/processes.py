"""Finds, runs, starts and stops programs."""

import os
import shutil
import subprocess
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeVar

from .waiting import eventually

# Long enough for a server under valgrind on a busy machine.
SERVER_TIMEOUT_SECONDS = 300
STOP_SECONDS = 20
# Debian's packages, where they are not named after the program.
PACKAGES = {
    "chromedriver": "chromium-driver",
    "gtlsclient": "ngtcp2-client",
    "h2load": "nghttp2-client",
    "mariadbd": "mariadb-server",
    "varnishd": "varnish",
    "vgdb": "valgrind",
}

Command = Sequence[str | Path]
Completed = subprocess.CompletedProcess[str]
T = TypeVar("T")


@dataclass(frozen=True)
class Process:
    """A program in the background, with the file that has its output."""

    child: subprocess.Popen[bytes]
    log: Path

    def wait_until(
        self,
        condition: Callable[[], T | None],
        what: str = "the server is ready",
        timeout: float = SERVER_TIMEOUT_SECONDS,
    ) -> T:
        """Fails at once if the process ends first."""

        def poll() -> T | None:
            assert self.child.poll() is None, f"exit code {self.child.returncode} before {what}"
            return condition()

        try:
            return eventually(what, poll, timeout)
        except AssertionError as error:
            error.add_note(f"{self.child.args!r}:\n{self.log.read_text(errors='replace')[-4000:]}")
            raise

    def stop(self) -> None:
        """Repeats SIGTERM, since nginx misses one that arrives just before it waits for events."""
        for _ in range(SERVER_TIMEOUT_SECONDS // STOP_SECONDS):
            self.child.terminate()
            with suppress(subprocess.TimeoutExpired):
                self.child.wait(STOP_SECONDS)
                return
        self.kill()

    def kill(self) -> None:
        self.child.kill()
        self.child.wait()


@contextmanager
def running(command: Command, home: Path) -> Iterator[Process]:
    """Runs a server whose log is in `home`, and ends it with SIGTERM."""
    process = spawn(command, home / "log")
    try:
        yield process
    finally:
        process.stop()


def spawn(command: Command, log: Path, **options: Any) -> Process:
    """Starts a program whose output is appended to `log`. `options` are those of `Popen`."""
    with log.open("ab") as file:
        child = subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=file, stderr=file, **options
        )
    return Process(child, log)


def execute(command: Command, code: int | None = 0, **options: Any) -> Completed:
    """Runs a program to its end, and requires this exit code unless it is `None`.

    `options` are those of `subprocess.run`.
    """
    if options.get("input") is None:
        options["stdin"] = subprocess.DEVNULL
    done = subprocess.run(command, capture_output=True, text=True, **options)
    assert code in (None, done.returncode), describe(done)
    return done


def describe(done: Completed) -> str:
    """The command, its exit code and the end of its output."""
    words = " ".join(map(str, done.args))
    return f"{words}: exit code {done.returncode}\n{done.stdout[-4000:]}{done.stderr[-4000:]}"


def program(name: str) -> str:
    """Debian has servers in /usr/sbin, which only root has in PATH."""
    found = shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin")
    if not found:
        raise SystemExit(f"{name} is missing: apt install {PACKAGES.get(name, name)}")
    return found
