"""Records follow the edges at each kind of provider.

providers.py PROGRAM TEST runs one test.
"""

import json
from dataclasses import replace
from typing import Any

import route53
from cloudflare import Cloudflare
from harness.mesh import Mesh
from harness.origin import Reply
from harness.waiting import eventually
from operating import WILDCARD, WWW, Operator, addresses, code_of, main, output, start
from program import Program
from route53 import Route53
from servers import Knot, Moto
from stand_in import Call
from zone import APEX, Record

CNAME = Record(WWW, "CNAME", "old-cdn.example.")
# At the same names, and next to them in the order of Route 53.
OTHER_RECORDS = [
    Record(APEX, "MX", f"10 mail.{APEX}."),
    Record(APEX, "TXT", '"v=spf1 -all"'),
    Record(f"a.{WWW}", "A", "127.0.9.10"),
    Record(f"mail.{APEX}", "A", "127.0.9.11"),
    Record(f"www-2.{APEX}", "A", "127.0.9.12"),
]


def records_follow_the_edges_at_knot(mesh: Mesh) -> None:
    assert_records_follow_the_edges(mesh, Knot(mesh), [CNAME])


def records_follow_the_edges_at_moto(mesh: Mesh) -> None:
    assert_records_follow_the_edges(mesh, Moto(mesh), [CNAME])


def records_follow_the_edges_at_route53(mesh: Mesh) -> None:
    provider = Route53()
    provider.zone.propagation_seconds = 0.1
    alias = Record(APEX, "A", "d1.old-cdn.example.", alias=("Z2FDTNDATAQYW2", "false"))
    assert_records_follow_the_edges(mesh, provider, [CNAME, alias])
    # A change is atomic, so even replacing a CNAME leaves no gap.
    for name in (APEX, WWW):
        assert all(provider.zone.answers(name, since=1)), name


def records_follow_the_edges_at_cloudflare(mesh: Mesh) -> None:
    provider = Cloudflare()
    provider.zone.propagation_seconds = 0.02
    proxied = Record(WWW, "CNAME", "old-cdn.example", ttl=1, proxied=True)
    assert_records_follow_the_edges(mesh, provider, [proxied])


def records_follow_the_edges_with_a_program(mesh: Mesh) -> None:
    provider = Program()
    flag = f"--dns-program={provider.install(mesh.directory)}"
    assert_records_follow_the_edges(mesh, provider, [CNAME], flag)


def assert_records_follow_the_edges(
    mesh: Mesh, provider: Any, replaced: list[Record], *flags: str
) -> None:
    """Replaces records, drains and undrains an edge, and puts the records back."""
    provider.add(*replaced, *OTHER_RECORDS)
    operator = Operator(mesh, provider, APEX, WWW, WILDCARD)
    first, second = start(mesh, *flags)

    def records(*names: str) -> set[Record]:
        ips = addresses(first, second)
        return {Record(name, "A", ip, provider.ttl_seconds) for name in names for ip in ips}

    refused = operator.try_apply()
    assert all(it.value.removesuffix(".") in output(refused) for it in replaced), refused
    assert provider.records() >= set(replaced)
    operator.apply("--replace-records", code_of(refused))
    operator.wait_for_records(first, second)
    assert provider.records() == {*records(*operator.domains), *OTHER_RECORDS}, provider.records()
    shown = {
        it["domain"]: it for it in json.loads(operator.shoal("dns", "status", "--json"))["domains"]
    }
    assert [it["type"] for it in shown[WWW]["replaced"]] == ["CNAME"], shown
    assert set(shown[WWW]["name_servers"][0]["values"]) == addresses(first, second), shown

    # `drain` waits for the TTL, which is a minute at Cloudflare.
    if provider.ttl_seconds == 1:
        operator.shoal("drain", second.name)
        assert all(operator.resolve(it) == addresses(first) for it in operator.domains)
    else:
        operator.drain(second)
    operator.wait_for_records(first)
    operator.shoal("undrain", second.name)
    operator.wait_for_records(first, second)

    assert operator.run("dns", "restore", WWW).returncode != 0
    operator.site_keys = ""
    operator.apply()
    assert provider.records() == {*records(*operator.domains), *OTHER_RECORDS}, provider.records()
    restored = {it.name for it in replaced}
    for name in restored:
        operator.shoal("dns", "restore", name)
    expected = {*replaced, *records(*set(operator.domains) - restored), *OTHER_RECORDS}
    assert without_final_dots(provider.records()) == without_final_dots(expected), (
        provider.records()
    )


def without_final_dots(records: set[Record]) -> set[Record]:
    """Route 53 lists a name as it was written, and takes it as absolute either way."""
    return {replace(it, value=it.value.removesuffix(".")) for it in records}


def wrong_tsig_key_is_named_and_a_key_of_tsig_keygen_works(mesh: Mesh) -> None:
    knot = Knot(mesh)
    operator = Operator(mesh, knot, WWW)
    (node,) = start(mesh, edges=1)
    wrong_secret = knot.new_keymgr_key()
    wrong_name = knot.bind_key.replace('"bind"', '"unknown"')
    for knot.key, error in [(wrong_secret, "BADSIG"), (wrong_name, "BADKEY")]:
        operator.try_apply()
        operator.wait_for_status(WWW, error, lambda it, error=error: error in (it["reason"] or ""))
        assert error in operator.shoal("dns", "status")
    assert not knot.records()
    knot.key = knot.bind_key
    operator.apply()
    operator.wait_for_records(node)


def retry_after_of_cloudflare_is_obeyed(mesh: Mesh) -> None:
    provider = Cloudflare()
    operator = Operator(mesh, provider, APEX, WWW)
    first, second = start(mesh)
    operator.apply()
    operator.wait_for_records(first, second)
    provider.throttle(seconds=5)
    operator.drain(second)
    operator.wait_for_records(first)
    # Calls for several names may be under way when the first is refused.
    refused = [it.request.at for it in provider.calls if it.reply and it.reply.status == 429]
    assert refused and max(refused) - min(refused) < 1, refused


def throttled_calls_to_route53_are_repeated(mesh: Mesh) -> None:
    provider = Route53()
    # By whether the call is a write.
    refusals = {False: [route53.throttling()], True: [route53.prior_request_not_complete()]}

    def refuse(call: Call) -> Reply | None:
        left = refusals[call.is_write]
        return left.pop() if left else None

    provider.fault = refuse
    provider.delay_seconds = 0.1
    operator = Operator(mesh, provider, WWW)
    operator.provider_keys += f'\nzone_id = "{route53.PUBLIC_ZONE}"'
    (node,) = start(mesh, edges=1)
    operator.try_apply()
    eventually("both calls are refused", lambda: not any(refusals.values()))
    operator.wait_for_records(node)


if __name__ == "__main__":
    main(globals())
