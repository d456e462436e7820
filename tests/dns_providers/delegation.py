"""A zone is delegated to the mesh and taken back, and no site goes down by that.

delegation.py PROGRAM TEST runs one test, in a network namespace in which anybody may bind port 53.
"""

import itertools
import os
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import Any

import dns.edns
import dns.rcode
from cloudflare import Cloudflare
from harness.mesh import Mesh, Node
from harness.ports import is_free_for_udp, is_listening
from harness.processes import execute, program
from harness.waiting import WaitTimeout, eventually
from operating import (
    OLD_ADDRESS,
    WILDCARD,
    WWW,
    Ended,
    Operator,
    add,
    addresses,
    code_of,
    listen_for_https,
    main,
    output,
    start,
    start_added,
)
from route53 import Route53
from servers import Bind, Knot, Pebble, Primary
from stand_in import Call, StandIn
from zone import APEX, NameServer, Record, ask, resolve, split

ZONE = f"cdn.{APEX}"
TARGET = f"shop.{ZONE}"
SERVERS = [f"ns{number}-{ZONE}" for number in (1, 2, 3, 4)]
NS_TTL_SECONDS = 3600
ANSWER_TTL_SECONDS = 20
# The network of the viewers in each country.
VIEWERS = {"DE": "192.0.2.0", "US": "198.51.100.0", "AU": "203.0.113.0"}
DS = f"1 13 2 {'ab' * 32}"


class Delegator(Operator):
    """An operator whose provider has `delegate`."""

    def __init__(self, mesh: Mesh, provider: Any, *domains: str) -> None:
        super().__init__(mesh, provider, *domains)
        self.zone: str | None = ZONE

    def provider_table(self) -> str:
        return super().provider_table() + (f'delegate = "{self.zone}"\n' if self.zone else "")

    def import_countries(self, *countries: str) -> None:
        """`countries` are those of the first nodes. All other addresses are in Germany."""
        rows = ["0.0.0.0/0,DE", *(f"{network}/24,{it}" for it, network in VIEWERS.items())]
        nodes = zip(self.mesh.nodes, countries, strict=False)
        rows += [f"{ip_of(node)}/32,{country}" for node, country in nodes]
        (self.mesh.directory / "countries.csv").write_text("\n".join(rows))
        self.shoal("import", "countries", "countries.csv")

    def delegate(self, *countries: str, aliased: tuple[str, ...] = (WWW,)) -> Ended:
        self.import_countries(*countries)
        ended = self.apply_and_agree()
        self.wait_for_cnames(*aliased)
        return ended

    def delegation(self) -> dict[str, Any] | None:
        return self.mesh.nodes[0].api("/v1/dns")["delegation"]

    def wait_for_delegation(self, what: str, holds: Any) -> None:
        try:
            eventually(f"the delegation {what}", lambda: holds(self.delegation()))
        except WaitTimeout as error:
            error.add_note(f"the last status: {self.delegation()}")
            raise

    def wait_for_reason(self, text: str) -> None:
        self.wait_for_delegation(f"names {text}", lambda it: it and text in str(it["reason"]))

    def wait_for_cnames(self, *domains: str) -> None:
        for domain in domains:
            self.wait_for_status(
                domain,
                "is a CNAME",
                lambda it: (it["state"], it["wanted"]) == ("in_sync", [TARGET]),
            )
            assert self.resolve(domain, "CNAME") == {f"{TARGET}."}, domain

    def wait_for_name_servers(self, *nodes: Node) -> None:
        def are_served() -> bool:
            served = [self.resolve(it) for it in SERVERS]
            return all(len(it) == 1 for it in served) and set.union(*served) == addresses(*nodes)

        eventually(f"the name servers are {addresses(*nodes)}", are_served)

    def undo(self) -> None:
        self.zone = None
        self.apply()
        self.wait_for_delegation("has ended", lambda it: it is None)

    def assert_addresses_stay(self, cause: str, *nodes: Node) -> None:
        ended = self.try_apply()
        assert ended.returncode == 0 and cause in output(ended), ended
        assert "--replace-records" not in output(ended), ended
        self.wait_for_records(*nodes)
        assert {it.name for it in self.provider.records()} == set(self.domains)


