"""Writes one of everything that needs protocol 6, and the derived objects of the disk cache."""

import hashlib
import json
from typing import Any

import mixed
from distant import make_distant
from harness.mesh import Mesh, Node
from harness.waiting import eventually
from recordings import HERE

# One more than a site could have before protocol 6.
DOMAINS = 101
GALLERY = "gallery-log"
GALLERY_HOST = "gallery.log.example"
RESIZED = [
    "/images/kept.png?w=32",
    "/images/kept.png?w=16&fm=webp",
    "/images/kept.png?w=16&h=16&fit=crop&fm=jpg&q=50",
]
PURGED_IMAGE = "/images/purged.png?w=32"


def store(node: Node, place: str) -> None:
    """Uses the key that `protocol_5.store` has written."""
    directory = node.mesh.directory
    [key] = json.loads((directory / "signer.jwks").read_text())["keys"]
    keys = {"keys": [key | {"issuer": "https://a.invalid"}]}
    (directory / "issuer.jwks").write_text(json.dumps(keys))
    domains = ", ".join(f'"status-{number}.PLACE.example"' for number in range(DOMAINS))
    sites = (HERE / "0.5/sites.toml").read_text().replace("DOMAINS", domains)
    node.apply(sites.replace("PLACE", place).replace("PORT", str(node.mesh.origin.server_port)))


def store_derived_objects(node: Node) -> dict[str, Any]:
    """Resized images, a dictionary's hash and a delta. Returns what viewers got."""
    images = {target: observe_image(node, target) for target in [*RESIZED, PURGED_IMAGE]}
    node.shoal("purge", "--tag=purged.png", f"--site={GALLERY}")
    return {"images": images, "delta": mixed.delta(node, GALLERY_HOST).hex()}


def observe_image(node: Node, target: str) -> dict[str, str]:
    response = node.get(target, GALLERY_HOST)
    assert "Shoal-Original-Bytes" in response.headers, f"{target}: {response.headers}"
    seen = {
        name: response.headers[name] for name in ("Content-Type", "ETag", "Shoal-Original-Bytes")
    }
    return seen | {"sha256": hashlib.sha256(response.body).hexdigest()}


def record_regions(mesh: Mesh) -> dict[str, str]:
    """An edge and two shields, which are so far apart that the leader places origins' shields."""
    config = "--config=node.toml"
    first = mesh.add("shield-eu", "--bootstrap", "--lease=2", config)
    seed = f"--seed={make_distant(first)}"
    first.start().leased()
    second = mesh.add("shield-us", seed, config, region="us")
    make_distant(second)
    second.start().leased()
    edge = mesh.add("edge-eu", seed, config, tiers="edge").start().leased()

    place_shields(first, "snapshot")
    snapshot = first.data / "raft/raft.snapshot"
    while not snapshot.exists():
        purge = {"distribution": "far-snapshot", "paths": ["/filler"], "wait": "committed"}
        first.api("/v1/invalidations", "POST", purge)
    first_snapshot = snapshot.read_bytes()
    place_shields(first, "log")
    shields = observe_shields(first)
    eventually("the edge has it all", lambda: observe_shields(edge) == shields)
    for node in (edge, second, first):
        node.stop()
    assert snapshot.read_bytes() == first_snapshot, "a second snapshot has the later entries"
    return shields


def place_shields(node: Node, place: str) -> None:
    """One site gets the default region, and one that of its `via`."""
    for name, via in ((f"near-{place}", ""), (f"far-{place}", " via=us")):
        origin = f"{name}.invalid:80{via}"
        node.apply(f'[[site]]\nname = "{name}"\ndomains = ["{name}.example"]\norigin = "{origin}"')
    expected = {f"near-{place}": "eu", f"far-{place}": "us"}
    eventually("shields are placed", lambda: expected.items() <= observe_shields(node).items())


def observe_shields(node: Node) -> dict[str, str]:
    return {one["distribution"]: one["shield"] for one in node.api("/v1/origins")["origins"]}
