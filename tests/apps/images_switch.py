"""The same viewers at three nodes, with `images` off and on, for each kind of origin."""

import io
import itertools
import random
import sys
import time
from collections import Counter
from email.utils import formatdate
from pathlib import Path
from urllib.parse import parse_qs, quote, urlsplit

import serve_kit
from console_kit import Browser
from PIL import Image
from serve_kit import get

MODIFIED = time.time() - 90 * 86400
VALIDATORS = {"ETag": '"65a1b2c3-1f4"', "Last-Modified": formatdate(MODIFIED, usegmt=True)}
KINDS = {
    "nginx": VALIDATORS,
    "expires": VALIDATORS | {"Cache-Control": "max-age=2592000"},
    "public": VALIDATORS | {"Cache-Control": "public, max-age=3600"},
    "private": VALIDATORS | {"Cache-Control": "private, max-age=3600"},
    "set-cookie": VALIDATORS | {"Cache-Control": "max-age=3600", "Set-Cookie": "seen=1; Path=/x"},
    "no-validators": {},
    "folder": None,
    "next-public": VALIDATORS | {"Cache-Control": "public, max-age=0"},
    "next-route": {},
}
OPTIMIZED = {"Cache-Control": "public, max-age=14400, must-revalidate", "Vary": "Accept"}
BROWSER = {"Accept": "image/avif,image/webp,*/*", "Sec-Fetch-Dest": "image"}
# Both resize with Lanczos and encode with libwebp, but not with the same versions.
OPTIMIZER_TOLERANCE = 1.1
FOLDER_LIFETIME_SECONDS = 2
REQUESTS = Counter()


def encoded(width, format, quality):
    noise = Image.frombytes("RGB", (60, 40), random.Random(1).randbytes(7200))
    photo = noise.resize((900, 600), Image.Resampling.BICUBIC)
    file = io.BytesIO()
    photo.resize((width, width * 2 // 3), Image.Resampling.LANCZOS).save(
        file, format, quality=quality
    )
    return file.getvalue()


PHOTO = encoded(900, "jpeg", 95)


def respond(request):
    """A path is /KIND/RUN/photo.jpg. `/_next/image` is as in Next.js 16."""
    url = urlsplit(request.target)
    query = {name: value for name, [value] in parse_qs(url.query).items()}
    headers = {"Date": formatdate(usegmt=True)}
    if url.path == "/page":
        images = (f'<img width=99 src="{it}">' for kind in KINDS for it in urls(kind, query["run"]))
        return 200, {"Content-Type": "text/html"}, "".join(images).encode()
    if not query.get("url", url.path).endswith("/photo.jpg"):
        return 404, {}, b""
    _, kind, run, _ = query.get("url", url.path).split("/")
    REQUESTS[kind, run] += 1
    if url.path == "/_next/image":
        result = encoded(int(query["w"]), "webp", 75)
        return 200, headers | OPTIMIZED | {"Content-Type": "image/webp"}, result
    headers |= KINDS[kind]
    if "ETag" in headers and request.headers["If-None-Match"] == headers["ETag"]:
        return 304, headers, b""
    return 200, headers | {"Content-Type": "image/jpeg"}, PHOTO


def urls(kind, run):
    path = f"/{kind}/{run}/photo.jpg"
    if kind.startswith("next"):
        return [f"/_next/image?url={quote(path, '')}&w={width}&q=75" for width in (256, 384)]
    return [path, f"{path}?w=256", f"{path}?w=384"]


def visit(nodes, kind, run, has_cookie):
    """The bytes for each request of two viewers at each node, who then revalidate."""
    sizes = []
    for number, node in enumerate(nodes * 2):
        cookie = {"Cookie": f"session={number}"} if has_cookie else {}
        for url in urls(kind, run):
            first = get(node, url, **BROWSER, **cookie)
            condition = {"If-None-Match": first.headers["ETag"]} if "ETag" in first.headers else {}
            second = get(node, url, **BROWSER, **cookie, **condition)
            assert first.ok and second.ok, (url, first.headers, second.headers)
            sizes += [len(first.content), len(second.content)]
    return sizes


def second_view(browser, node, run):
    """The number of each kind's images for which Chromium asks the node again."""
    browser.get(f"http://{node.http}/page?run={run}")
    browser.get("about:blank")
    time.sleep(FOLDER_LIFETIME_SECONDS)
    browser.get(f"http://{node.http}/page?run={run}")
    assert browser.execute_script("return [...document.images].every((it) => it.naturalWidth)")
    entries = browser.execute_script(
        "return performance.getEntriesByType('resource').map((it) => [it.name, it.transferSize])"
    )
    sent = [name for name, size in entries if size > 0]
    return {kind: sum(name.endswith(tuple(urls(kind, run))) for name in sent) for kind in KINDS}


def measure(nodes, origin, browser, images):
    nodes[0].apply(f"""
        [[site]]
        name = "site"
        origins = [
          {{ id = "app", domain_name = "{origin}" }},
          {{ id = "folder", domain_name = "local://site", via = "node-1" }},
        ]
        images = {images}
        nextjs_images = true
        default_cache_behavior.target_origin_id = "app"
        cache_behaviors = [{{ path_pattern = "/folder/*", target_origin_id = "folder" }}]
    """)
    found = {}
    for has_cookie in [False, True]:
        runs = [f"{images}-{has_cookie}-{client}" for client in ["script", "chromium"]]
        for run in runs:
            file = Path(f"files/folder/{run}/photo.jpg")
            file.parent.mkdir(parents=True)
            file.write_bytes(PHOTO)
        browser.get(f"http://{nodes[1].http}/missing")
        browser.delete_all_cookies()
        if has_cookie:
            browser.execute_cdp_cmd(
                "Network.setCookie",
                {"name": "session", "value": "c", "url": f"http://{nodes[1].http}/"},
            )
        again = second_view(browser, nodes[1], runs[1])
        for kind in KINDS:
            sizes = visit(nodes, kind, runs[0], has_cookie)
            found[kind, has_cookie] = (REQUESTS[kind, runs[0]], again[kind], sizes)
    return found


def compare():
    origin = serve_kit.server(respond)
    Path("files").mkdir()
    nodes = serve_kit.mesh(3, "./files")
    with Browser(*sys.argv[3:5]).driver as browser:
        off, on = (measure(nodes, origin, browser, images) for images in ["false", "true"])
    problems = []
    for case in itertools.product(KINDS, [False, True]):
        (requests, again, sizes), (requests_on, again_on, sizes_on) = off[case], on[case]
        print(case, requests, requests_on, again, again_on, sum(sizes), sum(sizes_on))
        is_next = case[0].startswith("next")
        tolerance = OPTIMIZER_TOLERANCE if is_next else 1
        holds = {
            "origin requests": requests_on <= requests,
            "requests of the second view": again_on <= again,
            "bytes": all(new <= old * tolerance for old, new in zip(sizes, sizes_on, strict=True)),
            "resizing": is_next or sum(sizes_on) < 0.6 * sum(sizes),
        }
        problems += [(case, name) for name, is_true in holds.items() if not is_true]
    assert not problems, problems


globals()[sys.argv[1]]()
