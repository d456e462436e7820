"""An operator's first day with the console, by keyboard, on a node that is no edge."""

import contextlib
import itertools
import json
import re
import threading
import time
from pathlib import Path

import console_large
import kit
import rules_kit
from console_kit import Browser, Keys
from harness.client import request
from harness.origin import Reply

MARKUP = "<img/src=x/onerror=document.title='run'>"
PAGE = b"<p>Hello</p>" * 1000
SHOP = """[[distribution]]
name = "shop"
aliases = ["shop.example"]
origin = "http://{origin}"

[[distribution.rules]]
name = "no-admin"
when = {{ path = "/admin/*" }}
block = true
"""
EDITOR, HISTORY = "/resources/distribution/shop", "/resources/distribution/shop/history"


def script(received):
    """A page does not depend on its query, which gives advice."""
    rules_kit.log(received)
    return Reply(200, {"Cache-Control": "max-age=600"}, PAGE)


def serve(port):
    rules_kit.serve(port, script)


class Day:
    def __init__(self, mesh, browser):
        self.mesh, self.browser = mesh, browser
        self.targets = ["/", "/a.css", "/img/1.png", "/admin/x", "/news?utm_source={}"]
        self.hosts = ["shop.example"]
        callers = {admin: self.api("/v1/caller", admin)["node"] for admin in mesh.admins}
        nodes = {node["name"]: node for node in self.api("/v1/status", mesh.admins[0])["nodes"]}
        self.admin = next(it for it in callers if "edge" not in nodes[callers[it]]["tiers"])
        self.edge = next(name for name, node in nodes.items() if "edge" in node["tiers"])
        self.nodes = list(nodes)

    def api(self, path, admin=None):
        return json.loads(request(admin or self.admin, path).text)

    def get(self, target, edge=0):
        return self.mesh.get(target, {"Host": "shop.example"}, edge)

    def aliases(self):
        return self.api("/v1/distributions/shop")["aliases"]

    def token(self, name, *flags):
        return re.search(r"shoal_\w+", self.mesh.shoal("token", "create", name, *flags))[0]

    def send_traffic(self):
        for number in itertools.count():
            target = self.targets[number % len(self.targets)].format(number)
            for host in self.hosts:
                with contextlib.suppress(OSError):
                    self.mesh.get(target, {"Host": host}, number % 2)
            time.sleep(0.1)

    def edit(self, old, new):
        text = self.browser.value("TOML")
        assert old in text, text
        self.browser.type("TOML", text.replace(old, new))


def first_run(day, browser):
    day.mesh.shoal("delete", "distribution", "site")
    browser.open(day.admin)
    browser.sign_in("shoal_" + "0" * 64)
    browser.sees("unknown")
    browser.check("sign-in")
    browser.sign_in(day.token("ada", "--can", "admin"))
    browser.sees("ada", within="#account")
    for path, next_step in [
        ("/", "No sites yet"),
        ("/mesh", "Leader"),
        ("/sites", "Create one here"),
        ("/rollouts", "shoal apply -f site.toml --rollout"),
        ("/purge", "No purges yet"),
        ("/inspect", "Paste a URL"),
        ("/tail", "Send a request to an edge"),
        ("/requests", "None found"),
        ("/notifications", "Nobody is told of problems"),
    ]:
        browser.go(path, next_step)
        browser.check(f"empty{path.replace('/', '-')}")


def create_site(day, browser):
    browser.go("/sites")
    browser.tab_to("New site")
    browser.keys(Keys.ENTER)
    browser.press("write it as TOML")
    browser.sees("Creates the site shop")
    text = SHOP.format(origin=day.mesh.site_origin)
    browser.type("TOML", text.replace("aliases", "alias"))
    browser.sees("Line 3", "aliases")
    assert not browser.has("Apply…")
    browser.check("new-site")
    browser.type("TOML", text)
    browser.press("Apply…")
    browser.confirm("Apply")
    browser.sees("curl -I -H 'Host: shop.example'")
    browser.check("empty-site")
    kit.until("the site is served", lambda: all(day.get("/", at).status == 200 for at in (0, 1)))
    threading.Thread(target=day.send_traffic, daemon=True).start()


