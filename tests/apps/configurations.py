"""What six public configurations need, as site files and for nginx. Both must answer alike."""

import json
import re
import shutil
import threading
import time
from pathlib import Path

import kit
import rules_kit
from harness.client import request
from harness.origin import Reply, ScriptedOrigin
from harness.ports import port_of

FILES = Path(__file__).with_suffix("")
VIDEO = "x" * 400 * 1024

# The requests for each site, as `METHOD TARGET` and perhaps `NAME: VALUE`.
REQUESTS = {
    "mastodon": [
        "GET /@ann X-Real-IP: 10.0.0.1",
        "GET /gone",
        "GET /missing",
        "GET /api/v1/missing",
        "GET /api/v1/streaming/health",
        "GET /packs/app.js",
        "GET /packs/missing.js",
        "POST /api/v1/statuses Proxy: http://10.0.0.1",
    ],
    "sentry": [
        "GET /api/0/projects/",
        "POST /api/42/envelope/ X-Request-Id: forged",
        "POST /api/store/",
        "GET /_assets/app.js?v=1",
    ],
    "peertube": [
        "GET /api/v1/videos/upload",
        "PUT /api/v1/videos/upload",
        "POST /api/v1/videos/upload",
        "OPTIONS /static/web-videos/1.mp4",
        "GET /static/web-videos/1.mp4",
    ],
    "plane": ["GET /a", "GET /live/a", "GET /live/?b", "PUT /api/a", "GET /spaces?a=1"],
    "shopware": [
        "GET /widgets/checkout/info",
        "GET /widgets/checkout/info Cookie: sw-states=logged-in",
        "GET /widgets/checkout/info Cookie: sw-states=logged-in,cart-filled",
    ],
    "vite": [
        "GET /chat?a",
        "GET /retired/a",
        "GET /guide/ssr/missing?a",
        "GET /robots.txt",
        "GET /docs/missing.txt",
        "GET /missing",
        "GET /assets/app.js",
        "GET /assets/missing.js",
    ],
}


def application(name):
    def answer(request):
        rules_kit.log(request)
        if "video" in request.target and "large" in request.target:
            return Reply(200, {"Cache-Control": "max-age=600"}, VIDEO.encode())
        seen = {key: request.headers.get(key) for key in ["X-Real-IP", "Proxy", "X-Site"]}
        has_id = bool(re.fullmatch("[0-9a-f]{32}", request.headers.get("X-Request-Id", "")))
        if request.target == "/404.html":
            return Reply(200, {"Content-Type": "text/html"}, b"origin: sorry")
        status = 404 if "missing" in request.target else 410 if "gone" in request.target else 200
        body = "origin: " + json.dumps([name, request.method, request.target, seen, has_id])
        return Reply(status, {"Content-Type": "application/json"}, body.encode())

    return answer


def visit(*arguments):
    mesh = rules_kit.attach(*arguments)
    other = ScriptedOrigin(application("other"), port_of(rules_kit.unused()))
    threading.Thread(target=other.serve_forever, daemon=True).start()

    def read(name):
        text = (FILES / name).read_text()
        return text.replace("APP", mesh.site_origin).replace("OTHER", rules_kit.unused())

    shutil.copy(FILES / "vite.redirects", ".")
    for site in REQUESTS:
        Path(f"{site}.toml").write_text(read(f"{site}.toml"))
        mesh.shoal("apply", "--strict", "-f", f"{site}.toml")
    port = kit.free_port()
    servers = "".join(
        f"server {{ listen 127.0.0.1:{port}; server_name {site}.example; {read(f'{site}.conf')} }}"
        for site in REQUESTS
    )
    http = f"proxy_cache_path {Path.cwd()}/cache keys_zone=shared:1m; {servers}"
    threading.Thread(target=kit.nginx, args=(port, "return 421;", "", http), daemon=True).start()
    kit.until("nginx listens", lambda: kit.is_listening(port))
    nginx = f"127.0.0.1:{port}"

    for site, lines in REQUESTS.items():
        for line in lines:
            expected = compared(send(nginx, site, line))
            for edge in mesh.edges:
                found = compared(send(edge, site, line))
                assert found == expected, f"{site}: {line}\nnginx: {expected}\nShoal: {found}"

    edge = mesh.edges[0]
    for line in ["GET /@ann", "GET /gone"]:
        assert send(edge, "mastodon", line, source="127.0.0.2").is_hit, line
    for server in [nginx, edge, edge]:
        began = time.monotonic()
        assert send(server, "peertube", "GET /static/web-videos/large.mp4").text == VIDEO
        assert time.monotonic() - began > 1.5, server
    assert [send(edge, "shopware", "GET /shoes").is_hit for _ in range(2)] == [False, True]
    assert send(edge, "shopware", "BAN /").status == 200
    assert not send(edge, "shopware", "GET /shoes").is_hit


def send(server, site, line, **options):
    method, target, *header = line.split(" ", 2)
    headers = {"Host": f"{site}.example"} | dict(it.split(": ") for it in header)
    return request(server, target, method, headers=headers, **options)


def compared(response):
    """Each server has its own words for errors, and Shoal's own responses have `no-store`."""
    headers = [response.headers[name] for name in ["Location", "Access-Control-Allow-Origin"]]
    control = response.headers["Cache-Control"]
    body = response.text if response.text.startswith("origin: ") else None
    return response.status, headers, None if control == "no-store" else control, body


if __name__ == "__main__":
    kit.main(lambda port: rules_kit.serve(port, application("app")), visit)
