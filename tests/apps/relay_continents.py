"""On the testbed's `three-continents`, the farthest node's passes and writes take the fastest way.

Its arguments are the program `testbed`, and the state directory of the running mesh.
"""

import itertools
import json
import ssl
import subprocess
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import kit
import requests
from harness.origin import Reply, ScriptedOrigin

PORT = 28_002
# With a keep-alive of a second, requests need not be far apart to find no connection.
SITE = """
[[site]]
name = "site"
default_cache_behavior = {{ bypass = {{ paths = ["/account"] }} }}

[[site.origins]]
domain_name = "{origin}"
protocol_policy = "https-only"
ca_file = "origin.pem"
keepalive_timeout_seconds = 1
direct = {direct}
"""
PAUSE_SECONDS = 1.5


def reply(request):
    time.sleep(float(request.headers.get("X-Seconds", 0)))
    return Reply(body=request.body, headers={"Cache-Control": "private"})


def secured(origin):
    """Without TLS, a write that waits for its relay's confirmation would go direct."""
    make = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj=/CN=origin"
    subprocess.run([*make.split(), "-out", "origin.pem", "-keyout", "origin.key"], check=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("origin.pem", "origin.key")
    origin.socket = context.wrap_socket(
        origin.socket, server_side=True, do_handshake_on_connect=False
    )
    return origin


def main(testbed, state):
    def run(*arguments):
        command = [testbed, "--state", state, *arguments]
        return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout

    scene = json.loads(Path(state, "scene.json").read_text())
    address = scene["origins"][0]["address"].split(":")[0]
    origin = secured(ScriptedOrigin(reply, PORT, address)).start()
    far = f"http://{scene['nodes'][2]['http']}"
    numbers = itertools.count()

    def apply(direct):
        Path("site.toml").write_text(SITE.format(origin=f"{address}:{PORT}", direct=direct))
        run("exec", "node-1", "shoal", "apply", Path("site.toml").resolve())

    def way():
        time.sleep(PAUSE_SECONDS)
        return run("exec", "node-3", "shoal", "trace", "http://shop.example/account")

    def wait_for_relay():
        kit.until("node-1 relays", lambda: "through node-1" in way())

    def order(seconds=0):
        body = f"order {next(numbers)}".encode()
        headers = {"X-Seconds": str(seconds)}
        response = requests.post(f"{far}/order", body, headers=headers, timeout=60)
        assert (response.status_code, response.content) == (200, body), response.text

    def order_during(fault):
        """One order is at the origin when the fault begins."""
        wait_for_relay()
        before = len(origin.requests)
        with ThreadPoolExecutor() as pool:
            running = pool.submit(order, 3)
            kit.until("the origin has the order", lambda: len(origin.requests) > before)
            fault(pool)
            running.result()

    def restart(pool):
        restarting = pool.submit(run, "exec", "node-1", "shoal", "restart")
        orders = []
        while not restarting.done():
            orders.append(pool.submit(order))
            time.sleep(0.3)
        for future in [restarting, *orders]:
            future.result()

    apply("false")
    order_during(lambda _: run("fault", "partition", "node-3", "--for", "5s"))
    order_during(restart)
    wait_for_relay()
    apply("true")
    kit.until("the site keeps its requests direct", lambda: "direct to the origin" in way())

    arrivals = Counter(it.body for it in origin.requests if it.method == "POST")
    assert set(arrivals.values()) == {1}, arrivals


if __name__ == "__main__":
    main(*sys.argv[1:])