def purge(day, browser):
    def is_cached():
        return all(day.get("/old/1", edge).is_hit for edge in (0, 1))

    for kind, label, given in [
        ("URL", "URLs or paths, one on each line", "http://shop.example/old/1"),
        ("Prefix", "Prefixes, one on each line", "/old/"),
        ("Everything", None, None),
    ]:
        kit.until("copies", is_cached)
        fetches = len(rules_kit.fetched("/old/1"))
        browser.go("/rollouts")
        browser.go("/purge?site=shop")
        browser.press(kind)
        if label:
            browser.type(label, given)
        browser.press("Preview")
        browser.sees("copies", "Nothing is purged yet", day.edge)
        browser.press("Purge…")
        browser.sees("The next requests", within="dialog")
        if kind == "URL":
            browser.check("purge-confirmation")
            browser.keys(Keys.ESCAPE)
            browser.until("the dialog closes", lambda: not browser.text("dialog"))
            assert not day.api("/v1/invalidations")["invalidations"]
            browser.press("Purge…")
        browser.confirm("Purge")
        browser.sees("Fenced", *day.nodes)
        day.get("/old/1")
        assert len(rules_kit.fetched("/old/1")) > fetches
    browser.check("purge")
    browser.press("Tag")
    browser.type("Tags, one on each line", "product-42")
    browser.press("Preview")
    browser.sees("0 copies", "product-42")


def overview(day, browser):
    browser.go("/?range=60", "Requests per minute", "shop.example/a.css", "purge of /* in shop")
    chart = "document.querySelector('.plot').textContent"
    assert "purge" in browser.js(f"return {chart}")
    browser.tab_to("Status classes: chart")
    browser.keys(Keys.ARROW_LEFT)
    browser.until("a tooltip", lambda: re.search(r"\d:\d\d – .*4xx", tooltip(browser), re.S))
    browser.press("5 min")
    assert browser.driver.current_url.endswith("#/?range=5")
    browser.until("steps of 5 s", lambda: has_steps_of_seconds(browser))
    # A fifth of the requests is blocked by the rule.
    browser.until("4xx", lambda: re.search(r"4xx\s+[12]\d(\.\d)? %", browser.text(".tiles")))
    browser.check("overview")


def tooltip(browser):
    return browser.text(".plot:focus .tooltip")


def has_steps_of_seconds(browser):
    browser.js("document.querySelector('.plot').focus()")
    browser.keys(Keys.END)
    return re.search(r"\d:\d\d:\d\d – ", tooltip(browser))


def mesh_and_drain(day, browser):
    browser.go("/mesh", "leader", *day.nodes)
    flows = "return [...document.querySelectorAll('.flow')].map((it) => it.textContent).join()"
    wanted = [f"Viewers → {day.edge}", f"{day.edge} → ", "→ shop"]
    browser.until("lines", lambda: all(line in browser.js(flows) for line in wanted))
    browser.check("mesh")
    browser.go(f"/mesh/{day.edge}", "Memory", "expires", "No disk cache")
    browser.press("Drain…")
    browser.confirm("Drain")
    browser.sees("It gets no new traffic")
    browser.check("node")
    browser.press("Undrain…")
    browser.confirm("Undrain")


def inspect_and_tail(day, browser):
    browser.go("/inspect")
    browser.type("URL", "http://shop.example/traced")
    browser.press("Explain and trace")
    browser.sees("Cache key")
    hops = browser.text(".waterfall")
    assert "shield" in hops and "origin" in hops and "fresh for" in browser.text(), hops
    browser.check("inspect")
    browser.go(
        "/inspect?url=http://shop.example/admin/x", "no-admin: refuses with 403", "Not cached"
    )
    browser.go("/tail", "shop.example/a.css")
    browser.check("tail")
    browser.type("Status", "4xx")
    browser.press("Filter")
    browser.sees("/admin/x", "no-admin")
    assert "a.css" not in browser.text() and "status=4xx" in browser.driver.current_url
    browser.press("Past requests")
    browser.press("Block 127.0.0.1")
    browser.confirm("Block")
    browser.sees("127.0.0.1 is blocked")
    browser.check("requests")
    kit.until("the block", lambda: day.get("/").status == 403)
    day.mesh.shoal("unblock", "127.0.0.1")


