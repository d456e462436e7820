"""What the scenarios share: a node in a terminal, a CA, and checks of the service."""

import json
import os
import signal
import subprocess
from dataclasses import dataclass
from pathlib import Path

from harness.origin import Reply, ScriptedOrigin
from machine import HOME, SCRATCH, TIMEOUT, until

DATA = "/var/lib/shoal"
UNIT = "/etc/systemd/system/shoal.service"
FLAGS = "/etc/default/shoal"
COPY = "/usr/local/bin/shoal"
PROJECT = f"{HOME}/project"
LOCAL = "http://localhost:8080"
ACME_PORT = 14000


@dataclass
class Response:
    """The status is 0 if there was no response."""

    status: int
    cache_status: str
    body: str


class Terminal:
    """A command of alice that keeps running."""

    def __init__(self, machine, line, directory=PROJECT):
        self.log = machine.directory / f"terminal-{os.urandom(4).hex()}.log"
        command = machine.command(f"cd {directory}; exec {line}", "alice")
        with open(self.log, "w") as log:
            self.process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def output(self):
        return self.log.read_text()

    def has_ended(self):
        return self.process.poll() is not None

    def starts(self, text="Its state is in /"):
        """Whether it prints `text`, rather than ending."""
        until(f"{text!r} is printed", lambda: self.has_ended() or text in self.output())
        return not self.has_ended()

    def stop(self):
        """Presses Ctrl-C. The command is the child of nsenter."""
        pid = self.process.pid
        os.kill(int(Path(f"/proc/{pid}/task/{pid}/children").read_text()), signal.SIGINT)
        self.process.wait(TIMEOUT)


def serve(machine, flags="", directory=PROJECT, variables=""):
    """Starts a node in a terminal, and waits until it serves."""
    terminal = Terminal(machine, f"env {variables} shoal serve {flags}", directory)
    assert terminal.starts(), terminal.output()
    return terminal


def build_site(machine, text, directory=PROJECT):
    """Makes `dist` anew, as a site generator does."""
    machine.user(f"mkdir -p {directory}; cd {directory}; rm -rf dist; mkdir dist")
    machine.user(f"echo {text} > {directory}/dist/index.html")


def install(machine, flags="", directory=PROJECT, check=True):
    ended = machine.user(f"cd {directory}; shoal service install {flags}", check)
    print(f"$ shoal service install\n{ended.output}")
    return ended


def start_origin():
    def reply(request):
        headers = {"Cache-Control": "max-age=3600", "ETag": '"1"'}
        if request.headers.get("If-None-Match") == '"1"':
            return Reply(304, headers)
        return Reply(headers=headers, body=request.path.encode())

    return ScriptedOrigin(reply, 3000).start()


class Pebble:
    """An ACME CA that takes every challenge for valid. Its files are for the machine's /media."""

    def __init__(self):
        directory = Path(os.environ[SCRATCH])
        self.log = directory / "pebble.log"
        self.files = {name: directory / name for name in ("acme.pem", "root.pem")}
        settings = {
            "listenAddress": f"127.0.0.1:{ACME_PORT}",
            "managementListenAddress": f"127.0.0.1:{ACME_PORT + 1}",
            "certificate": "acme.pem",
            "privateKey": "acme.key",
        }
        (directory / "pebble.json").write_text(json.dumps({"pebble": settings}))
        self.shell(
            "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=ca -out acme.pem -keyout acme.key "
            "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE"
        ).check_returncode()
        variables = ["VA_NOSLEEP=1", "VA_ALWAYS_VALID=1", "WFE_NONCEREJECT=0"]
        command = ["env", *(f"PEBBLE_{it}" for it in variables), "pebble", "-config", "pebble.json"]
        with open(self.log, "w") as log:
            self.process = subprocess.Popen(command, cwd=directory, stdout=log, stderr=log)
        fetch_root = f"curl -fsk -o root.pem https://127.0.0.1:{ACME_PORT + 1}/roots/0"
        until("pebble listens", lambda: self.shell(fetch_root).returncode == 0)
        for path in self.files.values():
            path.chmod(0o644)
        self.flags = f"--acme-directory https://127.0.0.1:{ACME_PORT}/dir"
        self.flags += " --acme-ca-file /media/acme.pem"

    def shell(self, line):
        return subprocess.run(line, shell=True, cwd=self.log.parent, capture_output=True)

    def stop(self):
        self.process.kill()
        self.process.wait()


def get(machine, url):
    """Verifies the certificate of an https URL against the root of `Pebble`."""
    trust = "--cacert /media/root.pem" if url.startswith("https") else ""
    summary = "'\\n%{http_code}\\n%header{cache-status}'"
    printed = machine.user(f"curl -s -m 10 {trust} -w {summary} {url}", check=False).stdout
    body, status, cache_status = printed.rsplit("\n", 2)
    return Response(int(status), cache_status, body.strip())


