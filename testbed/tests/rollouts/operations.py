"""What an operator does with rehearsals and rollouts, and what happens to copies meanwhile."""

from changes import SESSION_IN_KEY, TRUSTS_PUBLIC, click, log_in
from mesh import (
    EDGES,
    REHEARSAL_FAILED,
    ROLLED_BACK,
    SECRET,
    STILL_RUNNING,
    TOO_LITTLE_TRAFFIC,
    Request,
    Viewer,
    wait,
)

# With this, the origin answers differently, so the versions cannot share copies.
VARIANT = {"custom_headers": [{"name": "X-Variant", "value": "variant"}]}


def marked(site, version="new", **settings):
    """A change whose responses say which version they have."""
    header = {"header": "X-Version", "value": version, "override": True}
    policy = {"custom_headers": [header]}
    return site.change(default={"response_headers_policy": policy}, **settings)


def edges_with(site, version="new", headers=None):
    versions = site.at_edges(lambda it: it.headers["X-Version"], headers)
    return {edge for edge, found in zip(site.edges, versions, strict=True) if found == version}


def wait_for_edges(site, edges, version="new", headers=None):
    what = f"exactly {sorted(edges)} have the version {version}"
    wait(what, lambda: edges_with(site, version, headers) == set(edges))


def start_by_header(site, change):
    """Returns the header with which all edges serve the candidate."""
    name, value = site.roll_out(change, "--header-first")["header"].split(": ")
    wait_for_edges(site, site.edges, headers={name: value})
    return {name: value}


def outage_of_both_versions_is_no_reason_to_roll_back(site):
    site.create()
    pages = site.everywhere("/static/a.css", "/static/b.css")
    # The current version's copies hide the outage, and the candidate has none.
    site.warm(pages)
    site.origin.status = 503
    site.roll_out(site.change(origin=VARIANT), "--stage-time", "1s", "--min-requests", "10")
    with site.load(lambda: pages) as responses:
        wait(
            "the candidate has failed often, or is gone",
            lambda: sum(it.status != 200 for it in responses) >= 25 or len(responses) > 50 * EDGES,
        )
        rollout = site.rollout()
        assert (rollout["state"], rollout["stage"]) == ("running", 1), rollout
        candidate, current = (rollout["figures"][site.name][it] for it in ("candidate", "current"))
        assert candidate["errors"] >= 20 and current["errors"] == 0, rollout
    site.origin.status = 200
    site.warm(pages)
    assert site.rollout()["state"] != "rolled_back"
    return f"still running after {candidate['errors']} errors: {rollout['reason']}"


def no_traffic_is_not_taken_for_success(site):
    site.create()
    result = site.json(*marked(site), "--rehearse", "1s", "--rollout", code=TOO_LITTLE_TRAFFIC)
    assert result["rehearsal"]["result"] == "too_little_traffic" and "rollout" not in result, result
    site.roll_out(marked(site), "--stage-time", "1s")
    rollout = site.json("rollout", "wait", site.name, "--timeout", "4s", code=STILL_RUNNING)
    assert (rollout["state"], rollout["stage"]) == ("running", 1), rollout
    status = site.shoal("rollout", "status", site.name).stdout
    assert "too little traffic" in status, status


def failed_rehearsal_has_no_secrets_and_starts_no_rollout(site):
    site.create(default=SESSION_IN_KEY)
    redirect = {"when": {"path": "/static/*"}, "redirect": {"to": "/film/$1"}}
    change = site.change(default=TRUSTS_PUBLIC, rules=[redirect])
    requests = log_in(site, f"/account?token={SECRET}") + click(site)
    flags = ["--rehearse", "8s", "--rollout", "--min-requests", "1"]
    # Both viewers come to one edge after the other, so a few requests show every finding.
    with site.load(lambda: sorted(requests, key=lambda it: it.edge)):
        done = site.shoal(*change, *flags, code=REHEARSAL_FAILED)
        text = done.stdout + done.stderr
        for part in ("DANGER", "cookie `session`", f"{site.host}/account", "nothing was changed"):
            assert part in text, text
        assert f"{site.host}/static/a.css" in text, text
        assert not any(part in text for part in (SECRET, "token=", "click=")), text
        assert not site.json("history", "distribution", site.name).get("rollouts")

        allowed = site.json(*change, *flags, "--allow", "shared-key,redirected,hit-ratio")
    assert allowed["rehearsal"]["result"] == "passed" and "rollout" in allowed, allowed


def secret_header_selects_the_candidate_at_any_edge(site):
    site.create()
    secret = start_by_header(site, marked(site))
    (name,) = secret
    assert not edges_with(site) and not edges_with(site, headers={name: "0" * 32})
    site.send(site.everywhere("/static/a.css", headers=secret))
    assert "/static/a.css" in [request.target for request in site.origin.requests]
    assert not [request for request in site.origin.requests if name in request.headers]