def ip_of(node: Node) -> str:
    return split(node.http)[0]


def edges_for(country: str, server: Node, name: str = TARGET) -> set[str]:
    """What the name server of a node gives to a viewer in `country`."""
    subnet = dns.edns.ECSOption(VIEWERS[country], 24)
    answer = ask(f"{ip_of(server)}:53", name, use_edns=0, options=[subnet]).answer
    return {value.to_text() for values in answer for value in values}


def of_type(records: Any, kind: str) -> list[Record]:
    return [it for it in records if it.type == kind]


def configure(node: Node, text: str) -> None:
    file = node.mesh.directory / f"{node.name}.toml"
    file.write_text(text)
    node.flags.append(f"--config={file}")


def zone_is_delegated_and_taken_back_at_route53(mesh: Mesh) -> None:
    provider = Route53()
    provider.ttl_seconds = 3
    provider.zone.propagation_seconds = 0.5
    assert_zone_is_delegated_and_taken_back(mesh, provider)
    assert all(provider.zone.answers(WWW, since=1))


def zone_is_delegated_and_taken_back_at_cloudflare(mesh: Mesh) -> None:
    provider = Cloudflare(is_enterprise=True)
    provider.zone.propagation_seconds = 0.1
    assert_zone_is_delegated_and_taken_back(mesh, provider)
    # Its batches are not served at once, so each of the two switches has one gap.
    answers = provider.zone.answers(WWW, since=1)
    assert [it for it, _ in itertools.groupby(map(bool, answers))].count(False) <= 2, answers


def assert_zone_is_delegated_and_taken_back(mesh: Mesh, provider: StandIn) -> None:
    mail = f"mail.{APEX}"
    mx = Record(mail, "MX", f"10 {APEX}.")
    provider.add(mx, Record(WWW, "A", OLD_ADDRESS))
    premature = watch_order(provider)
    operator = Delegator(mesh, provider, APEX, WWW, WILDCARD, mail)
    nodes = start(mesh)
    operator.import_countries()

    asked = operator.try_apply()
    assert TARGET in output(asked) and OLD_ADDRESS in output(asked), asked
    assert operator.delegation()["proposed"] == [WWW]
    assert operator.resolve(WWW) == {OLD_ADDRESS}
    agreed = operator.try_apply("--replace-records", code_of(asked))
    nearest = [it for it in output(agreed).splitlines() if "nearest edge" in it]
    assert agreed.returncode == 0 and any(WWW in it for it in nearest), agreed
    operator.wait_for_cnames(WWW)
    operator.wait_for_records(*nodes, domains=[APEX, WILDCARD, mail])
    assert_zone_is_served(operator)
    assert operator.run("delete", "dns-provider", "main").returncode != 0

    provider.calls.clear()
    operator.undo()
    operator.wait_for_records(*nodes)
    assert {it.name for it in provider.records()} == set(operator.domains), provider.records()
    assert mx in provider.records() and not premature, premature
    addresses_back, ns_deleted = provider.writes()[:2]
    assert ns_deleted.request.at - addresses_back.request.at >= provider.ttl_seconds
    for ip in addresses(*nodes):
        eventually("port 53 is closed", lambda ip=ip: not is_listening(53, ip))
        assert is_free_for_udp(ip, 53)


def watch_order(provider: StandIn) -> list[str]:
    """Notes at each call of the API what is in use while the zone lacks what that depends on."""
    premature = []

    def check(_: Call) -> None:
        listed, served = provider.zone.listed, provider.zone.served()
        for state in listed, served:
            if of_type(listed + served, "CNAME") and len(of_type(state, "NS")) < len(SERVERS):
                premature.append("a CNAME without the NS set")
            if of_type(listed, "NS") and not {it.name for it in state} >= set(SERVERS):
                premature.append("an NS record without an address")

    provider.fault = check
    return premature


