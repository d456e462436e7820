"""Images through nodes with their defaults: what a browser shows, and what the workers do."""

import io
import os
import random
import signal
import struct
import subprocess
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import imgix
import kit
import requests
import serve_kit
from console_kit import Browser
from PIL import Image, ImageChops, ImageCms, ImageDraw, ImageOps, ImageStat, PngImagePlugin
from serve_kit import get

PROFILES = Path("/usr/share/color/icc/ghostscript")
WEBP = {"Accept": "image/webp,*/*"}
FILES = {}
FETCHES = Counter()


def respond(request):
    FETCHES[request.target] += 1
    extension = request.target.rpartition(".")[2]
    media_type = "text/html" if extension == "html" else f"image/{extension}"
    headers = {"Content-Type": media_type, "Cache-Control": "max-age=600", "ETag": '"1"'}
    return (200, headers, FILES[request.target]) if request.target in FILES else (404, {}, b"")


def start(count):
    origin = serve_kit.server(respond)
    nodes = serve_kit.mesh(count, origin)
    return nodes, lambda: nodes[0].apply(
        f'[[site]]\nname = "site"\norigin = "{origin}"\nimages = true'
    )


def publish(path, image, **options):
    file = io.BytesIO()
    image.save(file, path.rpartition(".")[2], **options)
    FILES[path] = file.getvalue()


def chart():
    image = Image.new("RGB", (1203, 802), "#3070b0")
    draw = ImageDraw.Draw(image)
    draw.rectangle((0, 0, 600, 400), "#c04030")
    draw.rectangle((600, 0, 1203, 400), "#40a050")
    draw.rectangle((0, 400, 600, 802), "#e0c050")
    draw.text((380, 200), "Up", "white", font_size=350)
    return image


def publish_gallery():
    """Returns what each file must look like."""
    upright = chart()
    turn = Image.Transpose
    turns = [None, turn.FLIP_LEFT_RIGHT, turn.ROTATE_180, turn.FLIP_TOP_BOTTOM]
    turns += [turn.TRANSPOSE, turn.ROTATE_90, turn.TRANSVERSE, turn.ROTATE_270]
    for orientation, how in enumerate(turns, 1):
        exif = Image.Exif()
        exif[0x0112] = orientation
        exif[0x8825] = {18: "secret place"}
        stored = upright if how is None else upright.transpose(how)
        publish(f"/orientation-{orientation}.jpeg", stored, exif=exif, progressive=orientation % 2)
    publish("/cmyk-plain.jpeg", upright.convert("CMYK"))
    publish("/rgb.jpeg", upright, keep_rgb=True)
    publish("/lossy.webp", upright, quality=95)
    publish("/palette.png", upright.quantize())
    expected = dict.fromkeys(FILES, upright)
    srgb = ImageCms.createProfile("sRGB")
    for path, name, mode in [
        ("/cmyk.jpeg", "default_cmyk", "CMYK"),
        ("/adobe-rgb.jpeg", "a98", "RGB"),
        ("/prophoto.png", "rommrgb", "RGB"),
        ("/grey.jpeg", "sgray", "L"),
    ]:
        profile = PROFILES / f"{name}.icc"
        stored = ImageCms.profileToProfile(upright, srgb, str(profile), outputMode=mode)
        publish(path, stored, icc_profile=profile.read_bytes())
        expected[path] = ImageCms.profileToProfile(
            stored, str(profile), srgb, ImageCms.Intent.RELATIVE_COLORIMETRIC, outputMode="RGB"
        )
    grey = expected["/16-bits.png"] = upright.convert("L")
    publish("/16-bits.png", grey.convert("I").point(lambda it: it * 256 + 100).convert("I;16"))
    # Invisible green between thin lines shows unless alpha is premultiplied.
    lines = expected["/alpha.png"] = Image.new("RGBA", upright.size, "#00ff0000")
    for x in range(200, 1000, 2):
        ImageDraw.Draw(lines).line((x, 100, x, 700), "#c00080")
    publish("/alpha.png", lines)
    return expected


def difference(got, expected):
    def on_white(image):
        return Image.alpha_composite(Image.new("RGBA", image.size, "white"), image.convert("RGBA"))

    wanted = on_white(expected).resize(got.size, Image.Resampling.LANCZOS)
    return max(ImageStat.Stat(ImageChops.difference(on_white(got), wanted)).mean)


def opened(response):
    assert response.ok, response.text
    assert response.headers["Cache-Control"] != "no-store", response.headers
    image = Image.open(io.BytesIO(response.content))
    assert response.headers["Content-Type"] == Image.MIME[image.format]
    return image


