"""Each form of a site's settings twice, in a random order."""

import os
import random
from pathlib import Path

import kit
from console_kit import Keys


class EveryForm:
    """Each step uses one form for the `n`-th time, and returns a check that holds from then on."""

    def __init__(self, browser, viewer, origin):
        self.browser = browser
        self.viewer = viewer
        self.origin = origin
        self.prefix = ""

    def submit(self, button, values):
        for label, text in values.items():
            self.browser.type(label, text)
        self.browser.press(button)
        self.browser.confirm("Apply")

    def add(self, kind, name, values):
        self.browser.act("New rule", lambda it: it.send_keys(Keys.HOME, kind, Keys.TAB))
        if name in ["gone1", "www1"]:
            self.browser.check(f"form-{name}")
        self.submit("Add rule…", values | {"Rule name": name})
        self.browser.sees(f"{name}: ")

    def press_at(self, name, label):
        path = f"//li[.//strong='{name}: ']//button[.='{label}']"
        found = kit.until(path, lambda: self.browser.driver.find_elements("xpath", path))
        found[0].send_keys(Keys.ENTER)
        if label == "Switch off…":
            self.browser.sees(f"Switch the rule {name} off", within="dialog")
        if label.endswith("…"):
            self.browser.confirm("Apply")

    def switch(self, label, is_on):
        self.submit(label, {})
        path = f"//button[.='{label}' and @aria-checked='{str(is_on).lower()}']"
        kit.until(path, lambda: self.browser.driver.find_elements("xpath", path))

    def has(self, target, header, text):
        return lambda: text in self.viewer.get(target).getheader(header, "")

    def gives(self, status, target, *headers, **options):
        return lambda: self.viewer.get(target, *headers, **options).status == status

    def step_redirect_and_move(self, n):
        for to in "ab":
            self.add("Redirect", f"to-{to}{n}", {"From path": f"/r{n}", "To path or URL": f"/{to}"})
        kit.until("the first wins", self.has(f"/r{n}", "Location", "/a"))
        self.press_at(*([f"to-b{n}", "Up…"] if n == 1 else [f"to-a{n}", "Down…"]))
        return self.has(f"/r{n}", "Location", "/b")

    def step_block_and_switch_off(self, n):
        self.add("Block", f"bot{n}", {"User agents": f"*Bad Bot {n}*"})
        agent = {"User-Agent": f"A bad bot {n}/1.0"}
        self.viewer.gets(403, "/", agent)
        self.press_at(f"bot{n}", "Switch off…")
        self.viewer.gets(200, "/", agent)
        self.press_at(f"bot{n}", "Switch on…")
        return self.gives(403, "/", agent)

    def step_password_and_change(self, n):
        self.add("Password", f"login{n}", {"Paths": "/p", "User": "a", "User's password": "b"})
        self.press_at(f"login{n}", "Change")
        self.submit("Save rule…", {"Paths": f"/p{n}"})
        admits = self.gives(200, f"/p{n}", {"Authorization": "Basic YTpi"})
        return lambda: admits() and self.gives(401, f"/p{n}")()

    def step_rate_limit(self, n):
        self.add("Rate limit", f"limit{n}", {"Paths": f"/l{n}", "Requests": "1", "Per": "1h"})
        return self.gives(429, f"/l{n}")

    def step_header_and_change(self, n):
        self.add("Header", f"header{n}", {"Header name": "X-Old", "Value": "old"})
        self.press_at(f"header{n}", "Change")
        self.browser.check("form-change")
        self.submit("Save rule…", {"Header name": f"X-{n}", "Value": "new"})
        return lambda: self.has("/", f"X-{n}", "new")() and not self.has("/", "X-Old", "old")()

    def step_fixed_response(self, n):
        self.add("Fixed response", f"gone{n}", {"Paths": f"/f{n}", "Status": "410", "Text": "Gone"})
        return self.gives(410, f"/f{n}")

    def step_never_cache(self, n):
        self.add("Never cache", f"pass{n}", {"Paths": f"/static/n{n}"})
        return self.has(f"/static/n{n}", "Cache-Status", "bypass")

    def step_ttl(self, n):
        self.submit("Set TTL…", {"Path pattern": f"/t{n}", "TTL": "1h"})
        return self.has(f"/t{n}", "Cache-Status", "; hit")

    def step_domain_and_its_redirect(self, n):
        host = f"www{n}.shop.example"
        self.submit("Save…", {"Domains": f"{self.browser.value('Domains')} {host}"})
        self.browser.sees(f"{host} valid")
        self.add("Domain redirect", f"www{n}", {"From domain": host, "To domain": "shop.example"})
        return self.gives(301, "/", host=host)

    def step_origin(self, n):
        self.prefix = f"/v{n}"
        self.submit("Save…", {"Origin": self.origin + self.prefix})
        kit.until("the form", lambda: self.browser.value("Origin").startswith("http://"))
        return lambda: self.viewer.get("/account/").read().decode() == f"{self.prefix}/account/"

    def step_maintenance(self, _):
        self.switch("Maintenance", True)
        self.viewer.gets(503, "/")
        assert self.has("/", "Content-Type", "text/html")() and self.has("/", "Retry-After", "12")()
        self.switch("Maintenance", False)
        return self.gives(200, "/")

    def step_ai_crawlers(self, n):
        agent = {"User-Agent": "Mozilla/5.0 (compatible; GPTBot/1.2)"}
        self.switch("Block AI crawlers", n == 1)
        self.viewer.gets(403 if n == 1 else 200, "/", agent)
        return self.gives(200, "/robots.txt", agent)

    def step_images(self, n):
        self.switch("Optimize images", n == 1)
        self.viewer.gets(400 if n == 1 else 200, "/a.jpg?w=wide")
        return self.gives(200, "/")

    def step_access_logs(self, n):
        def is_logged():
            self.viewer.get("/logged")
            return any("/logged" in it.read_text() for it in Path("node/logs").rglob("*.log"))

        self.switch("Access logs", n == 1)
        return is_logged

    def use_twice(self):
        seed = os.environ.get("SEED", str(random.randrange(10**6)))
        print(f"SEED={seed}", flush=True)
        steps = 2 * [name for name in dir(self) if name.startswith("step_")]
        random.Random(seed).shuffle(steps)
        checks = []
        for at, name in enumerate(steps):
            checks.append(getattr(self, name)(steps[: at + 1].count(name)))
            kit.until(name, checks[-1])
        for name, check in zip(steps, checks, strict=True):
            kit.until(f"still {name}", check)
        self.browser.check("settings-full")
