"""An origin that records its requests. Each body begins with the origin's name."""

import time

from harness.origin import Reply, ScriptedOrigin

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


class Origin(ScriptedOrigin):
    def __init__(self, name, status=200, delay_seconds=0):
        super().__init__(self.reply)
        self.name, self.status, self.delay_seconds = name, status, delay_seconds
        self.edition = 1
        self.settings = {
            "domain_name": "127.0.0.1",
            "http_port": self.server_port,
            "protocol_policy": "http-only",
        }

    def reply(self, request):
        time.sleep(self.delay_seconds)
        directory = request.path.split("/")[1]
        status = self.status if directory in CACHE_CONTROL else 404
        words = [self.name, request.path, f"edition-{self.edition}", request.headers["X-Variant"]]
        if directory in PERSONAL:
            words.append(request.headers["Cookie"])
        cache_control = CACHE_CONTROL[directory] if status == 200 else "no-store"
        headers = {"Cache-Control": cache_control, "Content-Type": "text/plain"}
        return Reply(status, headers, " ".join(filter(None, words)).encode())
