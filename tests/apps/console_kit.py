"""Chromium as an operator uses it, and the checks that every view must pass."""

import json
from pathlib import Path

import kit
from selenium import webdriver
from selenium.common.exceptions import StaleElementReferenceException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.keys import Keys

FLAGS = [
    "--headless=new",
    "--no-sandbox",
    "--disable-dev-shm-usage",
    "--no-proxy-server",
    "--disable-background-networking",
    "--disable-component-update",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
]
CONTROLS = "a, button, input, select, textarea, summary"
# The visible control with this text or label, in the open dialog if there is one.
FIND = f"""
    const root = document.querySelector("dialog[open]") ?? document;
    const nameOf = (it) => it.ariaLabel ?? (it.labels?.[0] ?? it).innerText?.trim().split("\\n")[0];
    return [...root.querySelectorAll("{CONTROLS}")].find(
        (it) => nameOf(it) === arguments[0] && it.checkVisibility() && !it.disabled
            && !it.readOnly);
"""
AXE = """
    axe.run({ resultTypes: ["violations"] }).then(({ violations }) => arguments[0](
        violations.flatMap((it) => it.nodes.map((at) => [it.id, at.html, at.failureSummary]))));
"""
# Chromium sends `close` with its next frame, which on a busy machine comes after further input.
LATE_CLOSE = """
    addEventListener("close", (event) => {
        if (!event.isTrusted) return;
        event.stopImmediatePropagation();
        setTimeout(() => event.target.dispatchEvent(new Event("close")), 500);
    }, true);
"""


class Browser:
    def __init__(self, axe_tools, screenshots):
        options = webdriver.ChromeOptions()
        for flag in FLAGS:
            options.add_argument(flag)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        self.driver = webdriver.Chrome(service=Service("/usr/bin/chromedriver"), options=options)
        self.driver.set_script_timeout(2 * kit.TIMEOUT)
        self.driver.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {"source": LATE_CLOSE})
        self.axe = next(Path(axe_tools).glob("lib/*/site-packages/*/axe.min.js")).read_text()
        self.screenshots = screenshots
        self.emulate(1280, "light")

    def js(self, script, *arguments):
        return self.driver.execute_script(script, *arguments)

    def emulate(self, width, scheme, height=800):
        metrics = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", metrics)
        media = {"features": [{"name": "prefers-color-scheme", "value": scheme}]}
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", media)
        self.js("return new Promise((done) => requestAnimationFrame(() => setTimeout(done)))")

    def open(self, admin):
        self.driver.get(f"http://{admin}/")

    def go(self, path, *texts):
        self.js(
            """if (location.hash === arguments[0]) return;
            location.hash = arguments[0];
            return new Promise((done) => addEventListener("hashchange", () => done()));""",
            f"#{path}",
        )
        self.sees(*texts)

    def text(self, selector="main"):
        return self.js("return document.querySelector(arguments[0])?.innerText ?? ''", selector)

    def until(self, what, look):
        try:
            return kit.until(what, look)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.text()[:3000]!r}\n{self.errors()}") from None

    def sees(self, *texts, within="main"):
        self.until(texts, lambda: all(text in self.text(within) for text in texts))

    def has(self, name):
        return self.js(FIND, name) is not None

    def act(self, name, action):
        """A view may replace a control between finding and using it."""

        def attempt():
            try:
                control = self.js(FIND, name)
                return control is not None and (action(control) or True)
            except StaleElementReferenceException:
                return False

        self.until(f"the control {name}", attempt)

    def press(self, name):
        """By keyboard, as everything here."""
        is_box = 'return ["radio", "checkbox"].includes(arguments[0].type)'
        self.act(name, lambda it: it.send_keys(Keys.SPACE if self.js(is_box, it) else Keys.ENTER))

    def confirm(self, name):
        self.until("a dialog", lambda: self.text("dialog[open]"))
        self.press(name)
        self.until("the dialog closes", lambda: not self.text("dialog[open]"))

    def type(self, name, text):
        """Replaces the text of a field, as pasting does."""
        self.act(name, lambda it: it.send_keys(Keys.CONTROL, "a"))
        self.driver.execute_cdp_cmd("Input.insertText", {"text": text})

    def value(self, name):
        values = []
        self.act(name, lambda it: values.append(it.get_attribute("value")))
        return values[-1]

    def keys(self, *keys):
        ActionChains(self.driver).send_keys(*keys).perform()

    def tab_to(self, name):
        def step():
            self.keys(Keys.TAB)
            focused = "const it = document.activeElement; return it.ariaLabel ?? it.innerText"
            return (self.js(focused) or "").startswith(name)

        self.until(f"Tab reaches {name}", step)

    def sign_in(self, token):
        self.until("the console", lambda: self.text("h1"))
        if not self.has("Token"):
            self.press("Sign out" if self.has("Sign out") else "Use a token")
        self.type("Token", token)
        self.press("Sign in")

    def errors(self):
        """Exceptions and violations of the content security policy, since the last call."""
        entries = self.driver.get_log("browser")
        return [it["message"] for it in entries if it["source"] != "network"]

    def check(self, name):
        """The present view is accessible in light and dark, and fits 360 px."""
        self.until("no placeholder", lambda: "Loading…" not in self.text())
        assert not (errors := self.errors()), f"{name}: {errors}"
        self.until("no error", lambda: not self.text(".banner"))
        for mistake in ["undefined", "NaN", "[object", "null"]:
            assert mistake not in self.text(), f"{name}: {self.text()}"
        if not self.js("return 'axe' in window"):
            self.js(self.axe)
        for width, scheme in [(360, "dark"), (1280, "light")]:
            self.emulate(width, scheme)
            assert self.js("return document.documentElement.scrollWidth") <= width, name
            found = self.driver.execute_async_script(AXE)
            assert not found, f"{name}, {scheme}: {json.dumps(found, indent=1)[:4000]}"
            if self.screenshots:
                self.emulate(width, scheme, self.js("return document.body.scrollHeight"))
                self.driver.save_screenshot(f"{self.screenshots}/{name}-{scheme}.png")
                self.emulate(width, scheme)
        # Those of axe itself.
        self.errors()
