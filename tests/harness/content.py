"""An origin whose content follows from the path and a version, so tests can check every byte."""

import random
import re
import struct
import zlib

from .origin import Reply, Request, ScriptedOrigin

HOST = "demo.example"
MIB = 1024 * 1024


def version_of(path: str, version: int) -> int:
    """Objects below /large never change, since a node must break off a download if one does."""
    return 1 if path.startswith("/large/") else version


def content(path: str, version: int) -> bytes:
    """What the origin sends: 9 MiB below /large, 3 MiB below /medium, and otherwise one line.

    Below /scripts, that follows a text which all of them share. Below /images, it is a PNG.
    """
    line = f"{path} version {version_of(path, version)}\n".encode()
    if path.startswith("/images/"):
        return png(random.Random(line).randbytes(3))
    if path.startswith("/scripts/"):
        return random.Random(0).randbytes(20_000).hex().encode() + line
    size = {"large": 9 * MIB, "medium": 3 * MIB}.get(path.split("/")[1], len(line))
    return (line * (size // len(line) + 1))[:size]


def png(rgb: bytes) -> bytes:
    """64 by 48 pixels of one color, not compressed."""

    def chunk(kind: bytes, data: bytes) -> bytes:
        return len(data).to_bytes(4) + kind + data + zlib.crc32(kind + data).to_bytes(4)

    header = chunk(b"IHDR", struct.pack(">IIBBBBB", 64, 48, 8, 2, 0, 0, 0))
    pixels = chunk(b"IDAT", zlib.compress((b"\0" + rgb * 64) * 48, level=0))
    return b"\x89PNG\r\n\x1a\n" + header + pixels + chunk(b"IEND", b"")


class VersionedOrigin(ScriptedOrigin):
    """Serves `content` with ranges. A response never expires, and its tag is its file name.

    Paths below /broken get 500.
    """

    def __init__(self) -> None:
        super().__init__(self.reply)
        self.version = 1
        self.missing: list[str] = []
        # The paths of conditional requests.
        self.revalidated: set[str] = set()

    def distribution(self, name: str = "demo", host: str = HOST) -> str:
        """A distribution for it, in a form that every release reads."""
        return f"""
[[distribution]]
name = "{name}"
aliases = ["{host}"]
origins = [{{ id = "web", domain_name = "127.0.0.1", http_port = {self.server_port} }}]
[distribution.default_cache_behavior]
target_origin_id = "web"
cache_policy = {{ max_ttl_seconds = 2000000000 }}
"""

    def reply(self, request: Request) -> Reply:
        if request.method in ("DELETE", "POST"):
            return Reply(204)
        if request.target in self.missing:
            return Reply(404)
        if request.target.startswith("/broken/"):
            return Reply(500)
        version = version_of(request.target, self.version)
        body = content(request.target, version)
        etag = f'"{version}"'
        headers = {
            "ETag": etag,
            "Cache-Control": "max-age=2000000000",
            "Accept-Ranges": "bytes",
            "Cache-Tag": request.target.rsplit("/", 1)[1],
        }
        if request.target.startswith("/images/"):
            headers["Content-Type"] = "image/png"
        wanted = re.fullmatch(r"bytes=(\d+)-(\d*)", request.headers.get("Range", ""))
        known = request.headers.get("If-None-Match")
        if known:
            self.revalidated.add(request.target)
        if known == etag:
            return Reply(304, headers | {"ETag": etag})
        if wanted and request.headers.get("If-Range", etag) == etag:
            first, last = int(wanted[1]), min(int(wanted[2] or len(body)), len(body) - 1)
            headers["Content-Range"] = f"bytes {first}-{last}/{len(body)}"
            return Reply(206, headers, body[first : last + 1])
        return Reply(200, headers, body)
