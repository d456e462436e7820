"""Real files as inputs, from Debian's packages that `tests/packages benches` installs."""

import random
from pathlib import Path

MEDIAWIKI = Path("/usr/share/mediawiki")


def manual() -> Path:
    """Python's manual."""
    return installed(Path("/usr/share/doc/python3/html"), "python3-doc")


def pages(sizes: range) -> list[Path]:
    """Those of the manual that have one of these sizes."""
    return sorted(it for it in manual().rglob("*.html") if it.stat().st_size in sizes)


def page_of_98_kb() -> Path:
    return min(pages(range(90_000, 106_000)), key=lambda it: abs(it.stat().st_size - 98_000))


def photos() -> list[Path]:
    """Twelve JPEGs of 1 to 5 megapixels."""
    directory = installed(Path("/usr/share/backgrounds/mate/nature"), "mate-backgrounds")
    return sorted(directory.glob("*.jpg"))


def screenshots() -> list[Path]:
    """PNGs of about one megapixel."""
    return sorted(installed(MEDIAWIKI, "mediawiki").glob("skins/*/screenshots/1*.png"))


def assets(count: int) -> list[Path]:
    """Scripts, styles and icons of up to 64 KiB, in no order."""
    files = sorted(installed(MEDIAWIKI, "mediawiki").glob("resources/**/*"))
    kinds = [it for it in files if it.suffix in {".js", ".css", ".svg", ".png"} and it.is_file()]
    small = [it for it in kinds if 0 < it.stat().st_size <= 64 << 10 and "/." not in str(it)]
    return random.Random(0).sample(small, count)


def installed(directory: Path, package: str) -> Path:
    if not directory.is_dir():
        raise SystemExit(f"{directory} is missing: apt install {package}")
    return directory
