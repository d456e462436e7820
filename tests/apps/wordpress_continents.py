"""WordPress behind the testbed's `three-continents`: each node serves it, and fences a purge.

Its arguments are the program `testbed`, and the state directory of the running mesh.
"""

import json
import subprocess
import sys
import threading
from pathlib import Path
from typing import Any

import kit
import requests
import wordpress
from edges import Edges, is_hit
from wordpress_plain import STYLE
from wordpress_purge import GREETING, POST, install, write

PORT = 28_001
SITE = '[[site]]\nname = "site"\norigin = "{origin}"\npreset = "wordpress"\n'


def main(testbed: str, state: str) -> None:
    def shoal(node: str, *arguments: str) -> Any:
        command = [testbed, "--state", state, "exec", node, "shoal", *arguments, "--json"]
        return json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)

    scene = json.loads(Path(state, "scene.json").read_text())
    address = scene["origins"][0]["address"].split(":")[0]
    origin = f"http://{address}:{PORT}"
    threading.Thread(target=wordpress.serve, args=(PORT, address), daemon=True).start()
    kit.until("WordPress listens", lambda: kit.is_listening(PORT, address))
    Path("site.toml").write_text(SITE.format(origin=origin))
    shoal("node-1", "apply", "site.toml")

    # The editor works at the node that is farthest from the origin.
    *others, url = (f"http://{node['http'].removesuffix(':80')}" for node in scene["nodes"])
    edges = Edges(url, others)
    editor = install(url)
    # The preset would purge after a save that passes a node.
    direct = requests.Session()
    direct.cookies = editor.cookies
    direct.proxies = {"http": origin}
    text = "They swim alone"
    post = write(direct, url, "posts", title="Herring", content=text, status="publish")
    route = f"posts/{post['id']}"
    edges.assert_private(POST, editor, GREETING)
    edges.assert_cached(STYLE, "dashicons")

    for node in (node["name"] for node in scene["nodes"]):
        kit.until("all nodes have the post", lambda: all(map(is_hit, edges.get(POST))))
        changed = f"They swim to {node}"
        write(direct, url, route, content=changed)
        edges.assert_hit(POST, text)
        receipt = shoal(node, "purge", url + POST)
        assert receipt["fenced_ms"] is not None, receipt
        edges.assert_shows(POST, changed)
        text = changed

    write(editor, url, route, content="They swim in shoals")
    kit.until("a save purges", lambda: all("in shoals" in page.text for page in edges.get(POST)))


if __name__ == "__main__":
    main(*sys.argv[1:])
