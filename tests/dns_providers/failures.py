"""Ways in which other DNS controllers took sites down. Bare numbers are issues of external-dns.

failures.py PROGRAM TEST runs one test.
"""

import time
from concurrent.futures import ThreadPoolExecutor

from cloudflare import ApiError, Cloudflare
from harness.mesh import Mesh, Node
from harness.origin import Reply
from harness.waiting import eventually
from operating import (
    OLD_ADDRESS,
    OTHER_ADDRESS,
    WILDCARD,
    WWW,
    Operator,
    addresses,
    code_of,
    listen_for_https,
    main,
    output,
    start,
)
from route53 import Route53
from servers import Pebble
from stand_in import Call, StandIn
from zone import APEX, Record


def failed_read_is_not_taken_for_an_empty_name(mesh: Mesh) -> None:
    """#2858: a timeout deleted every record."""
    provider = Cloudflare()
    provider.page_size = 1
    refusal = ApiError(200, 10001, "Internal error").reply

    def second_page_fails(call: Call) -> Reply | None:
        return Reply(504) if call.query.get("page") == "2" else None

    def body_is_cut(call: Call) -> Reply:
        return Reply(body=provider.handle(call).body, cut_at=len('{"result": ['))

    faults = {
        f"paged.{APEX}": second_page_fails,
        f"cut.{APEX}": body_is_cut,
        f"refused.{APEX}": lambda _: refusal,
        f"html.{APEX}": lambda _: Reply(body=b"<html>Maintenance</html>"),
    }

    def fail(call: Call) -> Reply | None:
        fault = faults.get(call.query.get("name.exact", call.query.get("name")))
        return fault(call) if fault else None

    provider.fault = fail
    old = {Record(name, "A", it) for name in faults for it in (OLD_ADDRESS, OTHER_ADDRESS)}
    provider.add(*old)
    operator = Operator(mesh, provider, *faults, WWW)
    first, second = start(mesh)
    ended = operator.try_apply()
    assert "--replace-records" not in output(ended), ended
    # Once this name is written, the others would have been too.
    operator.wait_for_records(first, second, domains=[WWW])
    for name in faults:
        assert operator.wait_for_state(name, "failed")["reason"]
    assert {it for it in provider.records() if it.name != WWW} == old

    # The same for a name that is the mesh's, and has to change.
    writes = provider.writes()
    faults[WWW] = second_page_fails
    operator.drain(second)
    operator.wait_for_state(WWW, "failed")
    assert provider.writes() == writes
    del faults[WWW]
    operator.try_apply()
    operator.wait_for_records(first, domains=[WWW])


def records_of_other_names_stay_if_the_filter_is_ignored(mesh: Mesh) -> None:
    """#2931: an ignored filter deleted the records of others."""
    provider = Cloudflare()
    provider.ignores_name_filter = True
    operator = Operator(mesh, provider, WWW)
    first, second = start(mesh)
    others = {
        Record(APEX, "A", OLD_ADDRESS),
        Record(f"blog.{APEX}", "CNAME", "blog.example"),
        *(Record(f"a.{WWW}", "A", it, 60) for it in addresses(first, second)),
    }
    provider.add(*others)
    operator.apply()
    operator.wait_for_records(first, second)
    operator.drain(second)
    operator.wait_for_records(first)
    assert {it for it in provider.records() if it.name != WWW} == others


def name_has_an_address_at_every_moment(mesh: Mesh) -> None:
    """#1514: a record was deleted and then created, and resolvers cached the NXDOMAIN."""
    provider = Cloudflare()
    provider.zone.propagation_seconds = 0.1
    old = Record(WWW, "A", OLD_ADDRESS)
    provider.add(old)
    operator = Operator(mesh, provider, WWW)
    first, second = start(mesh)
    operator.drain(second)
    operator.apply("--replace-records", code_of(operator.try_apply()))
    operator.wait_for_records(first)
    stays = operator.run("drain", first.name)
    assert stays.returncode != 0 and WWW in output(stays), stays
    # One address takes the place of the only other.
    operator.shoal("undrain", second.name)
    operator.wait_for_records(second)
    operator.site_keys = ""
    operator.apply()
    operator.shoal("dns", "restore", WWW)
    eventually("the old record is back", lambda: provider.zone.served() == [old])
    answers = provider.zone.answers(WWW, since=1)
    assert all(answers), answers


