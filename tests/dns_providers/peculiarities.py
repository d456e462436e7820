"""What the documents of single providers say, and credentials that stop working.

peculiarities.py PROGRAM TEST runs one test.
"""

import re

import route53
from cloudflare import AUTO_TTL, AUTO_TTL_SECONDS, Cloudflare
from harness.mesh import Mesh
from harness.waiting import eventually, until
from operating import (
    OLD_ADDRESS,
    WWW,
    Operator,
    add,
    addresses,
    listen_for_https,
    main,
    output,
    start,
    start_added,
)
from route53 import Route53
from servers import Bind, Knot, Pebble, Primary
from stand_in import StandIn
from zone import APEX, CachingResolver, Record

# For six orders, of which some wait for a TTL.
ORDERS_SECONDS = 150


def revoked_credential_is_a_problem_before_an_edge_dies(mesh: Mesh) -> None:
    provider = Cloudflare()
    operator = Operator(mesh, provider, WWW)
    (node,) = start(mesh, edges=1)
    operator.apply()
    operator.wait_for_records(node)
    provider.secret = provider.secret[::-1]
    assert "Invalid access token" in output(operator.run("dns", "status"))
    assert operator.status(WWW)["state"] == "failed"
    operator.wait_for_problem(f"dns/{WWW}")
    operator.apply()
    operator.wait_for_records(node)


def temporary_keys_of_aws_are_refused(mesh: Mesh) -> None:
    provider = Route53()
    operator = Operator(mesh, provider, WWW)
    start(mesh, edges=1)
    text = operator.provider_table() + operator.site_table()
    file = mesh.directory / "aws.credentials"
    key = file.read_text()
    for temporary in (key.replace("AKID", "ASIA"), f"{key}aws_session_token = token\n"):
        file.write_text(temporary)
        ended = operator.try_apply(text=text)
        assert ended.returncode == 1 and "temporary" in output(ended), ended
    assert not provider.calls


def zone_that_cloudflare_lists_in_unicode_gets_records(mesh: Mesh) -> None:
    apex = "xn--bcher-kva.example"
    provider = Cloudflare(apex)
    provider.add(Record(apex, "A", OLD_ADDRESS))
    operator = Operator(mesh, provider, apex, f"xn--mnchen-3ya.{apex}")
    (node,) = start(mesh, edges=1)
    operator.apply_and_agree()
    operator.wait_for_records(node)


def automatic_ttl_of_cloudflare_counts_as_300_seconds(mesh: Mesh) -> None:
    provider = Cloudflare()
    operator = Operator(mesh, provider, WWW)
    first, second = start(mesh)
    old = {Record(WWW, "A", it, AUTO_TTL) for it in addresses(second)}
    provider.add(*old)
    shown = output(operator.try_apply())
    assert re.search(rf"\b{AUTO_TTL_SECONDS}\b", shown), shown
    operator.apply_and_agree()
    operator.wait_for_records(first, second)
    operator.drain(second)
    operator.wait_for_records(first)
    (drained,) = first.api("/v1/dns")["drained"]
    assert drained["cached_seconds"] > AUTO_TTL_SECONDS - 100, drained
    restore(operator, WWW)
    assert provider.records() == old, provider.records()


def restore_brings_back_comments_tags_and_settings(mesh: Mesh) -> None:
    provider = Cloudflare(is_enterprise=True)
    operator = Operator(mesh, provider, APEX, WWW)
    (node,) = start(mesh, edges=1)
    (own_address,) = addresses(node)
    old = {
        Record(APEX, "A", OLD_ADDRESS, 600, comment="the old server", tags=("team:web",)),
        Record(APEX, "A", own_address, 600, comment="stays throughout"),
        Record(WWW, "CNAME", "old.example", 600, comment="until May", settings=("flatten_cname",)),
    }
    provider.add(*old)
    operator.apply_and_agree()
    operator.wait_for_records(node)
    restore(operator, APEX, WWW)
    assert provider.records() == old, provider.records()