def purge_covers_both_versions(site):
    site.create()
    secret = start_by_header(site, marked(site, origin=VARIANT))
    both = site.everywhere("/static/a.css") + site.everywhere("/static/a.css", headers=secret)

    def expected(edition):
        body = f"main /static/a.css edition-{edition}"
        return [body] * EDGES + [f"{body} variant"] * EDGES

    site.warm(both)
    site.origin.edition = 2
    assert [it.body for it in site.send(both)] == expected(1)
    site.shoal("purge", "/static/a.css", "--distribution", site.name)
    assert [it.body for it in site.send(both)] == expected(2)
    assert site.rollout()["state"] == "running"


def versions_share_copies_if_only_response_headers_differ(site):
    site.create()
    site.warm(site.everywhere("/static/a.css"))
    secret = start_by_header(site, marked(site))
    responses = site.send(site.everywhere("/static/a.css", headers=secret))
    assert [(it.is_hit, it.headers["X-Version"]) for it in responses] == [(True, "new")] * EDGES
    responses = site.send(site.everywhere("/static/a.css"))
    assert [(it.is_hit, it.headers["X-Version"]) for it in responses] == [(True, None)] * EDGES


def promoted_candidate_keeps_its_copies(site):
    site.create()
    site.warm(site.everywhere("/static/a.css"))
    secret = start_by_header(site, marked(site, origin=VARIANT))
    site.warm(site.everywhere("/static/a.css", headers=secret))
    site.shoal("rollout", "promote", site.name, "--all")
    wait_for_edges(site, site.edges)
    responses = site.send(site.everywhere("/static/a.css"))
    assert [(it.is_hit, it.body.split()[-1]) for it in responses] == [(True, "variant")] * EDGES


def promote_goes_from_one_edge_to_a_quarter_to_all(site):
    site.create()
    stages = [it.split(", ") for it in site.roll_out(marked(site), "--manual")["stages"]]
    assert [len(edges) for edges in stages] == [1, 3], stages
    for edges in stages:
        wait_for_edges(site, edges)
        site.shoal("rollout", "promote", site.name)
    wait_for_edges(site, site.edges)
    assert site.rollout_end(code=0)["state"] == "promoted"


def one_busy_edge_begins_with_a_share_of_its_viewers_and_ends(site):
    def visit(number):
        with Viewer(site.mesh, site.host, source=f"127.0.0.{number}") as viewer:
            return viewer.get(Request(site.edges[0], "/static/a.css")).headers["X-Version"]

    def share():
        return [visit(number) for number in range(1, 251)].count("new") / 250

    site.create()
    assert share() == 0
    site.roll_out(marked(site), "--edges", site.edges[0])
    wait("status names the cause", lambda: share() and "--edges" in site.rollout()["reason"])
    site.shoal("rollout", "abort", site.name)
    wait_for_edges(site, [])

    stages = site.roll_out(marked(site), "--stage-time", "1s", "--min-requests", "25")["stages"]
    assert stages == ["5 % of the viewers", "25 % of the viewers"], stages
    first = wait("some viewers get the candidate", share)
    assert first < 0.2, first
    wait("all viewers get the candidate", lambda: share() == 1)
    assert site.rollout_end(code=0)["state"] == "promoted"
    return f"{first:.0%} of the viewers in the first stage"


def abort_keeps_the_current_version(site):
    site.create()
    chosen = site.edges[-2:]
    site.roll_out(marked(site), "--edges", ",".join(chosen))
    wait_for_edges(site, chosen)
    site.shoal("rollout", "abort", site.name)
    wait_for_edges(site, [])
    end = site.rollout_end(ROLLED_BACK)
    assert end["reason"].startswith("aborted by"), end


def plain_apply_ends_a_rollout(site):
    site.create()
    wait_for_edges(site, site.roll_out(marked(site))["stages"][:1])
    site.shoal(*marked(site, "plain"))
    wait_for_edges(site, site.edges, "plain")
    end = site.rollout_end(ROLLED_BACK)
    assert f"distribution {site.name} was changed by" in end["reason"], end


def unstageable_change_is_refused_with_the_next_step(site):
    error = site.shoal(*site.change(), "--rollout", code=1).stderr
    assert "a new site has no version to compare with" in " ".join(error.split()), error
    site.create()
    change = marked(site, aliases=[site.host, f"www.{site.host}"])
    error = " ".join(site.shoal(*change, "--rollout", code=1).stderr.split())
    assert "`aliases` cannot have two values at once: apply that first" in error, error
    assert not edges_with(site)


CHECKS = {
    "operation.outage": outage_of_both_versions_is_no_reason_to_roll_back,
    "operation.gate": failed_rehearsal_has_no_secrets_and_starts_no_rollout,
    "operation.no-traffic": no_traffic_is_not_taken_for_success,
    "operation.header": secret_header_selects_the_candidate_at_any_edge,
    "operation.purge": purge_covers_both_versions,
    "operation.shared-copies": versions_share_copies_if_only_response_headers_differ,
    "operation.kept-copies": promoted_candidate_keeps_its_copies,
    "operation.promote": promote_goes_from_one_edge_to_a_quarter_to_all,
    "operation.one-busy-edge": one_busy_edge_begins_with_a_share_of_its_viewers_and_ends,
    "operation.abort": abort_keeps_the_current_version,
    "operation.plain-apply": plain_apply_ends_a_rollout,
    "operation.unstageable": unstageable_change_is_refused_with_the_next_step,
}
