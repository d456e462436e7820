"""docs/start.md up to step 6, with Knot as the DNS provider: dns_tutorial.py SCENARIO PROGRAM

Viewers ask unbound. The CA asks the secondary name server, which is the last to get a change.
`DNS_TTL=default` leaves the TTL of the records at 60 s.
"""

import itertools
import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

import kit
import name_servers
import tutorial_kit
from name_servers import PRIMARY, RESOLVER, SECONDARY, delegation_names, lookup, serial
from tutorial_kit import IPV4, IPV6, OUTSIDE, Machine, run

SHOP = "shop.example"
# These keep plain addresses.
NAMES = [SHOP, f"*.{SHOP}"]
WWW = f"www.{SHOP}"
ZONE = f"cdn.{SHOP}"
BLOG = "blog.example"
BLOG_NAMES = [BLOG, f"*.{BLOG}", f"www.{BLOG}"]
OLD_ADDRESS = f"{IPV4}99"
OLD_CDN = "old-cdn.example."
ZONES = {
    SHOP: [f"@ 5 A {IPV4}1", "@ 5 MX 10 mail", f"mail 5 A {IPV4}25"],
    BLOG: [f"@ 7 A {OLD_ADDRESS}", f"www 7 CNAME {OLD_CDN}"],
}
BLOG_SITE = f"""
[[site]]
name = "blog"
domains = {BLOG_NAMES}
origin = "{IPV4}{OUTSIDE}:3000"
https = true
"""
HAS_DEFAULT_TTL = os.environ.get("DNS_TTL") == "default"
TTL_SECONDS = 60 if HAS_DEFAULT_TTL else 5
# From the death of a machine until the provider has its removal.
REMOVAL_SECONDS_MAX = 30
# Longer than an address takes to enter or to leave, so a change that is due shows in this time.
QUIET_SECONDS = 20
VIEWERS = (f"viewer-{number}.{SHOP}" for number in itertools.count())
# An address returns after 30 s of health, and a certificate may take a second attempt.
kit.TIMEOUT = 120


def follow_tutorial(*families, delegates=True):
    tutorial_kit.start_outside(*families)
    name_servers.start_all(ZONES, [*NAMES, WWW, *BLOG_NAMES, *delegation_names(ZONE)])
    tutorial_kit.start_ca(IPV4, f"{SECONDARY}:53")
    machines = [Machine(number, *families) for number in (1, 2, 3)]
    tutorial_kit.follow(tutorial_kit.FIRST_STEPS, machines, IPV4)
    shutil.copy("tsig.key", machines[0].home)
    (machines[0].home / "cities.csv").write_text("0.0.0.0/0,DE\n::/0,DE\n")
    step = with_knot(tutorial_kit.DNS_STEP, delegates).replace("cities.mmdb", "cities.csv")
    tutorial_kit.follow(step, machines, IPV4)
    wait_for_records(machines)
    if delegates:
        assert lookup(SECONDARY, WWW, "CNAME") == {f"site.{ZONE}."}
    return machines


def with_knot(step, delegates):
    """Replaces the tutorial's provider with the one that the guide has for RFC 2136."""
    table = r"\[\[dns_provider\]\]\n(?:\w.*\n)+"
    guide = (tutorial_kit.DOCS / "guides/dns.md").read_text()
    provider = next(it for it in re.findall(table, guide) if '"rfc2136"' in it)
    if not HAS_DEFAULT_TTL:
        provider += f"ttl_seconds = {TTL_SECONDS}\n"
    if delegates:
        provider += re.search(r"^delegate = .*\n", step, re.MULTILINE)[0]
    return re.sub(table, provider, step)


def addresses(machines, family=IPV4):
    return {f"{family}{it.number}" for it in machines}


def wait_for_records(machines, family=IPV4, names=NAMES):
    wanted = addresses(machines, family)
    kind = "AAAA" if family == IPV6 else "A"
    queries = list(itertools.product([PRIMARY, SECONDARY], names))
    kit.until(f"{names} have {wanted}", lambda: all(lookup(*it, kind) == wanted for it in queries))


def domains(machine):
    return {it["domain"]: it for it in machine.json("shoal dns status")["domains"]}


def wait_for_state(machine, state, names=NAMES):
    def has_state():
        listed = domains(machine)
        return all(listed[name]["state"] == state for name in names)

    kit.until(f"{names} are {state}", has_state)


def visit(name, flags=""):
    """Fetches a file as a viewer does, and returns the address that has served it."""
    curl = f"curl -fsS -m 20 --cacert root-14000.pem -w ' %{{remote_ip}}' {flags}"
    body, address = run(f"{curl} https://{name}/logo.png").split()
    assert body == "logo"
    return address