def steady_mesh_writes_nothing_even_after_restarts(mesh: Mesh) -> None:
    """#992: endless rewrites led to throttling and downtime."""
    provider = Route53()
    operator = Operator(mesh, provider, APEX, WILDCARD)
    first, second = start(mesh)
    operator.apply()
    operator.wait_for_records(first, second)
    writes = provider.writes()
    for node in (second, first):
        node.kill()
        node.start().leased()
        calls = len(provider.calls)
        operator.apply()
        assert len(provider.calls) > calls
        operator.wait_for_records(first, second)
    assert provider.writes() == writes


def listed_records_do_not_count_until_they_are_served(mesh: Mesh) -> None:
    """#1463: for seven hours, Cloudflare listed records that it did not serve."""
    provider = Route53()
    operator = Operator(mesh, provider, WWW)
    first, second = start(mesh)
    operator.apply()
    operator.wait_for_records(first, second)
    # The API says that all is well.
    provider.reports_pending_changes = False
    provider.zone.propagates.clear()
    with ThreadPoolExecutor() as threads:
        drain = threads.submit(operator.shoal, "drain", second.name)
        try:
            eventually("the address is not listed", lambda: len(provider.records()) == 1)
            queries = provider.dns.queries
            eventually("the mesh asks again and again", lambda: provider.dns.queries > queries + 3)
            status = operator.status(WWW)
            assert status["state"] == "propagating", status
            assert set(status["wanted"]) == addresses(first), status
            assert set(status["name_servers"][0]["values"]) == addresses(first, second), status
            assert not drain.done(), drain.result()
        finally:
            provider.zone.propagates.set()
        drain.result()
    operator.wait_for_records(first)


def consent_holds_only_for_the_values_that_were_shown(mesh: Mesh) -> None:
    """#3706: a production record was taken over."""
    provider = Cloudflare()
    shown = Record(WWW, "A", OLD_ADDRESS)
    changed = Record(WWW, "A", OTHER_ADDRESS)
    provider.add(shown)
    operator = Operator(mesh, provider, WWW, APEX)
    (node,) = start(mesh, edges=1)
    code = code_of(operator.try_apply())
    operator.wait_for_records(node, domains=[APEX])
    status = operator.status(WWW)
    assert status["state"] == "foreign" and status["is_problem"], status
    eventually("status has the problem", lambda: WWW in operator.run("status").stdout)

    provider.zone.edit(add=[changed], remove=[shown])
    refused = operator.try_apply("--replace-records", code)
    assert code_of(refused) != code and OTHER_ADDRESS in output(refused), refused
    assert operator.resolve(WWW) == {OTHER_ADDRESS}
    operator.apply("--replace-records", code_of(refused))
    operator.wait_for_records(node)
    assert [it["value"] for it in operator.status(WWW)["replaced"]] == [OTHER_ADDRESS]

    # The consent is used up: somebody who puts the record back means it.
    writes = provider.writes()
    provider.zone.edit(add=[changed], remove=[it for it in provider.records() if it.name == WWW])
    code_of(operator.try_apply())
    assert operator.status(WWW)["state"] == "foreign"
    assert provider.writes() == writes


def two_meshes_do_not_delete_each_others_records(mesh: Mesh) -> None:
    """#5846: two clusters did."""
    provider = Cloudflare()
    with Mesh(mesh.program) as other_mesh:
        old = Operator(mesh, provider, WWW, APEX)
        new = Operator(other_mesh, provider, WWW)
        first, second = start(mesh)
        (other,) = start(other_mesh, edges=1)
        old.apply()
        old.wait_for_records(first, second)
        code = code_of(new.try_apply())
        assert old.resolve(WWW) == addresses(first, second)
        new.apply("--replace-records", code)
        new.wait_for_records(other)

        since = len(provider.zone.history) - 1
        old.drain(second)
        old.wait_for_records(first, domains=[APEX])
        assert old.wait_for_state(WWW, "foreign")["is_problem"]
        assert all(it == addresses(other) for it in provider.zone.answers(WWW, since=since))


