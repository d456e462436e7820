"""Viewers on the testbed's `three-continents` reach the nearest edge through a delegated zone.

Knot has the parent zone, each region has unbound and BIND as resolvers, and pebble is the CA. While
viewers keep asking, the zone is delegated, the leader's region is lost, and `delegate` is removed.
Its arguments are the program `testbed`, and the state directory of the running mesh.
"""

import json
import re
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import kit
import name_servers
from harness.processes import execute
from name_servers import lookup
from tutorial_kit import run, start

SHOP = "shop.example"
WWW = f"www.{SHOP}"
ZONE = f"cdn.{SHOP}"
SERVERS = name_servers.delegation_names(ZONE)[1:]
COUNTRIES = {"au": "AU", "eu": "DE", "us": "US"}
# Short, so that resolvers ask the mesh many times.
TTL_SECONDS = 2
MEASURED_SECONDS = 30
NEAREST_SHARE_MIN = 0.95
FAILOVER_SECONDS = 30 + TTL_SECONDS
# For which viewers go on after a step, to show what it has left in caches.
AFTERWARDS_SECONDS = 3 * TTL_SECONDS
# The defaults of glibc's resolver.
STUB_OPTIONS = "+timeout=5 +retry=1"
SYSTEMD_STUB = "127.0.0.53"
CA_PORT = 28_004


class Testbed:
    def __init__(self, program, state):
        self.command = [program, "--state", state]
        scene = json.loads(Path(state, "scene.json").read_text())
        self.origin = scene["origins"][0]["address"]
        # Knot and pebble run beside the origin.
        self.outside = ip_of(self.origin)
        nodes = sorted(scene["nodes"], key=lambda it: it["region"])
        self.regions = [Region(scene, *it) for it in enumerate(nodes)]
        self.operator = self.regions[-1].node

    def run(self, *arguments, code=0):
        return execute([*self.command, *arguments], code)

    def shoal(self, *arguments, code=0):
        done = self.run("exec", self.operator, "shoal", *arguments, code=code)
        return done.stdout + done.stderr

    def json(self, *arguments):
        done = self.run("exec", self.operator, "shoal", *arguments, "--json", code=None)
        return json.loads(done.stdout)


class Region:
    """One node, and the host of the viewers and their resolvers."""

    def __init__(self, scene, number, node):
        self.name = node["region"]
        self.node = node["name"]
        self.edge = ip_of(node["mesh"])
        self.at_node = f"ip netns exec {node['admin_namespace']}"
        self.at_viewers = f"ip netns exec {scene['tag']}-{scene['daemon']}-testbed-viewers-{number}"
        self.viewers = f"{self.edge.rsplit('.', 2)[0]}.2.{number + 1}"
        # The viewers' address as nodes see it.
        self.public = f"198.18.{number}.1"
        self.resolvers = {"unbound": self.viewers, "BIND": "127.0.0.1"}


@dataclass
class Visit:
    region: Region
    resolver: str
    began_at: float
    # Empty if the look-up has failed.
    addresses: list[str]
    # None if the request has failed.
    edge: str | None
    printed: str

    def __str__(self):
        return f"{self.began_at:.1f} {self.resolver} in {self.region.name}: {self.printed}"


def ip_of(address):
    return address.partition(":")[0]


def separate_networks(testbed):
    """The testbed has all viewers in one /24, and name servers choose an edge for a whole /24."""
    rules = "".join(f"ip saddr {it.viewers} snat to {it.public}; " for it in testbed.regions)
    chain = f"chain input {{ type nat hook input priority 100; {rules} }}"
    for region in testbed.regions:
        run(f"{region.at_node} nft 'table ip viewers {{ {chain}; }}'")


def start_knot(testbed):
    """It has the root zone too, so that resolvers follow every referral themselves."""
    server = [f"{SHOP}. 3600 NS ns.{SHOP}.", f"ns.{SHOP}. 3600 A {testbed.outside}"]
    root = [f". 3600 NS ns.{SHOP}.", server[1]]
    # An empty answer would stay in caches until the test has ended.
    soa = f"@ 3600 SOA ns.{SHOP}. hostmaster.{SHOP}. 1 7200 900 86400 3600"
    Path("primary").mkdir()
    Path("primary/.zone").write_text("\n".join([soa, root[0], *server, ""]))
    Path(f"primary/{SHOP}.zone").write_text("\n".join([soa, *server, ""]))
    Path("root.hints").write_text("\n".join([*root, ""]))
    acl = name_servers.create_key([SHOP, WWW, ZONE, *SERVERS])
    settings = f"{acl}\ntemplate:\n  - id: default\n    storage: .\n    acl: shoal"
    name_servers.start_knot("primary", testbed.outside, settings, [".", SHOP])


