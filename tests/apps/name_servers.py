"""Knot as the primary and the secondary of two zones, and unbound as everybody's resolver."""

import re
from pathlib import Path

import kit
from tutorial_kit import IPV4, run, start

RESOLVER = f"{IPV4}52"
PRIMARY = f"{IPV4}53"
SECONDARY = f"{IPV4}54"
# The secondary gets no NOTIFY, so it is up to this many seconds behind.
REFRESH_SECONDS = 2


def start_all(zones, domains):
    """`zones` has the lines of each zone file. `tsig.key` gets the least rights for `domains`."""
    for address in RESOLVER, PRIMARY, SECONDARY:
        run(f"ip address add {address}/24 dev switch")
    Path("primary").mkdir()
    Path("secondary").mkdir()
    for zone, records in zones.items():
        lines = [
            f"@ 60 SOA ns1 hostmaster 1 {REFRESH_SECONDS} {REFRESH_SECONDS} 86400 1",
            "@ 3600 NS ns1",
            "@ 3600 NS ns2",
            f"ns1 3600 A {PRIMARY}",
            f"ns2 3600 A {SECONDARY}",
            *records,
        ]
        Path(f"primary/{zone}.zone").write_text("\n".join(lines) + "\n")
    primary = f"""
{create_key(domains)}
  - id: transfer
    address: {SECONDARY}
    action: transfer
template:
  - id: default
    storage: .
    acl: [transfer, shoal]
"""
    secondary = f"""
remote:
  - id: primary
    address: {PRIMARY}
    via: {SECONDARY}
template:
  - id: default
    storage: .
    master: primary
"""
    start_knot("primary", PRIMARY, primary, zones)
    start_knot("secondary", SECONDARY, secondary, zones)
    start_unbound(zones)


def create_key(domains):
    """Writes `tsig.key`, and returns Knot's settings with its ACL, which is called `shoal`."""
    run("umask 077; keymgr -t shoal hmac-sha256 > tsig.key")
    challenges = {f"_acme-challenge.{it.removeprefix('*.')}" for it in domains}
    owners = [f'"{name}."' for name in [*domains, *challenges]]
    return f"""
include: {Path("tsig.key").resolve()}
acl:
  - id: shoal
    key: shoal
    action: update
    update-type: [A, AAAA, CNAME, NS, TXT]
    update-owner: name
    update-owner-match: equal
    update-owner-name: [{", ".join(owners)}]"""


def delegation_names(zone):
    """The names that the mesh writes for `delegate`."""
    return [zone, *(f"ns{number}-{zone}" for number in (1, 2, 3, 4))]


def start_knot(role, address, settings, zones):
    home = Path(role).resolve()
    (home / "knot.conf").write_text(
        f"""
server:
    listen: {address}@53
    rundir: {home}
    udp-workers: 1
    tcp-workers: 1
    background-workers: 1
database:
    storage: {home}
log:
  - target: stderr
    any: info
{settings.replace("storage: .", f"storage: {home}")}
zone:
"""
        + "".join(f"  - domain: {zone}\n" for zone in zones)
    )
    start(f"knotd -c {home}/knot.conf 2> {role}.log")
    kit.until(f"{role} listens", lambda: kit.is_listening(53, address))
    kit.until(role, lambda: all(lookup(address, zone, "SOA", check=False) for zone in zones))


def start_unbound(zones):
    stubs = "".join(
        f"server:\n local-zone: {zone} transparent\n"
        f"stub-zone:\n name: {zone}\n stub-addr: {PRIMARY}\n stub-addr: {SECONDARY}\n"
        for zone in zones
    )
    Path("unbound.conf").write_text(f"""
server:
 interface: {RESOLVER}
 access-control: {IPV4}0/24 allow
 module-config: iterator
 local-zone: . refuse
 username: ""
 chroot: ""
 pidfile: ""
 directory: ""
 use-syslog: no
{stubs}""")
    start("unbound -d -c unbound.conf 2> unbound.log")
    kit.until("unbound", lambda: all(lookup(RESOLVER, it, "SOA", check=False) for it in zones))
    Path("resolv.conf").write_text(f"nameserver {RESOLVER}\n")
    run("mount --bind resolv.conf /etc/resolv.conf")


def lookup(server, name, kind="A", **options):
    """The values of this type in the server's answer."""
    answer = run(f"kdig @{server} +noall +answer +noidn '{name}' {kind} 2> /dev/null", **options)
    return set(re.findall(rf"\sIN\s+{kind}\s+(.*)", answer))


def serial(zone):
    return int(lookup(PRIMARY, zone, "SOA").pop().split()[2])


def update(zone, *commands):
    """Changes records as their owner would by hand."""
    lines = [f"server {PRIMARY}", f"zone {zone}", *commands, "send", ""]
    key = Path("tsig.key").read_text().split()[1]
    run(f"knsupdate -y {key}", stdin=None, input="\n".join(lines))
