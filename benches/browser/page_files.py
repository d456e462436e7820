"""The files of the pages that `pages` loads. All servers send the same gzip."""

import gzip
import os
import random
import shutil
import signal
import subprocess
from pathlib import Path

import inputs
from arguments import ROOT
from harness.bench import configure, run
from harness.ports import free_port, is_listening
from harness.processes import Process, program
from rows import HOST

URGENT = "urgent"
PAGES = {
    "wordpress": "/site/wordpress/index.html",
    "application": "/site/application/index.html",
    "manual": "/site/manual/library/stdtypes.html",
    URGENT: "/site/urgent/index.html",
}
PHOTOS = 12


def write(page: str, home: Path) -> None:
    directory = home / "files/site" / page
    directory.mkdir(parents=True)
    writers = {"wordpress": wordpress, "application": application, "manual": manual, URGENT: urgent}
    writers[page](directory)
    for path in list(directory.rglob("*")):
        if path.suffix in {".html", ".css", ".js", ".svg"} and page != URGENT:
            Path(f"{path}.gz").write_bytes(gzip.compress(path.read_bytes(), 6))


def wordpress(directory: Path) -> None:
    """A page with a gallery, as Debian's WordPress renders it."""
    home = directory.parents[2] / "php"
    home.mkdir()
    port = free_port()
    command = [ROOT / "target/app-tools/bin/python", "-B", ROOT / "tests/apps/wordpress.py"]
    with (home / "log").open("w") as log:
        server = subprocess.Popen(
            [*map(str, command), "serve", str(port)], cwd=home, stderr=log, start_new_session=True
        )
    try:
        Process(server, home / "log").wait_until(lambda: is_listening(port))
        script = configure("gallery.php", home, host=HOST, photos=PHOTOS)
        php = [program("php"), "-d", "log_errors=0", script]
        run([*php, "install"])
        (directory / "index.html").write_text(run(php))
    finally:
        os.killpg(server.pid, signal.SIGKILL)
        server.wait()
    for name in ["wp-includes", "wp-content"]:
        (home / "wordpress" / name).rename(directory / name)
    # Generated pictures, with the size of photographs.
    source = ["-f", "lavfi", "-i", "mandelbrot=size=1024x768,noise=alls=8:allf=t"]
    run([program("ffmpeg"), *source, "-frames:v", str(PHOTOS), "-q:v", "5", f"{directory}/%d.jpg"])


def application(directory: Path) -> None:
    """Streamlit's front end. It has no server, so a word stands in for its first content."""
    for files in ROOT.glob("target/streamlit-1.66.1/lib/*/site-packages/streamlit/static"):
        shutil.copytree(files, directory, dirs_exist_ok=True)
    with (directory / "index.html").open("a") as page:
        page.write("<style>.stApp::before { content: 'Started'; font: 5em serif }</style>")


def manual(directory: Path) -> None:
    shutil.copytree(inputs.manual() / "_static", directory / "_static")
    (directory / "library").mkdir()
    shutil.copy(inputs.manual() / "library/stdtypes.html", directory / "library")


def urgent(directory: Path) -> None:
    rng = random.Random(0)
    (directory / "index.html").write_text("<!doctype html><link rel=icon href=data:,>")
    (directory / "photo.webp").write_bytes(rng.randbytes(300_000))
    (directory / "app.js").write_bytes(rng.randbytes(200_000))
