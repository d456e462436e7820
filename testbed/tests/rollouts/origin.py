"""An origin that records its requests. Each body begins with the origin's name."""

import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

# By the first segment of the path. Other paths get 404.
CACHE_CONTROL = {
    "static": "max-age=600",
    "film": "max-age=600",
    "account": "public, max-age=600",
    "cart": "private, max-age=600",
    "api": "no-store",
}
# Pages that differ between viewers.
PERSONAL = {"account", "cart"}


class Origin(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, name, status=200, delay_seconds=0):
        super().__init__(("127.0.0.1", 0), Handler)
        self.name, self.status, self.delay_seconds = name, status, delay_seconds
        self.edition = 1
        # The target and the headers of each.
        self.requests = []
        self.settings = {
            "domain_name": "127.0.0.1",
            "http_port": self.server_port,
            "protocol_policy": "http-only",
        }

    def __enter__(self):
        threading.Thread(target=self.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def handle_error(self, request, client_address):
        if not isinstance(sys.exception(), ConnectionError):
            super().handle_error(request, client_address)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        origin, path = self.server, self.path.partition("?")[0]
        origin.requests.append((self.path, self.headers))
        time.sleep(origin.delay_seconds)
        directory = path.split("/")[1]
        status = origin.status if directory in CACHE_CONTROL else 404
        words = [origin.name, path, f"edition-{origin.edition}", self.headers["X-Variant"]]
        if directory in PERSONAL:
            words.append(self.headers["Cookie"])
        body = " ".join(filter(None, words)).encode()
        self.send_response(status)
        self.send_header("Cache-Control", CACHE_CONTROL[directory] if status == 200 else "no-store")
        self.send_header("Content-Type", "text/plain")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass
