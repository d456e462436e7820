"""Writes a traffic history and a request log, and reads what a node reports of them."""

import sqlite3
import time
from contextlib import closing
from typing import Any

from harness.mesh import Mesh, Node
from harness.waiting import eventually
from protocol_6 import GALLERY, GALLERY_HOST

DAY_SECONDS = 86_400
# Three days, which include a day-old request even if midnight passes during a test.
RANGE = "minutes=4320"
# By the seconds of a step. Minutes are kept for only two days.
STEP_RANGES = {60: "minutes=2880", 3600: RANGE, DAY_SECONDS: RANGE}
RANKINGS = ["url", "country", "referrer", "agent", "rule"]
VIEWER = {"User-Agent": "curl/8.5.0", "Referer": "https://search.example/results"}
# By the status that they get.
PATHS = {"/page": 200, "/admin": 403, "/lost": 404, "/broken/page": 500}
RETIRED_SITE = "retired"


def config(mesh: Mesh) -> str:
    """The settings with which viewers on loopback have a country."""
    (mesh.directory / "countries.csv").write_text("127.0.0.0,127.255.255.255,CH\n")
    return '[http]\ncountries_file = "countries.csv"\n'


def store_retired_edge(heir: Node, edge: Node) -> None:
    """Leaves `heir` with the totals and rankings of another node."""
    host = f"{RETIRED_SITE}.example"
    heir.apply(heir.mesh.origin.distribution(RETIRED_SITE, host))
    for _ in range(3):
        assert edge.leased().get("/page", host).status == 200
    eventually("they are counted", lambda: count_requests(heir, RETIRED_SITE) == 3)
    heir.shoal("retire", edge.name)
    edge.stop()
    heir.shoal("delete", "node", edge.name, "--force")
    assert count_requests(heir, RETIRED_SITE) == 3


def store(node: Node) -> dict[str, Any]:
    """Sends the last requests, and returns what the node reports of all."""
    node.mesh.origin.missing = ["/lost"]
    for path, status in [*PATHS.items()] * 2:
        assert node.get(path, GALLERY_HOST, **VIEWER).status == status, path
    eventually("they are logged", lambda: len(failed_requests(node, GALLERY)) == 6)
    # A stop writes what is not counted yet, such as the last second's requests to origins.
    node.stop()
    reports = observe(node.start().leased(), 0)
    assert all(reports.values()), reports
    return {"ended": int(time.time()), "reports": reports}


def observe(node: Node, shift_seconds: int) -> dict[str, Any]:
    """The reports, with times as they were before `move_to_today`."""
    seen = {"by site": node.api(f"/v1/ranking?{RANGE}&by=site")["values"]}
    for by in RANKINGS:
        seen[f"by {by}"] = node.api(f"/v1/ranking?{RANGE}&by={by}&distribution={GALLERY}")["values"]
    for site in (GALLERY, RETIRED_SITE):
        for seconds, minutes in STEP_RANGES.items():
            target = f"/v1/timeline?{minutes}&step_seconds={seconds}&distribution={site}"
            seen[f"{site} in steps of {seconds} s"] = [
                step | {"began": step["began"] - shift_seconds}
                for step in node.api(target)["steps"]
                if step["requests"]
            ]
    seen["requests"] = [
        one | {"at_ms": one["at_ms"] - shift_seconds * 1000}
        for one in failed_requests(node, GALLERY)
    ]
    return seen


def count_requests(node: Node, site: str) -> int:
    return node.api(f"/v1/timeline?{RANGE}&distribution={site}")["total"]["requests"]


def failed_requests(node: Node, site: str) -> list[Any]:
    """The request log, without the requests that were only slow."""
    logged = node.api(f"/v1/request-log?{RANGE}&distribution={site}")["requests"]
    return [one for one in logged if one["status"] >= 400]


def move_to_today(node: Node, ended: int) -> int:
    """Adds whole days to the times in the node's files, since a node deletes old rows.

    The history then ends within the last 24 hours. Returns the seconds that were added.
    """
    seconds = (int(time.time()) - ended) // DAY_SECONDS * DAY_SECONDS
    for name, update in (
        ("traffic", "UPDATE traffic SET began = began + ?"),
        ("traffic", "UPDATE sources SET finished = finished + ? WHERE finished > 0"),
        ("requests", "UPDATE requests SET at_ms = at_ms + 1000 * ?"),
    ):
        with closing(sqlite3.connect(node.data / f"history/{name}.sqlite")) as database, database:
            database.execute(update, [seconds])
    return seconds
