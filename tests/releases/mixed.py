"""Slices and deltas between an edge and its shields.

mixed.py OLD_PROGRAM NEW_PROGRAM runs both directions. mixed.py PROGRAM TEST runs one test.
"""

import base64
import hashlib
import re
import sys
from pathlib import Path

from kit import HOST, MIB, Mesh, Node, content, eventually, request

OLD = "/scripts/app.0a1b2c3d.js"
NEW = "/scripts/app.4e5f6a7b.js"
VIDEO = "/large/video.mp4"


def versioned_site(mesh: Mesh) -> str:
    return mesh.origin.distribution().replace("origins =", "versioned_files = true\norigins =")


def start(mesh: Mesh, edge_program: str, shield_programs: list[str]) -> Node:
    """Returns the edge."""
    for number, program in enumerate(shield_programs):
        join = f"--seed={mesh.nodes[0].peers}" if number else "--bootstrap"
        shield = mesh.add(f"shield-{number}", join, "--disk-gib=1", tiers="regional,shield")
        shield.start(program).leased()
    edge = mesh.add("edge", f"--seed={mesh.nodes[0].peers}", tiers="edge")
    edge.start(edge_program).leased()
    mesh.nodes[0].apply(versioned_site(mesh))
    eventually("the edge has the site", lambda: edge.get("/").status == 200)
    return edge


def delta(edge: Node) -> bytes:
    digest = hashlib.sha256(edge.get(OLD, **{"Accept-Encoding": "dcz"}).body).digest()
    dictionary = f":{base64.b64encode(digest).decode()}:"

    def ask() -> bytes | None:
        response = edge.get(NEW, **{"Accept-Encoding": "dcz", "Available-Dictionary": dictionary})
        return response.body if response.headers["Content-Encoding"] == "dcz" else None

    body = eventually("the edge sends a delta", ask)
    assert body[8:40] == digest and len(body) < 200, body
    return body


def computed(node: Node) -> int:
    page = request(node.admin, "/metrics").body.decode()
    return sum(map(int, re.findall(r"^shoal_deltas_computed_total\S* (\d+)", page, re.MULTILINE)))


def is_on_disk(node: Node, wanted: bytes) -> bool:
    for path in node.data.rglob("*"):
        if path.is_file():
            with path.open("rb") as file:
                if any(wanted in block for block in iter(lambda: file.read(16 * MIB), b"")):
                    return True
    return False


def delta_survives_a_restart_and_is_erased_with_its_dictionary(program: str) -> None:
    with Mesh(program) as mesh:
        node = mesh.add("node", "--bootstrap", "--disk-gib=0.25").start().leased()
        node.apply(versioned_site(mesh))
        body = delta(node)
        assert computed(node) == 1
        node.stop()
        assert is_on_disk(node, body)
        node.start().leased()
        eventually("the disk is loaded", lambda: "delta" in node.shoal("explain", HOST + OLD))
        assert delta(node) == body
        assert computed(node) == 0
        node.shoal("cache", "erase", f"{HOST}/other")
        assert is_on_disk(node, body)
        node.shoal("cache", "erase", HOST + OLD)
        assert not is_on_disk(node, body)
        assert "delta" not in node.shoal("explain", HOST + OLD)


def in_both_directions(old: str, new: str) -> None:
    deltas = set()
    for edge_program, shields in [(old, [new, new]), (new, [old, old]), (new, [old, new])]:
        with Mesh(shields[0]) as mesh:
            edge = start(mesh, edge_program, shields)
            whole = content(VIDEO, 1)
            for first in [0, 7 * MIB + 5, 3 * MIB]:
                response = edge.get(VIDEO, Range=f"bytes={first}-{first + MIB}")
                assert response.body == whole[first : first + MIB + 1], response.status
            assert edge.get(VIDEO).body == whole
            response = edge.get("/large/download")
            assert response.body == content("/large/download", 1)
            assert "shield-" in response.headers["Cache-Status"], response.headers
            deltas.add(delta(edge))
            assert sorted(map(computed, mesh.nodes[:2])) == [0, 1]
            print(f"passed: an edge of {edge_program}, and shields of {' and '.join(shields)}")
    assert len(deltas) == 1, deltas


if __name__ == "__main__":
    if test := globals().get(sys.argv[2]):
        test(sys.argv[1])
    else:
        in_both_directions(*(str(Path(program).resolve()) for program in sys.argv[1:]))
