"""An origin that says what it was asked, with the status and headers that a check has chosen."""

import json
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import quote

from rules_kit import LOG

ANSWERS = Path("answers")


def answer(path, headers=None, status=200):
    """Sets the response to `path` with any query. Other paths get 200 without a lifetime."""
    new = ANSWERS / "new"
    new.write_text(json.dumps([status, headers or {}]))
    new.replace(ANSWERS / quote(path, safe=""))


class Origin(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        seen = {name.lower(): value for name, value in self.headers.items()}
        # The time makes each body differ from all others.
        line = json.dumps({"target": self.path, "headers": seen, "at": time.monotonic()})
        with LOG.open("a") as log:
            log.write(line + "\n")
        file = ANSWERS / quote(self.path.partition("?")[0], safe="")
        status, headers = json.loads(file.read_text()) if file.exists() else (200, {})
        is_current = "ETag" in headers and headers["ETag"] == seen.get("if-none-match")
        self.send_response_only(304 if is_current else status)
        for name, value in ({"Date": self.date_time_string()} | headers).items():
            self.send_header(name, value)
        if is_current:
            return self.end_headers()
        self.send_header("Content-Type", "text/plain")
        self.send_header("Content-Length", str(len(line)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(line.encode())

    do_HEAD = do_POST = do_GET

    def log_message(self, *_):
        pass


def serve(port):
    LOG.touch()
    ANSWERS.mkdir()
    ThreadingHTTPServer.request_queue_size = 256
    ThreadingHTTPServer(("127.0.0.1", port), Origin).serve_forever()