def restore(operator: Operator, *domains: str) -> None:
    operator.site_keys = ""
    operator.apply()
    for domain in domains:
        operator.shoal("dns", "restore", domain)


def private_zone_of_route53_is_in_sync_when_its_change_is(mesh: Mesh) -> None:
    provider = Route53()
    provider.zone_id = route53.PRIVATE_ZONE
    operator = Operator(mesh, provider, WWW)
    first, second = start(mesh)
    operator.apply()
    operator.wait_for_records(first, second)
    provider.zone.propagates.clear()
    provider.calls.clear()
    operator.drain(second)
    eventually(
        "the mesh asks again",
        lambda: len([it for it in provider.calls if "/change/" in it.request.path]) > 1,
    )
    assert operator.status(WWW)["state"] == "propagating"
    provider.zone.propagates.set()
    operator.wait_for_records(first)


def inline_signing_of_bind_fails_no_write(mesh: Mesh) -> None:
    bind = Bind(mesh)
    operator = Operator(mesh, bind, *(f"d{number}.{APEX}" for number in range(30)))
    bind.add(*(Record(it, "A", OLD_ADDRESS) for it in operator.domains))
    first, second = start(mesh)
    ended = operator.apply_and_agree()
    assert "the provider main" not in output(ended), ended
    operator.wait_for_records(first, second)
    operator.drain(second)
    operator.wait_for_records(first)
    assert "has accepted the change" not in first.log()


def restore_of_a_cname_beside_a_txt_leaves_the_addresses_at_knot(mesh: Mesh) -> None:
    assert_restore_leaves_the_addresses(mesh, Knot(mesh))


def restore_of_a_cname_beside_a_txt_leaves_the_addresses_at_bind(mesh: Mesh) -> None:
    assert_restore_leaves_the_addresses(mesh, Bind(mesh))


def assert_restore_leaves_the_addresses(mesh: Mesh, primary: Primary) -> None:
    """Both servers delete the addresses, ignore the CNAME, and report success."""
    primary.add(Record(WWW, "CNAME", "old.example."))
    operator = Operator(mesh, primary, WWW)
    (node,) = start(mesh, edges=1)
    operator.apply_and_agree()
    operator.wait_for_records(node)
    primary.add(Record(WWW, "TXT", '"verification"'))
    restore(operator)
    ended = operator.run("dns", "restore", WWW)
    assert ended.returncode != 0 and "TXT" in output(ended), ended
    assert operator.resolve(WWW) == addresses(node)


def ca_that_caches_challenges_refuses_none_at_route53(mesh: Mesh) -> None:
    provider = Route53()
    provider.ttl_seconds = 60
    assert_no_challenge_is_refused(mesh, provider)
    records = (it for state in provider.zone.history for it in state)
    assert {it.ttl for it in records if it.type == "TXT"} == {1}


def ca_that_caches_challenges_refuses_none_at_cloudflare(mesh: Mesh) -> None:
    assert_no_challenge_is_refused(mesh, Cloudflare(is_enterprise=True))


def assert_no_challenge_is_refused(mesh: Mesh, provider: StandIn) -> None:
    """A domain and its wildcard share a name, and an edge works on only four orders at once."""
    domains = [f"{star}{name}.{APEX}" for name in ("de", "fr", "uk") for star in ("", "*.")]
    operator = Operator(mesh, provider, *domains)
    operator.site_keys += "\nhttps = true"
    (node,) = add(mesh, regions=["eu"])
    port = listen_for_https(node)
    start_added(mesh)
    pebble = Pebble(mesh, CachingResolver(provider.served).address, node, port)
    mesh.command_timeout = ORDERS_SECONDS
    operator.apply(text=pebble.acme_table() + operator.provider_table() + operator.site_table())

    def has_ended() -> bool:
        return pebble.log().count("Issued certificate") == len(domains) or "INVALID" in pebble.log()

    until("all orders have ended", has_ended, ORDERS_SECONDS)
    assert "INVALID" not in pebble.log(), pebble.log()


if __name__ == "__main__":
    main(globals())