def leader(machines):
    name = kit.until("a leader", lambda: machines[0].json("shoal status")["leader"])
    return next(it for it in machines if it.name == name)


def others(machines, *left_out):
    return [it for it in machines if it not in left_out]


def expect_no_write(zone, action):
    before = serial(zone)
    action()
    time.sleep(QUIET_SECONDS)
    assert serial(zone) == before, Path("primary.log").read_text()


def restart(machine):
    machine.node.terminate()
    machine.node.wait()
    machine.serve("shoal serve")


def kill_and_revive(machines, victim, role):
    """Viewers keep asking for new names, so one is cached just before the address is removed."""
    dead = f"{IPV4}{victim.number}"
    living = addresses(others(machines, victim))
    kit.until("viewers get all", lambda: lookup(RESOLVER, SHOP) == addresses(machines))
    run(f"ip link set port{victim.number} down")
    victim.node.kill()
    killed = time.monotonic()
    removed = None
    misled = [SHOP]
    while misled:
        written = [lookup(PRIMARY, name) for name in NAMES]
        elapsed = time.monotonic() - killed
        assert all(it >= living for it in written), written
        if removed is None and all(it == living for it in written):
            removed = elapsed
        assert removed or elapsed < REMOVAL_SECONDS_MAX, f"{dead} is not removed: {written}"
        # The names that the resolver has learned last are the last to expire.
        answers = {name: lookup(RESOLVER, name) for name in [SHOP, *misled[-3:], next(VIEWERS)]}
        assert all(it >= living for it in answers.values()), answers
        misled = [name for name, answer in answers.items() if dead in answer]
        elapsed = time.monotonic() - killed
        assert elapsed < REMOVAL_SECONDS_MAX + TTL_SECONDS, f"viewers get {dead}: {answers}"
        time.sleep(0.2)
    assert removed
    assert all(lookup(SECONDARY, name) == living for name in NAMES)
    for _ in range(10):
        assert {visit(SHOP), visit(WWW), visit(next(VIEWERS))} <= living

    victim.node.wait()
    run(f"ip link set port{victim.number} up")
    victim.serve("shoal serve")
    revived = time.monotonic()
    wait_for_records(machines)
    returned = time.monotonic() - revived
    visit(next(VIEWERS), f"--connect-to ::{dead}:")
    print(
        f"{role}, with a TTL of {TTL_SECONDS} s: removed after {removed:.1f} s, no viewer after "
        f"{elapsed:.1f} s, back {returned:.1f} s after its start"
    )


def failover():
    machines = follow_tutorial(IPV4)
    certificates = machines[1].json("shoal get certificates")["certificates"]
    assert set(NAMES) <= {it["name"] for it in certificates}, certificates
    assert Path("pebble-14000.log").read_text().count("Issued certificate") == 3
    for address, name in itertools.product(addresses(machines), [SHOP, next(VIEWERS)]):
        visit(name, f"--connect-to ::{address}:")
    assert {visit(SHOP), visit(next(VIEWERS))} <= addresses(machines)
    wait_for_state(machines[2], "in_sync")
    kit.until("no challenge", lambda: not lookup(PRIMARY, f"_acme-challenge.{SHOP}", "TXT"))

    kill_and_revive(machines, others(machines, leader(machines))[0], "a follower")
    kill_and_revive(machines, leader(machines), "the leader")

    def restart_all():
        first = leader(machines)
        for machine in first, *others(machines, first):
            restart(machine)

    wait_for_state(machines[2], "in_sync")
    expect_no_write(SHOP, restart_all)
    assert lookup(PRIMARY, SHOP, "MX") == {f"10 mail.{SHOP}."}
    assert lookup(PRIMARY, f"mail.{SHOP}") == {f"{IPV4}25"}


def block(machine, packets):
    """The mesh port is UDP, so the node stays a member."""
    chain = f"chain input {{ type filter hook input priority 0; {packets} drop; }}"
    machine.run(f"nft 'table inet firewall {{ {chain}; }}'")


def unblock(*machines):
    for machine in machines:
        machine.run("nft delete table inet firewall")


