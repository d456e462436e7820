"""The tutorial's machines are replaced behind one-to-one NAT: replacement.py PROGRAM DIRECTORY

This script's own network is the internet, with the origin and the viewers. Each site has a router,
which gives each of its machines a public address. Machines of one site do not reach each other's.
"""

import http.client
import itertools
import json
import re
import subprocess
import threading
import time
from collections import Counter
from pathlib import Path

from harness import client, waiting
from harness.origin import Reply, ScriptedOrigin
from harness.processes import spawn
from machines import HOME, SHOAL, add_machine, on, run, run_all

INTERNET = "198.51.100"
TIMEOUT_SECONDS = 90


def until(what, condition):
    waiting.until(what, condition, TIMEOUT_SECONDS, pause_seconds=0.25, prints_time=True)


def shell(machine, script):
    run(*(on(machine) if machine else []), "sh", "-ec", script)


def add_bridge(machine, address):
    shell(machine, f"ip link add br0 type bridge; ip address add {address}/24 dev br0")
    shell(machine, "ip link set br0 up")


def plug(machine, other):
    """Connects the device eth0 of `machine` to the bridge of `other`."""
    shell(other, f"ip link add name {machine} type veth peer name eth0 netns {machine}")
    shell(other, f"ip link set {machine} master br0 up")
    shell(machine, "ip link set eth0 up")


class Machine:
    def __init__(self, number, site):
        self.name = f"node-{number}"
        self.router = f"router-{site}"
        self.private = f"10.0.{site}.{10 + number}"
        self.public = None
        self.process = None
        if not Path("/run/netns", self.router).exists():
            add_machine(self.router)
            plug(self.router, None)
            add_bridge(self.router, f"10.0.{site}.1")
            shell(self.router, "echo 1 >/proc/sys/net/ipv4/ip_forward")
        add_machine(self.name)
        plug(self.name, self.router)
        shell(self.name, f"ip address add {self.private}/24 dev eth0")
        shell(self.name, f"ip route add default via 10.0.{site}.1")
        (HOME / self.name).mkdir()
        self.map_to(number)

    def map_to(self, host):
        """Gives it a public address. The NAT keeps no state, so the old one is gone at once."""
        if self.public:
            shell(self.router, f"nft delete table {self.name}")
            shell(self.router, f"ip address delete {self.public}/32 dev eth0")
        self.public = f"{INTERNET}.{host}"
        hook = "type filter hook {} priority raw".format
        inward = f"iifname eth0 ip daddr {self.public} ip daddr set {self.private}"
        outward = f"oifname eth0 ip saddr {self.private} ip saddr set {self.public}"
        chains = f"chain i {{ {hook('prerouting')}; {inward}; }}; "
        chains += f"chain o {{ {hook('postrouting')}; {outward}; }};"
        run(*on(self.router, "nft", f"table {self.name} {{ {chains} }}"))
        shell(self.router, f"ip address add {self.public}/32 dev eth0")
        shell(self.router, f"ip route replace {INTERNET}.0/24 dev eth0")

    def command(self, *words):
        return on(self.name, "env", "-C", HOME / self.name, SHOAL, *words)

    def shoal(self, *words):
        return run(*self.command(*words))

    def start(self, *flags):
        command = self.command("serve", "--http", "80", "--memory-mib", "64", *flags)
        self.process = spawn(command, self.log_file()).child

    def join(self, member):
        self.start("--join", re.search(r"--join (\S+)", member.shoal("invite"))[1])

    def stop(self):
        self.process.terminate()
        self.process.wait()

    def log_file(self):
        return HOME / f"{self.name}.log"

    def sees(self, machines):
        """Whether it is ready, and sees just these alive at their public addresses."""
        asked = subprocess.run(self.command("status", "--json"), capture_output=True, check=False)
        if asked.returncode != 0:
            return False
        status = json.loads(asked.stdout)
        alive = {it["address"] for it in status["nodes"] if it["alive"] and not it["fenced"]}
        return status["ready"] and alive == {f"{it.public}:7400" for it in machines}


def settle(what, machines):
    until(what, lambda: all(it.sees(machines) for it in machines))


class Viewers:
    """Read and write at every machine that is in the DNS."""

    def __init__(self):
        self.failures = []
        self.orders = []
        self.threads = {}

    def add(self, machine):
        ending = threading.Event()
        thread = threading.Thread(target=self.visit, args=[machine.public, ending], daemon=True)
        self.threads[machine.name] = thread, ending
        thread.start()

    def remove(self, machine):
        thread, ending = self.threads.pop(machine.name)
        ending.set()
        thread.join()

    def visit(self, address, ending):
        for number in itertools.count():
            self.send(address, "GET", f"/page/{number % 50}")
            self.orders.append(order := f"/order/{address}/{time.monotonic_ns()}")
            self.send(address, "POST", order)
            if ending.wait(0.2):
                return

    def send(self, address, method, path):
        body = "order" if method == "POST" else None
        try:
            response = client.request(address, path, method, body, timeout=30)
            result = response.status, response.text
        except (OSError, http.client.HTTPException) as error:
            result = error
        if result != (200, path):
            self.failures.append(f"{method} {path} at {address}: {result!r}")


def replace_all_machines():
    add_bridge(None, f"{INTERNET}.200")
    orders = Counter()

    def reply(request):
        orders.update([request.path] * (request.method == "POST"))
        return Reply(body=request.path.encode(), headers={"Cache-Control": "max-age=600"})

    ScriptedOrigin(reply, 3000, f"{INTERNET}.200").start()
    # The second and third machine share a site.
    one, two, three, four, five, six = map(Machine, range(1, 7), [1, 2, 2, 4, 5, 6])
    one.start("--origin", f"{INTERNET}.200:3000")
    until("the first node names --advertise", lambda: "--advertise" in one.log_file().read_text())
    one.stop()
    one.start("--advertise", f"{one.public}:7400")
    settle("the first node serves", [one])
    viewers = Viewers()
    viewers.add(one)
    running = [one]

    def add(machine):
        machine.join(running[-1])
        running.append(machine)
        settle(f"{machine.name} has joined", running)
        viewers.add(machine)

    def stop(machine):
        viewers.remove(machine)
        running.remove(machine)
        machine.stop()

    def replace(old, new):
        add(new)
        assert "It can go" in new.shoal("retire", old.name)
        stop(old)
        new.shoal("delete", "node", old.name)

    add(two)
    add(three)
    replace(one, four)
    stop(three)
    replace(two, five)
    three.start()
    running.append(three)
    settle("the machine that was off is back", running)
    viewers.add(three)
    replace(three, six)
    assert json.loads(six.shoal("purge", "--all", "--json"))["level"] == "fenced"
    for machine in running:
        viewers.remove(machine)
    assert not viewers.failures, viewers.failures
    assert orders == Counter(viewers.orders), "an order was lost or repeated"
    print(f"{2 * len(viewers.orders)} requests", flush=True)

    four.map_to(104)
    settle("a running node has found its new address", running)
    for machine, host in zip(running, [114, 115, 116], strict=True):
        machine.stop()
        machine.map_to(host)
    four.start()
    five.start("--seed", f"{four.public}:7400")
    six.start("--seed", f"{five.public}:7400")
    settle("all have found their new addresses", running)


if __name__ == "__main__":
    run_all(replace_all_machines)
