"""Sites from MkDocs, Hugo and Pelican, with clean URLs, crawled through three nodes."""

import subprocess
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import urljoin, urlsplit

import kit
from serve_kit import get, mesh

TOOLS = Path(__file__).parents[2] / "target/site-tools/bin"
SOURCES = {
    "mkdocs/mkdocs.yml": "site_name: Docs\nsite_url: http://mkdocs.example/\n",
    "mkdocs/docs/index.md": "# Home\n[guide](guide/start.md) [version](v1.2.md)",
    "mkdocs/docs/guide/start.md": "# Start\n[über](../über uns.md)",
    "mkdocs/docs/über uns.md": "# Über",
    "mkdocs/docs/v1.2.md": "# Version",
    "hugo/hugo.toml": 'baseURL = "http://hugo.example/"',
    "hugo/layouts/list.html": '{{ range .Site.Pages }}<a href="{{ .RelPermalink }}">a</a>{{ end }}',
    "hugo/layouts/single.html": '<a href="/">{{ .Title }}</a>',
    "hugo/layouts/404.html": "<h1>Not here</h1>",
    "hugo/content/posts/a.md": "---\ntitle: A\ntags: [.NET, C++]\naliases: [/old/]\n---",
    "hugo/content/about.md": "---\ntitle: About\n---",
    "pelican/pelicanconf.py": 'PATH = "content"\nTIMEZONE = "UTC"\nSITEURL = ""\n'
    'ARTICLE_URL = "{slug}"\nPAGE_URL = "pages/{slug}"\nCATEGORY_URL = "category/{slug}"\n'
    'TAG_URL = "tag/{slug}"\nAUTHOR_URL = "author/{slug}"\n',
    "pelican/content/a.md": "Title: Release\nSlug: v1.2\nDate: 2027-01-01\nTags: news\n"
    "Author: Ann\n\nText",
    # Its page is `pages.html`, beside the directory `pages`.
    "pelican/content/b.md": "Title: Pages\nDate: 2027-01-02\n\nText",
    "pelican/content/pages/about.md": "Title: About\n\nText",
}
BUILDS = {
    "mkdocs": ["build", "-q", "-d", "out"],
    "hugo": ["--quiet", "-d", "out"],
    "pelican": ["-q", "-o", "out"],
}
# What each crawl must have reached.
EXPECTED = {
    "mkdocs": {"/guide/start/", "/v1.2/", "/%C3%BCber%20uns/"},
    "hugo": {"/about/", "/posts/a/", "/tags/.net/"},
    "pelican": {"/v1.2", "/pages", "/pages/about", "/tag/news", "/author/ann"},
}


class Links(HTMLParser):
    def __init__(self, page):
        super().__init__()
        self.found = []
        self.feed(page)

    def handle_starttag(self, _tag, attributes):
        self.found += [value for name, value in attributes if name in ("href", "src") and value]


def crawl(node, host):
    """Returns the paths that the site links to, all of which work."""
    seen, waiting = {"/"}, ["/"]
    while waiting:
        path = waiting.pop()
        response = get(node, path, Host=host)
        assert response.status_code in (200, 307), f"{host}{path}: {response.status_code}"
        is_page = response.headers.get("Content-Type") == "text/html"
        links = Links(response.content.decode()).found if is_page else []
        for link in links + ([response.headers["Location"]] if response.is_redirect else []):
            url = urlsplit(urljoin(f"http://{host}{path}", link))
            if url.hostname == host and url.path not in seen:
                seen.add(url.path)
                waiting.append(url.path)
    return seen


for name, text in SOURCES.items():
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_text(text)
Path("empty").mkdir()
nodes = mesh(3, "./empty")
for node, (name, words) in zip(nodes, BUILDS.items(), strict=True):
    subprocess.run([TOOLS / name, *words], cwd=name, check=True)
    node.shoal("folder", name, f"./{name}/out", "--domain", f"{name}.example", "--allow", ".net")

for name, expected in EXPECTED.items():
    host = f"{name}.example"
    for node in nodes:
        kit.until(host, lambda node=node, host=host: get(node, "/", Host=host).ok)
        reached = crawl(node, host)
        assert expected <= reached, reached
for name in ["mkdocs", "hugo"]:
    missing = kit.expect(get(nodes[2], "/no/such/page", Host=f"{name}.example"), 404)
    assert missing.content == Path(name, "out/404.html").read_bytes()
