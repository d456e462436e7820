"""The records of a zone are read and written together.

batches.py PROGRAM TEST runs one test.
"""

import time
from typing import Any

from cloudflare import Cloudflare
from harness.mesh import Mesh, Node
from harness.origin import Reply
from harness.waiting import until
from operating import OLD_ADDRESS, Operator, addresses, main, output, start
from route53 import Route53
from servers import Knot
from stand_in import StandIn
from zone import APEX, Record

# As many as a mesh may have.
NAMES = [f"d{number}.{APEX}" for number in range(500)]
# The API's own limit is lower.
LARGE_PAGE = 1_000_000
REMOVAL_SECONDS_MAX = 30
CALLS_MAX = 20
CONNECTIONS_MAX = 50


def dead_edge_leaves_500_names_at_cloudflare(mesh: Mesh) -> None:
    assert_removal_is_cheap(mesh, Cloudflare())


def dead_edge_leaves_500_names_at_route53(mesh: Mesh) -> None:
    assert_removal_is_cheap(mesh, Route53())


def dead_edge_leaves_500_names_at_knot(mesh: Mesh) -> None:
    assert_dead_edge_leaves(start_with(mesh, Knot(mesh), NAMES))


def assert_removal_is_cheap(mesh: Mesh, provider: StandIn) -> None:
    provider.page_size = LARGE_PAGE
    operator = start_with(mesh, provider, NAMES)
    provider.calls.clear()
    provider.dns.connections.clear()
    assert_dead_edge_leaves(operator)
    assert len(provider.calls) <= CALLS_MAX, len(provider.calls)
    assert all(it.reply.status == 200 for it in provider.calls if it.reply)
    assert len(provider.dns.connections) <= CONNECTIONS_MAX, len(provider.dns.connections)


def assert_dead_edge_leaves(operator: Operator) -> None:
    first, second = operator.mesh.nodes
    term = first.term()
    second.kill()
    killed_at = time.monotonic()
    until(
        "the address has left",
        lambda: {it.value for it in operator.provider.records()} == addresses(first),
        REMOVAL_SECONDS_MAX,
        pause_seconds=0.5,
    )
    print(f"the address has left after {time.monotonic() - killed_at:.1f} s")
    wait_for_all(operator, operator.domains, first)
    assert len(operator.provider.records()) == len(NAMES)
    assert first.term() == term


def refused_name_keeps_no_other_from_losing_an_address(mesh: Mesh) -> None:
    provider = Route53()
    provider.page_size = LARGE_PAGE
    operator = start_with(mesh, provider, NAMES[:40])
    first, second = mesh.nodes
    denied = NAMES[17]
    provider.denied_names = [denied]
    operator.drain(second)
    wait_for_all(operator, [it for it in operator.domains if it != denied], first)
    assert "not authorized" in operator.wait_for_state(denied, "failed")["reason"]
    assert operator.resolve(denied) == addresses(first, second)


def failed_page_of_a_zone_is_not_taken_for_its_end(mesh: Mesh) -> None:
    provider = Cloudflare()
    provider.fault = lambda call: (
        Reply(504) if "dns_records" in call.request.path and call.query.get("page") == "2" else None
    )
    operator = Operator(mesh, provider, *NAMES[:4])
    provider.add(*(Record(it, "A", OLD_ADDRESS) for it in operator.domains))
    start(mesh, edges=1)
    ended = operator.try_apply()
    # Only a read of one name can show its records.
    for name in operator.domains:
        operator.wait_for_state(name, "failed", "foreign")
    assert not provider.writes(), output(ended)


def start_with(mesh: Mesh, provider: Any, names: list[str]) -> Operator:
    operator = Operator(mesh, provider, *names)
    nodes = start(mesh)
    operator.apply()
    wait_for_all(operator, names, *nodes)
    return operator


def wait_for_all(operator: Operator, names: list[str], *nodes: Node) -> None:
    """Like `Operator.wait_for_records`, with one report for all names."""

    def are_in_sync() -> bool:
        domains = nodes[0].api("/v1/dns")["domains"]
        in_sync = (it for it in domains if it["state"] == "in_sync")
        return {it["domain"] for it in in_sync if set(it["wanted"]) == wanted} >= set(names)

    wanted = addresses(*nodes)
    until(f"{len(names)} names are in sync with {wanted}", are_in_sync, pause_seconds=0.5)


if __name__ == "__main__":
    main(globals())