def assert_zone_is_served(operator: Delegator) -> None:
    nodes = operator.mesh.nodes
    operator.wait_for_name_servers(*nodes)
    report = operator.mesh.json("dns", "status")
    own = {it["domain"]: it["wanted"] for it in report["domains"] if not it["site"]}
    assert set(own) == {ZONE, *SERVERS} and sorted(own[ZONE]) == SERVERS, own
    delegation = report["delegation"]
    assert sorted(delegation["name_servers"]) == [it.name for it in nodes], delegation
    assert (delegation["aliased"], delegation["proposed"]) == ([WWW], []), delegation
    listed = of_type(operator.provider.records(), "NS")
    assert {(it.value.removesuffix("."), it.ttl) for it in listed} == {
        (it, NS_TTL_SECONDS) for it in SERVERS
    }
    for server in (f"{it}:53" for it in addresses(*nodes)):
        assert resolve(server, ZONE, "NS") == {f"{it}." for it in SERVERS}
        (answer,) = ask(server, TARGET).answer
        assert {it.address for it in answer} <= addresses(*nodes), answer
        assert answer.ttl == min(ANSWER_TTL_SECONDS, operator.provider.ttl_seconds), answer
        # A CA follows the CNAME, and goes on to the parent's CAA only after an empty answer.
        caa = ask(server, TARGET, "CAA")
        assert caa.rcode() == dns.rcode.NOERROR and not caa.answer, caa


def addresses_stay_without_two_machines(mesh: Mesh) -> None:
    operator = Delegator(mesh, Route53(), WWW)
    (first,) = start(mesh, edges=1)
    operator.import_countries()
    operator.assert_addresses_stay("two edges", first)


def addresses_stay_without_a_database(mesh: Mesh) -> None:
    Delegator(mesh, Route53(), WWW).assert_addresses_stay("database", *start(mesh))


def edge_that_finds_port_53_taken_tries_again_only_after_a_restart(mesh: Mesh) -> None:
    """The other server may be restarting, and must get its port back."""
    operator = Delegator(mesh, Route53(), WWW)
    first, *others = start(mesh, edges=3)
    operator.import_countries()
    with ExitStack() as taken:
        for node, kind in zip(others, [socket.SOCK_DGRAM, socket.SOCK_STREAM], strict=True):
            taken.enter_context(socket.socket(type=kind)).bind((ip_of(node), 53))
        operator.assert_addresses_stay("port 53", first, *others)
        assert all(node.get("/page", WWW).status == 200 for node in others)
    restarted, running = others
    restarted.stop()
    restarted.start().leased()
    operator.wait_for_name_servers(first, restarted)
    assert not is_listening(53, ip_of(running))


def edge_leaves_port_53_to_a_name_server_of_the_provider_that_is_down(mesh: Mesh) -> None:
    provider = Route53()
    operator = Delegator(mesh, provider, WWW)
    *others, shared = start(mesh, edges=3)
    provider.name_server = f"{ip_of(shared)}:53"
    operator.import_countries()
    with ThreadPoolExecutor() as threads:
        # This command waits for that name server.
        asked = threads.submit(operator.try_apply)
        eventually("the edge has decided", lambda: "provider's name server" in shared.log())
        NameServer(provider.served, address=provider.name_server)
    operator.apply("--replace-records", code_of(asked.result()))
    operator.wait_for_cnames(WWW)
    operator.wait_for_name_servers(*others)


def name_server_works_behind_a_nat_and_beside_a_stub(mesh: Mesh) -> None:
    operator = Delegator(mesh, Route53(), WWW)
    first, second = add(mesh, regions=["eu", "eu"])
    # No interface has it, so it cannot be bound.
    public = "10.0.0.2"
    configure(second, f'[http]\nadvertise = ["{public}"]\n')
    execute([program("ip"), "route", "add", public, "dev", "lo", "src", ip_of(second)])
    rule = f"type nat hook output priority 0; ip daddr {public} dnat to {ip_of(second)};"
    execute([program("nft"), f"table ip nat {{ chain output {{ {rule} }}; }}"])
    mesh.enter_context(socket.create_server(("127.0.0.53", 53)))
    mesh.enter_context(socket.socket(type=socket.SOCK_DGRAM)).bind(("127.0.0.53", 53))
    start_added(mesh)
    operator.delegate()
    assert set.union(*map(operator.resolve, SERVERS)) == {ip_of(first), public}
    assert resolve(f"{public}:53", TARGET) <= {ip_of(first), public}


