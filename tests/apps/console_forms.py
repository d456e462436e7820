"""A first hour in the console, by forms alone, from a node without sites."""

import base64
import http.client
import socket
import ssl
from pathlib import Path

import kit
import rules_kit
from console_every_form import EveryForm
from console_kit import Browser, Keys
from harness.origin import Reply


def script(received):
    rules_kit.log(received)
    if received.target == "/cart":
        return Reply(200, {"Cache-Control": "max-age=60", "Set-Cookie": "cart=1"}, b"cart")
    return Reply(200, {}, received.target.encode())


def serve(port):
    rules_kit.serve(port, script)


class Viewer:
    """Trusts only the CA, and checks the certificate's name."""

    def __init__(self, https, root):
        self.port = int(https.split(":")[1])
        self.context = ssl.create_default_context(cafile=root)

    def get(self, target, headers=None, source="127.0.0.1", host="shop.example"):
        plain = socket.create_connection(("127.0.0.1", self.port), source_address=(source, 0))
        connection = http.client.HTTPConnection(host)
        connection.sock = self.context.wrap_socket(plain, server_hostname=host)
        connection.request("GET", target, headers=headers or {})
        return connection.getresponse()

    def gets(self, status, *arguments, **options):
        kit.until(status, lambda: self.get(*arguments, **options).status == status)


def review(browser, button, name, *texts):
    browser.check(f"form-{name}")
    browser.press(button)
    browser.sees(*texts, within="dialog")
    browser.check(f"review-{name}")
    browser.confirm("Apply")


def add_site(browser, origin, directory, roots):
    browser.go("/sites")
    browser.press("New site")
    browser.type("Domains", "shop.example")
    browser.type("Origin", "127.0.0.1:1")
    browser.press("Order from another CA than Let's Encrypt")
    browser.type("ACME directory", directory)
    browser.type("Root certificate of that directory", Path(roots).read_text())
    browser.press("Check and review…")
    browser.sees("gets no answer from 127.0.0.1:1", "shop.example has no address", within="dialog")
    browser.confirm("Cancel")
    browser.type("Origin", origin)
    review(browser, "Check and review…", "site", "answers with 200", "accepts the terms", "HTTPS")
    browser.sees("shop.example valid", "All paths: HTTP is redirected.")


def add_rule(browser, kind, values, *texts):
    browser.act("New rule", lambda it: it.send_keys(Keys.HOME, kind, Keys.TAB))
    for label, text in values.items():
        browser.type(label, text)
    review(browser, "Add rule…", kind.lower().replace(" ", "-"), *texts)


def add_rules(browser, viewer):
    add_rule(browser, "Redirect", {"From path": "/a/*", "To path or URL": "/b/$1"}, "/b/$1")
    viewer.gets(301, "/a/1")
    assert viewer.get("/a/1").getheader("Location").endswith("/b/1")

    values = {"Paths": "/admin/*", "User": "ann", "User's password": "correct horse"}
    add_rule(browser, "Password", values, "Add the rule rule-1: Ask for the password of ann")
    viewer.gets(401, "/admin/")

    add_rule(browser, "Block", {"Addresses": "127.0.0.9"}, "127.0.0.9")
    viewer.gets(403, "/", source="127.0.0.9")
    viewer.gets(200, "/")
    # The password has outlasted a change that moved its rule.
    credentials = base64.b64encode(b"ann:correct horse").decode()
    viewer.gets(200, "/admin/", {"Authorization": f"Basic {credentials}"})

    add_rule(browser, "Password", values | {"User": "bob"}, "bob")
    bob = {"Authorization": f"Basic {base64.b64encode(b'bob:correct horse').decode()}"}
    viewer.gets(200, "/admin/", bob)
    review(browser, "Remove bob…", "user", "the password of ann if")
    viewer.gets(401, "/admin/", bob)
    viewer.gets(200, "/admin/", {"Authorization": f"Basic {credentials}"})

    add_rule(browser, "Rate limit", {"Paths": "/login", "Requests": "2", "Per": "1h"}, "/login")
    viewer.gets(429, "/login")
    add_rule(browser, "Header", {"Header name": "X-Shop", "Value": "<b>"}, "<b>")
    kit.until("the header", lambda: viewer.get("/").getheader("X-Shop") == "<b>")
    add_rule(browser, "Never cache", {"Paths": "/account/*"}, "Never cache if the path is")

    review(browser, "Remove…", "removal", "127.0.0.9")
    viewer.gets(200, "/", source="127.0.0.9")


def set_ttl(browser, viewer):
    browser.type("Path pattern", "/static/*")
    browser.type("TTL", "soon")
    browser.press("Set TTL…")
    browser.sees('"soon" is not valid', within="[name=ttl] + .error")
    browser.check("form-error")
    browser.type("TTL", "1d")
    review(browser, "Set TTL…", "ttl", "Cache /static/* for 24 hours.")
    kit.until("a hit", lambda: "; hit" in viewer.get("/static/a").getheader("Cache-Status"))


def learn_why_not_cached(browser):
    browser.go("/inspect")
    browser.type("URL", "https://shop.example/cart")
    browser.press("Explain and trace")
    browser.sees("Not cached", "Set-Cookie")


def complete_keys(browser):
    browser.go("/new-site/toml", "The site shop exists")
    browser.type("TOML", "[[site]]\nrules = [{ when = { path = '/a' }, redirect = { ke")
    browser.sees("keep_query", within=".completions")
    browser.check("completion")
    browser.keys(Keys.TAB)
    assert browser.value("TOML").endswith("{ keep_query")
    browser.press("Discard…")
    browser.confirm("Discard")


def delete_site(browser):
    browser.go("/sites/shop/settings")
    browser.press("Use a certificate of your own")
    browser.press("Delete site…")
    browser.press("As TOML")
    browser.sees("shop.example", within="dialog")
    browser.check("review-deletion")
    browser.confirm("Delete")
    browser.sees("No sites yet")


def visit(axe_tools, screenshots, admin, https, origin, directory, roots, root):
    browser = Browser(axe_tools, screenshots)
    viewer = Viewer(https, root)
    browser.open(admin)
    browser.sees("No sites yet")
    add_site(browser, origin, directory, roots)
    add_rules(browser, viewer)
    set_ttl(browser, viewer)
    learn_why_not_cached(browser)
    browser.go("/sites/shop/settings")
    EveryForm(browser, viewer, origin).use_twice()
    complete_keys(browser)
    delete_site(browser)
    browser.driver.quit()


kit.main(serve, visit)
