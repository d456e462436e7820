"""A Symfony page with ESI is byte for byte Varnish's, and a tag ban renews only one fragment.

The application is `symfony_esi.php`. `visit` also takes the URLs of the other edges.
"""

import contextlib
import subprocess
from pathlib import Path
from urllib.parse import urlsplit

import kit
import requests

HEADLINE, LOG = Path("headline.txt"), Path("requests.log")
OLD, NEW = "Ærø gets a ferry", "Ærø gets a bridge"
# What the origin is asked for when nothing is cached.
ALL_PATHS = ["/", "/_fragment", "/account", "/headline", "/menu", "/news"]
# The rules for ESI of https://symfony.com/doc/5.x/http_cache/varnish.html. The built-in ones pass
# requests with cookies.
VCL = """
vcl 4.1;
backend default { .host = "127.0.0.1"; .port = "PORT"; }
sub vcl_recv {
    set req.http.Surrogate-Capability = "abc=ESI/1.0";
}
sub vcl_backend_response {
    if (beresp.http.Surrogate-Control ~ "ESI/1.0") {
        unset beresp.http.Surrogate-Control;
        set beresp.do_esi = true;
    }
}
"""
# FOSHttpCache's `invalidateTags(["article-1"])`. The template has the tag `article-10`.
BAN = {
    "X-Cache-Tags": r"(^|,)(article\-1)(,|$)",
    "X-Host": ".*",
    "X-Url": ".*",
    "X-Content-Type": ".*",
}


def serve(port):
    HEADLINE.write_text(OLD, encoding="utf-8")
    application = Path(__file__).with_suffix(".php")
    subprocess.run(["php", "-S", f"127.0.0.1:{port}", application], check=True)


def visit(url, origin, *other_edges):
    edges, host = [url, *other_edges], {"Host": urlsplit(url).netloc}
    sessions = {name: host | {"Cookie": f"PHPSESSID={name}"} for name in ["alice", "bob"]}
    check_template(origin)
    with varnish(origin) as reference:
        page = check_page(reference, host, None, ALL_PATHS).content
        check_page(reference, host, page, ["/account"])
        personal = {
            name: check_page(reference, headers, None, ALL_PATHS).content
            for name, headers in sessions.items()
        }
    check_assembled(page.decode())

    check_page(url, host, page, ALL_PATHS)
    for edge in other_edges:
        check_page(edge, host, page, ["/account"])
    for edge in edges:
        for name, headers in sessions.items():
            assert f"Hello, {name}".encode() in personal[name], personal[name]
            check_page(edge, headers, personal[name], ALL_PATHS)
        for encoding in ["gzip", "identity"]:
            cached = check_page(edge, host | {"Accept-Encoding": encoding}, page, ["/account"])
            assert cached.headers["X-Cache"] == "Hit from shoal", cached.headers
            for hidden in ["Surrogate-Control", "X-Cache-Tags"]:
                assert hidden not in cached.headers, cached.headers

    HEADLINE.write_text(NEW, encoding="utf-8")
    check_page(url, host, page, ["/account"])
    kit.expect(requests.request("BAN", url, headers=BAN, timeout=kit.TIMEOUT))
    changed = page.replace(OLD.encode(), NEW.encode())
    # The edge that got the ban is the last.
    first, *rest = reversed(edges)
    check_page(first, host, changed, ["/account", "/headline"])
    for edge in rest:
        check_page(edge, host, changed, ["/account"])


def check_page(url, headers, expected, paths):
    """Gets the page, which must be `expected`, if given, and cost the origin exactly `paths`."""
    LOG.write_text("")
    response = kit.expect(requests.get(url, headers=headers, timeout=kit.TIMEOUT))
    context = f"{url} with {headers}: {response.headers}"
    assert expected in (None, response.content), f"{context}\n{response.content}\nnot\n{expected}"
    fetched = sorted(LOG.read_text().split())
    assert fetched == paths, f"{context}\nthe origin got {fetched}, not {paths}"
    return response


def check_template(origin):
    headers = {"Surrogate-Capability": 'abc="ESI/1.0"'}
    template = kit.expect(requests.get(origin, headers=headers, timeout=kit.TIMEOUT)).text
    for markup in ["<esi:include", "<esi:comment", "<esi:remove>", "<!--esi", "/_fragment?_hash="]:
        assert markup in template, f"no {markup} in {template}"


def check_assembled(page):
    for text in ["東京 🐟", "café, 2 levels", "Hello, guest", "with ESI", "São Paulo: 28", OLD]:
        assert text in page, f"no {text} in {page}"
    for text in ["<esi:", "<!--esi", "without ESI"]:
        assert text not in page, f"{text} in {page}"


@contextlib.contextmanager
def varnish(origin):
    """Runs Varnish before `origin`, and yields its URL."""
    vcl, work = Path("symfony.vcl").absolute(), ["-n", Path("varnish").absolute()]
    vcl.write_text(VCL.replace("PORT", str(urlsplit(origin).port)))
    options = ["-F", "-j", "none", "-s", "malloc,16m", "-a", "127.0.0.1:0", "-f", vcl]

    def port():
        assert server.poll() is None, "varnishd has ended"
        command = ["varnishadm", *work, "debug.listen_address"]
        answer = subprocess.run(command, capture_output=True, text=True)
        return answer.returncode == 0 and answer.stdout.split()[-1]

    with subprocess.Popen([kit.program("varnishd"), *work, *options]) as server:
        try:
            yield f"http://127.0.0.1:{kit.until('Varnish listens', port)}"
        finally:
            server.terminate()


if __name__ == "__main__":
    kit.main(serve, visit)