def name_in_use_is_not_delegated_at_cloudflare(mesh: Mesh) -> None:
    assert_name_in_use_is_not_delegated(mesh, Cloudflare())


def name_in_use_is_not_delegated_at_route53(mesh: Mesh) -> None:
    assert_name_in_use_is_not_delegated(mesh, Route53())


def name_in_use_is_not_delegated_at_knot(mesh: Mesh) -> None:
    assert_name_in_use_is_not_delegated(mesh, Knot(mesh))


def assert_name_in_use_is_not_delegated(mesh: Mesh, provider: Any) -> None:
    """A delegation hides what is at and below its name, and a `DS` makes its answers bogus."""
    old = {
        Record(f"text.{APEX}", "TXT", '"verification"'),
        Record(f"caa.{APEX}", "CAA", '0 issue "ca.example"'),
        Record(f"images.parent.{APEX}", "A", OLD_ADDRESS),
        Record(f"signed.{APEX}", "NS", "ns.other.example."),
        Record(f"signed.{APEX}", "DS", DS),
    }
    provider.add(*sorted(old, key=lambda it: it.type == "DS"))
    operator = Delegator(mesh, provider, WWW)
    nodes = start(mesh)
    operator.import_countries()
    for label in ("text", "caa", "parent", "signed"):
        operator.zone = f"{label}.{APEX}"
        ended = operator.try_apply()
        if ended.returncode == 2:
            ended = operator.try_apply("--replace-records", code_of(ended))
        assert "in use" in output(ended), ended
        operator.wait_for_records(*nodes)
        assert {it for it in provider.records() if it.name != WWW} == old, provider.records()
        operator.undo()


def other_zone_and_parent_under_a_wildcard_are_in_use_at_knot(mesh: Mesh) -> None:
    other_zone, parent = f"other.{APEX}", f"kids.{APEX}"
    knot = Knot(mesh, other_zone)
    old = {Record(WILDCARD, "MX", f"10 {APEX}."), Record(f"img.{parent}", "A", OLD_ADDRESS)}
    knot.add(*old)
    operator = Delegator(mesh, knot, APEX)
    start(mesh)
    operator.import_countries()
    for operator.zone in (other_zone, parent):
        ended = operator.try_apply()
        assert "in use" in output(ended) and "--replace-records" not in output(ended), ended
        assert {it for it in knot.records() if it.name != APEX} == old, knot.records()
        operator.undo()


def zone_with_a_domain_of_any_site_is_refused(mesh: Mesh) -> None:
    operator = Delegator(mesh, Route53())
    operator.site_keys = ""
    start(mesh, edges=1)
    for domain in (ZONE, f"images.{ZONE}"):
        operator.domains = [domain]
        ended = operator.try_apply()
        assert ended.returncode == 1 and f"uses {domain}" in output(ended), ended


def cname_of_a_lost_mesh_becomes_addresses_while_there_is_one_machine(mesh: Mesh) -> None:
    provider = Route53()
    provider.add(Record(WWW, "CNAME", TARGET), *(Record(ZONE, "NS", it) for it in SERVERS))
    operator = Delegator(mesh, provider, WWW)
    nodes = start(mesh, edges=1)
    ended = operator.try_apply("--replace-records", code_of(operator.try_apply()))
    assert ended.returncode == 0 and "two edges" in output(ended), ended
    operator.wait_for_records(*nodes)


