"""Writes one of everything that needs protocol 7."""

from harness.mesh import Node
from recordings import HERE

KEPT_IMAGE = "/images/kept.png?w=32&crop=faces"
# The purge of its path covers every query.
PURGED_PATH = "/images/purged.png"
PURGED_IMAGE = f"{PURGED_PATH}?w=32&crop=faces"


def store(node: Node, place: str) -> dict[str, str]:
    """Returns the images that viewers got, in hex."""
    sites = (HERE / "0.6/sites.toml").read_text()
    node.apply(sites.replace("PLACE", place).replace("PORT", str(node.mesh.origin.server_port)))
    images = {target: get_image(node, place, target) for target in (KEPT_IMAGE, PURGED_IMAGE)}
    node.shoal("purge", host(place) + PURGED_PATH)
    return images


def get_image(node: Node, place: str, target: str) -> str:
    response = node.get(target, host(place))
    assert "Shoal-Original-Bytes" in response.headers, f"{target}: {response.headers}"
    return response.body.hex()


def host(place: str) -> str:
    return f"files.{place}.example"
