"""The features of requests. Each writes its files at the origin, and has two scenarios."""

import hashlib
import hmac
import random
import secrets
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import http1
import inputs
import signatures
import websocket
from harness.bench import CONFIGS
from harness.mesh import Mesh
from harness.processes import running
from rows import (
    FOLDER_EXPIRY_SECONDS,
    FOLDER_SETTLE_SECONDS,
    KIB,
    UNIQUE,
    Site,
    image,
)
from samples import Sample, take
from scenarios import Scenario, Workload
from servers import NGINX, NGINX_MODULES, NodeSettings, Server, Setup, apply_site
from traffic import Exchange, Traffic, hits, private, private_pages, renewed, static, write
from upstream import Origin
from viewers import Round

NODE = NodeSettings(memory_mib=256)
PLAIN = Setup(nodes=(NODE,))
# That of configs/link.js and configs/functions.njs.
LINK_SECRET = b"a secret of this bench"


def functions(origin: Origin) -> list[Scenario]:
    files = static(origin, "assets", inputs.assets(200))
    plain = hits(files, 2_000)

    def deploy(mesh: Mesh, file: str, origin: Origin) -> list[int]:
        for name in ["version", "link"]:
            mesh.shoal("function", "put", CONFIGS / f"{name}.js")
            mesh.shoal("function", "publish", name)
        return apply_site(mesh, file, origin)

    def versioned(path: str) -> str:
        return f"/v{random.getrandbits(40)}{path}"

    def linked(path: str) -> str:
        query = {"expires": int(time.time()) + 3_600, "user": secrets.token_hex(8)}
        query |= {f"utm_{at}": secrets.token_hex(6) for at in random.sample(range(50), 10)}
        pairs = [f"{name}={value}" for name, value in query.items()]
        text = f"/link{path}?{'&'.join(f'{name}={query[name]}' for name in sorted(query))}"
        digest = hmac.new(LINK_SECRET, text.encode(), hashlib.sha256).hexdigest()
        return f"/link{path}?{'&'.join(pairs)}&digest={digest}"

    site = Site("function", (("/link/a?digest=0", "127.0.0.1", 403),))
    setup = Setup(site, (NODE,), deploy=deploy)
    return [
        beside("functions", what, renamed(plain, rename), setup, NGINX_MODULES, plain)
        for what, rename in [
            ("a rewrite, each URL new", versioned),
            ("an HMAC of 12 parameters, each URL new", linked),
        ]
    ]


def esi(origin: Origin) -> list[Scenario]:
    text = b"".join(it.read_bytes() for it in inputs.pages(range(50_000, 80_000)))
    # A piece must not begin a comment that would hide an include.
    text = text.replace(b"<!--", b"")

    def scenario(fragments: int, requests: int) -> Scenario:
        names = [f"{fragments}-{at}.html" for at in range(40)]
        pages = [write_templates(origin, name, fragments, text) for name in names]

        def exchanges(directory: str) -> list[Exchange]:
            return [Exchange(f"{directory}/{a}", b) for a, b in zip(names, pages, strict=True)]

        def cached(server: Server) -> list[Exchange]:
            return exchanges("/esi/pages" if server.mesh else "/ssi")

        traffic = Traffic(lambda server: random.choices(cached(server), k=requests), cached)
        plain = hits(exchanges("/static/0/whole"), requests)
        what = f"40 pages of {4 * fragments} KiB with {fragments} cached fragments"
        return beside("esi", what, traffic, Setup(Site("esi"), (NODE,)), NGINX, plain)

    return [scenario(5, 1_000), scenario(50, 200)]


def write_templates(origin: Origin, name: str, fragments: int, text: bytes) -> bytes:
    """One for ESI and one for nginx's SSI, which share fragments with others. Returns the page."""
    files = {"whole": b"", "esi/pages": b"", "ssi": b""}
    for number in random.sample(range(200), fragments):
        start = random.randrange(len(text) - 2 * KIB)
        own = text[start : start + 2 * KIB]
        fragment = text[number * 2 * KIB : (number + 1) * 2 * KIB]
        write(origin, f"fragments/{number}.html", fragment)
        path = f"/static/0/fragments/{number}.html"
        files["whole"] += own + fragment
        files["esi/pages"] += own + f'<esi:include src="{path}"/>'.encode()
        files["ssi"] += own + f'<!--# include virtual="{path}" -->'.encode()
    for directory, content in files.items():
        write(origin, f"{directory}/{name}", content)
    return files["whole"]


def signed_urls(origin: Origin) -> list[Scenario]:
    def sign(paths: list[str], server: Server) -> list[str]:
        return signatures.urls(paths, origin) if server.mesh else signatures.secure_links(paths)

    return guarded("signatures", "signed URLs", sign, 403, origin, NGINX)


