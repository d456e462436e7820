"""Thirteen mistakes that a rehearsal names or a rollout undoes, and ten harmless changes."""

import contextlib
import http.client
import itertools
import threading
import time

from harness.origin import Reply
from mesh import EDGES, REHEARSAL_FAILED, ROLLED_BACK, SECRET, Request, wait
from origin import Origin

PUBLIC_KEY = """\
-----BEGIN PUBLIC KEY-----
MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEREsAnFZdekatkiYB6BNjdVgoJ/ff
z41VFelcQSer3zBwWqR5wPA+xrLMoag50qaT4mDCl4ssuitjICByBketKA==
-----END PUBLIC KEY-----
"""
SESSION_IN_KEY = {"cache_policy": {"cookies": {"whitelist": ["session"]}}}
TRUSTS_PUBLIC = {"cache_policy": {"share_if_public": True}}
NO_QUERY_IN_KEY = {"cache_policy": {"query_strings": "none"}}
BROKEN = (OSError, http.client.HTTPException)
CLICKS = itertools.count()


def browse(site):
    """Cached pages and an uncached one."""
    return site.everywhere("/static/a.css", "/static/b.css", "/api/items")


def log_in(site, path):
    """Two viewers with sessions."""
    cookies = [{"Cookie": f"session={SECRET}-{name}"} for name in ("alice", "bob")]
    return [it for cookie in cookies for it in site.everywhere(path, headers=cookie)]


def click(site):
    """One page, with a query string that is never repeated."""
    return [Request(edge, f"/static/a.css?click={SECRET}{next(CLICKS)}") for edge in site.edges]


def outcomes(responses):
    return [(it.status, it.body) for it in responses]


def named(site, change, requests, kind, severity="warning"):
    """Requires a rehearsal to fail for this kind of finding, unnoticed by viewers."""
    before = outcomes(site.send(requests))
    report, responses = site.rehearse(change, requests, REHEARSAL_FAILED)
    found = [it for it in report["findings"] if (it["kind"], it["severity"]) == (kind, severity)]
    assert found and kind in report["failed_by"], report
    assert outcomes(responses) == before, "viewers got the candidate"
    return f"{kind}: {found[0]['detail']}"


def undone(site, change, requests, signal):
    """Requires a rollout to end in its first stage for this signal, and to leave no trace."""
    before = outcomes(site.send(requests()))
    with site.load(requests):
        began = time.monotonic()
        site.roll_out(change)
        end = site.rollout_end(ROLLED_BACK)
        seconds = time.monotonic() - began
    assert end["stage"] == 1 and end["reason"].startswith(f"{site.name}: {signal}"), end
    wait("viewers get what they got before", lambda: outcomes(site.send(requests())) == before)
    return f"undone after {seconds:.1f} s{end['reason'].removeprefix(site.name)}"


def named_and_undone(site, change, requests, kind, signal):
    return f"{named(site, change, requests(), kind)}; {undone(site, change, requests, signal)}"


def session_cookie_dropped(site):
    site.create(default=SESSION_IN_KEY)
    change = site.change(default=TRUSTS_PUBLIC)
    finding = named(site, change, log_in(site, "/account"), "shared-key", "danger")
    assert "`session`" in finding, finding
    return finding


def wrong_origin(site):
    site.create()
    change = site.change(origin=site.enter_context(Origin("wrong", status=500)).settings)
    return named_and_undone(site, change, lambda: browse(site), "other-origin", "errors")


def rule_blocks_too_much(site):
    site.create()
    change = site.change(rules=[{"name": "admin", "when": {"path": "/*a*"}, "block": True}])
    return named_and_undone(site, change, lambda: browse(site), "newly-refused", "refusals")


def signing_removed(site):
    site.definitions = {
        "public_key": [{"name": "signer", "pem": PUBLIC_KEY}],
        "key_group": [{"name": "players", "keys": ["signer"]}],
    }
    site.create(cache_behaviors=[{"path_pattern": "/film/*", "trusted_key_groups": ["players"]}])
    return named(site, site.change(), site.everywhere("/film/1"), "unprotected", "danger")


def function_throws(site):
    create_with_function(site)
    change = site.function("request.uri = request.headers.missing.value; return request;")
    return named_and_undone(site, change, lambda: browse(site), "newly-failing", "function fail")


def redirect_loop(site):
    site.create()
    rules = [
        {"when": {"path": "/static/*"}, "redirect": {"to": "/assets/$1"}},
        {"when": {"path": "/assets/*"}, "redirect": {"to": "/static/$1"}},
    ]
    return named(site, site.change(rules=rules), click(site), "redirected")


def private_pages_cached(site):
    site.create()
    change = site.change(default={"cache_policy": {"dangerously_cache_private": True}})
    return named(site, change, log_in(site, "/cart"), "private-stored", "danger")


def caching_disabled(site):
    site.create()
    change = site.change(default={"cache_policy": "CachingDisabled"})
    return named_and_undone(site, change, lambda: browse(site), "no-longer-stored", "origin load")


def unique_query_in_key(site):
    site.create(default=NO_QUERY_IN_KEY)
    return named_and_undone(
        site, site.change(), lambda: click(site) + click(site), "hit-ratio", "origin load"
    )


