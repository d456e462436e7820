"""Machines as network namespaces, for a script with the arguments PROGRAM DIRECTORY."""

import os
import sys
from pathlib import Path

from harness.processes import execute, spawn

PROGRAM = Path(sys.argv[1]).resolve()
HOME = Path(sys.argv[2])
SHOAL = HOME / "shoal"


def run(*command, **options):
    return execute(command, **options).stdout


def on(machine, *command):
    return ["ip", "netns", "exec", machine, *command]


def start(name, command):
    """The process ends with this PID namespace. Returns its log."""
    return spawn(command, HOME / f"{name}.log").log


def add_machine(name):
    run("ip", "netns", "add", name)
    run("ip", "-n", name, "link", "set", "lo", "up")


def configure(machine, device, address):
    run("ip", "-n", machine, "address", "add", f"{address}/24", "dev", device)
    run("ip", "-n", machine, "link", "set", device, "up")


def connect(machine, other):
    """Gives `machine` the device eth0, whose other end is the device lan0 of `other`."""
    peer = ["peer", "name", "lan0", "netns", other]
    run("ip", "-n", machine, "link", "add", "name", "eth0", "type", "veth", *peer)


def run_all(*scenarios):
    os.chdir(HOME)
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        del os.environ[name]
    os.environ |= {"HOME": str(HOME), "TMPDIR": str(HOME)}
    run("ip", "link", "set", "lo", "up")
    # The names of the namespaces are not seen outside.
    run("mount", "--mkdir", "-t", "tmpfs", "tmpfs", "/run/netns")
    SHOAL.symlink_to(PROGRAM)
    try:
        for scenario in scenarios:
            scenario()
    except BaseException:
        for log in [*HOME.glob("*.log"), *HOME.glob("state/logs/*")]:
            print(f"{log.name}:", *log.read_text().splitlines()[-20:], sep="\n")
        raise
