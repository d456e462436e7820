"""The site of docs/guides/video.md on the testbed's `three-continents`, on the day of its launch.

While viewers watch, a fourth machine joins, the shield is killed, and the bucket is down for a
minute. Its arguments are the program `testbed`, and the state directory of the running mesh.
"""

import json
import re
import subprocess
import sys
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import kit
import requests
import video_studio as studio
from video_studio import FFMPEG

GUIDE = Path(__file__).parent / "../../docs/guides/video.md"
HOST = "video.shop.example"
TITLE = Path("course/1/main.m3u8")
LIVE = Path("live/launch/main.m3u8")
OUTAGE_SECONDS = 60
# Viewers come from the nodes' network. A request from a node to itself is from another country.
COUNTRIES = "0.0.0.0/0,DE\n127.0.0.0/8,FR\n"


class LaunchSite:
    def __init__(self, testbed, state):
        self.testbed = [testbed, "--state", state]
        scene = json.loads(Path(state, "scene.json").read_text())
        self.edges = {it["name"]: it["http"] for it in scene["nodes"]}
        self.origin = scene["origins"][0]["address"].split(":")[0]

    def run(self, *arguments):
        return subprocess.check_output([*self.testbed, *arguments], text=True)

    def shoal(self, *arguments, node="node-2"):
        return self.run("exec", node, "shoal", *arguments)

    def join(self):
        """A node beside node-2, with nothing but the token."""
        token = re.search(r"shoal1-\S+", self.shoal("invite")).group()
        ports = "--http 0.0.0.0:8081 --https 8444 --listen 7401 --admin-listen 127.0.0.1:7481"
        serve = ["exec", "node-2", "shoal", "serve", "--join", token, "--data-dir", "fourth"]
        subprocess.Popen([*self.testbed, *serve, *ports.split()], stdout=subprocess.DEVNULL)
        self.edges["node-4"] = self.edges["node-2"].replace(":80", ":8081")

    def status_from_inside(self, node, port, target):
        curl = ["curl", "-s", "-m", "10", "-o", "/dev/null", "-w", "%{http_code}"]
        command = [*self.testbed, "exec", node.replace("4", "2"), *curl, "-H", f"Host: {HOST}"]
        url = f"http://127.0.0.1:{port}{target}"
        return subprocess.run([*command, url], capture_output=True, text=True, check=False).stdout

    def link(self, file):
        signing = "--in-path --key signer --private-key signer.pem --expires 1h"
        return self.shoal("sign", f"http://{HOST}/{file}", *signing.split()).strip()


def apply_guide(mesh, bucket):
    """Without a public CA, there is no HTTPS."""
    shell, site = re.findall(r"```(?:sh|toml)\n(.*?)```", GUIDE.read_text(), re.S)[:2]
    for line in (it for it in shell.splitlines() if it.startswith("openssl")):
        subprocess.run(line.split(), check=True)
    site = site.replace("https = true\n", "").replace("https://", "http://")
    site = site.replace("s3.eu-central-1.amazonaws.com", bucket.address)
    Path("video.toml").write_text(site + 'protocol_policy = "http-only"\n')
    Path("bucket.key").write_text(f"{studio.USER}:{studio.PASSWORD}\n")
    Path("countries.csv").write_text(COUNTRIES)
    mesh.shoal("import", "countries", "countries.csv", node="node-3")
    mesh.shoal("apply", "video.toml")


def play(source, *options):
    """The digest of all frames. ffmpeg skips a segment that it does not get."""
    limits = ["-rw_timeout", "5000000", "-headers", f"Host: {HOST}\r\n"] if "//" in source else []
    command = [*FFMPEG, *limits, "-i", source, *options, "-c", "copy", "-f", "md5", "-"]
    return subprocess.check_output(command, text=True, timeout=100)


def watch(source, has_left):
    """Returns how often the viewer has seen the title."""
    expected = play(str(TITLE))
    times = 0
    while not has_left.wait(1):
        assert play(source) == expected, f"segments are missing at {source}"
        times += 1
    return times