def start_unbound(name, enter, address):
    Path(f"{name}.conf").write_text(f"""
server:
 interface: {address}
 access-control: 0.0.0.0/0 allow
 root-hints: root.hints
 module-config: iterator
 do-ip6: no
 so-reuseport: no
 username: ""
 chroot: ""
 pidfile: ""
 directory: ""
 use-syslog: no
""")
    start(f"{enter} unbound -d -c {name}.conf 2> {name}.log")
    kit.until(name, lambda: resolves(enter, address))


def start_bind(name, enter, address):
    home = Path(name).resolve()
    home.mkdir()
    (home / "named.conf").write_text(f"""
controls {{ }};
options {{
  directory "{home}";
  pid-file none;
  session-keyfile none;
  listen-on {{ {address}; }};
  dnssec-validation no;
  max-cache-size 16m;
}};
zone "." {{ type hint; file "../root.hints"; }};
""")
    start(f"{enter} named -4 -g -n 1 -c {home}/named.conf 2> {name}.log")
    kit.until(name, lambda: resolves(enter, address))


def resolves(enter, resolver):
    return run(f"{enter} kdig @{resolver} +tcp +short {SHOP} SOA 2> /dev/null", check=False)


def start_pebble(address, resolver):
    run(
        "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=ca -out ca.pem -keyout ca.key "
        f"-addext subjectAltName=IP:{address} -addext basicConstraints=CA:FALSE 2> /dev/null"
    )
    settings = {
        "listenAddress": f"{address}:{CA_PORT}",
        "managementListenAddress": f"{address}:{CA_PORT + 1}",
        "certificate": "ca.pem",
        "privateKey": "ca.key",
        "httpPort": 80,
        "tlsPort": 443,
    }
    Path("pebble.json").write_text(json.dumps({"pebble": settings}))
    start(f"pebble -config pebble.json -dnsserver {resolver}:53 > pebble.log 2>&1")
    kit.until("pebble", lambda: kit.is_listening(CA_PORT + 1, address))
    run(f"curl -fsS --cacert ca.pem -o root.pem https://{address}:{CA_PORT + 1}/roots/0")


def write_site(testbed, delegates):
    Path("site.toml").write_text(f"""
[acme]
directory = "https://{testbed.outside}:{CA_PORT}/dir"
ca_file = "ca.pem"

[[dns_provider]]
name = "main"
kind = "rfc2136"
server = "{testbed.outside}"
key_file = "tsig.key"
private_addresses = true
ttl_seconds = {TTL_SECONDS}
{f'delegate = "{ZONE}"' if delegates else ""}

[[site]]
name = "shop"
domains = ["{WWW}", "{SHOP}"]
origin = "{testbed.origin}"
https = true
dns = "main"
""")


def import_countries(testbed):
    rows = [f"{it.edge}/32,{COUNTRIES[it.name]}" for it in testbed.regions]
    rows += [f"{it.public.removesuffix('1')}0/24,{COUNTRIES[it.name]}" for it in testbed.regions]
    Path("countries.csv").write_text("\n".join(rows))
    testbed.shoal("import", "countries", "countries.csv")


def visit(region, resolver):
    """Uses only the first address, although a browser would try the others too."""
    began_at = time.monotonic()
    kdig = f"kdig @{region.resolvers[resolver]} +noall +header +answer {STUB_OPTIONS} {WWW} 2>&1"
    printed = run(f"{region.at_viewers} {kdig}", check=False)
    addresses = re.findall(r"\sIN\s+A\s+(\S+)", printed)
    edge = None
    for address in addresses[:1]:
        curl = f"curl -sS -m 10 --connect-timeout 3 --cacert root.pem --resolve {WWW}:443:{address}"
        flags = "-o /dev/null -w '%{http_code}'"
        status = run(f"{region.at_viewers} {curl} {flags} https://{WWW}/hello 2>&1", check=False)
        edge = address if status == "200" else None
        printed += status
    return Visit(region, resolver, began_at, addresses, edge, " ".join(printed.split()))


def keep_visiting(region, resolver, visits, has_left):
    while not has_left.wait(0.5):
        visits.append(visit(region, resolver))


def watch(visits, seconds, since=None):
    """Lets so much time pass, and returns the visits that have begun since then or `since`."""
    since = since or time.monotonic()
    time.sleep(seconds)
    seen = [it for it in visits if it.began_at >= since]
    assert len({(it.region, it.resolver) for it in seen}) == 2 * len(COUNTRIES), len(seen)
    return seen


def expect_none(what, visits):
    assert not visits, "\n".join([what, *map(str, visits[:20])])


