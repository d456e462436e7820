"""Nodes from `shoal serve` and `shoal invite` with their defaults, and servers in this process."""

import atexit
import json
import os
import re
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import kit
import requests

SHOAL = sys.argv[2]


class Node:
    def __init__(self, name, *flags):
        self.name = name
        self.data = Path(name)
        ports = {
            flag: f"127.0.0.1:{kit.free_port()}"
            for flag in ["http", "https", "admin-listen", "listen"]
        }
        self.http = ports["http"]
        self.admin = ports["admin-listen"]
        self.start(*flags, *(f"--{flag}={at}" for flag, at in ports.items()))

    def start(self, *flags):
        self.process = subprocess.Popen([SHOAL, "serve", "--data-dir", self.data, *flags])
        atexit.register(self.process.kill)
        kit.until("the admin port", lambda: kit.is_listening(int(self.admin.split(":")[1])))
        kit.until("ready", lambda: requests.get(f"http://{self.admin}/readyz").ok)

    def stop(self, signal):
        self.process.send_signal(signal)
        self.process.wait()

    def run(self, *words, token=None, succeeds=True):
        variables = {"SHOAL_ADMIN": self.admin} | ({"SHOAL_ADMIN_TOKEN": token} if token else {})
        done = subprocess.run(
            [SHOAL, *words], env=os.environ | variables, text=True, capture_output=True, check=False
        )
        assert (done.returncode == 0) == succeeds, f"{words}: {done.stdout}{done.stderr}"
        return done.stdout if succeeds else done.stderr

    def json(self, *words, **options):
        return json.loads(self.run(*words, "--json", **options))

    def apply(self, text, **options):
        Path("site.toml").write_text(text)
        return self.run("apply", "site.toml", **options)

    def get(self, target, **headers):
        return requests.get(f"http://{self.http}{target}", headers=headers, allow_redirects=False)


def mesh(count, origin):
    nodes = [Node("node-1", "--origin", origin)]
    for number in range(2, count + 1):
        token = re.search(r"--join (\S+)", nodes[0].run("invite"))[1]
        nodes.append(Node(f"node-{number}", "--join", token))
    settle(nodes)
    return nodes


def settle(nodes):
    def knows_all(node):
        members = node.json("status")["nodes"]
        return sum(it["alive"] and not it["fenced"] for it in members) == len(nodes)

    kit.until("all nodes know each other", lambda: all(map(knows_all, nodes)))


def server(respond, port=0):
    """`respond` gets the request, and returns status, headers and body. Returns the address."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            status, headers, body = respond(self)
            self.send_response_only(status)
            for name, value in (headers | {"Content-Length": len(body)}).items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(b"" if self.command == "HEAD" else body)

        def do_HEAD(self):
            self.do_GET()

        def do_POST(self):
            self.do_GET()

    running = ThreadingHTTPServer(("127.0.0.1", port), Handler)
    threading.Thread(target=running.serve_forever, daemon=True).start()
    return f"127.0.0.1:{running.server_port}"
