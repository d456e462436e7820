"""Streamlit's front end goes from one patch release to the next (`deploy_origins.py`)."""

import base64
import hashlib
import json
import os
import re
import subprocess
import sys
from collections import Counter
from functools import partial
from pathlib import Path

import kit
import requests
from console_kit import FLAGS
from deploy_origins import HASH, NEW, OLD, TOOLS, brotli
from selenium import webdriver
from selenium.webdriver.chrome.service import Service

# Bytes of Brotli that deltas may take, in percent.
PERCENT_MAX = 5
# What Chromium accepts if it has a dictionary.
CODINGS = "gzip, deflate, br, zstd, dcb, dcz"
FETCH = """
    const [paths, done] = arguments;
    const one = async (path) => {
        const response = await fetch(path);
        const hash = await crypto.subtle.digest("SHA-256", await response.arrayBuffer());
        return [response.status, new Uint8Array(hash).toHex()];
    };
    (async () => {
        const all = [];
        for (const path of paths) all.push(await one(path));
        done(all);
    })();
"""
IMPORT = """
    const [path, done] = arguments;
    const script = Object.assign(document.createElement("script"), { type: "module" });
    addEventListener("result", (event) => done(event.detail), { once: true });
    script.text = `import("${path}").then(() => "imported", String)
        .then((detail) => dispatchEvent(new CustomEvent("result", { detail })))`;
    document.head.append(script);
"""
SIZES = """
    const entries = performance.getEntriesByType("resource");
    return entries.map((it) => [new URL(it.name).pathname, it.encodedBodySize]);
"""


def chromium():
    options = webdriver.ChromeOptions()
    for flag in [*FLAGS, "--disk-cache-size=500000000"]:
        options.add_argument(flag)
    return webdriver.Chrome(service=Service("/usr/bin/chromedriver"), options=options)


def firefox():
    options = webdriver.FirefoxOptions()
    options.binary_location = kit.program("firefox-esr")
    options.add_argument("-headless")
    options.set_preference("network.dns.disabled", True)
    options.set_preference("network.proxy.type", 0)
    service = webdriver.FirefoxService(str(TOOLS / "firefox-tools/bin/geckodriver"))
    return webdriver.Firefox(service=service, options=options)


class Viewer:
    """A browser with a cache of its own."""

    def __init__(self, url, browser=chromium):
        self.driver = browser()
        self.driver.set_script_timeout(4 * kit.TIMEOUT)
        self.url = url

    def imports(self, name):
        (path,) = (it for it in files(OLD) - files(NEW) if f"/{name}." in it)
        assert path not in self.sizes()
        assert (result := self.driver.execute_async_script(IMPORT, path)) == "imported", result

    def runs(self, release):
        self.driver.get(self.url)
        self.driver.execute_script("performance.setResourceTimingBufferSize(10000)")
        has_started = "return document.querySelector('#root .stApp') !== null"
        kit.until("the application starts", lambda: self.driver.execute_script(has_started))
        assert entry(release) in self.sizes()

    def fetches(self, release, paths):
        got = self.driver.execute_async_script(FETCH, paths)
        for path, seen in zip(paths, got, strict=True):
            assert seen == [200, sha256(release, path)], f"{path}: {seen}"

    def sizes(self):
        # A file that was fetched twice came from the network the first time.
        return dict(reversed(self.driver.execute_script(SIZES)))