def delegate(testbed, visits):
    began_at = time.monotonic()
    write_site(testbed, delegates=True)
    asked = testbed.shoal("apply", "site.toml", code=2)
    agreed = testbed.shoal(
        "apply", "site.toml", *re.search(r"--replace-records \w+", asked)[0].split()
    )
    print(asked, agreed, sep="\n")
    assert any(WWW in it and "nearest edge" in it for it in agreed.splitlines())
    assert lookup(testbed.outside, WWW, "CNAME") == {f"shop.{ZONE}."}
    edges = {it.edge for it in testbed.regions}
    assert lookup(testbed.outside, SHOP) == edges
    kit.until("each edge is a name server", lambda: server_addresses(testbed) == edges)
    seen = watch(visits, AFTERWARDS_SECONDS, began_at)
    expect_none("not served during the switch:", [it for it in seen if not it.edge])


def server_addresses(testbed):
    return set.union(*(lookup(testbed.outside, it) for it in SERVERS))


def measure(testbed, visits):
    seen = watch(visits, MEASURED_SECONDS)
    expect_none("not served:", [it for it in seen if not it.edge])
    far = [it for it in seen if it.edge != it.region.edge]
    print(f"{len(seen) - len(far)} of {len(seen)} requests have reached their own region")
    if len(far) > (1 - NEAREST_SHARE_MIN) * len(seen):
        expect_none("served by another region:", far)
    problems = [it["id"] for it in testbed.json("top")["troubles"]]
    assert not any(it.startswith(("dns/", "location/")) for it in problems), problems


def renew_certificate(testbed):
    """Now the CA's queries for the name lead into the delegated zone."""

    def issued():
        return Path("pebble.log").read_text().count("Issued certificate")

    before = issued()
    testbed.shoal("renew", "certificate", WWW)
    kit.until("a new certificate", lambda: issued() > before)


def lose_region(testbed, visits):
    """Returns the edges that are left. The node is cut off too, so that its ports time out."""
    leader = testbed.json("status")["leader"]
    lost = next(it for it in testbed.regions if it.node == leader)
    others = [it for it in testbed.regions if it is not lost]
    living = {it.edge for it in others}
    testbed.operator = others[0].node
    lost_at = time.monotonic()
    testbed.run("fault", "isolate", lost.node)
    testbed.run("fault", "kill", lost.node)
    due_at = lost_at + FAILOVER_SECONDS
    seen = watch(visits, due_at + AFTERWARDS_SECONDS - time.monotonic(), due_at)
    last = max((it.began_at for it in visits if not it.edge), default=lost_at)
    print(f"the last request that has failed began {last - lost_at:.1f} s after the loss")
    expect_none("sent to the lost edge:", [it for it in seen if lost.edge in it.addresses])
    expect_none("not served after the loss:", [it for it in seen if not it.edge])
    assert server_addresses(testbed) == lookup(testbed.outside, SHOP) == living
    return living


def undo(testbed, visits, edges):
    began_at = time.monotonic()
    write_site(testbed, delegates=False)
    print(testbed.shoal("apply", "site.toml"))
    kit.until("the delegation ends", lambda: not testbed.json("dns", "status")["delegation"])
    assert lookup(testbed.outside, WWW) == edges
    assert not server_addresses(testbed)
    assert "NXDOMAIN" in run(f"kdig @{testbed.outside} {ZONE} NS")
    kit.until("port 53 is closed", lambda: not any(kit.is_listening(53, it) for it in edges))
    seen = watch(visits, AFTERWARDS_SECONDS, began_at)
    expect_none("not served during the undoing:", [it for it in seen if not it.edge])


def main(program, state):
    testbed = Testbed(program, state)
    separate_networks(testbed)
    start_knot(testbed)
    for region in testbed.regions:
        start_unbound(f"unbound-{region.name}", region.at_viewers, region.resolvers["unbound"])
        start_bind(f"bind-{region.name}", region.at_viewers, region.resolvers["BIND"])
    with_stub = testbed.regions[-1].at_node
    start_unbound("stub", with_stub, SYSTEMD_STUB)
    start_pebble(testbed.outside, testbed.regions[1].viewers)
    import_countries(testbed)
    write_site(testbed, delegates=False)
    print(testbed.shoal("apply", "site.toml"))

    visits = []
    has_left = threading.Event()
    viewers = [(region, resolver) for region in testbed.regions for resolver in region.resolvers]
    with ThreadPoolExecutor(len(viewers)) as pool:
        running = [pool.submit(keep_visiting, *it, visits, has_left) for it in viewers]
        try:
            delegate(testbed, visits)
            assert resolves(with_stub, SYSTEMD_STUB)
            renew_certificate(testbed)
            measure(testbed, visits)
            undo(testbed, visits, lose_region(testbed, visits))
        finally:
            has_left.set()
    for viewer in running:
        viewer.result()
    expect_none("look-ups have failed:", [it for it in visits if not it.addresses])
    assert "INVALID" not in Path("pebble.log").read_text()


if __name__ == "__main__":
    main(*sys.argv[1:])