def edit_and_roll_back(day, browser):
    browser.go(EDITOR, "No changes")
    day.edit('["shop.example"]', '["shop.example", "www.shop.example"]')
    browser.sees("Changes the site shop", "www.shop.example")
    browser.check("edit")
    browser.press("Apply…")
    browser.confirm("Apply")
    browser.sees("Written", "No changes")
    kit.until("the aliases", lambda: day.aliases() == ["shop.example", "www.shop.example"])

    # Somebody else is faster, while the dialog is open.
    day.edit("www.shop.example", "mine.example")
    browser.press("Apply…")
    browser.sees("mine.example", within="dialog")
    theirs = SHOP.format(origin=day.mesh.site_origin).replace(
        'ample"]', 'ample", "theirs.example"]'
    )
    Path("shop.toml").write_text(theirs)
    day.mesh.shoal("apply", "-f", "shop.toml")
    browser.press("Apply")
    browser.sees("Somebody else has changed this meanwhile", within="dialog")
    browser.confirm("Cancel")
    browser.sees("Somebody else has changed this since you began")
    assert not browser.has("Apply…") and "mine.example" in browser.value("TOML")
    kit.until("the aliases", lambda: day.aliases() == ["shop.example", "theirs.example"])
    browser.press("load their version")
    browser.confirm("Discard")
    browser.until("their version", lambda: "theirs.example" in browser.value("TOML"))

    browser.go(HISTORY, "version 3", "by ada", "theirs.example")
    browser.check("history")
    browser.press("Roll back to 1…")
    browser.confirm("Roll back")
    browser.sees("version 4")
    kit.until("the aliases", lambda: day.aliases() == ["shop.example"])


def rehearse_and_roll_out(day, browser):
    browser.go(EDITOR, "No changes")
    day.edit("/admin/*", "/img/*")
    browser.press("Rehearse")
    browser.sees("judged under both versions", "img/1.png")
    browser.press("End and forecast")
    browser.sees("ended")
    browser.check("rehearsal")
    # Without traffic, the mesh does not end the rollout by itself.
    day.hosts = []
    day.edit("/img/*", "/admin*")
    browser.press("Roll out…")
    browser.act("Begin the next stage", lambda it: it.send_keys("only"))
    browser.confirm("Start rollout")
    browser.sees("running", "candidate")
    browser.check("rollouts")
    browser.press("Abort…")
    browser.confirm("Abort")
    browser.sees("rolled back")
    day.hosts = ["shop.example"]


def advice(day, browser):
    def has_advice():
        for number in range(20):
            day.get(f"/news?utm_source={time.monotonic()}{number}")
        return day.api("/v1/advice")["advice"]

    kit.until("advice", has_advice)
    browser.go("/sites/shop?range=43200", "Shoal saved the origin", "Requests per day", "/a.css")
    browser.check("site")
    assert browser.js("return document.body.scrollHeight") <= 2 * 800
    browser.go("/sites/shop/health", "healthy")
    browser.until("matches", lambda: re.search(r"no-admin\s+block\s+[1-9]", browser.text()))
    browser.check("site-health")
    browser.go("/sites/shop/cache", "utm_source")
    browser.check("site-cache")
    browser.press("Apply…")
    browser.confirm("Apply")
    kit.until("the change", lambda: "utm_" in json.dumps(day.api("/v1/distributions/shop")))


def failing_origin(day, browser):
    site = "[[distribution]]\nname = 'blog'\naliases = ['blog.example']\n"
    Path("blog.toml").write_text(f"{site}origin = 'http://{rules_kit.unused()}'")
    day.mesh.shoal("apply", "-f", "blog.toml")
    day.hosts = ["shop.example", "blog.example"]
    browser.go("/")
    browser.sees("of blog fails", within=".verdict")
    browser.press("blog")
    browser.sees("most often with 502", "Last change", rules_kit.unused(), within=".verdict")
    browser.check("site-failing")
    browser.press("Health")
    browser.sees("failing", rules_kit.unused())
    browser.go("/sites", "blog.example", "failing", "healthy")
    browser.check("sites")


