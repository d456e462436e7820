"""docs/start.md on three machines, with its own ports and no further flag.

Each machine is a network namespace. That of the script has the bridge, the origin and the CA, and
no way out.
"""

import atexit
import json
import os
import re
import subprocess
import sys
from pathlib import Path

import kit

DOCS = Path(__file__).parents[2] / "docs"
# Step 6 needs name servers, and the steps before it do not.
FIRST_STEPS, _rest = (DOCS / "start.md").read_text().split("\n## 6. ")
DNS_STEP = _rest.partition("\n## ")[0]
# An address without the number of its machine.
IPV4 = "192.0.2."
IPV6 = "2001:db8::"
OUTSIDE = 7
VARIABLES = {
    "PATH": f"{Path(sys.argv[2]).parent}:{os.environ['PATH']}:/usr/sbin",
    "SHOAL_ACME_CA_FILE": str(Path("ca.pem").resolve()),
    "PEBBLE_VA_NOSLEEP": "1",
    "PEBBLE_WFE_NONCEREJECT": "0",
}


def isolate():
    """Runs the script again in namespaces of its own, unless it is in them."""
    if sys.argv[-1] != "isolated":
        command = [sys.executable, "-B", "-u", *sys.argv, "isolated"]
        os.execvp("unshare", ["unshare", "--map-root-user", "--net", "--mount", *command])


def run(line, **options):
    options = {"check": True, "stdin": subprocess.DEVNULL} | options
    return subprocess.run(
        line, shell=True, env=VARIABLES, text=True, stdout=subprocess.PIPE, **options
    ).stdout


def start(line, **options):
    process = subprocess.Popen(f"exec {line}", shell=True, env=VARIABLES, **options)
    atexit.register(process.kill)
    return process


def host(family, number):
    """The address as it is written before a port."""
    return f"[{family}{number}]" if family == IPV6 else f"{family}{number}"


def with_prefix(family, number):
    return f"{family}{number}/64 nodad" if family == IPV6 else f"{family}{number}/24"


class Machine:
    def __init__(self, number, *families):
        self.number = number
        self.name = f"node-{number}"
        self.home = Path(f"machine-{number}")
        self.home.mkdir()
        holder = start("unshare --net sh -c 'echo; exec sleep infinity'", stdout=subprocess.PIPE)
        holder.stdout.readline()
        self.enter = f"nsenter --net=/proc/{holder.pid}/ns/net"
        run(f"ip link add port{number} up master switch type veth peer eth0 netns {holder.pid}")
        self.run("ip link set lo up")
        self.run("ip link set eth0 up")
        for family in families:
            self.run(f"ip address add {with_prefix(family, number)} dev eth0")
            self.run(f"ip route add default via {family}{OUTSIDE}")

    def run(self, line, **options):
        return run(f"{self.enter} {line}", cwd=self.home, **options)

    def json(self, line):
        return json.loads(self.run(f"{line} --json"))

    def count_voters(self):
        nodes = self.json("shoal status")["nodes"]
        return sum(it["alive"] and it["role"] != "follower" for it in nodes)

    def serve(self, line):
        self.node = start(f"{self.enter} {line}", cwd=self.home)
        kit.until("the site", lambda: "shop.example" in self.run("shoal get sites", check=False))

    def curl(self, line, root="root-14000.pem"):
        line += f" -s --cacert ../{root}"
        kit.until(line, lambda: "HTTP/2 200" in self.run(line, check=False))


def start_outside(*families):
    """Starts the origin, which like the CA has an address of the first family."""
    run("ip link set lo up && ip link add switch address 02:00:00:00:00:07 up type bridge")
    for family in families:
        run(f"ip address add {with_prefix(family, OUTSIDE)} dev switch")
    address = f"{families[0]}{OUTSIDE}"
    Path("logo.png").write_text("logo")
    start(f"{sys.executable} -m http.server --bind {address} 3000 2> origin.log")
    run(
        "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=ca -out ca.pem -keyout ca.key "
        f"-addext subjectAltName=IP:{address} -addext basicConstraints=CA:FALSE 2> /dev/null"
    )
    VARIABLES["SHOAL_ACME_DIRECTORY"] = f"https://{host(families[0], OUTSIDE)}:14000/dir"


def start_ca(family, name_server, port=14000):
    settings = {
        "listenAddress": f"{host(family, OUTSIDE)}:{port}",
        "managementListenAddress": f"127.0.0.1:{port + 1}",
        "certificate": "ca.pem",
        "privateKey": "ca.key",
        "httpPort": 80,
        "tlsPort": 443,
    }
    Path(f"{port}.json").write_text(json.dumps({"pebble": settings}))
    start(f"pebble -config {port}.json -dnsserver {name_server} > pebble-{port}.log")
    kit.until("pebble", lambda: kit.is_listening(port + 1))
    run(f"curl -fsk -o root-{port}.pem https://127.0.0.1:{port + 1}/roots/0")


def follow(steps, machines, family):
    """Saves the site file of these steps of the tutorial, and runs their commands."""
    text = re.sub(r"192\.0\.2\.(\d)\b", lambda found: host(family, found[1]), steps)
    text = text.replace("198.51.100.7", host(family, OUTSIDE))
    (machines[0].home / "site.toml").write_text(re.search(r"```toml\n(.*?)```", text, re.DOTALL)[1])
    printed = ""
    for number, block in re.findall(r"```sh\n# machine (\d)\n(.*?)```", text, re.DOTALL):
        machine = machines[int(number) - 1]
        for line in re.sub(" +#.*", "", block).splitlines():
            if "TOKEN" in line:
                # The size of the cache depends on the disk.
                command = line.replace("TOKEN", printed.split()[3]).split(" --disk-gib")[0]
                assert printed.startswith(command), printed
                machine.serve(command)
            elif line.startswith("shoal serve"):
                machine.serve(line)
            elif line.startswith("curl"):
                machine.curl(line)
            elif line.startswith("shoal apply"):
                # On a terminal, where the reader agrees to replace records.
                print(machine.run(f"script -qec '{line}' /dev/null", stdin=None, input="y\n"))
            else:
                printed = machine.run(line)
                print(printed)
    kit.until("three voters", lambda: machines[2].count_voters() == 3)
