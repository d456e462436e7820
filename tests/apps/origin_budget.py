"""The challenge in Chromium, and a crawl of distinct URLs from 10,000 addresses."""

import itertools
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from threading import Event

import kit
import rules_kit
from rules_kit import fetched
from wordpress import chromium

ADDRESSES = 10_000
BUDGET = 20
CRAWLERS = 8
# The budget that is saved before the crawl is less than a tenth of this.
CRAWL_SECONDS_MIN = 20
PAGE = {"Accept": "text/html"}

SITE = f"""
[[distribution.rules]]
when = {{ path = "/search" }}
challenge = true

[distribution.origin_budget]
requests_per_second = {BUDGET}
beyond = "challenge"
"""


def read(browser, target):
    """Opens `target` until the origin's page is there, and returns the pass, if there is one."""
    driver = browser.driver
    browser.open(target)
    kit.until(target, lambda: f'"target": "{target}"' in driver.page_source)
    return driver.get_cookie("shoal-pass")


def visit(*arguments):
    mesh = rules_kit.attach(*arguments)
    rules_kit.apply_site(mesh, SITE)
    assert mesh.get("/search", PAGE).status == 403
    for scripts in [True, False]:
        with chromium(f"http://{mesh.edges[0]}", scripts) as browser:
            earned = read(browser, f"/search?scripts={scripts}")
        cookie = {"Cookie": f"shoal-pass={earned['value']}"}
        assert mesh.get(f"/search?scripts={scripts}", cookie, edge=1).status == 200
        assert mesh.get("/search", cookie, source="127.0.1.2").status == 403
    assert not any("cookie" in it["headers"] for it in fetched("/search")), fetched("/search")
    crawl(mesh)


def crawl(mesh):
    numbers, has_read = itertools.count(), Event()

    def crawler():
        statuses = Counter()
        while True:
            at, seconds = next(numbers), time.monotonic() - began
            if at >= ADDRESSES and seconds > CRAWL_SECONDS_MIN and has_read.is_set():
                return statuses
            source = f"127.2.{at % ADDRESSES // 250}.{at % 250 + 1}"
            statuses[mesh.get(f"/crawl/{at}", PAGE, at % 2, source=source).status] += 1
            if at % 50 == 0:
                hit = mesh.get("/popular", PAGE, at // 50 % 2, source=source)
                assert hit.status == 200, hit

    # The other edge finds it at the regional tier, which is free too.
    assert mesh.get("/popular").status == 200
    with chromium(f"http://{mesh.edges[0]}") as browser, ThreadPoolExecutor(CRAWLERS) as pool:
        began = time.monotonic()
        crawlers = [pool.submit(crawler) for _ in range(CRAWLERS)]
        try:
            # A part of the unknown viewers fits into the budget without a challenge.
            pages = itertools.count()
            kit.until("a challenge", lambda: read(browser, f"/new/{next(pages)}"))
            read(browser, "/new/with-a-pass")
        finally:
            has_read.set()
        statuses = sum((it.result() for it in crawlers), Counter())
        seconds = time.monotonic() - began
    got = sum(it["at"] >= began for it in fetched("/"))
    print(
        f"{statuses} in {seconds:.1f} s; the origin got {got / seconds / BUDGET:.0%} of its budget"
    )
    assert set(statuses) == {200, 429}
    assert got <= 1.1 * BUDGET * seconds


if __name__ == "__main__":
    kit.main(rules_kit.serve, visit)
