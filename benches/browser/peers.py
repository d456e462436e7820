"""The recent builds of nginx and HAProxy that `tests/packages benches` puts below target/."""

import re
from pathlib import Path

from harness.bench import ROOT, run

CONDA_NGINX = ROOT / "target/nginx-tools"
# The files of packages of Debian 13.
EXTRACTED = ROOT / "target/peer-tools"
MODULES = ["http_js", "http_image_filter"]


def newest_nginx() -> list[str]:
    return [str(installed(CONDA_NGINX) / "sbin/nginx")]


def extracted(name: str) -> list[str]:
    """The command of such a program, which needs the C library of its own release."""
    loader = next(installed(EXTRACTED).glob("usr/lib/*-linux-gnu/ld-linux-*"))
    return [str(loader), "--library-path", str(loader.parent), str(EXTRACTED / "usr/sbin" / name)]


def load_modules() -> str:
    """Directives for the extracted nginx."""
    directory = EXTRACTED / "usr/lib/nginx/modules"
    return "\n".join(f"load_module {directory}/ngx_{name}_module.so;" for name in MODULES)


def installed(directory: Path) -> Path:
    if not (directory / "complete").exists():
        raise SystemExit(f"{directory} is missing: run `tests/packages benches`")
    return directory


def version(command: list[str]) -> str:
    """Of nginx or HAProxy, and of the OpenSSL with which it runs."""
    output = run([*command, "-V" if command[-1].endswith("nginx") else "-vv"])
    own = re.findall(r"(?:nginx/|HAProxy version )([\d.]+)", output)[0]
    # Both name the library that they were built with first.
    library = re.findall(r"OpenSSL [\d.]+", output)[-1]
    return f"{own} with {library}"
