"""An origin that says what it was asked, and a mesh as an operator and its viewers use it."""

import json
from functools import cache
from pathlib import Path

import kit
from harness.mesh import Mesh
from harness.origin import Reply, ScriptedOrigin
from harness.ports import free_address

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


def attach(program, origin, edge, other_edge, *admins):
    """The mesh that the arguments of `visit` describe: the program, and addresses on loopback."""
    mesh = create_mesh(program, origin)
    for admin in admins:
        mesh.attach(admin, admin=admin)
    for http in [edge, other_edge]:
        mesh.attach(http, http=http)
    return mesh


def create_mesh(program, origin):
    timeout = 3 * kit.TIMEOUT
    return Mesh(
        program, Path.cwd(), site_origin=origin, command_timeout=timeout, prints_commands=True
    )


@cache
def unused():
    """An address at which nothing listens, unless the script starts a server there."""
    return free_address()


def apply_site(mesh, keys):
    site = f"[[distribution]]\nname = 'site'\norigin = 'http://{mesh.site_origin}'\n"
    Path("site.toml").write_text(site + keys)
    mesh.shoal("apply", "-f", "site.toml")
