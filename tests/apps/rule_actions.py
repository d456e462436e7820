"""The actions of rules, `shoal block`, large lists, and where matches show."""

import json
import re
import subprocess
import time
from pathlib import Path

import kit
import rules_kit
from harness.client import request
from rules_kit import fetched

# Enough that neither fits into one command of the log.
REDIRECTS = 25_000
ADDRESSES = 25_000

SITE = """
aliases = ["shop.example", "www.shop.example", "127.0.0.1"]
# The origin echoes the cookie that chooses a variant, so no comparison would find its pages equal.
default_cache_behavior.cache_policy.share_if_public = true

[[distribution.rules]]
when = { host = "www.shop.example" }
redirect = { host = "shop.example", status = 301 }

[[distribution.rules]]
when = { address = "127.0.0.9" }
allow = true

[[distribution.rules]]
name = "admin"
when = { path = "/admin/*" }
block = true

[[distribution.rules]]
when = { address_set = "scanners" }
block = true

[[distribution.rules]]
name = "logins"
when = { path = "/login", method = "POST" }
rate_limit = { requests = 10, per = "1h", by = "address" }

[[distribution.rules]]
redirect_list = "moved"

[[distribution.rules]]
when = { path_regex = '^/p/(\\d+)$' }
rewrite = "/products/$1.html"

[[distribution.rules]]
when = { cookie = { beta = "1" } }
request_headers = { set = { X-Variant = "beta" } }

[[distribution.rules]]
when = { path = "/drafts/*" }
response_headers = { set = { X-Robots-Tag = "noindex" }, remove = ["X-Powered-By"] }

[[distribution.rules]]
when = { query = { preview = "*" } }
bypass_cache = true

[[distribution.rules]]
name = "tried"
mode = "count"
when = { path = "/tried" }
block = true

[[address_set]]
name = "scanners"

[[redirect_list]]
name = "moved"
csv_file = "moved.csv"
"""


def visit(*arguments):
    mesh = rules_kit.attach(*arguments)
    rows = (f"/archive/of/the/old/site/{at}.html,/articles/{at}/" for at in range(REDIRECTS))
    Path("moved.csv").write_text("from,to\n" + "\n".join(rows))
    rules_kit.apply_site(mesh, SITE)
    mesh.wait_until_current()
    assert mesh.get("/tried").status == 200
    for step in [redirects, rewrites, headers, blocks, limits, shows, backs_up]:
        step(mesh)


def redirects(mesh):
    moved = mesh.get("/a?b=1", {"Host": "www.shop.example"})
    assert (moved.status, moved.headers["location"]) == (301, "http://shop.example/a?b=1")
    assert moved.headers["cache-control"] == "no-store"
    for at in [0, REDIRECTS - 1]:
        moved = mesh.get(f"/archive/of/the/old/site/{at}.html?x", edge=1)
        assert (moved.status, moved.headers["location"]) == (301, f"/articles/{at}/?x")


def rewrites(mesh):
    assert mesh.get("/p/7").json()["target"] == "/products/7.html"
    assert mesh.get("/products/7.html").is_hit
    mesh.shoal("purge", "/p/7")
    assert mesh.get("/p/7").status == 200
    assert len(fetched("/products/")) == 2


def headers(mesh):
    beta = {"Cookie": "beta=1"}
    for edge in [0, 1]:
        assert mesh.get("/variant", beta, edge).json()["headers"]["x-variant"] == "beta"
        forged = {"X-Forwarded-Shoal-Rules": "x-variant=YmV0YQ"}
        assert "x-variant" not in mesh.get("/variant", forged, edge).json()["headers"]
        draft = mesh.get("/drafts/1", edge=edge).headers
        assert (draft["x-robots-tag"], draft["x-powered-by"]) == ("noindex", None)
        assert mesh.get("/page?preview=1", edge=edge).status == 200
    for start, count in [("/variant", 2), ("/drafts/", 1), ("/page", 2)]:
        assert len(fetched(start)) == count, fetched(start)
    assert not any("shoal-rules" in name for it in fetched("/") for name in it["headers"])


