"""Slices, deltas, images and purges between an edge and its shields.

mixed.py PROGRAM TEST [OLD_PROGRAM] runs one test.
"""

import base64
import hashlib
import sys
from pathlib import Path

from harness.content import HOST, MIB, content
from harness.mesh import Mesh, Node
from harness.waiting import eventually

OLD = "/scripts/app.0a1b2c3d.js"
NEW = "/scripts/app.4e5f6a7b.js"
VIDEO = "/large/video.mp4"
PHOTO = "/images/photo.png"
IMAGE = f"{PHOTO}?w=32"
CROPPED = f"{IMAGE}&crop=faces"
# The keys of sites that the last release does not know.
NEW_KEYS = [
    *["share_if_public", "redirect_target", "serve_stale_on_error", "serve_stale_after_seconds"],
    *["ignore_origin_header", "heuristic_max_ttl_seconds", "signature_in_path", "access.key"],
    *["delegate", "dns_regions"],
]
# New keys that `shoal apply` expands, and no node stores.
FILE_KEYS = ["inherit", "key_env", "key_file"]
PRESETS = ["wordpress", "nextjs", "spa", "video"]


def versioned_site(mesh: Mesh) -> str:
    keys = "versioned_files = true\nimages = { sizes = [32] }\n"
    return mesh.origin.distribution().replace("origins =", keys + "origins =")


def start(mesh: Mesh, edge_program: str, shield_programs: list[str]) -> Node:
    """Returns the edge."""
    for number, program in enumerate(shield_programs):
        join = f"--seed={mesh.nodes[0].peers}" if number else "--bootstrap"
        shield = mesh.add(f"shield-{number}", join, "--disk-gib=1", tiers="regional,shield")
        shield.start(program).leased()
    edge = mesh.add("edge", f"--seed={mesh.nodes[0].peers}", tiers="edge")
    edge.start(edge_program).leased()
    eventually("all protocols are known", lambda: mesh.nodes[0].api("/v1/status")["protocol"])
    # A node counts another as dead until it has heard of it, and then asks the origin itself.
    for node in mesh.nodes:
        eventually(f"{node.name} has heard of all nodes", node.sees_all_alive)
    mesh.nodes[0].apply(versioned_site(mesh))
    eventually("the edge has the site", lambda: edge.get("/").status == 200)
    return edge


def delta(edge: Node, host: str = HOST) -> bytes:
    digest = hashlib.sha256(edge.get(OLD, host, **{"Accept-Encoding": "dcz"}).body).digest()
    body = eventually("the edge sends a delta", lambda: request_delta(edge, host, digest))
    assert body[8:40] == digest and len(body) < 200, body
    return body


def request_delta(edge: Node, host: str, digest: bytes) -> bytes | None:
    """Requests the new script as a browser that has the file with this digest."""
    dictionary = f":{base64.b64encode(digest).decode()}:"
    response = edge.get(NEW, host, **{"Accept-Encoding": "dcz", "Available-Dictionary": dictionary})
    return response.body if response.headers["Content-Encoding"] == "dcz" else None


def computed(node: Node) -> int:
    return node.counter("shoal_deltas_computed_total")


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


def image_is_erased_with_every_query(program: str) -> None:
    with Mesh(program) as mesh:
        node = mesh.add("node", "--bootstrap", "--disk-gib=0.25").start().leased()
        node.apply(versioned_site(mesh))
        copies = [content(f"{PHOTO}?crop=faces", 1), resized(node, CROPPED)]
        spared = resized(node, "/images/photo.png2.png?w=32")
        eventually("all is on disk", lambda: all(is_on_disk(node, it) for it in [*copies, spared]))
        # The request drops the purged copies from the index, and stores new ones.
        mesh.origin.version += 1
        node.shoal("purge", HOST + PHOTO)
        copies.append(resized(node, CROPPED))
        assert copies[2] != copies[1]
        node.shoal("cache", "erase", HOST + PHOTO)
        assert not any(is_on_disk(node, it) for it in copies)
        assert is_on_disk(node, spared)


