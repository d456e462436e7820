"""The path to the machine with the origin breaks: detour.py PROGRAM DIRECTORY

The origin is on the first machine's loopback, as in the README. The third loses only that machine.
"""

import time
from pathlib import Path

from machines import on, run, run_all, start
from replacement import INTERNET, Machine, Viewers, add_bridge, settle, until

ORIGIN = """
from harness.origin import Reply, ScriptedOrigin
ScriptedOrigin(lambda request: Reply(body=request.path.encode()), 3000).serve_forever()
"""
# From this time after the break on, no request may fail.
DETOUR_SECONDS = 5
PROBLEM = "node-3 cannot reach node-1, and goes through node-2"


def break_one_path():
    add_bridge(None, f"{INTERNET}.200")
    machines = one, two, three = [Machine(number, number) for number in [1, 2, 3]]
    start("origin", on(one.name, "env", "-C", Path(__file__).parent, "python3", "-Bc", ORIGIN))
    one.start("--origin", "localhost:3000", "--advertise", f"{one.public}:7400")
    settle("the first node serves", [one])
    two.join(one)
    settle("node-2 has joined", [one, two])
    three.join(one)
    settle("node-3 has joined", machines)
    viewers = Viewers()
    viewers.send(three.public, "POST", "/before")

    drop = f"ip daddr {one.public} drop"
    rules = f"table cut {{ chain o {{ type filter hook postrouting priority 0; {drop}; }}; }}"
    run(*on(three.router, "nft", rules))
    time.sleep(DETOUR_SECONDS)
    viewers.add(three)
    until("writes go on", lambda: len(viewers.orders) > 20)
    until("top names the path", lambda: PROBLEM in two.shoal("top", "--json"))
    run(*on(three.router, "nft", "delete table cut"))
    until("the detour ends", lambda: PROBLEM not in two.shoal("top", "--json"))
    viewers.remove(three)
    assert not viewers.failures, viewers.failures


if __name__ == "__main__":
    run_all(break_one_path)
