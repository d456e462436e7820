"""The application of a member. It runs in a directory that has the member's name."""

import time
from pathlib import Path
from wsgiref.types import StartResponse, WSGIEnvironment

FILM_BYTES = 12 << 20
SLOW_SECONDS = 2


def application(request: WSGIEnvironment, start: StartResponse) -> list[bytes]:
    name = Path.cwd().name
    path = request["PATH_INFO"]
    headers = {"Cache-Control": "no-store", "Member": name}
    status = "200 OK"
    size = 2
    if path == "/up" and request.get("HTTP_X_FORWARDED_PROTO") != "https":
        status = "301 Moved Permanently"
        headers["Location"] = "https://shop.test/up"
    elif path == "/up" and Path("maintenance").exists():
        status = "503 Service Unavailable"
    elif path == "/bug":
        status = "500 Internal Server Error"
    elif path.startswith("/slow"):
        time.sleep(SLOW_SECONDS)
    elif path.startswith("/film"):
        etag = f'"{name}"'
        headers |= {"Cache-Control": "max-age=3600", "ETag": etag, "Accept-Ranges": "bytes"}
        size = FILM_BYTES
        if "HTTP_RANGE" in request and request.get("HTTP_IF_RANGE", etag) == etag:
            first, last = request["HTTP_RANGE"].removeprefix("bytes=").split("-")
            last = min(int(last or size), size - 1)
            status = "206 Partial Content"
            headers["Content-Range"] = f"bytes {first}-{last}/{size}"
            size = last - int(first) + 1
    request["wsgi.input"].read()
    start(status, [*headers.items(), ("Content-Length", str(size))])
    return [bytes(size)]