def presets_apply_beside_an_old_node_and_new_keys_do_not(new: str, old: str) -> None:
    with Mesh(new) as mesh:
        start(mesh, new, [old])
        site = mesh.origin.distribution()
        for node in mesh.nodes:
            for preset in PRESETS:
                node.apply(site.replace("origins =", f'preset = "{preset}"\norigins ='))
            node.apply(site.replace("[distribution", "[site"))
        following = site.replace("http_port", 'follow_redirects = ["a.invalid"], http_port')
        rule = "[[distribution.origin_responses]]\nredirect_target = true\ndefault_ttl_seconds = 9"
        provider = (
            '[[dns_provider]]\nname = "main"\nkind = "program"\nname_servers = ["127.0.0.1:1"]\n'
        )
        bucket = '[[distribution]]\nname = "b"\naliases = ["b.example"]\n[[distribution.origins]]\n'
        bucket += 'domain_name = "b.invalid"\nprotocol_policy = "https-only"\nhost = "origin"\n'
        cors = 'response_headers_policy.cors.allow_origins = ["*"]\n'
        lifetime = "[[distribution.origin_responses]]\ndefault_ttl_seconds = 9\n"
        named = (
            '[[distribution]]\nname = "n"\naliases = ["n.example"]\norigin = "http://n.invalid"\n'
        )
        sites = {
            "serve_stale_after_seconds": site + "serve_stale_after_seconds = 5",
            "ignore_origin_header": site + cors + "ignore_origin_header = true",
            "heuristic_max_ttl_seconds": site + lifetime + "heuristic_max_ttl_seconds = 99",
            "signature_in_path": named + "signature_in_path = true",
            "access.key": bucket + 'access = { kind = "s3", region = "r", key = "ID:secret" }',
            "delegate": provider + 'delegate = "cdn.shop.example"',
            "dns_regions": provider + named + 'dns = "main"\ndns_regions = ["eu"]',
            "share_if_public": site.replace("{ max_ttl", "{ share_if_public = true, max_ttl"),
            "redirect_target": following + rule,
            "serve_stale_on_error": site + "serve_stale_on_error = true",
        }
        for key in NEW_KEYS:
            (mesh.directory / "new.toml").write_text(sites[key])
            refused = mesh.nodes[1].run("apply", "new.toml")
            assert f"protocol 8 for the key {key}" in refused.stderr, refused.stderr


def old_edge_works_with_new_shields(new: str, old: str) -> None:
    assert_tiers_work_together(old, [new, new])


def new_edge_works_with_old_shields(new: str, old: str) -> None:
    assert_tiers_work_together(new, [old, old])


def new_edge_works_with_an_old_and_a_new_shield(new: str, old: str) -> None:
    assert_tiers_work_together(new, [old, new])


def both_builds_compute_the_same_delta(new: str, old: str) -> None:
    deltas = set()
    for program in (old, new):
        with Mesh(program) as mesh:
            node = mesh.add("node", "--bootstrap").start().leased()
            node.apply(versioned_site(mesh))
            deltas.add(delta(node))
    assert len(deltas) == 1, deltas


def assert_tiers_work_together(edge_program: str, shield_programs: list[str]) -> None:
    with Mesh(shield_programs[0]) as mesh:
        edge = start(mesh, edge_program, shield_programs)
        shields = mesh.nodes[:-1]
        whole = content(VIDEO, 1)
        for first in [0, 7 * MIB + 5, 3 * MIB]:
            response = edge.get(VIDEO, Range=f"bytes={first}-{first + MIB}")
            assert response.body == whole[first : first + MIB + 1], response.status
        assert edge.get(VIDEO).body == whole
        response = edge.get("/large/download")
        assert response.body == content("/large/download", 1)
        assert "shield-" in response.headers["Cache-Status"], response.headers
        delta(edge)
        assert sorted(map(computed, shields)) == [0, 1]

        image = resized(edge)
        assert sorted(one.counter("shoal_images_computed_total") for one in shields) == [0, 1]
        for through in mesh.nodes:
            assert edge.get("/page").body == content("/page", mesh.origin.version)
            mesh.origin.version += 1
            tags = ["--tag=page", "--tag=photo.png"]
            through.shoal("purge", *tags, "--distribution=demo", "--wait=fenced")
            assert edge.get("/page").body == content("/page", mesh.origin.version), through.name
            purged, image = image, resized(edge)
            assert image != purged, through.name
            cropped = resized(edge, CROPPED)
            mesh.origin.version += 1
            through.shoal("purge", HOST + PHOTO, "--wait=fenced")
            assert resized(edge, CROPPED) != cropped, through.name
            through.shoal("cache", "erase", HOST + PHOTO)
            through.shoal("purge", HOST + "/page", "--wait=fenced")
            image = resized(edge)


def resized(edge: Node, target: str = IMAGE) -> bytes:
    response = edge.get(target)
    # A PNG has its width at this offset.
    assert int.from_bytes(response.body[16:20]) == 32, response.headers
    return response.body


if __name__ == "__main__":
    program, test, *old = sys.argv[1:]
    globals()[test](*(str(Path(one).resolve()) for one in [program, *old]))