def jwt(origin: Origin) -> list[Scenario]:
    def sign(paths: list[str], _: Server) -> list[str]:
        # In the query, since h2load sends the same headers with all requests.
        tokens = signatures.tokens(len(paths), origin)
        return [f"{path}?token={token}" for path, token in zip(paths, tokens, strict=True)]

    return guarded("jwt", "tokens", sign, 401, origin, NGINX_MODULES)


def guarded(
    name: str,
    noun: str,
    sign: Callable[[list[str], Server], list[str]],
    refusal: int,
    origin: Origin,
    peer: str,
) -> list[Scenario]:
    """Hits behind a guard: for a few viewers who come back, and for a crowd that does not."""
    files = static(origin, "assets", inputs.assets(200))
    signatures.write_keys(origin)
    known: dict[str, list[Exchange]] = {}

    def signed(chosen: list[Exchange], server: Server) -> list[Exchange]:
        paths = sign([it.path for it in chosen], server)
        return [Exchange(path, it.body) for path, it in zip(paths, chosen, strict=True)]

    def cached(server: Server) -> list[Exchange]:
        known[server.name] = signed(files, server)
        return known[server.name]

    repeated = Traffic(lambda server: random.choices(known[server.name], k=1_000), cached)
    new = Traffic(lambda server: signed(random.choices(files, k=600), server), cached)
    setup = Setup(Site(name, ((files[0].path, "127.0.0.1", refusal),)), (NODE,))
    return [
        beside(name, f"200 {noun}, repeated", repeated, setup, peer, hits(files, 1_000)),
        beside(name, f"{noun}, each one new", new, setup, peer, hits(files, 600)),
    ]


def images(origin: Origin) -> list[Scenario]:
    def scenario(what: str, directory: str, files: list[Path], width: int) -> Scenario:
        originals = static(origin, directory, files)

        def resize(server: Server) -> Round:
            for original in originals:
                # Without WebP in `Accept`, both servers keep the format.
                path = f"{renewed(original.path)}?w={width}"
                response = http1.request_over_tls(server.ports.https, path, {"Accept": "*/*"})
                if response.status != 200 or width_of(response.body) != width:
                    raise SystemExit(f"{server.name}: {path} is not resized:\n{response.headers}")
            return Round(len(originals))

        setup = Setup(Site("images"), (NODE,))
        workload = Workload(lambda it, _: take(it, lambda: resize(it)), setup, warm_up_rounds=0)
        return Scenario("images", what, workload, peers=(NGINX_MODULES,))

    return [
        scenario("screenshots as PNG, to 300 pixels", "screenshots", inputs.screenshots(), 300),
        scenario("photographs as JPEG, to 640 pixels", "photographs", inputs.photos(), 640),
    ]


def width_of(content: bytes) -> int:
    """Of a PNG or a JPEG."""
    if content.startswith(b"\x89PNG"):
        return int.from_bytes(content[16:20])
    at = 2
    # Up to the header of a baseline or progressive frame.
    while content[at + 1] not in (0xC0, 0xC2):
        at += 2 + int.from_bytes(content[at + 2 : at + 4])
    return int.from_bytes(content[at + 7 : at + 9])


def folders(origin: Origin) -> list[Scenario]:
    def served(path: str, content: bytes) -> Exchange:
        write(origin, f"folder{path}", content)
        return Exchange(path, content)

    served(image(1, "ready"), b"ready")
    assets = inputs.assets(1_000)
    small = [served(f"/{it.relative_to(inputs.MEDIAWIKI)}", it.read_bytes()) for it in assets]
    large = [served(f"/films/{at}.mp4", random.randbytes(16 << 20)) for at in range(4)]
    settled = time.monotonic() + FOLDER_SETTLE_SECONDS

    def scenario(what: str, files: list[Exchange]) -> Scenario:
        def draw(_: Server) -> list[Exchange]:
            time.sleep(max(0, settled - time.monotonic()))
            return random.sample(files, len(files))

        traffic = Traffic(draw, pause_seconds=FOLDER_EXPIRY_SECONDS)
        setup = Setup(Site("folder", source='origin = "local://site"'), (NODE,))
        return beside("folders", what, traffic, setup, NGINX)

    return [
        scenario("1,000 scripts, styles and icons, expired", small),
        scenario("four files of 16 MiB, expired", large),
    ]


def redirects(origin: Origin) -> list[Scenario]:
    source = (
        'origins = [{ domain_name = "127.0.0.1:${origin}", protocol_policy = "http-only", '
        'follow_redirects = ["127.0.0.1:${bucket}"] }]'
    )
    setup = Setup(Site("redirects", source=source), (NODE,))

    def scenario(kib: int, urls: int, requests: int) -> Scenario:
        body = random_file(origin, kib)
        blobs = [Exchange(f"/blobs/{kib}/{secrets.token_hex(32)}", body) for _ in range(urls)]
        # The origin signs each redirect anew, and Shoal has the bucket confirm it.
        traffic = replace(hits(blobs, requests), fetches=(1, 2))
        plain = hits([Exchange(image(kib, at), body) for at in range(urls)], requests)
        what = f"to {urls} cached files of {kib:,} KiB"
        return beside("redirects", what, traffic, setup, NGINX, plain)

    return [scenario(4, 200, 800), scenario(2 * KIB, 20, 40)]


