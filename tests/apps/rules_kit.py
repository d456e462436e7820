"""An origin that says what it was asked, and a mesh as an operator and its viewers use it."""

import http.client
import json
import subprocess
from dataclasses import dataclass
from pathlib import Path

import kit
from scripted_origin import Reply, ScriptedOrigin

LOG = Path("requests.log")


def log(request):
    """Notes a request for the process that checks it. Its time makes each line unique."""
    headers = {name.lower(): value for name, value in request.headers.items()}
    line = json.dumps({"target": request.target, "headers": headers, "at": request.at})
    with LOG.open("a") as file:
        file.write(line + "\n")
    return line


def echo(request):
    line = log(request)
    body = Path("jwks.json").read_text() if request.target == "/jwks.json" else line
    # A cookie chooses this variant, and only a public response to a cookie is shared at once.
    control = "public, max-age=600" if request.target == "/variant" else "max-age=600"
    headers = {"Content-Type": "text/plain", "Cache-Control": control}
    return Reply(200, headers | {"X-Powered-By": "Python"}, body.encode())


def serve(port, script=echo):
    LOG.touch()
    ScriptedOrigin(script, port).serve_forever()


def fetched(start):
    """The origin's requests for targets that begin with `start`."""
    requests = map(json.loads, LOG.read_text().splitlines())
    return [request for request in requests if request["target"].startswith(start)]


@dataclass
class Response:
    status: int
    headers: http.client.HTTPMessage
    text: str

    @property
    def seen(self):
        """The request that the origin answered with this."""
        assert self.status == 200, f"{self.status} {self.headers} {self.text}"
        return json.loads(self.text)

    @property
    def is_hit(self):
        return self.headers["x-cache"] == "Hit from shoal"


def request(server, target, headers=None, method="GET", source="127.0.0.1", body=None):
    """Sends `target` as it is spelled."""
    connection = http.client.HTTPConnection(server, timeout=kit.TIMEOUT, source_address=(source, 0))
    try:
        connection.request(method, target, body, headers or {})
        response = connection.getresponse()
        return Response(response.status, response.headers, response.read().decode())
    finally:
        connection.close()


class Mesh:
    """Made from the arguments of `visit`: the program, and addresses on loopback."""

    def __init__(self, program, origin, edge, other_edge, unused, *admins):
        self.program, self.origin, self.unused, self.admins = program, origin, unused, admins
        self.edges = [edge, other_edge]

    def shoal(self, *arguments, succeeds=True):
        command = [self.program, "--admin", f"http://{self.admins[0]}", *arguments]
        done = subprocess.run(command, capture_output=True, text=True, timeout=3 * kit.TIMEOUT)
        output = done.stdout + ("" if succeeds else done.stderr)
        print("$ shoal", *arguments, "\n" + (done.stdout + done.stderr)[:1500])
        assert (done.returncode == 0) == succeeds
        return output

    def apply(self, keys):
        site = f"[[distribution]]\nname = 'site'\norigin = 'http://{self.origin}'\n"
        Path("site.toml").write_text(site + keys)
        self.shoal("apply", "-f", "site.toml")

    def wait_for_all_nodes(self):
        """For large changes: a node that is busy with one can seem dead, and is not waited for."""

        def status(admin):
            return json.loads(request(admin, "/v1/status").text)

        def is_current(seen):
            are_alive = all(node["alive"] for node in seen["nodes"])
            return are_alive and seen["log"]["applied_index"] >= index

        index = max(status(admin)["log"]["applied_index"] for admin in self.admins)
        kit.until("all nodes are current", lambda: all(map(is_current, map(status, self.admins))))

    def get(self, target, headers=None, edge=0, **options):
        """The host is that of the first edge, since its port is in the cache key."""
        headers = {"Host": self.edges[0]} | (headers or {})
        return request(self.edges[edge], target, headers, **options)