def unhealthy_addresses():
    first, second, third = machines = follow_tutorial(IPV4, IPV6)
    block(second, "meta nfproto ipv6 tcp dport { 80, 443 }")
    for machine in machines:
        both = [f"{family}{machine.number}" for family in (IPV4, IPV6)]
        file = machine.home / "shoal-data/node/node.toml"
        file.write_text(file.read_text().replace("[http]\n", f"[http]\nadvertise = {both}\n"))
        restart(machine)
    wait_for_records([first, third], IPV6)
    wait_for_records(machines)
    assert visit(SHOP, "-6") in addresses([first, third], IPV6)

    block(third, "meta nfproto ipv4 tcp dport 443")
    wait_for_records([first, second])
    assert lookup(PRIMARY, SHOP, "AAAA") == addresses([first, third], IPV6)
    unblock(second, third)
    wait_for_records(machines)
    wait_for_records(machines, IPV6)

    kit.until("viewers get all", lambda: lookup(RESOLVER, SHOP) == addresses(machines))
    print(third.run(f"shoal drain {second.name}"))
    for server in PRIMARY, SECONDARY, RESOLVER:
        assert lookup(server, SHOP) == addresses([first, third]), server
        assert lookup(server, SHOP, "AAAA") == addresses([first, third], IPV6), server
    third.run(f"shoal undrain {second.name}")
    wait_for_records(machines)
    wait_for_records(machines, IPV6)

    def block_most():
        for machine in second, third:
            block(machine, "tcp dport { 80, 443 }")

    expect_no_write(SHOP, block_most)
    wait_for_state(first, "held")
    wait_for_problem(first, SHOP)


def wait_for_problem(machine, domain):
    kit.until("a problem", lambda: f'"dns/{domain}"' in machine.run("shoal top --json"))


def failing(machine, line):
    try:
        printed = machine.run(f"{line} 2>&1")
    except subprocess.CalledProcessError as failure:
        print(failure.stdout)
        return failure
    raise AssertionError(f"{line} has succeeded: {printed}")


def refused_apply(machine, flags=""):
    """Returns the output of an `apply` that asks for consent, and the flag that gives it."""
    failure = failing(machine, f"shoal apply blog.toml {flags}")
    assert failure.returncode == 2
    return failure.stdout, re.search(r"--replace-records \w+", failure.stdout)[0]


def takeover():
    machines = follow_tutorial(IPV4, delegates=False)
    # The provider is in the mesh already, and this node has never seen its key file.
    operator = machines[1]
    file = operator.home / "blog.toml"
    www = f"www.{BLOG}"

    def has_old_records():
        return (lookup(PRIMARY, BLOG), lookup(PRIMARY, www, "CNAME")) == ({OLD_ADDRESS}, {OLD_CDN})

    def certificates():
        listed = operator.json("shoal get certificates")["certificates"]
        return {it["name"] for it in listed if it.get("issuer")}

    file.write_text(BLOG_SITE + 'dns = "main"\n')
    shown, consent = refused_apply(operator)
    assert OLD_ADDRESS in shown and OLD_CDN.rstrip(".") in shown
    # A name and its wildcard share the name of their challenges.
    kit.until("certificates before the move", lambda: {BLOG, f"*.{BLOG}"} <= certificates())
    wait_for_records(machines, names=[f"*.{BLOG}"])
    assert has_old_records()

    operator.run(f"shoal apply blog.toml {consent}")
    wait_for_records(machines, names=BLOG_NAMES)
    assert not lookup(PRIMARY, www, "CNAME")
    kit.until("the resolver follows", lambda: lookup(RESOLVER, www) == addresses(machines))
    visit(www)
    wait_for_state(operator, "in_sync", BLOG_NAMES)

    stranger = f"{IPV4}98"
    name_servers.update(BLOG, f"add *.{BLOG}. {TTL_SECONDS} A {stranger}")
    failure = failing(operator, f"shoal drain {machines[2].name}")
    assert f"stays in the DNS records of *.{BLOG}" in failure.stdout
    wait_for_records(machines[:2], names=[BLOG, www, *NAMES])
    wait_for_state(operator, "foreign", [f"*.{BLOG}"])
    wait_for_problem(operator, f"*.{BLOG}")
    shown, new_consent = refused_apply(operator, consent)
    assert stranger in shown
    assert lookup(PRIMARY, f"*.{BLOG}") == addresses(machines) | {stranger}
    operator.run(f"shoal apply blog.toml {new_consent}")
    wait_for_records(machines[:2], names=BLOG_NAMES)

    file.write_text(BLOG_SITE)
    expect_no_write(BLOG, lambda: operator.run("shoal apply blog.toml"))
    for name in BLOG, www:
        print(operator.run(f"shoal dns restore {name}"))
    kit.until("the old records", has_old_records)


if __name__ == "__main__":
    tutorial_kit.isolate()
    {"failover": failover, "addresses": unhealthy_addresses, "takeover": takeover}[sys.argv[1]]()