def name_that_fails_blocks_no_other(mesh: Mesh) -> None:
    """#1517: one conflict blocked a whole batch."""
    provider = Route53()
    denied = f"denied.{APEX}"
    weighted = f"weighted.{APEX}"
    sets = {Record(weighted, "A", f"127.0.9.{it}", weighted=(it, "10")) for it in "123"}
    provider.add(*sets)
    provider.denied_names = [denied]
    operator = Operator(mesh, provider, APEX, denied, weighted, WWW)
    first, second = start(mesh)
    ended = operator.try_apply()
    assert "--replace-records" not in output(ended), ended
    operator.wait_for_records(first, second, domains=[APEX, WWW])
    operator.wait_for_status(denied, "is denied", lambda it: "not authorized" in str(it["reason"]))
    assert operator.wait_for_state(weighted, "failed", "foreign")["reason"]
    operator.drain(second)
    operator.wait_for_records(first, domains=[APEX, WWW])
    assert {it for it in provider.records() if it.name == weighted} == sets


def challenges_keep_other_values_and_hide_no_name_at_cloudflare(mesh: Mesh) -> None:
    assert_challenges_do_no_harm(mesh, Cloudflare())


def challenges_keep_other_values_and_hide_no_name_at_route53(mesh: Mesh) -> None:
    assert_challenges_do_no_harm(mesh, Route53())


def assert_challenges_do_no_harm(mesh: Mesh, provider: StandIn) -> None:
    """certwarden-backend #41: a name and its wildcard overwrote each other's TXT record.

    cert-manager #806: the record of a challenge hid its name from a wildcard record.
    """
    challenge = f"_acme-challenge.{APEX}"
    covered = f"x.eu.{APEX}"
    other_value = Record(challenge, "TXT", '"of another client"')
    provider.add(other_value, Record(f"*.eu.{APEX}", "A", OLD_ADDRESS))
    provider.zone.propagation_seconds = 0.2
    operator = Operator(mesh, provider, APEX, WILDCARD, covered)
    operator.site_keys += "\nhttps = true"
    node = mesh.add("node-1", "--bootstrap")
    port = listen_for_https(node)
    node.start().leased()
    pebble = Pebble(mesh, provider.name_server, node, port)
    operator.apply(text=pebble.acme_table() + operator.provider_table() + operator.site_table())
    operator.wait_for_records(node)
    certificates = operator.shoal("get", "certificates")
    assert all(it in certificates for it in operator.domains), certificates
    eventually(
        "the challenges are removed",
        lambda: [it for it in provider.zone.served() if it.type == "TXT"] == [other_value],
    )
    values = provider.zone.answers(challenge, "TXT", since=1)
    assert all(other_value.value in it for it in values), values
    assert len(set.union(*values)) == 3, values
    assert "INVALID" not in pebble.log(), pebble.log()
    answers = provider.zone.answers(covered, since=1)
    assert all(answers), answers


def new_domain_hides_no_parent_from_a_wildcard(mesh: Mesh) -> None:
    """A record makes the names above it exist, and then no wildcard answers for them."""
    provider = Route53()
    wildcard = Record(WILDCARD, "A", OLD_ADDRESS)
    provider.add(wildcard)
    parents = {f"v1.api.{APEX}": f"api.{APEX}", f"*.eu.{APEX}": f"eu.{APEX}"}
    operator = Operator(mesh, provider, *parents, WWW)
    (node,) = start(mesh, edges=1)
    operator.try_apply()
    operator.wait_for_records(node, domains=[WWW])
    for domain, parent in parents.items():
        assert operator.wait_for_state(domain, "failed")["reason"].startswith(parent)
    assert {it for it in provider.records() if it.name != WWW} == {wildcard}

    # One parent gets a record from the operator, and the other from the mesh.
    provider.add(Record(f"api.{APEX}", "A", OLD_ADDRESS))
    operator.domains.append(f"eu.{APEX}")
    operator.apply()
    operator.wait_for_records(node)
    for parent in parents.values():
        assert all(provider.zone.answers(parent, since=1)), parent


