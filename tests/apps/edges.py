"""Assertions about a page at every edge. Nothing here waits or retries: a purge is fenced."""

from urllib.parse import urlsplit

import kit
import requests


class Edges:
    def __init__(self, url, others):
        """`url` is the first edge, and the site's public address."""
        assert others, "the scenario needs more than one edge"
        self.urls = [url, *others]
        self.host = urlsplit(url).netloc

    def assert_shows(self, target, text):
        """The next anonymous request has this text."""
        for page in self.get(target):
            assert text in page.text, f"no {text!r} in {describe(page)}"

    def assert_hit(self, target, text):
        """The next anonymous request has this text, and is a hit."""
        for page in self.get(target):
            assert is_hit(page), f"not a hit: {describe(page)}"
            assert text in page.text, f"no {text!r} in {describe(page)}"

    def assert_cached(self, target, text):
        """The next anonymous request has this text, and the one after it is a hit."""
        self.assert_shows(target, text)
        self.assert_hit(target, text)

    def assert_private(self, target, editor, text):
        """Only the session `editor` sees this text, and never from the cache."""
        # In the second round, the cache has what anonymous viewers get.
        for _ in range(2):
            for page in self.get(target, editor.cookies):
                assert not is_hit(page), f"a hit for the editor: {describe(page)}"
                assert text in page.text, f"no {text!r} for the editor in {describe(page)}"
            for page in self.get(target, statuses=(200, 302)):
                assert text not in page.text, f"{text!r} for an anonymous viewer: {describe(page)}"

    def get(self, target, cookies=None, statuses=(200,)):
        options = {"cookies": cookies, "allow_redirects": False, "timeout": kit.TIMEOUT}
        for url in self.urls:
            page = requests.get(url + target, headers={"Host": self.host}, **options)
            assert page.status_code in statuses, describe(page)
            yield page


def is_hit(page):
    return page.headers.get("X-Cache") == "Hit from shoal"


def describe(page):
    return f"GET {page.url}: {page.status_code} {page.headers} {page.text[:500]!r}"