def blocks(mesh):
    def statuses(source):
        return [mesh.get("/tried", edge=edge, source=source).status for edge in [0, 1]]

    assert mesh.get("/admin/", source="127.0.0.9").status == 200
    for target in ["/admin/", "//ADMIN/", "/x/..%2Fadmin/", "/%61dmin;a/"]:
        assert mesh.get(target).status == 403, target
    mesh.shoal("block", "127.0.5.0/24", "--for", "1h")
    assert (statuses("127.0.5.7"), statuses("127.0.6.7")) == ([403, 403], [200, 200])
    Path("blocked.txt").write_text(mesh.shoal("addresses", "get", "blocked"))
    assert "--for" in mesh.shoal("addresses", "import", "copy", "blocked.txt", succeeds=False)
    mesh.shoal("unblock", "127.0.5.0/24")
    assert statuses("127.0.5.7") == [200, 200]
    mesh.shoal("block", "127.0.5.7", "--for", "1s")
    kit.until("the block expires", lambda: statuses("127.0.5.7") == [200, 200])

    addresses = [f"127.1.{at // 250}.{at % 250 + 1}" for at in range(ADDRESSES)]
    for listed, result in [(addresses, [ADDRESSES, 0]), (addresses[1:], [0, 1])]:
        Path("scanners.txt").write_text("\n".join(listed))
        command = ["addresses", "import", "scanners", "scanners.txt", "--replace", "--json"]
        done = json.loads(mesh.shoal(*command))
        assert [done["added"], done["removed"]] == result
        mesh.wait_until_current()
    assert (statuses(addresses[0]), statuses(addresses[-1])) == ([200, 200], [403, 403])


def limits(mesh):
    def log_in(edge, source):
        return mesh.get("/login", edge=edge, method="POST", source=source)

    assert [log_in(0, "127.0.0.2").status for _ in range(11)] == [200] * 10 + [429]
    assert 3000 < int(log_in(0, "127.0.0.2").headers["retry-after"]) <= 3600
    # Neither edge reaches the limit by itself.
    assert [log_in(at % 2, "127.0.0.3").status for at in range(10)] == [200] * 10
    # The edge would refuse a sixth attempt by itself, so the pauses grow instead.
    later = (time.sleep(pause) or log_in(1, "127.0.0.3").status for pause in (0.5, 1, 3, 10, 30))
    assert 429 in later


def shows(mesh):
    url = "http://shop.example/login"
    explained = mesh.shoal("explain", url, "-X", "POST", "--address", "203.0.113.7")
    assert re.search(r"^rule logins: .*203\.0\.113\.7", explained, re.MULTILINE)
    metrics = "".join(request(admin, "/metrics").text for admin in mesh.admins)
    for name, rule, count in [("matches", "admin", 4), ("refusals", "admin", 4)]:
        counts = re.findall(rf'shoal_rule_{name}_total{{.*rule="{rule}".*}} (\d+)', metrics)
        assert sum(map(int, counts)) == count, counts
    assert re.search(r'shoal_rule_refusals_total{.*rule="tried"', metrics)
    kit.until("top has it", lambda: "logins" in mesh.shoal("top"))
    command = [mesh.program, "--admin", f"http://{mesh.admins[0]}", "tail"]
    with open("tail.log", "w") as log, subprocess.Popen(command, stdout=log) as tail:
        try:
            printed = Path("tail.log").read_text
            kit.until("tail has it", lambda: mesh.get("/admin/") and "rules=admin" in printed())
        finally:
            tail.kill()


def backs_up(mesh):
    Path("passphrase").write_text("correct horse battery staple")
    mesh.shoal("backup", "mesh.age", "--passphrase-file", "passphrase")
    mesh.shoal("addresses", "remove", "scanners", "127.1.0.2")
    assert mesh.get("/tried", source="127.1.0.2").status == 200
    mesh.shoal("restore", "mesh.age", "--passphrase-file", "passphrase", "--overwrite")
    mesh.wait_until_current()
    assert mesh.get("/tried", source="127.1.0.2").status == 403


if __name__ == "__main__":
    kit.main(rules_kit.serve, visit)