def intrude(mesh, link, has_left):
    """Strangers, and paying viewers in another country."""
    signed = link.removeprefix(f"http://{HOST}")
    other_title = signed.replace("/course/1/main.m3u8", f"/{LIVE}")
    refused = set()
    while not has_left.wait(0.5):
        for node, edge in list(mesh.edges.items()):
            statuses = [mesh.status_from_inside(node, edge.split(":")[1], signed)]
            for target in [f"/{TITLE}", f"/{TITLE.parent}/low0.m4s", other_title]:
                try:
                    url = f"http://{edge}{target}"
                    statuses.append(
                        str(requests.get(url, headers={"Host": HOST}, timeout=9).status_code)
                    )
                except requests.RequestException:
                    statuses.append("000")
            assert not any(it.startswith("2") for it in statuses), f"{node}: {statuses}"
            refused |= {node} if set(statuses) == {"403"} else set()
    return refused


def newest_live_segment(text):
    return int(re.findall(r"(\d+)\.ts", text)[-1])


def main(testbed, state):
    mesh = LaunchSite(testbed, state)
    bucket = studio.Bucket(f"{mesh.origin}:28003")
    segments = studio.publish_title(bucket, TITLE.parent)
    studio.broadcast(bucket, LIVE)
    apply_guide(mesh, bucket)
    print(mesh.shoal("warm", f"http://{HOST}/{TITLE}"))
    title, live = mesh.link(TITLE), mesh.link(LIVE)
    page = studio.serve_page()
    first_has_left, all_have_left = threading.Event(), threading.Event()

    def at(node, link):
        return link.replace(HOST, mesh.edges[node], 1)

    def is_live_at(node, segment):
        response = requests.get(at(node, live), headers={"Host": HOST}, timeout=9)
        return response.ok and newest_live_segment(response.text) >= segment

    with ThreadPoolExecutor(8) as pool:
        try:
            intruders = pool.submit(intrude, mesh, title, all_have_left)
            viewers = [pool.submit(watch, at("node-1", title), first_has_left)]
            viewers += [
                pool.submit(watch, at(it, title), all_have_left) for it in ["node-2", "node-3"]
            ]
            studio.play_in_chromium(page, title, mesh.edges["node-3"])
            play(at("node-3", live), "-t", "4")

            mesh.join()
            kit.until(
                "node-4 is ready",
                lambda: mesh.status_from_inside("node-4", 7481, "/readyz") == "200",
            )
            assert play(at("node-4", title)) == play(str(TITLE))
            viewers.append(pool.submit(watch, at("node-4", title), all_have_left))

            first_has_left.set()
            viewers[0].result()
            mesh.run("fault", "kill", "node-1")
            time.sleep(10)
            bucket.kill()
            back_at = time.monotonic() + OUTAGE_SECONDS
            studio.play_in_chromium(page, title, mesh.edges["node-4"])
            time.sleep(max(0, back_at - time.monotonic()))
            bucket.start()

            segment = newest_live_segment(LIVE.read_text())
            for node in ["node-2", "node-3", "node-4"]:
                kit.until(
                    f"the event goes on at {node}", lambda node=node: is_live_at(node, segment)
                )
                play(at(node, live), "-t", "4")
        finally:
            first_has_left.set()
            all_have_left.set()
        assert all(viewer.result() > 0 for viewer in viewers)
        assert intruders.result() == set(mesh.edges)

    sent = Counter(it["api"]["object"] for it in bucket.reads())
    reads = [f"{it['time']} {it['remotehost']} {it['api']['object']}" for it in bucket.reads()]
    assert {it: sent[it] for it in segments} == dict.fromkeys(segments, 1), "\n".join(reads)
    afterwards = json.loads(mesh.shoal("top", "--by", "node", "--last", "30d", "--json"))
    problems = {it["id"] for it in afterwards["problems"]}
    assert {"down/region/home", "origin/video/origin"} <= problems, afterwards["problems"]
    machines = afterwards["ranking"]["values"]
    assert {it["name"] for it in machines} == {"node-2", "node-3", "node-4"}, machines
    assert all(it["bytes"] > 0 and it["peer_bytes"] > 0 for it in machines), machines


if __name__ == "__main__":
    main(*sys.argv[1:])
