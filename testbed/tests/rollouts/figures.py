"""How fast a bad change is undone, and how well a rehearsal foretells what a change does."""

import random
import socket
import time
from collections import Counter

from mesh import EDGES, REHEARSAL_FAILED, ROLLED_BACK, SECRET, Request, wait
from origin import Origin

SEED = 51


def bad_gateway_is_undone_at_one_edge(site):
    site.create()
    pages = site.everywhere("/static/a.css", "/static/b.css", "/static/c.css")
    site.warm(pages)
    # It is bound and does not listen, so it refuses connections.
    closed = site.enter_context(socket.socket())
    closed.bind(("127.0.0.1", 0))
    change = site.change(origin={"http_port": closed.getsockname()[1]})
    with site.load(lambda: pages, per_second=100) as responses:
        began = time.monotonic()
        started = site.roll_out(change)
        end = site.rollout_end(ROLLED_BACK)
        wait("all edges answer again", lambda: set(site.at_edges(lambda it: it.status)) == {200})
        seconds = time.monotonic() - began
    failures = [it for it in responses if it.status != 200]
    reached = {it.request.edge for it in failures}
    assert {it.status for it in failures} == {502}, failures
    assert reached == {started["stages"][0]}, (reached, started)

    assert "errors (5xx)" in end["reason"], end
    history = site.shoal("history", "distribution", site.name).stdout
    assert "rolled back" in history and end["reason"] in history, history
    others = [it for it in responses if it.status == 200] + site.send(pages)
    assert all(it.is_hit for it in others), "copies of the current version were lost"
    return (
        f"undone after {seconds:.1f} s; {len(failures)} of {len(responses)} requests failed, "
        f"at {len(reached)} of {EDGES} edges; {end['reason']}"
    )


def verdicts_equal_those_after_applying(site):
    site.create()
    other = site.enter_context(Origin("other"))
    change = site.change(
        origins=[site.origin.settings, other.settings | {"id": "other"}],
        cache_behaviors=[{"path_pattern": "/api/v2/*", "target_origin_id": "other"}],
        rules=[
            {"when": {"path": "/api/*", "header": {"User-Agent": "*bot*"}}, "block": True},
            {"when": {"path": "/static/*.gif"}, "redirect": {"to": "/static/$1.png"}},
        ],
    )
    rng = random.Random(SEED)
    paths = ["/static/a.css", "/static/b.gif", "/static/c.gif", "/api/items", "/api/v2/items"]
    requests = [
        Request(rng.choice(site.edges), rng.choice(paths), {"User-Agent": agent})
        for agent in rng.choices(["browser", "a bot"], [2, 1], k=120)
    ]
    site.warm([it for it in requests if it.target.startswith("/static/")])
    # Edges learn which pages to pass straight to the origin.
    site.send(requests)

    report, responses = site.rehearse(change, requests, REHEARSAL_FAILED)
    uncached = Counter(it.target for it in requests if it.target.startswith("/api/"))
    received = Counter(request.target for request in site.origin.requests)
    assert received == uncached, (received, uncached)
    assert not other.requests, other.requests
    assert not any(map(verdict, responses)), "viewers got the candidate"
    rehearsed, examples = Counter(), set()
    for finding in report["findings"]:
        if finding["severity"] != "note" and finding["kind"] != "hit-ratio":
            rehearsed[finding["kind"], finding["paths"]] += finding["requests"]
            examples |= {(finding["kind"], url) for url in finding["examples"]}

    site.shoal(*change)
    moved = site.everywhere("/static/b.gif")
    wait("all edges have the change", lambda: all(map(verdict, site.send(moved))))
    changed = [(verdict(it), it.request.target) for it in site.send(requests) if verdict(it)]
    real = Counter((kind, f"/{path.split('/')[1]}/*") for kind, path in changed)
    assert rehearsed == real and len(real) == 3, (rehearsed, real)
    assert examples == {(kind, site.host + path) for kind, path in changed}, examples
    counts = ", ".join(f"{count} {kind}" for (kind, _), count in sorted(real.items()))
    return (
        f"of {len(requests)} requests (seed {SEED}), rehearsed and real: {counts}; "
        f"the origin got only the {uncached.total()} uncacheable ones"
    )


def verdict(response):
    """What has happened to a request, as the kind of a finding; None if nothing."""
    if response.status == 200:
        return "other-origin" if response.body.startswith("other ") else None
    return {403: "newly-refused", 301: "redirected"}[response.status]


def hit_ratio_is_foretold(site):
    site.create(default={"cache_policy": {"query_strings": "none"}})
    pages = ["/static/a.css", "/static/b.css", "/static/c.css"]
    site.warm(site.everywhere(*pages))
    rng, requests = random.Random(SEED), []
    for number in range(270):
        path = rng.choices([*pages, "/api/items"], [8, 4, 2, 1])[0]
        queries = ["", f"?campaign={SECRET}{rng.randrange(2)}", f"?click={SECRET}{number}"]
        requests.append(Request(rng.choice(site.edges), path + rng.choices(queries, [4, 2, 1])[0]))
    marked = {"custom_headers": [{"header": "X-Version", "value": "new", "override": True}]}
    change = site.change(default={"response_headers_policy": marked})

    report, responses = site.rehearse(change, requests, REHEARSAL_FAILED)
    forecast, before = report["hit_ratio"], hit_percent(responses)
    site.shoal(*change)
    wait(
        "all edges have the change", lambda: all(site.at_edges(lambda it: it.headers["X-Version"]))
    )
    # The forecast leaves out the cold start.
    site.warm(site.everywhere(*pages))
    after = hit_percent(site.send(requests))
    measured = f"{before:.1f} % -> {after:.1f} %, foretold {forecast['candidate']:.1f} %"
    assert abs(forecast["current"] - before) < 0.1, (measured, forecast)
    assert before - after > 15 and abs(forecast["candidate"] - after) <= 3, measured
    return f"{measured} (seed {SEED})"


def hit_percent(responses):
    return 100 * sum(it.is_hit for it in responses) / len(responses)


CHECKS = {
    "figure.bad-gateway": bad_gateway_is_undone_at_one_edge,
    "figure.hit-ratio": hit_ratio_is_foretold,
    "figure.verdicts": verdicts_equal_those_after_applying,
}