def delegation_of_a_lost_mesh_is_taken_over_and_never_put_back(mesh: Mesh) -> None:
    """Its name servers are at addresses that somebody else may have by now."""
    provider = Route53()
    provider.ttl_seconds = 3
    lost = [Record(WWW, "CNAME", TARGET, provider.ttl_seconds)]
    lost += [Record(ZONE, "NS", it, NS_TTL_SECONDS) for it in SERVERS]
    lost += [Record(it, "A", OLD_ADDRESS, provider.ttl_seconds) for it in SERVERS]
    provider.add(*lost)
    operator = Delegator(mesh, provider, WWW)
    first, second, third = start(mesh, edges=3)
    operator.import_countries()
    code = code_of(operator.try_apply())
    assert provider.records() == set(lost), provider.records()
    operator.apply("--replace-records", code)
    operator.wait_for_cnames(WWW)
    operator.wait_for_name_servers(first, second, third)
    operator.drain(third)
    operator.wait_for_name_servers(first, second)

    provider.calls.clear()
    operator.undo()
    assert {it.name for it in provider.records()} == {WWW}, provider.records()
    addresses_back, ns_deleted = provider.writes()[:2]
    assert ns_deleted.request.at - addresses_back.request.at >= provider.ttl_seconds
    operator.site_keys = ""
    operator.apply()
    assert operator.run("dns", "restore", WWW).returncode != 0
    assert operator.resolve(WWW) == addresses(first, second)


def provider_is_not_deleted_before_its_delegation_has_ended(mesh: Mesh) -> None:
    provider = Route53()
    operator = Delegator(mesh, provider, WWW)
    start(mesh)
    operator.delegate()
    provider.denied_names = [ZONE]
    operator.zone = None
    operator.site_keys = ""
    operator.apply()
    operator.wait_for_reason("not authorized")
    assert "delegation" in mesh.shoal("delete", "dns-provider", "main", succeeds=False)
    provider.denied_names = []
    operator.undo()
    operator.shoal("delete", "dns-provider", "main")


def foreign_delegation_is_replaced_only_with_consent_and_comes_back(mesh: Mesh) -> None:
    provider = Route53()
    old = {Record(ZONE, "NS", f"ns1.{ZONE}", 1), Record(SERVERS[0], "A", OLD_ADDRESS, 1)}
    provider.add(*old)
    operator = Delegator(mesh, provider, WWW)
    nodes = start(mesh)
    operator.import_countries()
    asked = operator.try_apply()
    assert all(it.value in output(asked) for it in old), asked
    operator.wait_for_records(*nodes)
    assert provider.records() >= old
    operator.apply("--replace-records", code_of(asked))
    operator.wait_for_cnames(WWW)
    operator.undo()
    left = {(it.name, it.value.removesuffix(".")) for it in provider.records() if it.name != WWW}
    assert left == {(it.name, it.value) for it in old}, left


def addresses_stay_if_the_key_may_not_write_the_ns_set(mesh: Mesh) -> None:
    provider = Route53()
    provider.denied_names = [ZONE]
    operator = Delegator(mesh, provider, WWW)
    first, second = start(mesh)
    operator.import_countries()
    ended = operator.try_apply()
    if ended.returncode == 2:
        operator.try_apply("--replace-records", code_of(ended))
    operator.wait_for_reason("not authorized")
    operator.drain(second)
    operator.wait_for_records(first)
    assert not any(of_type(it, "CNAME") for it in provider.zone.history)


def name_with_a_rare_type_keeps_its_addresses_at_knot(mesh: Mesh) -> None:
    assert_name_with_a_rare_type_keeps_its_addresses(mesh, Knot(mesh))


def name_with_a_rare_type_keeps_its_addresses_at_bind_and_dnssec_is_named(mesh: Mesh) -> None:
    ended = assert_name_with_a_rare_type_keeps_its_addresses(mesh, Bind(mesh))
    assert "DNSSEC" in ended, ended