def rights(day, browser):
    browser.go("/tokens")
    browser.press("New token…")
    browser.type("Name", "reader")
    browser.type("Sites", "shop")
    browser.check("token-new")
    browser.confirm("Create")
    reader = browser.until("the secret", lambda: re.search(r"shoal_\w+", browser.text()))[0]
    browser.sees("reader", within="table")
    browser.check("tokens")

    browser.sign_in(reader)
    browser.sees("This page needs a token with the right admin")
    entries = ["Overview", "Sites", "Rollouts", "Inspect", "Live tail", "Past requests"]
    assert browser.text("#navigation").split("\n") == entries
    for path, shown in [("/", "a.css"), ("/sites", "shop"), (HISTORY, "version 4")]:
        browser.go(path, shown)
        assert "blog" not in browser.text(), browser.text()
    assert not browser.has("Roll back to 1…")
    browser.go(EDITOR, "Editing needs a token")
    browser.go("/sites/blog")
    browser.sees("blog", within=".banner")
    forced = """
        const { send } = await import("/lib/api.js");
        return send("POST", "/v1/invalidations", { all: true }).catch((error) => error.status);
    """
    assert browser.js(f"return (async () => {{ {forced} }})()") == 403
    browser.go("/sites", "shop")
    day.mesh.shoal("token", "revoke", "reader")
    browser.sees("Sign in", within="h1")

    browser.go("/")
    browser.sign_in(day.token("deploy", "--can", "purge", "--distribution", "shop"))
    browser.sees("Recent purges")
    assert browser.text("#navigation") == "Purge" and not browser.text(".banner")
    browser.sign_in(day.token("grace", "--can", "admin"))
    browser.sees("grace", within="#account")
    browser.go("/audit?filter=reader", "denied", "POST /v1/invalidations")
    browser.go("/audit", "ada", "purge")
    browser.check("audit")


def text_stays_text(day, browser):
    Path("shop.toml").write_text(
        SHOP.format(origin=day.mesh.site_origin).replace("admin/*", MARKUP)
    )
    day.mesh.shoal("apply", "-f", "shop.toml", "--yes")
    browser.go(HISTORY, MARKUP)
    assert not browser.js("return document.querySelector('main img')")
    inject = "try { document.body.innerHTML = '<b>' } catch (error) { return error.message }"
    assert "TrustedHTML" in browser.js(inject)
    browser.errors()
    other_site = {"Origin": "http://other.example", "Content-Type": "application/json"}
    refused = request(day.admin, "/v1/invalidations", "POST", '{"all": true}', other_site)
    assert refused.status == 403


def large_mesh(day, browser):
    site = "[[distribution]]\nname = 'site-{0}'\naliases = ['www.{0}.example']\norigin = '{1}'\n"
    sites = [site.format(number, f"http://{day.mesh.site_origin}") for number in range(1000)]
    Path("many.toml").write_text("".join(sites))
    day.mesh.shoal("apply", "-f", "many.toml")
    browser.open(console_large.start(day.admin))
    browser.sees("Overview")
    size = "return document.querySelectorAll('main *').length"
    browser.go("/sites", "25 of 1,002")
    assert browser.js(size) < 1000
    browser.type("Filter by name or host", "www.987.")
    browser.sees("site-987")
    browser.go("/mesh", "98 of 100", "1 dead", "1 no lease", "14 nodes", "more sites")
    assert browser.js(size) < 1500
    assert console_large.DEAD in browser.text("tbody tr")
    browser.check("mesh-large")


STEPS = [
    first_run,
    create_site,
    purge,
    overview,
    mesh_and_drain,
    inspect_and_tail,
    edit_and_roll_back,
    rehearse_and_roll_out,
    advice,
    failing_origin,
    rights,
    text_stays_text,
    large_mesh,
]


def visit(axe_tools, screenshots, *arguments):
    browser = Browser(axe_tools, screenshots)
    day = Day(rules_kit.attach(*arguments), browser)
    for step in STEPS:
        began = time.monotonic()
        step(day, browser)
        print(f"{step.__name__}: {time.monotonic() - began:.0f} s")
    browser.driver.quit()


kit.main(serve, visit)
