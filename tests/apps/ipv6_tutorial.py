"""docs/start.md on three machines with only IPv6, with its own ports and no further flag.

Each machine is a network namespace. This one has the bridge, the origin and the CA.
"""

import atexit
import json
import os
import re
import subprocess
import sys
from pathlib import Path

import kit

TUTORIAL = (Path(__file__).parents[2] / "docs/start.md").read_text()
OUTSIDE = "2001:db8::7"
VARIABLES = {
    "PATH": f"{Path(sys.argv[2]).parent}:{os.environ['PATH']}:/usr/sbin",
    "SHOAL_ACME_DIRECTORY": f"https://[{OUTSIDE}]:14000/dir",
    "SHOAL_ACME_CA_FILE": str(Path("ca.pem").resolve()),
    "PEBBLE_VA_NOSLEEP": "1",
    "PEBBLE_WFE_NONCEREJECT": "0",
}


def run(line, **options):
    return subprocess.run(
        line,
        shell=True,
        env=VARIABLES,
        text=True,
        stdout=subprocess.PIPE,
        check=options.pop("check", True),
        **options,
    ).stdout


def start(line, **options):
    process = subprocess.Popen(f"exec {line}", shell=True, env=VARIABLES, **options)
    atexit.register(process.kill)
    return process


class Machine:
    def __init__(self, number):
        self.home = Path(f"machine-{number}")
        self.home.mkdir()
        holder = start("unshare --net sh -c 'echo; exec sleep infinity'", stdout=subprocess.PIPE)
        holder.stdout.readline()
        self.enter = f"nsenter --net=/proc/{holder.pid}/ns/net"
        run(f"ip link add port{number} up master switch type veth peer eth0 netns {holder.pid}")
        for words in [
            "link set lo up",
            "link set eth0 up",
            f"address add 2001:db8::{number}/64 dev eth0 nodad",
            f"route add default via {OUTSIDE}",
        ]:
            self.run(f"ip {words}")

    def run(self, line, **options):
        return run(f"{self.enter} {line}", cwd=self.home, **options)

    def serve(self, line):
        start(f"{self.enter} {line}", cwd=self.home)
        kit.until("the site", lambda: "shop.example" in self.run("shoal get sites", check=False))

    def curl(self, line, root="root-14000.pem"):
        line += f" -s --connect-to '::[2001:db8::1]:' --cacert ../{root}"
        kit.until(line, lambda: "HTTP/2 200" in self.run(line, check=False))


def start_ca(port):
    settings = {
        "listenAddress": f"[{OUTSIDE}]:{port}",
        "managementListenAddress": f"127.0.0.1:{port + 1}",
        "certificate": "ca.pem",
        "privateKey": "ca.key",
        "httpPort": 80,
        "tlsPort": 443,
    }
    Path(f"{port}.json").write_text(json.dumps({"pebble": settings}))
    start(f"pebble -config {port}.json -dnsserver 127.0.0.1:8053 > pebble-{port}.log")
    kit.until("pebble", lambda: kit.is_listening(port + 1))
    run(f"curl -fsk -o root-{port}.pem https://127.0.0.1:{port + 1}/roots/0")


def start_outside():
    run("ip link set lo up && ip link add switch address 02:00:00:00:00:07 up type bridge")
    run(f"ip address add {OUTSIDE}/64 dev switch nodad")
    Path("logo.png").write_text("logo")
    start(f"{sys.executable} -m http.server --bind {OUTSIDE} 3000")
    run(
        "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=ca -out ca.pem -keyout ca.key "
        f"-addext subjectAltName=IP:{OUTSIDE} -addext basicConstraints=CA:FALSE 2> /dev/null"
    )
    start("pebble-challtestsrv -defaultIPv4 '' -defaultIPv6 2001:db8::1")
    start_ca(14000)


def follow_tutorial(machines):
    text = re.sub(r"192\.0\.2\.(\d)", r"[2001:db8::\1]", TUTORIAL)
    text = text.replace("198.51.100.7", f"[{OUTSIDE}]")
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
            else:
                printed = machine.run(line)
    nodes = json.loads(machines[2].run("shoal status --json"))["nodes"]
    assert sum(it["alive"] for it in nodes) == 3, nodes


def change_ca(machine):
    def issuer():
        listed = json.loads(machine.run("shoal get certificates shop.example --json"))
        return listed["certificates"][0]["issuer"]

    old = issuer()
    start_ca(15000)
    text = f'[acme]\ndirectory = "https://[{OUTSIDE}]:15000/dir"\nca_file = "ca.pem"'
    Path("acme.toml").write_text(text)
    machine.run("shoal apply ../acme.toml")
    machine.curl("curl -I https://shop.example/logo.png", "root-15000.pem")
    kit.until("the new issuer", lambda: issuer() != old)
    assert Path("pebble-15000.log").read_text().count("Issued certificate") == 1


if sys.argv[1] != "isolated":
    os.execvp("unshare", ["unshare", "-rn", sys.executable, __file__, "isolated", sys.argv[2]])
start_outside()
three = [Machine(number) for number in (1, 2, 3)]
follow_tutorial(three)
change_ca(three[1])
