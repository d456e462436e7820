"""Origins that nodes cannot connect to: nat.py PROGRAM DIRECTORY

WordPress runs behind a NAT that changes its address, and the README's quick start runs on
loopback while a second machine joins. Each machine is a network namespace.
"""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

from machines import HOME, SHOAL, add_machine, configure, connect, on, run, run_all, start

APPS = Path(__file__).resolve().parents[3] / "tests/apps"
sys.path.insert(0, str(APPS))

import kit  # noqa: E402
import wordpress  # noqa: E402

TESTBED = [Path(sys.argv[1]).resolve(), "--state", Path(sys.argv[2]) / "state", "--json"]
# The testbed has a host for viewers in each region, in the order of their names. Those of `dsl`
# and `fiber` are the routers.
TOPOLOGY = """
name = "home"
regions = { ap = {}, dsl = {}, eu = {}, fiber = {} }
mesh = { memory_mib = 64 }
node = [
    { name = "mid-eu-1", region = "eu", tiers = ["regional", "shield"] },
    { name = "edge-ap-1", region = "ap", tiers = ["edge"] },
]
origin = [{ name = "dsl", region = "dsl" }, { name = "fiber", region = "fiber" }]
link = [
    { between = ["eu", "ap"], delay_ms = 80, loss_percent = 0.1 },
    { between = ["eu", "dsl"], delay_ms = 15, loss_percent = 0.1 },
    { between = ["eu", "fiber"], delay_ms = 5 },
    { between = ["ap", "dsl"], delay_ms = 95 },
    { between = ["ap", "fiber"], delay_ms = 85 },
    { between = ["dsl", "fiber"], delay_ms = 15 },
]
"""
SITE = """
[[site]]
name = "blog"
domains = ["blog.test"]
origin = "tunnel://home"
preset = "wordpress"
"""


def route_through(router):
    """Makes it a NAT with random ports that admits no incoming connection."""
    configure(router, "lan0", "192.168.7.1")
    run(*on(router, "sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward"))
    for rule in [
        "-t nat -A POSTROUTING -s 192.168.7.0/24 -j MASQUERADE --random",
        "-A FORWARD -o lan0 -m conntrack ! --ctstate ESTABLISHED -j DROP",
        "-A INPUT -j DROP",
    ]:
        run(*on(router, "iptables", *rule.split()))


def wordpress_behind_a_nat():
    Path("topology.toml").write_text(TOPOLOGY)
    scene = json.loads(run(*TESTBED, "up", "--topology=topology.toml", "--backend=netns"))
    mid, edge = scene["nodes"]
    dsl = next(Path("/run/netns").glob("*-viewers-1")).name
    fiber = next(Path("/run/netns").glob("*-viewers-3")).name
    add_machine("home")
    connect("home", dsl)
    configure("home", "eth0", "192.168.7.2")
    run("ip", "-n", "home", "route", "add", "default", "via", "192.168.7.1")
    route_through(dsl)

    def shoal(*words):
        admin = [f"--admin=http://{mid['admin']}", "--json"]
        token = {"SHOAL_ADMIN_TOKEN_FILE": str(HOME / "state/admin.token")}
        return json.loads(run(SHOAL, *words, *admin, env=os.environ | token))

    def connected_from():
        connectors = shoal("tunnel", "list")["tunnels"][0]["connectors"]
        return [it["address"].split(":")[0] for it in connectors if len(it["nodes"]) == 2]

    Path("site.toml").write_text(SITE)
    shoal("apply", "site.toml")
    token = shoal("tunnel", "create", "home", "--site", "blog")["token"]
    start("wordpress", on("home", sys.executable, "-B", APPS / "wordpress.py", "serve", "3000"))
    start("connector", on("home", SHOAL, "tunnel", "run", token, "--to", "localhost:3000"))
    before = kit.until("the connector is connected", connected_from)
    url = f"http://blog.test:{edge['http'].split(':')[1]}"
    curl = ["curl", "-s", "--connect-to", f"::{edge['http']}", f"{url}/readme.html"]
    kit.until("WordPress answers", lambda: "WordPress" in run(*curl))

    rules = f"MAP blog.test {edge['http']}, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"
    wordpress.CHROMIUM.append(f"--host-resolver-rules={rules}")
    with wordpress.chromium(url) as browser:
        wordpress.install(browser)
        wordpress.log_in(browser)
        run("ip", "-n", dsl, "link", "set", "lan0", "netns", fiber)
        route_through(fiber)
        kit.until("the address has changed", lambda: connected_from() not in ([], before))
        post = wordpress.publish(browser)
        wordpress.comment(browser, post, "Thanks for reading")
        browser.driver.delete_all_cookies()
        wordpress.read_as_visitor(browser, post)
    run(*TESTBED, "down")


def quick_start_then_invite():
    add_machine("first")
    add_machine("second")
    connect("first", "second")
    configure("first", "eth0", "192.168.8.1")
    configure("second", "lan0", "192.168.8.2")
    run("ip", "-n", "first", "route", "add", "default", "via", "192.168.8.2")
    run("ip", "-n", "second", "route", "add", "default", "via", "192.168.8.1")

    def shoal(machine, *words):
        (HOME / machine).mkdir(exist_ok=True)
        return on(machine, "env", "-C", HOME / machine, f"HOME={HOME / machine}", SHOAL, *words)

    def answers(machine, url):
        curl = on(machine, "curl", "-sf", "-o", os.devnull, url)
        return subprocess.run(curl, check=False).returncode == 0

    def serves(machine, number):
        Path(f"www/{number}").write_text(f"page {number}")
        assert run(*on(machine, "curl", "-sf", f"localhost:8080/{number}")) == f"page {number}"

    Path("www").mkdir()
    start("origin", on("first", "python3", "-m", "http.server", "-dwww", "-b127.0.0.1", "3000"))
    kit.until("the origin answers", lambda: answers("first", "localhost:3000"))
    log = start("first", shoal("first", "serve", "--origin", "localhost:3000"))
    kit.until("the first node serves", lambda: "curl -I" in log.read_text())
    serves("first", 0)
    command = re.search(r"shoal (serve --join \S+)", run(*shoal("first", "invite")))[1]
    start("second", shoal("second", *command.split()))
    kit.until("the second node serves", lambda: answers("second", "localhost:8080/0"))
    # Each node is the shield of some pages.
    for number in range(1, 21):
        serves("first" if number % 2 else "second", number)


if __name__ == "__main__":
    run_all(quick_start_then_invite, wordpress_behind_a_nat)