def visit(url, other, admin, program):
    def shoal(*words):
        command = [program, *words, "--admin", admin, "--json"]
        return json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)

    def counts():
        return requests.get(f"{admin}/v1/versioned-files").json()["sites"][0]

    def at_other_edge(path):
        return requests.get(other + path, headers={"Host": url.removeprefix("http://")})

    lost = sorted(files(OLD) - files(NEW))
    renamed = sorted(files(NEW) - files(OLD))
    assert len(renamed) > 50
    Path("files.txt").write_text("\n".join(lost))
    shoal("warm", url, "-f", "files.txt")
    tab = Viewer(url)
    other_tab = Viewer(url, firefox)
    returning = Viewer(url)
    for viewer in [tab, other_tab, returning]:
        viewer.runs(OLD)

    # Otherwise both pages may have the same validators.
    Path("new/index.html").touch()
    Path("next").symlink_to("new")
    os.replace("next", "current")
    assert shoal("purge", "--pages")["level"] == "fenced"
    tab.imports("Checkbox")
    other_tab.imports("Slider")
    other_tab.driver.quit()
    unloaded = [path for path in lost if path not in tab.sizes()]
    returning.fetches(OLD, lost)
    assert kit.expect(at_other_edge(unloaded[0])).content == content(OLD, unloaded[0])

    predecessors = {HASH.sub("", path): path for path in lost}
    pairs = [
        (predecessors[name], new) for new in renamed if (name := HASH.sub("", new)) in predecessors
    ]
    # Two of the files are equal in both releases, and share one delta.
    expected = len({(sha256(OLD, old), sha256(NEW, new)) for old, new in pairs})
    ordinary = sum(ordinary_bytes(other, path) for path in renamed)

    def has_progressed(before):
        bytes_with_dictionaries(url, pairs)
        return counts()["deltas_computed"] > before

    # On a slow machine an edge's question times out, and it asks again at a later request.
    while (done := counts()["deltas_computed"]) < expected:
        kit.until(f"more than {done} deltas are computed", partial(has_progressed, done))
    limit = ordinary * PERCENT_MAX / 100
    kit.until("the edge has the deltas", lambda: bytes_with_dictionaries(url, pairs) <= limit)
    # The page has several `lib.*.js`. If one is cached in time, Chromium offers it for the next.
    names = Counter(HASH.sub(r".\1", path) for path in tab.sizes())
    namesakes = sum(count * (count - 1) for count in names.values())
    assert counts()["deltas_computed"] <= expected + namesakes < 1.2 * expected, namesakes

    Path("restart").touch()
    kit.until("the edge has restarted", lambda: not Path("restart").exists())
    computed = counts()["deltas_computed"]
    kit.until("it still has the deltas", lambda: bytes_with_dictionaries(url, pairs) <= limit)
    assert counts()["deltas_computed"] == computed
    tab.imports("Radio")
    returning.runs(NEW)
    returning.fetches(NEW, renamed)
    sent = sum(size for path, size in returning.sizes().items() if path in renamed)
    print(f"{len(renamed)} renamed files: {sent} bytes instead of {ordinary}; {counts()}")
    assert sent * 100 <= ordinary * PERCENT_MAX
    explained = shoal("explain", url + renamed[0])
    assert explained["versioned_files"]["saved_bytes"] == counts()["saved_bytes"] > 0
    assert "dictionary hash" in {entry["kind"] for entry in explained["entries"]}

    shoal("purge", unloaded[0])
    kit.expect(at_other_edge(unloaded[0]), 404)


def bytes_with_dictionaries(url, pairs):
    """Asks for each new file with the old one as its dictionary. Returns at least their sizes."""
    total = 0
    for old, new in pairs:
        digest = base64.b64encode(hashlib.sha256(content(OLD, old)).digest()).decode()
        headers = {"Accept-Encoding": CODINGS, "Available-Dictionary": f":{digest}:"}
        head = requests.head(url + new, headers=headers).headers
        is_delta = head.get("Content-Encoding") == "dcz"
        total += int(head["Content-Length"]) if is_delta else len(content(NEW, new))
    return total


def ordinary_bytes(url, path):
    """Checks what a client without dictionaries gets. Returns its size with Brotli."""
    assert kit.expect(requests.get(url + path)).content == content(NEW, path)
    return len(brotli(content(NEW, path)))


def files(release):
    paths = (release / "static").rglob("*")
    return {f"/{path.relative_to(release)}" for path in paths if HASH.search(path.name)}


def entry(release):
    page = (release / "index.html").read_text()
    return re.search(r'type="module" crossorigin src="\.?([^"]+)"', page)[1]


def content(release, path):
    return (release / path.lstrip("/")).read_bytes()


def sha256(release, path):
    return hashlib.sha256(content(release, path)).hexdigest()


if __name__ == "__main__":
    visit(*sys.argv[2:])