def gallery():
    [node], switch_on = start(1)
    switch_on()
    expected = publish_gallery()
    for path, wanted in expected.items():
        for query in ["w=300", "h=200&fm=jpg", "w=300&fm=png"]:
            response = get(node, f"{path}?{query}", **WEBP)
            got = opened(response)
            # The original's own pixels, if they have fewer bytes.
            is_original = got.size == wanted.size and len(response.content) <= len(FILES[path])
            assert got.size == (300, 200) or is_original, (path, query, got.size)
            assert (error := difference(got, wanted)) < 4, (path, query, error)
            assert b"secret" not in response.content and not got.getexif(), (path, query)
    assert opened(get(node, "/alpha.png?w=300", **WEBP)).getpixel((0, 0))[3] == 0
    assert opened(get(node, "/lossy.webp?w=2000")).size == (1203, 802)
    assert opened(get(node, "/orientation-6.jpeg?w=100&h=300&fit=crop")).size == (100, 300)
    kit.until("WebP", lambda: opened(get(node, "/alpha.png", **WEBP)).format == "WEBP")
    assert opened(get(node, "/alpha.png", **WEBP)).tobytes() == expected["/alpha.png"].tobytes()
    show(node, list(expected))
    assert {FETCHES[path] for path in expected} == {1}


def show(node, paths):
    builder = imgix.UrlBuilder("images.example", sign_key="key")

    def figure(path):
        srcset = builder.create_srcset(path, {"auto": "format"}).replace(
            "https://images.example", ""
        )
        image = f'<img sizes=200px width=200 srcset="{srcset}">'
        return f'<p style="float:left;margin:4px">{path}<br>{image}'

    FILES["/gallery.html"] = ("<body bgcolor=#ddd>" + "".join(map(figure, paths))).encode()
    console = Browser(*sys.argv[3:5])
    with console.driver as browser:
        browser.get(f"http://{node.http}/gallery.html")
        shown = browser.execute_script(
            "return [...document.images].map((it) => [it.naturalWidth, it.height])"
        )
        assert len(shown) == len(paths) and all(w >= 200 and h in (133, 134) for w, h in shown), (
            shown
        )
        if screenshots := sys.argv[4]:
            browser.save_screenshot(f"{screenshots}/images.png")
        console.open(node.admin)
        console.errors()
        console.go("/sites/site/cache", "Images sent", "against their originals")
        console.check("images")


def counts(node):
    return requests.get(f"http://{node.admin}/v1/images").json()["sites"][0]


def workers():
    nodes, switch_on = start(3)
    # Above 8 MiB, so the cache has it in slices.
    publish(
        "/large.png",
        Image.frombytes("RGB", (1800, 1600), os.urandom(1800 * 1600 * 3)),
        compress_level=0,
    )
    get(nodes[1], "/large.png")
    assert "WebP" in nodes[0].shoal("advise")
    switch_on()
    publish("/new.jpeg", chart())
    commands = [
        [
            "h2load",
            "--h1",
            "-n334",
            "-c334",
            "-H:authority: site.example",
            f"http://{it.http}/new.jpeg?w=640",
        ]
        for it in nodes
    ]
    with ThreadPoolExecutor() as pool:
        assert all(b"334 2xx" in it for it in pool.map(subprocess.check_output, commands))
    found = counts(nodes[0])
    assert [FETCHES["/new.jpeg"], found["computed"], found["responses"]] == [1, 1, 1002], found
    assert found["saved_bytes"] > 0
    assert opened(get_and_kill(nodes, "/large.png?w=64", 1)).width == 64
    assert_original(get_and_kill(nodes, "/large.png?w=96", 100), "/large.png", "image-overload")
    check_bad_files(nodes[2])


def get_and_kill(nodes, target, most):
    killed = set()
    with ThreadPoolExecutor() as pool:
        response = pool.submit(get, nodes[1], target)
        while not response.done() and len(killed) < most:
            with suppress(OSError):
                lists = [
                    it for node in nodes for it in Path(f"/proc/{node.pid}/task").glob("*/children")
                ]
                for pid in "".join(it.read_text() for it in lists).split():
                    os.kill(int(pid), signal.SIGKILL)
                    killed.add(pid)
    assert killed
    return response.result()