def wait_for_body(machine, url, body):
    try:
        until(f"{url} is {body!r}", lambda: get(machine, url).body == body)
    except AssertionError as error:
        error.add_note(str(get(machine, url)))
        raise


def fill_cache(machine, url):
    """Waits for the disk first, since later requests are hits in memory and write nothing."""

    def is_open():
        disk = disk_cache(machine)
        return not disk["loading"] and "problem" not in disk

    def is_on_disk():
        get(machine, url)
        return disk_cache(machine)["entries"] > 0

    try:
        until("the disk cache is open", is_open)
        until(f"{url} is in the disk cache", is_on_disk)
    except AssertionError as error:
        error.add_note(f"{get(machine, url)}\n{disk_cache(machine)}")
        raise


def wait_for_disk_cache(machine):
    def is_loaded():
        status = machine.user("curl -fs http://127.0.0.1:7480/readyz", check=False)
        return status.returncode == 0 and not disk_cache(machine)["loading"]

    until("the node is ready, and has read its disk cache", is_loaded)


def assert_hit_after_start(machine, url, origin):
    """The first request to a new process is a hit, for which the origin is not asked."""
    wait_for_disk_cache(machine)
    requests = len(origin.requests)
    response = get(machine, url)
    assert response.status == 200 and "; hit" in response.cache_status, response
    assert len(origin.requests) == requests, origin.requests[requests:]


def disk_cache(machine):
    [node] = json.loads(machine.user("shoal cache stat --json").stdout)["nodes"]
    return node["disks"][0]


def identity(machine, data=DATA):
    """What differs after a node has joined again, or has formed another mesh."""
    return machine.root(f"cd {data}; cat instance tls/ca.pem").stdout


def unit_property(machine, name, unit="shoal"):
    return machine.root(f"systemctl show --value --property={name} {unit}").stdout.strip()


def assert_runs(machine, program, content="shoal", unit="shoal"):
    """The service is enabled, and runs `program` without root. `content` is a file of /media."""
    until(f"{unit} is active", lambda: unit_property(machine, "ActiveState", unit) == "active")
    assert unit_property(machine, "UnitFileState", unit) == "enabled"
    process = f"/proc/{unit_property(machine, 'MainPID', unit)}"
    until(f"{unit} runs {program}", lambda: os.readlink(machine.path(f"{process}/exe")) == program)
    if content:
        machine.root(f"cmp {process}/exe /media/{content}")
    user = machine.root(f"ps -o user:32= -p {Path(process).name}").stdout.strip()
    assert user not in ("root", "alice"), user


def assert_no_service(machine, unit="shoal"):
    assert unit_property(machine, "LoadState", unit) == "not-found"
    assert unit_property(machine, "MainPID", unit) == "0"
    left = machine.root(f"find /etc/systemd -name '{unit}.service*'").stdout
    assert not left, left


def assert_owned_by(machine, user, directory):
    others = machine.root(f"find {directory} ! -user {user} -ls").stdout
    assert not others, others


def permissions(machine, *paths):
    """The owner, mode and ACL of each path."""
    files = [machine.path(path) for path in paths]
    return [
        (it.stat().st_uid, it.stat().st_gid, it.stat().st_mode, os.listxattr(it)) for it in files
    ]


def can_read(machine, user, path):
    return machine.root(f"runuser -u {user} -- cat {path}", check=False).returncode == 0


def assert_other_account_gets_nothing(machine, data):
    """It reads the metrics and the probes, and nothing else of the node."""
    curl = "runuser -u nobody -- curl -s -o /dev/null -w '%{http_code}' 127.0.0.1:7480"
    for path, status in {"/v1/distributions": "401", "/metrics": "200", "/readyz": "200"}.items():
        assert machine.root(curl + path).stdout == status, path
    assert machine.root(f"runuser -u nobody -- ls {data}/raft", check=False).returncode != 0


def service_can_see(machine, path, unit="shoal"):
    """Whether the path exists in the service's mount namespace."""
    pid = unit_property(machine, "MainPID", unit)
    return machine.root(f"nsenter -t {pid} -m test -e {path}", check=False).returncode == 0


def assert_hidden(machine, secret):
    """No unit, argument, variable or log line has the secret, and other users cannot read it."""
    places = {
        "units": "grep -rh '' /etc/systemd/system; systemctl show 'shoal*'",
        "processes": "ps axeww",
        "the journal": "journalctl --no-pager --all",
        "readable files": "runuser -u nobody -- grep -rhsI '' /etc /var/lib/shoal",
    }
    for place, line in places.items():
        assert secret not in machine.root(line, check=False).stdout, f"the secret is in {place}"


def dpkg(machine, arguments):
    """Standard input is empty, so a question fails."""
    ended = machine.user(f"sudo dpkg {arguments}")
    print(f"$ dpkg {arguments}\n{ended.output}")
