"""Deploys to a folder in four ways, under traffic and on a slow file system. SEED repeats a run."""

import atexit
import random
import re
import shutil
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import kit
import requests
from serve_kit import get, mesh

SEED = int(sys.argv[1] or random.randrange(1 << 32))
WAYS = ["link", "rsync", "copy", "remove and copy"] * 2
# The calls with which the node looks at the folder.
LOOKUPS = "openat2,statx,readlink,readlinkat"
CLOSED = ["/staff/a.txt", "/staff/page", "/drafts/a.txt"]
SITE = """
[[site]]
name = "site"
origin = "local://site"
versioned_files = true
"""


def script(number):
    """Its path, and its text, whose last line shows that it is whole."""
    return f"/assets/app-B7x2kQ{number}a.js", f"console.log({number});\n" * 30_000 + "// end\n"


def build(number):
    path, text = script(number)
    padding = "# padding\n" * rng.randrange(30_000)
    files = {
        "index.html": f"release {number}",
        "about.html": f"release {number}",
        "style.css": f"release {number}",
        "404.html": "missing",
        "staff/a.txt": "SECRET",
        "staff/page.html": "SECRET",
        "drafts/a.txt": "SECRET",
        path[1:]: text,
        "_redirects": f"/old /about 301\n{padding}/drafts/* /404.html 404!\n",
        "_headers": f"/*\n  Cache-Control: max-age=3600\n{padding}/staff/*\n  Basic-Auth: a:b\n",
    }
    home = Path(f"build-{number}")
    for name in rng.sample(sorted(files), len(files)):
        (home / name).parent.mkdir(parents=True, exist_ok=True)
        (home / name).write_text(files[name])
    return home


def slowly(*command):
    """Each write of the command takes a while, so that viewers meet parts of files."""
    delay = f"-einject=write:delay_enter={rng.randrange(20_000, 120_000)}"
    subprocess.run(["strace", "-qqf", "-o/dev/null", "-etrace=write", delay, *command], check=True)


def deploy(way, new):
    served = Path("current").resolve()
    if way == "link":
        Path("next").symlink_to(new)
        Path("next").rename("current")
        shutil.rmtree(served)
    elif way == "rsync":
        slowly("rsync", "-ac", "--delete", f"{new}/", "current/")
    else:
        if way == "remove and copy":
            subprocess.run(["rm", "-rf", *rng.choice([[served], served.iterdir()])], check=True)
            served.mkdir(exist_ok=True)
        names = rng.sample(sorted(new.iterdir()), len(list(new.iterdir())))
        slowly("cp", "-r", "--reflink=never", *names, "current/")


def view(seed, number, may_fail, is_over):
    """Returns how many parts of a script it has got."""
    own = random.Random(seed)
    parts = 0
    while not is_over.is_set():
        path = own.choice(["/", "/about", "/old", script(number)[0], *CLOSED])
        # A new query reaches the folder.
        target = path + own.choice(["", f"?{own.random()}"])
        try:
            response = get(own.choice(nodes), target)
        except requests.RequestException:
            assert may_fail, target
            continue
        assert "SECRET" not in response.text, target
        if path.endswith(".js"):
            if response.ok and response.text != script(number)[1]:
                ages = re.findall(r"age=(\d+)", response.headers["Cache-Control"])
                assert max(map(int, ages)) <= 2, response.headers
                parts += 1
            assert may_fail or response.status_code in [200, 404], (target, response)
        elif path not in CLOSED:
            assert may_fail or response.ok, (target, response)
    return parts


print(f"SEED={SEED}")
rng = random.Random(SEED)
Path("current").symlink_to(build(0))
nodes = mesh(3, "./current")
nodes[0].apply(SITE)
slow = [f"-etrace={LOOKUPS}", f"-einject={LOOKUPS}:delay_exit=2000"]
tracer = subprocess.Popen(["strace", "-qqf", "-o/dev/null", f"-p{nodes[0].pid}", *slow])
atexit.register(tracer.kill)
status = Path(f"/proc/{nodes[0].pid}/status")
kit.until("the slow file system", lambda: f"TracerPid:\t{tracer.pid}" in status.read_text())

parts = 0
for number, way in enumerate(rng.sample(WAYS, len(WAYS)), 1):
    print(f"release {number}: {way}")
    new = build(number)
    is_over = threading.Event()
    with ThreadPoolExecutor(4) as pool:
        seeds = [rng.random() for _ in range(4)]
        viewers = [pool.submit(view, seed, number, way != "link", is_over) for seed in seeds]
        try:
            time.sleep(rng.random())
            deploy(way, new)
            # The promise is about this time, so no condition can be waited for.
            time.sleep(5)
        finally:
            is_over.set()
        for node in nodes:
            for page in ["/", "/about", "/style.css"]:
                assert kit.expect(get(node, page)).text == f"release {number}", page
            path, text = script(number)
            assert kit.expect(get(node, path)).text == text
            assert [get(node, it).status_code for it in CLOSED] == [403, 403, 404]
        parts += sum(viewer.result() for viewer in viewers)

assert parts > 0, "no viewer has met a file that was being written"
path = script(len(WAYS))[0]
kit.until("the lifetime", lambda: get(nodes[2], path).headers["Cache-Control"] == "max-age=3600")