def check_bad_files(node):
    good = FILES["/new.jpeg"]
    size = struct.pack(">HH", 802, 1203)
    for name, content, reason in [
        ("half.jpeg", good[: len(good) // 2], "image-damaged"),
        ("half.png", FILES["/large.png"][:5000], "image-damaged"),
        ("pixels.jpeg", good.replace(size, struct.pack(">HH", 8001, 16000), 1), "image-too-large"),
        ("bytes.jpeg", good.ljust(32 * 1024 * 1024 + 1), "image-too-large"),
    ]:
        FILES[f"/{name}"] = content
        assert_original(get(node, f"/{name}?w=64"), f"/{name}", reason)
    for path in ["/animation.png", "/animation.webp"]:
        publish(path, chart(), save_all=True, append_images=[chart().rotate(9)])
        assert_original(get(node, f"{path}?w=64"), path, "image-unchanged", "max-age=600")


def losses():
    [node], switch_on = start(1)
    switch_on()
    check_never_larger(node)
    check_nothing_lost(node)
    check_unusual_files(node)
    before = counts(node)["computed"]
    publish("/small.png", photograph((200, 150)))
    sizes = [f"/small.png?w={w}&h={h}" for w in (256, 300, 384) for h in (200, 500)]
    assert len({get(node, it, **WEBP).content for it in sizes}) == 1
    assert counts(node)["computed"] == before + 1


def photograph(size):
    noise = Image.frombytes("RGB", (60, 40), random.Random(1).randbytes(7200))
    return noise.resize(size, Image.Resampling.BICUBIC)


def check_never_larger(node):
    code = Image.frombytes("1", (40, 40), random.Random(1).randbytes(200))
    gps = Image.Exif()
    gps[0x8825] = {18: "secret place"}
    publish("/qr.png", code.resize((960, 960), Image.Resampling.NEAREST), exif=gps)
    publish("/screenshot.png", chart().quantize(16), exif=gps)
    publish("/coarse.webp", photograph((900, 600)), quality=5, exif=gps)
    gps[0x0112] = 6
    publish("/coarse.jpeg", photograph((900, 600)), quality=10, optimize=True, exif=gps)
    FILES["/coarse.jpeg"] += b"secret video"
    publish("/turned.png", code.resize((960, 480), Image.Resampling.NEAREST), exif=gps)
    publish("/turned.webp", photograph((900, 600)), quality=5, exif=gps)
    # Browsers ignore the orientation in a WebP, so no size of it is turned.
    for query, size in {"w=300": (300, 200), "w=1920&q=95": (900, 600)}.items():
        response = get(node, f"/turned.webp?{query}", **WEBP)
        assert len(response.content) < len(FILES["/turned.webp"]), query
        assert b"secret" not in response.content
        assert ImageOps.exif_transpose(opened(response)).size == size
    for path in ["/qr.png", "/screenshot.png", "/coarse.webp", "/coarse.jpeg", "/turned.png"]:
        upright = ImageOps.exif_transpose(Image.open(io.BytesIO(FILES[path])))
        for query in ["w=640", "w=1920&q=95"]:
            response = get(node, f"{path}?{query}", **WEBP)
            assert len(response.content) < len(FILES[path]), (path, query)
            assert b"secret" not in response.content
            assert difference(ImageOps.exif_transpose(opened(response)), upright) < 6, (path, query)
    publish("/card.png", code.resize((1200, 630), Image.Resampling.NEAREST))
    publish("/stray.jpeg", photograph((900, 600)), quality=10, optimize=True)
    FILES["/unended.jpeg"] = FILES["/stray.jpeg"][:-2]
    FILES["/stray.jpeg"] = FILES["/stray.jpeg"].replace(b"\xff\xdb", bytes(18) + b"\xff\xdb", 1)
    for target in ["/card.png?w=600&h=315&fit=crop", "/stray.jpeg?q=95", "/unended.jpeg?q=95"]:
        response = get(node, target)
        assert "Shoal-Original-Bytes" in response.headers, target
        assert len(response.content) <= len(FILES[target.partition("?")[0]]), target
    assert opened(get(node, "/qr.png?w=640&fm=jpg")).format == "JPEG"
    before = counts(node)["computed"]
    assert opened(get(node, "/coarse.jpeg?w=1920&q=95&fm=webp")).format == "WEBP"
    assert counts(node)["computed"] == before
    assert opened(get(node, "/coarse.webp?w=1920")).format == "JPEG"
    assert opened(get(node, "/qr.png?w=300&h=100&fit=crop", **WEBP)).size == (300, 100)
    assert b"VP8L" in get(node, "/screenshot.png?w=1920&fm=webp").content[:40]


def check_nothing_lost(node):
    def exif(text, tag=0x8298):
        fields = Image.Exif()
        fields[tag] = text
        return fields

    notice = PngImagePlugin.PngInfo()
    notice.add_text("Copyright", "Example Studio")
    primaries = PngImagePlugin.PngInfo()
    primaries.add(
        b"cHRM", struct.pack(">8I", 31270, 32900, 70800, 29200, 17000, 79700, 13100, 4600)
    )
    srgb = ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")).tobytes()
    unchanged = {
        "/rights.jpeg": {"exif": exif("Example Studio")},
        "/rights.png": {"pnginfo": notice},
        "/comment.jpeg": {"comment": "(c) Example Studio"},
        "/latin-1.jpeg": {"comment": "© Example Studio".encode("latin-1")},
        "/description.jpeg": {"exif": exif("Copyright Example Studio", 0x010E)},
        "/xp-comment.jpeg": {"exif": exif("© Example".encode("utf-16-le"), 0x9C9C)},
        "/windows.jpeg": {"exif": exif("Example".encode("utf-16-le"), 0x9C9D)},
        "/rec-2020.png": {"pnginfo": primaries},
        "/gain-map.jpeg": {"xmp": b'<rdf:Description hdrgm:Version="1.0"/>'},
        "/wide.jpeg": {"icc_profile": (PROFILES / "a98.icc").read_bytes()},
    }
    converted = {"/blank.jpeg": {"exif": exif("  ")}, "/srgb.jpeg": {"icc_profile": srgb}}
    # The conversions take turns, so the last ones show that the first have been tried.
    for path, options in (unchanged | converted).items():
        publish(path, photograph((300, 200)), quality=98, **options)
        get(node, path, **WEBP)
    for path in converted:
        kit.until(path, lambda path=path: opened(get(node, path, **WEBP)).format == "WEBP")
    for path in unchanged:
        assert get(node, path, **WEBP).content == FILES[path], path


def check_unusual_files(node):
    for progressive in [False, True]:
        path = f"/progressive-{progressive}.jpeg"
        publish(path, photograph((900, 600)), progressive=progressive)
        FILES[f"/cut{path}"] = FILES[path][:-2]
        whole, cut = (opened(get(node, f"{folder}{path}?w=300")) for folder in ["", "/cut"])
        assert cut.width == 300 and cut.tobytes() == whole.tobytes()
    publish("/phone.jpeg", Image.new("RGB", (8160, 6144), "teal"))
    assert opened(get(node, "/phone.jpeg?w=640", **WEBP)).width == 640


def with_three_scans(image):
    """A baseline JPEG with a scan for each component, as Shoal's own are, of three grey ones."""
    scans = b""
    for number, plane in enumerate(image.convert("YCbCr").split(), 1):
        publish("/plane.jpeg", plane if number == 1 else plane.reduce(2))
        head, _, scan = FILES["/plane.jpeg"].partition(b"\xff\xda")
        scans += b"\xff\xda" + scan[:3] + bytes([number]) + scan[4:-2]
    frame = struct.pack(">HHBHHB", 0xFFC0, 17, 8, image.height, image.width, 3)
    components = bytes([1, 0x22, 0, 2, 0x11, 0, 3, 0x11, 0])
    at = head.index(b"\xff\xc0")
    return head[:at] + frame + components + head[at + 13 :] + scans + b"\xff\xd9"


def estimates():
    """Each worker gets exactly the memory that it has asked for."""

    def worker(file, transform, *arguments):
        command = [serve_kit.SHOAL, "--image-worker", transform, *arguments, str(len(file))]
        environment = {"SHOAL_UNMAP_FREED_MEMORY": "1"}
        return subprocess.run(
            command, input=file, stdout=subprocess.PIPE, env=environment, check=True
        )

    photo = photograph((3840, 3072))
    jpegs = [{"subsampling": 2}, {"subsampling": 0}, {"progressive": True}]
    originals = [("/photo.jpeg", photo, it) for it in jpegs]
    files = []
    for path, image, options in [*originals, ("/a.png", Image.new("RGB", photo.size, "teal"), {})]:
        publish(path, image, **options)
        files.append(FILES[path])
    for file in [*files, with_three_scans(photo)]:
        for width in [320, 750, 1920]:
            transform = f"{width},0,contain,75,webp"
            for memory in set(worker(file, transform, "inspect", str(1 << 28)).stdout.split()[2:]):
                result = worker(file, transform, "convert", memory).stdout
                assert Image.open(io.BytesIO(result)).width == width


def assert_original(response, path, reason, control="no-store"):
    assert response.headers["Cache-Status"].endswith(reason), (path, response.headers)
    assert response.content == FILES[path] and response.headers["Cache-Control"] == control


globals()[sys.argv[1]]()