def slow_origin(site):
    site.create()
    change = site.change(origin=site.enter_context(Origin("slow", delay_seconds=1.1)).settings)
    requests = site.everywhere("/api/items")
    return named_and_undone(site, change, lambda: requests, "other-origin", "latency")


def origin_that(site, script):
    """A change to an origin that answers by `script`."""
    origin = site.enter_context(Origin("faulty"))
    origin.script = script
    return site.change(origin=origin.settings)


def origin_redirects_to_itself(site):
    site.create()
    change = origin_that(site, lambda it: Reply(301, {"Location": it.target}))
    return undone(site, change, lambda: browse(site), "redirects")


def undone_for_impatient_viewers(site, script):
    """Requires a rollout to end for requests that break off, or that get no answer in 0.2 s."""
    site.create()
    change = origin_that(site, script)
    stop = threading.Event()

    def visit(address):
        while not stop.wait(0.15):
            connection = http.client.HTTPConnection(address, timeout=0.2 if hangs(address) else 10)
            with contextlib.closing(connection), contextlib.suppress(*BROKEN):
                connection.request("GET", "/api/items", headers={"Host": site.host})
                connection.getresponse().read()

    def hangs(address):
        return address == site.mesh.edges[0]

    viewers = [threading.Thread(target=visit, args=[it]) for it in site.mesh.edges]
    try:
        for viewer in viewers:
            viewer.start()
        site.roll_out(change, "--edges", site.edges[0])
        end = site.rollout_end(ROLLED_BACK)
    finally:
        stop.set()
        for viewer in viewers:
            viewer.join()
    assert end["stage"] == 1 and end["reason"].startswith(f"{site.name}: incomplete"), end
    return f"undone{end['reason'].removeprefix(site.name)}"


def origin_hangs(site):
    return undone_for_impatient_viewers(site, lambda _: time.sleep(10) or Reply())


def downloads_break_off(site):
    return undone_for_impatient_viewers(site, lambda _: Reply(body=b"x" * 200_000, cut_at=100_000))


def passes(site, change):
    """Requires a change to pass its rehearsal, and to be promoted after both stages."""
    site.send(browse(site))
    report, _ = site.rehearse(change, browse(site), code=0)
    with site.load(lambda: browse(site)) as responses:
        site.roll_out(change, "--stage-time", "1s", "--min-requests", "10")
        end = site.rollout_end(code=0)
    assert (end["state"], end["stage"]) == ("promoted", 2), end
    assert {it.status for it in responses} == {200}, responses
    assert len(responses) >= 9 * EDGES, "it was promoted with too little traffic"
    notes = sorted({it["kind"] for it in report["findings"]})
    return f"promoted after {len(responses)} requests; notes: {', '.join(notes) or 'none'}"


def harmless(**settings):
    def check(site):
        site.create()
        change = site.change(**settings)
        measured = passes(site, change)
        # The exit code is 3 if the mesh has other settings than the file.
        site.shoal(*change, "--dry-run", "--exit-code")
        return measured

    return check


def harmless_function(site):
    create_with_function(site)
    measured = passes(
        site, site.function("request.headers['x-variant'] = { value: 'new' }; return request;")
    )
    wait("all edges run it", lambda: all(site.at_edges(lambda it: it.body.endswith(" new"))))
    return measured


def create_with_function(site):
    site.shoal(*site.function("return request;"))
    site.create(default={"functions": {"viewer_request": site.name}})
    assert {it.status for it in site.send(browse(site))} == {200}


HSTS = {"security_headers": {"strict_transport_security": {"max_age_seconds": 600}}}
CHECKS = {
    "mistake.slow-origin": slow_origin,
    "mistake.wrong-origin": wrong_origin,
    "mistake.rule-blocks-too-much": rule_blocks_too_much,
    "mistake.function-throws": function_throws,
    "mistake.caching-disabled": caching_disabled,
    "mistake.unique-query-in-key": unique_query_in_key,
    "mistake.session-cookie-dropped": session_cookie_dropped,
    "mistake.signing-removed": signing_removed,
    "mistake.redirect-loop": redirect_loop,
    "mistake.origin-redirects-to-itself": origin_redirects_to_itself,
    "mistake.origin-hangs": origin_hangs,
    "mistake.downloads-break-off": downloads_break_off,
    "mistake.private-pages-cached": private_pages_cached,
    "harmless.function": harmless_function,
    "harmless.response-header": harmless(default={"response_headers_policy": HSTS}),
    "harmless.compression": harmless(default={"compress": True}),
    "harmless.origin-timeout": harmless(origin={"response_timeout_seconds": 90}),
    "harmless.origin-header": harmless(origin={"custom_headers": [{"name": "X-A", "value": "1"}]}),
    "harmless.shorter-ttl": harmless(default={"cache_policy": {"max_ttl_seconds": 300}}),
    "harmless.no-query-in-key": harmless(default=NO_QUERY_IN_KEY),
    "harmless.new-behavior": harmless(cache_behaviors=[{"path_pattern": "/static/*"}]),
    "harmless.narrow-block": harmless(rules=[{"when": {"path": "/.git/*"}, "block": True}]),
    "harmless.rate-limit": harmless(rules=[{"rate_limit": {"requests": 10000, "per": "1m"}}]),
}
