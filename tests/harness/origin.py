"""The origin of all Python tests: a script makes its replies, and it records its requests."""

import sys
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, Self


@dataclass
class Request:
    method: str
    target: str
    headers: Message
    body: bytes
    at: float = field(default_factory=time.monotonic)

    @property
    def path(self) -> str:
        return self.target.partition("?")[0]


@dataclass
class Reply:
    """`Date` is added unless it is given, and `Content-Length` where a body is allowed."""

    status: int = 200
    headers: dict[str, str] = field(default_factory=dict)
    body: bytes = b""
    # The connection is closed after so many bytes of the body.
    cut_at: int | None = None


class ScriptedOrigin(ThreadingHTTPServer):
    """Listens on loopback and at a free port, unless others are given."""

    request_queue_size = 256

    def __init__(
        self, script: Callable[[Request], Reply], port: int = 0, host: str = "127.0.0.1"
    ) -> None:
        super().__init__((host, port), Handler)
        self.script = script
        self.requests: list[Request] = []

    def start(self) -> Self:
        """Serves in a thread of its own."""
        threading.Thread(target=self.serve_forever, daemon=True).start()
        return self

    def __enter__(self) -> Self:
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def handle_error(self, request: Any, client_address: Any) -> None:
        """A node that stops breaks its connections, which is no error of the origin."""
        if not isinstance(sys.exception(), ConnectionError):
            super().handle_error(request, client_address)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: ScriptedOrigin

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        request = Request(self.command, self.path, self.headers, body)
        self.server.requests.append(request)
        reply = self.server.script(request)
        has_body = reply.status not in (204, 304)
        length = {"Content-Length": str(len(reply.body))} if has_body else {}
        self.send_response_only(reply.status)
        for name, value in ({"Date": self.date_time_string()} | reply.headers | length).items():
            self.send_header(name, value)
        self.end_headers()
        if has_body and self.command != "HEAD":
            self.wfile.write(reply.body[: reply.cut_at])
        self.close_connection |= reply.cut_at is not None

    do_HEAD = do_POST = do_DELETE = do_GET

    def log_message(self, *_: object) -> None:
        pass
