"""The origins of `deploys.py`, run as `KIND PORT`. Each serves what the link `current` names."""

import gzip
import re
import shutil
import sys
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from importlib import import_module
from pathlib import Path

import kit
from django.conf import settings
from django.core.management import execute_from_command_line

TOOLS = Path(__file__).resolve().parents[2] / "target"
OLD, NEW = (
    next(TOOLS.glob(f"streamlit-{version}/lib/*/site-packages/streamlit/static"))
    for version in ["1.66.0", "1.66.1"]
)
HASH = re.compile(r"\.[\w-]{8}\.(js|css)$")
sys.path.append(str(next(TOOLS.glob("deploy-tools/lib/*/site-packages"))))
# At the level of Shoal's own compression.
brotli = partial(import_module("brotli").compress, quality=5)
urlpatterns = []


def nginx(port):
    kit.nginx(
        port,
        f"""
        root {Path.cwd()}/current;
        gzip on;
        gzip_vary on;
        gzip_proxied any;
        gzip_types text/css text/javascript application/javascript;
        location /static/ {{ add_header Cache-Control "public, max-age=31536000, immutable"; }}
        """,
    )


def whitenoise(port):
    for path in [*Path("old").rglob("*"), *Path("new").rglob("*")]:
        if HASH.search(path.name):
            Path(f"{path}.gz").write_bytes(gzip.compress(path.read_bytes(), 1))
            Path(f"{path}.br").write_bytes(brotli(path.read_bytes()))
    settings.configure(
        ALLOWED_HOSTS=["*"],
        MIDDLEWARE=["whitenoise.middleware.WhiteNoiseMiddleware"],
        ROOT_URLCONF=__name__,
        SECRET_KEY="test",
        STATIC_URL="/static/",
        WHITENOISE_AUTOREFRESH=True,
        WHITENOISE_IMMUTABLE_FILE_TEST=HASH.pattern,
        WHITENOISE_ROOT=Path.cwd() / "current",
    )
    execute_from_command_line(["django", "runserver", "--noreload", f"127.0.0.1:{port}"])


def files(port):
    ThreadingHTTPServer.request_queue_size = 128
    handler = partial(SimpleHTTPRequestHandler, directory="current")
    ThreadingHTTPServer(("127.0.0.1", port), handler).serve_forever()


if __name__ == "__main__":
    # With today's date, which gives browsers no lifetime to guess.
    shutil.copytree(OLD, "old", copy_function=shutil.copy)
    shutil.copytree(NEW, "new", copy_function=shutil.copy)
    Path("current").symlink_to("old")
    {"nginx": nginx, "whitenoise": whitenoise, "files": files}[sys.argv[1]](int(sys.argv[2]))