def assert_name_with_a_rare_type_keeps_its_addresses(mesh: Mesh, primary: Primary) -> str:
    """No query lists a name's types, and both servers ignore a CNAME beside any of them.

    Returns what `apply` has printed.
    """
    text, rare = f"text.{APEX}", f"rare.{APEX}"
    primary.add(Record(text, "TXT", '"verification"'), Record(rare, "HINFO", '"x86" "Linux"'))
    operator = Delegator(mesh, primary, WWW, text, rare)
    first, second = start(mesh)
    operator.zone = None
    operator.apply()
    operator.wait_for_records(first, second)
    operator.zone = ZONE
    operator.import_countries()
    asked = operator.try_apply()
    agreed = operator.try_apply("--replace-records", code_of(asked))
    assert operator.resolve(rare) == addresses(first, second), agreed
    operator.wait_for_cnames(WWW)
    operator.drain(second)
    operator.wait_for_records(first, domains=[text, rare])
    return output(asked) + output(agreed)


def cname_that_cloudflare_flattens_is_not_in_sync(mesh: Mesh) -> None:
    provider = Cloudflare()
    operator = Delegator(mesh, provider, WWW)
    start(mesh)
    operator.delegate()
    provider.flattens_cnames = True
    operator.run("dns", "status")
    status = operator.wait_for_status(WWW, "is not in sync", lambda it: it["state"] != "in_sync")
    assert "answers with" in status["reason"], status


def dead_name_server_changes_only_the_addresses_of_its_names(mesh: Mesh) -> None:
    provider = Route53()
    operator = Delegator(mesh, provider, WWW)
    first, second = start(mesh)
    operator.delegate()
    since = len(provider.zone.history) - 1
    provider.calls.clear()
    second.kill()
    operator.wait_for_name_servers(first)
    assert resolve(f"{ip_of(first)}:53", TARGET) == addresses(first)

    # A new leader finds too few machines for a delegation, and leaves the one that exists.
    first.kill()
    first.start().leased()
    eventually("the name server is back", lambda: resolve(f"{ip_of(first)}:53", TARGET))
    operator.try_apply()
    operator.wait_for_cnames(WWW)
    bodies = [it.request.body.decode() for it in provider.writes()]
    assert not any(f"<Type>{kind}<" in it for it in bodies for kind in ("NS", "CNAME")), bodies
    assert all(all(provider.zone.answers(it, since=since)) for it in SERVERS)


def restart_of_a_name_server_writes_nothing(mesh: Mesh) -> None:
    """An edge that starts publishes no address until it has its certificates."""
    provider = Route53()
    operator = Delegator(mesh, provider, WWW)
    first, *others = nodes = add(mesh, regions=["eu"] * 3)
    port, *_ = map(listen_for_https, nodes)
    start_added(mesh)
    operator.delegate()
    pebble = Pebble(mesh, provider.name_server, first, port)
    operator.site_keys += "\nhttps = true"
    operator.apply(text=pebble.acme_table() + operator.provider_table() + operator.site_table())
    operator.wait_for_name_servers(*nodes)
    since = len(provider.zone.history) - 1
    for node in others:
        node.stop()
        node.start().leased()
    operator.run("dns", "status")
    for name in SERVERS:
        answers = provider.zone.answers(name, since=since)
        assert all(it == answers[0] for it in answers), (name, answers)


def retire_waits_for_the_ttl_of_the_name_servers(mesh: Mesh) -> None:
    """Whoever gets the address next could answer for the domains."""
    provider = Route53()
    provider.ttl_seconds = ANSWER_TTL_SECONDS + 5
    operator = Delegator(mesh, provider, WWW)
    first, second, third = start(mesh, edges=3)
    operator.delegate()
    operator.wait_for_name_servers(first, second, third)
    operator.shoal("retire", third.name)
    assert time.monotonic() - provider.writes()[-1].request.at >= provider.ttl_seconds
    assert set.union(*map(operator.resolve, SERVERS)) == addresses(first, second)


