"""Debian's MediaWiki with the `mediawiki` preset: its own purge of an edit reaches every edge."""

import os
import re
import subprocess
from html import unescape
from pathlib import Path
from urllib.parse import urljoin

import kit
import requests
from edges import Edges

ROOT = "/usr/share/mediawiki"
PASSWORD = "correct horse battery staple 9!"

SETTINGS = """
$wgServer = '{url}';
$wgArticlePath = '/wiki/$1';
$wgUseCdn = true;
$wgCdnServers = ['{host}'];

$wgPingback = false;
$wgEnableEmail = false;
// Jobs would run after responses, and purge pages while hits are expected.
$wgJobRunRate = 0;
$wgCacheDirectory = __DIR__ . '/cache';
"""

PAGE = "/wiki/Herring"
HISTORY = "/index.php?title=Herring&action=history"
USER = '"wgUserName":"Alice"'


def serve(port):
    here = Path.cwd()
    # Debian's LocalSettings.php is a link into /etc.
    os.environ["MW_CONFIG_FILE"] = f"{here}/LocalSettings.php"
    database = ["--dbtype=sqlite", f"--dbpath={here}/database"]
    site = [f"--confpath={here}", "--scriptpath=", "--skins=Vector", f"--pass={PASSWORD}"]
    installer = ["php", f"{ROOT}/maintenance/install.php", *database, *site, "Fish wiki", "Alice"]
    subprocess.run(installer, check=True)
    kit.php(port, ROOT)


def visit(url, _origin, *others):
    edges = Edges(url, others)
    with open("LocalSettings.php", "a") as settings:
        settings.write(SETTINGS.format(url=url, host=edges.host))
    editor = requests.Session()
    submit(editor, f"{url}/wiki/Special:UserLogin", wpName="Alice", wpPassword=PASSWORD)
    edit(editor, url, "They swim alone")

    for target in [PAGE, HISTORY, "/wiki/Special:Preferences"]:
        edges.assert_private(target, editor, USER)
    pages = [PAGE, f"{PAGE}?utm_source=x", HISTORY]
    for target in pages:
        edges.assert_hit(target, "They swim alone")

    edit(editor, url, "They swim in shoals")
    for target in pages:
        edges.assert_cached(target, "They swim in shoals")


def edit(editor, url, text):
    """MediaWiki purges the page and its history before it responds."""
    form = f"{url}/index.php?title=Herring&action=edit"
    saved = submit(editor, form, wpTextbox1=text, wpSummary=text)
    assert saved.url == url + PAGE and text in saved.text, saved.text


def submit(editor, page, **fields):
    """Posts the first form on `page`, with its hidden fields and these."""
    html = kit.expect(editor.get(page)).text
    action, form = re.search(r"""<form [^>]*action=["']([^"']*)(.*?)</form>""", html, re.S).groups()
    for tag in re.findall(r"<input [^>]*type=.hidden[^>]*>", form):
        attributes = {name: value for name, _, value in re.findall(r"""(\w+)=(["'])(.*?)\2""", tag)}
        fields.setdefault(attributes["name"], unescape(attributes.get("value", "")))
    return kit.expect(editor.post(urljoin(page, unescape(action)), fields))


if __name__ == "__main__":
    kit.main(serve, visit)