def drain_does_not_wait_for_the_ttl_of_foreign_records(mesh: Mesh) -> None:
    provider = Route53()
    provider.add(Record(APEX, "A", OLD_ADDRESS, ttl=3600))
    operator = Operator(mesh, provider, APEX, WWW)
    first, second = start(mesh)
    code_of(operator.try_apply())
    operator.wait_for_records(first, second, domains=[WWW])
    operator.shoal("drain", second.name)
    assert operator.resolve(WWW) == addresses(first)


def drain_waits_for_the_ttl_of_replaced_records(mesh: Mesh) -> None:
    ttl = 20
    provider = Route53()
    operator = Operator(mesh, provider, WWW)
    first, second = start(mesh)
    provider.add(*(Record(WWW, "A", it, ttl) for it in addresses(first, second)))
    operator.apply("--replace-records", code_of(operator.try_apply()))
    operator.wait_for_records(first, second)
    replaced_at = provider.writes()[0].request.at
    drained = operator.run("drain", second.name)
    assert drained.returncode == 0, drained
    assert f"until resolvers have forgotten {second.name}" in drained.stderr, drained
    assert time.monotonic() - replaced_at >= ttl


def second_agreement_keeps_the_original_records(mesh: Mesh) -> None:
    provider = Route53()
    original = Record(WWW, "A", OLD_ADDRESS)
    provider.add(original)
    operator = Operator(mesh, provider, WWW)
    (node,) = start(mesh, edges=1)
    operator.apply("--replace-records", code_of(operator.try_apply()))
    operator.wait_for_records(node)
    provider.add(Record(WWW, "A", OTHER_ADDRESS, provider.ttl_seconds))
    operator.apply("--replace-records", code_of(operator.try_apply()))
    operator.wait_for_records(node)
    operator.site_keys = ""
    operator.apply()
    operator.shoal("dns", "restore", WWW)
    assert provider.records() == {original}


def rollback_to_a_lost_credential_is_reported(mesh: Mesh) -> None:
    provider = Cloudflare()
    operator = Operator(mesh, provider, WWW)
    first, second = start(mesh)
    operator.apply()
    operator.wait_for_records(first, second)
    provider.secret = provider.secret[::-1]
    operator.apply()
    eventually("the old credential is deleted", lambda: not is_stored(first, provider.secret[::-1]))
    ended = operator.run("rollback")
    assert "no longer has this credential" in output(ended), ended
    # No record has to change, so no write would find it out.
    assert "credential" in operator.wait_for_state(WWW, "failed")["reason"]
    operator.apply()
    operator.drain(second)
    operator.wait_for_records(first)


def is_stored(node: Node, credential: str) -> bool:
    return credential.encode() in (node.data / "dns-credentials").read_bytes()


def delayed_write_is_refused_by_cloudflare(mesh: Mesh) -> None:
    assert_delayed_write_is_refused(mesh, Cloudflare())


def delayed_write_is_refused_by_route53(mesh: Mesh) -> None:
    assert_delayed_write_is_refused(mesh, Route53())


def assert_delayed_write_is_refused(mesh: Mesh, provider: StandIn) -> None:
    """DynamoDB, October 2025: a delayed writer applied an old plan, and the name became empty."""
    operator = Operator(mesh, provider, WWW)
    first, second = start(mesh)
    operator.apply()
    operator.wait_for_records(first, second)
    provider.holds = lambda call: call.is_write
    operator.drain(second)
    eventually("the removal is under way", lambda: provider.held)
    first.kill()
    first.start().leased()
    operator.shoal("undrain", second.name)
    provider.holds = lambda _: False
    operator.drain(first)
    operator.wait_for_records(second)

    provider.release()
    eventually("the old writes have arrived", lambda: all(it.reply for it in provider.held))
    assert all(it.reply.status >= 400 for it in provider.held)
    assert {it.value for it in provider.records()} == addresses(second)
    assert all(provider.zone.answers(WWW, since=1))


if __name__ == "__main__":
    main(globals())
