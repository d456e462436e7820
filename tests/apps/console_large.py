"""A proxy before a real node that makes its mesh look like one of 100 nodes in five regions."""

import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from harness.client import request

REGIONS = ["africa", "americas", "asia", "europe", "oceania"]
TIERS = ["edge"] * 14 + ["regional"] * 4 + ["shield"] * 2
NODES = [(f"{tier}-{at}-{to}", tier, to) for to in REGIONS for at, tier in enumerate(TIERS)]
DEAD, FENCED = NODES[1][0], NODES[21][0]


def status(real):
    def node(name, tier, region):
        own = {"name": name, "tiers": [tier], "region": region, "role": "follower"}
        return real["nodes"][0] | own | {"alive": name != DEAD, "fenced": name == FENCED}

    return real | {"nodes": [node(*one) for one in NODES], "leader": NODES[19][0]}


def links(_):
    def ends(tier, region):
        if tier == "shield":
            return [("origin", f"site-{number}") for number in range(1000)]
        if tier == "regional":
            return [("shield", name) for name, other, _ in NODES if other == "shield"]
        near = [name for name, *rest in NODES if rest == ["regional", region]]
        return [("viewers", None), *(("regional", name) for name in near)]

    rates = {"viewers": 900, "regional": 30, "shield": 10, "origin": 0.1}
    found = [
        {"node": node, "tier": tier, "end": end, "name": name, "errors_per_second": 0}
        | {"requests_per_second": rates[end]}
        for node, tier, region in NODES
        for end, name in ends(tier, region)
    ]
    return {"links": found, "silent": []}


def start(admin):
    """Returns its address."""

    class Proxy(BaseHTTPRequestHandler):
        def do_GET(self):
            response = request(admin, self.path)
            body = response.text
            if change := {"/v1/status": status, "/v1/links": links}.get(self.path):
                body = json.dumps(change(json.loads(body)))
            self.send_response(response.status)
            self.send_header("Content-Type", response.headers["Content-Type"])
            self.end_headers()
            self.wfile.write(body.encode())

        def log_message(self, *_):
            pass

    ThreadingHTTPServer.request_queue_size = 64
    server = ThreadingHTTPServer(("127.0.0.1", 0), Proxy)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"127.0.0.1:{server.server_port}"
