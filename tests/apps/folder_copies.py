"""`shoal folder` on two nodes, with a video whose copies differ in all but their bytes."""

import os
import shutil
from pathlib import Path

import kit
import requests
from serve_kit import get, mesh

BLOG = '[[site]]\nname = "blog"\ndomains = ["blog.example"]\norigin = "local://blog"'


def play(node, name, meanwhile=lambda: None):
    """As Safari does: the first two bytes, and then all."""
    kit.expect(get(node, f"/{name}", Host="blog.example", Range="bytes=0-1"), 206)
    headers = {"Host": "blog.example", "Range": "bytes=0-"}
    response = requests.get(f"http://{node.http}/{name}", headers=headers, stream=True)
    start = response.raw.read(1 << 20)
    meanwhile()
    assert start + response.raw.read() == video, name


def deploy():
    for file in Path("one").glob("*.mp4"):
        file.chmod(0o640)
        os.link(file, file.with_suffix(".old"))


video = os.urandom(20 << 20)
for folder in ["dist", "one/.net"]:
    Path(folder).mkdir(parents=True)
    Path(folder, "index.html").write_text(folder)
for number in range(8):
    Path(f"one/{number}.mp4").write_bytes(video)
shutil.copytree("one", "two", copy_function=shutil.copy)
first, second, third = nodes = mesh(3, "./dist")

Path("blog.toml").write_text(BLOG)
assert "shoal folder blog" in first.shoal("apply", "blog.toml", "--strict", succeeds=False)
assert "--domain" in second.shoal("folder", "blog", "./one", succeeds=False)
before = Path("node-2/node.toml").read_text()
refused = second.shoal("folder", "blog", ".", "--domain", "blog.example", succeeds=False)
assert "would publish" in refused
assert Path("node-2/node.toml").read_text() == before

second.shoal("folder", "blog", "./one", "--domain", "blog.example", "--allow", ".net")
kit.until("the site", lambda: get(first, "/.net/", Host="blog.example").text == "one/.net")
assert get(first, "/").text == "dist"
play(first, "0.mp4", deploy)

third.shoal("folder", "blog", "two")
for number in range(1, 7):
    play(nodes[number % 3], f"{number}.mp4")

second.kill()
Path("two/new.html").write_text("from the copy")
kit.until("the copy", lambda: get(first, "/new", Host="blog.example").text == "from the copy")
play(first, "7.mp4")
second.start().ready()
third.kill()
Path("one/late.html").write_text("from the first")
kit.until("the first", lambda: get(first, "/late", Host="blog.example").text == "from the first")
