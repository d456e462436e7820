"""Containers as local processes, each with its own files and a new loopback address."""

import itertools
import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
import urllib.request
from pathlib import Path

from harness.origin import Reply, ScriptedOrigin
from harness.processes import execute
from harness.waiting import until

TIMEOUT_SECONDS = 180
PROGRAM = Path(sys.argv[1]).resolve()
HOME = Path(tempfile.mkdtemp(dir=sys.argv[2]))
REPOSITORY = Path(__file__).resolve().parents[3]
SITES = '[[distribution]]\nname = "shop"\norigin = "http://127.0.0.1:3000"\n'
ADDRESSES = (f"127.1.{n // 250}.{n % 250 + 1}" for n in itertools.count())
ADDRESSES_LOCK = threading.Lock()


class Container:
    """Runs `command`, in which 0.0.0.0 stands for its address, with `mounts` by their paths."""

    def __init__(self, name):
        self.name = name
        with ADDRESSES_LOCK:
            self.address = next(ADDRESSES)
        self.log = HOME / f"{name}.{self.address}.log"
        self.process = None

    def start(self, command, env, mounts, writable):
        sandbox = ["bwrap", "--ro-bind", "/usr", "/usr", "--dev", "/dev"]
        for path in filter(os.path.exists, ["/bin", "/lib", "/lib64", "/proc"]):
            sandbox += ["--ro-bind", path, path]
        sandbox += ["--ro-bind", PROGRAM, "/opt/shoal", "--ro-bind", HOME / "etc", "/etc"]
        for path, source in mounts.items():
            sandbox += ["--bind" if path in writable else "--ro-bind", source, path]
        sandbox += ["--remount-ro", "/", "--clearenv", "--setenv", "PATH", "/opt"]
        for name, value in env.items():
            sandbox += ["--setenv", name, value.replace("0.0.0.0", self.address)]
        command = [word.replace("0.0.0.0", self.address) for word in command]
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                sandbox + command, stdout=log, stderr=log, start_new_session=True
            )

    def kill(self):
        if self.process and self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()

    def get(self, port, path, token=None):
        headers = {"Authorization": f"Bearer {token}"} if token else {}
        request = urllib.request.Request(f"http://{self.address}:{port}{path}", headers=headers)
        with urllib.request.urlopen(request, timeout=10) as response:
            return response.read()

    def has_logged(self, text):
        return text in self.log.read_text()


def set_up():
    """Expects a network namespace of its own, in which all ports are free."""
    run("ip", "link", "set", "lo", "up")
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        del os.environ[name]
    (HOME / "etc").mkdir()
    (HOME / "etc/nsswitch.conf").write_text("hosts: files\n")
    (HOME / "etc/host.conf").write_text("multi on\n")
    (HOME / "shoal").symlink_to(PROGRAM)
    ScriptedOrigin(lambda _: Reply(body=b"from the origin"), 3000).start()


def publish(records):
    """Replaces the DNS of all containers by these pairs of address and name."""
    draft = HOME / "etc/hosts.new"
    draft.write_text("".join(f"{address} {name}\n" for address, name in records))
    draft.rename(HOME / "etc/hosts")


def run(*command, stdin=None):
    return execute(command, input=stdin).stdout


def shoal(*arguments, stdin=None):
    return run(HOME / "shoal", *arguments, stdin=stdin)


def wait(what, condition):
    """Returns the first true result of `condition`."""
    errors = (OSError, KeyError, AssertionError)
    return until(
        what, condition, TIMEOUT_SECONDS, ignoring=errors, pause_seconds=0.25, prints_time=True
    )


def is_one_mesh(containers, token=None):
    """Whether each is ready, and sees exactly these nodes alive at their present addresses."""
    expected = {(one.name, f"{one.address}:7400") for one in containers}
    for one in containers:
        status = json.loads(one.get(7480, "/v1/status", token and token(one)))
        alive = {(node["name"], node["address"]) for node in status["nodes"] if node["alive"]}
        voters = [node for node in status["nodes"] if node["role"] != "follower"]
        assert status["ready"] and status["leader"] and alive == expected, status
        assert len(voters) == 3, status
    return True


def check_no_panic():
    for log in HOME.glob("*.log"):
        panics = [line for line in log.read_text().splitlines() if "panicked at " in line]
        assert not panics, f"{log.name}: {panics[0]}"


def print_logs():
    for log in sorted(HOME.glob("*.log")):
        print(f"--- {log.name}", *log.read_text().splitlines()[-15:], sep="\n")
