"""Nodes from `shoal serve` and `shoal invite` with their defaults, and servers in this process."""

import atexit
import sys
from pathlib import Path

import requests
from harness.mesh import Mesh
from harness.origin import Reply, ScriptedOrigin

SHOAL = sys.argv[2]


def mesh(count, origin):
    """Returns the nodes, which end with this process."""
    created = Mesh(SHOAL, Path.cwd(), site_origin=origin, command_timeout=None)
    # Python sets `last_type` if an exception ends the script.
    atexit.register(lambda: created.__exit__(getattr(sys, "last_type", None), None, None))
    for _ in range(count):
        node = created.serve().ready()
        # A node remembers its other flags.
        node.flags = [f"--data-dir={node.name}"]
    return created.nodes


def settle(nodes):
    nodes[0].mesh.wait_for(nodes)


def get(node, target, **headers):
    """A request from `requests`, which accepts and decodes compressed bodies."""
    return requests.get(f"http://{node.http}{target}", headers=headers, allow_redirects=False)


def server(respond, port=0):
    """`respond` gets the request, and returns status, headers and body. Returns the address."""
    origin = ScriptedOrigin(lambda request: Reply(*respond(request)), port).start()
    return f"127.0.0.1:{origin.server_port}"