def removed_domain_key_or_site_gets_its_addresses_back(mesh: Mesh) -> None:
    provider = Route53()
    blog, docs = f"blog.{APEX}", f"docs.{APEX}"
    operator = Delegator(mesh, provider, WWW, blog)
    nodes = start(mesh)
    operator.import_countries()

    def other_site(keys: str) -> str:
        origin = f"127.0.0.1:{mesh.origin.server_port}"
        return f'[[site]]\nname = "docs"\ndomains = ["{docs}"]\norigin = "{origin}"\n{keys}'

    def wait_for_addresses(domain: str) -> None:
        eventually(f"{domain} has addresses", lambda: operator.resolve(domain) == addresses(*nodes))

    text = operator.provider_table() + operator.site_table() + other_site('dns = "main"')
    operator.apply("--replace-records", code_of(operator.try_apply(text=text)), text=text)
    operator.wait_for_cnames(WWW, blog)
    assert operator.resolve(docs) == {f"docs.{ZONE}."}
    since = len(provider.zone.history) - 1

    operator.domains.remove(blog)
    operator.apply()
    wait_for_addresses(blog)
    operator.apply(text=other_site(""))
    wait_for_addresses(docs)
    operator.wait_for_cnames(WWW)
    operator.shoal("delete", "site", "shop")
    # Resolvers still have the CNAME.
    assert resolve(f"{ip_of(nodes[0])}:53", TARGET)
    wait_for_addresses(WWW)
    assert all(all(provider.zone.answers(it, since=since)) for it in (WWW, blog, docs))
    ended = operator.run("delete", "dns-provider", "main")
    assert ended.returncode != 0 and "delegate" in output(ended), ended


def name_servers_leave_out_an_edge_that_lacks_https(mesh: Mesh) -> None:
    """Providers and name servers have one judgement of an edge."""
    provider = Route53()
    operator = Delegator(mesh, provider, APEX, WWW)
    first, second, third = add(mesh, regions=["eu", "us", "au"])
    port = listen_for_https(first)
    listen_for_https(second)
    start_added(mesh)
    operator.delegate("DE", "US", "AU")
    for country, node in zip(VIEWERS, mesh.nodes, strict=True):
        eventually(country, lambda it=country, node=node: edges_for(it, first) == addresses(node))

    pebble = Pebble(mesh, provider.name_server, first, port)
    operator.site_keys += "\nhttps = true"
    operator.apply(text=pebble.acme_table() + operator.provider_table() + operator.site_table())
    operator.wait_for_records(first, second, domains=[APEX])
    for server in mesh.nodes:
        edges = edges_for("AU", server)
        assert edges and edges <= addresses(first, second), (server.name, edges)


def location_is_shown_and_rtts_that_contradict_it_are_a_problem(mesh: Mesh) -> None:
    operator = Delegator(mesh, Route53(), WWW)
    first, second, third = add(mesh, regions=["eu", "eu-2", "au"])
    configure(second, "[routing]\nlocation = [50.1, 8.7]\n")
    start_added(mesh)
    operator.delegate("DE", "US", "AU")
    locations = {it["name"]: it["location"] for it in mesh.json("status")["nodes"]}
    expected = {first.name: [51, 9], second.name: [50.1, 8.7], third.name: [-34, 148]}
    assert locations == expected, locations
    operator.wait_for_problem(f"location/{third.name}")


def other_regions_stand_in_while_those_of_a_site_have_no_edge(mesh: Mesh) -> None:
    provider = Route53()
    operator = Operator(mesh, provider, APEX, WILDCARD)
    operator.site_keys += '\ndns_regions = ["eu"]'
    first, second, near = add(mesh, regions=["us", "us", "eu"])
    start_added(mesh)
    operator.apply()
    operator.wait_for_records(near)
    since = len(provider.zone.history) - 1
    operator.drain(near)
    operator.wait_for_records(first, second)
    operator.shoal("undrain", near.name)
    operator.wait_for_records(near)
    near.kill()
    operator.wait_for_records(first, second)
    assert all(provider.zone.answers(APEX, since=since))


if __name__ == "__main__":
    if "IS_ISOLATED" not in os.environ:
        command = ["unshare", "--map-root-user", "--net", *sys.orig_argv]
        os.execvpe("unshare", command, os.environ | {"IS_ISOLATED": "1"})
    execute([program("ip"), "link", "set", "lo", "up"])
    main(globals())