def relays(origin: Origin) -> list[Scenario]:
    site = Site(source='origin = "http://127.0.0.1:${origin} via=node-0"')
    return passed("relays", Setup(site, (NODE, NODE)), origin, NGINX)


def tunnels(origin: Origin) -> list[Scenario]:
    def deploy(mesh: Mesh, file: str, origin: Origin) -> list[int]:
        apply_site(mesh, file, origin)
        token = mesh.json("tunnel", "create", "home", "--site=site")["token"]
        command = [mesh.program, "tunnel", "run", token, f"--to=127.0.0.1:{origin.port}"]
        return [mesh.enter_context(running(command, mesh.directory)).child.pid]

    setup = Setup(Site(source='origin = "tunnel://home"'), (NODE,), deploy=deploy)
    return passed("tunnels", setup, origin, None)


def passed(name: str, setup: Setup, origin: Origin, peer: str | None) -> list[Scenario]:
    def scenario(kib: int, requests: int) -> Scenario:
        traffic = private(f"/private/{kib}/{UNIQUE}", random_file(origin, kib), requests)
        what = f"private responses of {kib:,} KiB, each URL new"
        return beside(name, what, traffic, setup, peer, traffic)

    return [scenario(4, 800), scenario(2 * KIB, 24)]


def uploads(origin: Origin) -> list[Scenario]:
    def scenario(kib: int, requests: int) -> Scenario:
        # The origin answers with the size that it has got, for which it asks its second server.
        traffic = private(f"/uploads/{UNIQUE}", str(kib * KIB).encode(), requests)
        traffic = replace(traffic, upload_bytes=kib * KIB, fetches=(2, 2))
        what = f"POSTs of {kib:,} KiB, each URL new"
        return beside("uploads", what, traffic, Setup(Site("uploads"), (NODE,)), NGINX)

    return [scenario(64, 400), scenario(8 * KIB, 8)]


def websockets(origin: Origin) -> list[Scenario]:
    def scenario(sizes: range, turns: int) -> Scenario:
        def measure(server: Server, _: Origin) -> Sample:
            streams = [websocket.connect(server.ports.https, at) for at in range(16)]
            frames = [websocket.frame(random.randbytes(random.choice(sizes))) for _ in range(turns)]

            def chat() -> Round:
                for frame in frames:
                    for stream in streams:
                        stream.sendall(frame)
                    for stream in streams:
                        websocket.expect(stream, frame)
                return Round(len(frames) * len(streams))

            sample = take(server, chat)
            for stream in streams:
                stream.close()
            return sample

        what = f"messages of {sizes.start:,} to {sizes.stop:,} bytes, echoed"
        workload = Workload(measure, Setup(Site("websockets"), (NODE,)))
        return Scenario("websockets", what, workload, peers=(NGINX,))

    return [scenario(range(20, 200), 100), scenario(range(30_000, 60_000), 30)]


def compression(origin: Origin) -> list[Scenario]:
    def scenario(sizes: range, requests: int) -> Scenario:
        traffic = private_pages(origin, inputs.pages(sizes), requests)
        what = f"private pages of {sizes.start // 1000} to {sizes.stop // 1000} KB, each URL new"
        compressed = replace(traffic, is_compressed=True)
        setup = Setup(Site("compress"), (NODE,))
        return beside("compression", what, compressed, setup, NGINX, traffic)

    return [scenario(range(10_000, 20_000), 400), scenario(range(80_000, 120_000), 120)]


def beside(
    name: str,
    what: str,
    traffic: Traffic,
    setup: Setup,
    peer: str | None,
    plain: Traffic | None = None,
) -> Scenario:
    """`plain` has the same bodies, and goes to one node without the feature."""
    baseline = plain.workload(PLAIN) if plain else None
    peers = (peer,) if peer else ()
    return Scenario(name, what, traffic.workload(setup), baseline=baseline, peers=peers)


def renamed(traffic: Traffic, rename: Callable[[str], str]) -> Traffic:
    def each(exchanges: list[Exchange]) -> list[Exchange]:
        return [Exchange(rename(it.path), it.body) for it in exchanges]

    return Traffic(lambda it: each(traffic.draw(it)), lambda it: each(traffic.cached(it)))


def random_file(origin: Origin, kib: int) -> bytes:
    return (origin.home / f"files/{kib}.webp").read_bytes()


FEATURES: dict[str, Callable[[Origin], list[Scenario]]] = {
    "functions": functions,
    "esi": esi,
    "signatures": signed_urls,
    "jwt": jwt,
    "images": images,
    "folders": folders,
    "redirects": redirects,
    "relays": relays,
    "tunnels": tunnels,
    "uploads": uploads,
    "websockets": websockets,
    "compression": compression,
}
