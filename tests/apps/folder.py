"""A folder and a Unix socket as the origin of a mesh, directly and through a connector."""

import atexit
import gzip
import re
import socketserver
import subprocess
import threading
from pathlib import Path

import kit
from serve_kit import SHOAL, get, mesh


class Application(socketserver.StreamRequestHandler):
    def handle(self):
        while self.rfile.readline().strip():
            pass
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: 6\r\n\r\nsocket")


def serves(node, target, text, **headers):
    kit.until(text, lambda: get(node, target, **headers).text == text)


def site(name, origin):
    return f'[[site]]\nname = "{name}"\ndomains = ["{name}.example"]\norigin = "{origin}"'


Path("dist").mkdir()
Path("dist/index.html").write_text("first")
Path("dist/.env").write_text("secret")
first, second = mesh(2, "./dist")
for number in range(20):
    Path(f"dist/{number}.txt").write_text(f"file {number}")
    assert kit.expect(get(second, f"/{number}.txt")).text == f"file {number}"
serves(second, "/", "first")
Path("dist/index.html").write_text("other")
serves(second, "/", "other")
assert kit.expect(get(second, "/", Range="bytes=1-3"), 206).text == "the"
kit.expect(get(second, "/.env"), 404)
assert "begins with a dot" in second.shoal("trace", f"http://{second.http}/.env")

Path("dist/1.pbf").write_bytes(gzip.compress(b"a tile"))
assert kit.expect(get(second, "/1.pbf")).content != b"a tile"
first.apply(
    '[[site]]\nname = "site"\norigin = "local://site via=node-1"\n'
    'origin_responses = [{ path_pattern = "*.pbf", content_encoding = "gzip" }]'
)
serves(second, "/1.pbf", "a tile")

for origin in ["/etc", "./dist"]:
    first.apply(site("other", origin), succeeds=False)
for origin in ["local://other", "local://site", "local://site via=node-1"]:
    first.apply(site("other", origin))
    for node in [first, second]:
        kit.expect(get(node, "/", Host="other.example"), 502)
refused = first.mesh.run("serve", "--origin", ".", "--data-dir", "new")
assert refused.returncode != 0 and "would publish" in refused.stderr, refused

first.apply(site("home", "tunnel://home"))
token = re.search(r"TOKEN=(\S+)", first.shoal("tunnel", "create", "home", "--site", "home"))[1]
atexit.register(subprocess.Popen([SHOAL, "tunnel", "run", token, "--to", "./dist"]).kill)
serves(second, "/", "other", Host="home.example")
Path("dist/_headers").write_text("/staff/*\n  Basic-Auth: ann:secret\n")
Path("dist/staff").mkdir()
Path("dist/staff/a.txt").write_text("secret")
kit.expect(get(second, "/staff/a.txt", Host="home.example", **{"Shoal-Authenticated": "1"}), 403)

first.stop()
first.start().ready()
Path("dist/new.txt").write_text("after a restart")
serves(second, "/new.txt", "after a restart")

first.shoal("folder", "wiki", "./dist", "--domain", "wiki.example")
first.apply(site("wiki", "local://wiki") + "\nrules = [{ block = true }]")
Path("dist/guarded.txt").write_text("only for the wiki")
kit.expect(get(second, "/guarded.txt"), 502)
first.shoal("delete", "site", "wiki")
serves(second, "/guarded.txt", "only for the wiki")

server = socketserver.ThreadingUnixStreamServer("app.sock", Application)
server.daemon_threads = True
threading.Thread(target=server.serve_forever, daemon=True).start()
first.stop()
first.start(once=["--origin", "unix:app.sock"]).ready()
serves(second, "/app", "socket")
