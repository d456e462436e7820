"""What holds between today's program and the last release, and what is refused beyond it.

boundary.py PROGRAM TEST OLD_PROGRAM runs one test.
"""

import json
import re
import subprocess
import sys
from pathlib import Path

import interface
from check import assert_contains, unpack
from harness.last_release import COMMIT, ROOT, git
from harness.mesh import Mesh
from harness.waiting import eventually
from mixed import FILE_KEYS, NEW_KEYS
from record import observe

REFUSAL = "needs 7 or later: upgrade old to 0.6, or remove its `mesh.protocol`"


def at_last_release(path):
    return subprocess.check_output(git("show", f"{COMMIT}:{path}"), text=True)


def documented_name_vanishes_only_with_an_upgrade_step(new, old):
    listed = subprocess.check_output(git("ls-tree", "-r", "--name-only", COMMIT), text=True)
    pages = re.findall(r"^(?:README|docs/(?!internals/).*)\.md$", listed, re.MULTILINE)
    manual = "".join(map(at_last_release, pages))
    sections = (ROOT / "docs/operating/upgrading.md").read_text().split("\n## ")
    steps = next(it for it in sections if it.startswith("What changes from"))
    before = interface.of(old)
    assert len(before) > 1000 and "shoal purge" in manual
    names = {line: re.findall(r"[\w-]+", line)[-1] for line in before - interface.of(new)}
    gone = sorted(line for line, name in names.items() if name in manual and name not in steps)
    assert not gone, "these are gone without an upgrade step:\n" + "\n".join(gone)


def leaves(value, at=""):
    """What a schema allows, one line each."""
    if isinstance(value, dict):
        for key, inner in value.items():
            if key not in ("description", "default"):
                yield from leaves(inner, f"{at}/{key}")
    elif isinstance(value, list):
        for inner in value:
            yield from leaves(inner, at)
    else:
        yield f"{at} = {value}"


def every_new_setting_of_a_site_is_refused_beside_the_last_release(_new, _old):
    path = "cluster/site.schema.json"
    added = set(leaves(json.loads((ROOT / path).read_text())))
    added -= set(leaves(json.loads(at_last_release(path))))
    keys = [it.rpartition(".")[2] for it in NEW_KEYS + FILE_KEYS]
    unlisted = sorted(line for line in added if not any(f"/{key}/" in line for key in keys))
    assert not unlisted, "add these to `model::protocol::new_key`:\n" + "\n".join(unlisted)


def commands_of_each_release_work_with_a_node_of_the_other(new, old):
    for command_line, program in ((new, old), (old, new)):
        with Mesh(command_line) as mesh:
            node = mesh.add("node", "--bootstrap").start(program).leased()
            node.apply(mesh.origin.distribution())
            node.get("/page")
            for command in interface.COMMANDS:
                if not command.startswith(("ca ", "man ", "diff ", "rollback ")):
                    node.shoal(*command.split())


def new_node_replays_an_old_log_from_a_leader_of_the_last_release(new, old):
    for release in ("0.1", "0.2"):
        with Mesh(new) as mesh:
            unpack(mesh, release)
            leader = mesh.add("lone", "--disk-gib=1").start(old).leased()
            node = mesh.add("new", f"--seed={leader.peers}", tiers="edge").start().leased()
            expected = observe(leader, release)
            assert expected["invalidations"] and expected["distributions"], expected
            assert_contains(observe(node, release), expected)


def node_of_an_older_protocol_is_refused_with_the_remedy(new, old):
    with Mesh(new) as mesh:
        first = mesh.add("first", "--bootstrap").start(old).leased()
        flags = [f"--seed={first.peers}", "--protocol=6"]
        pinned = mesh.add("old", *flags, tiers="edge").start(old).leased()
        eventually("its protocol is known", lambda: first.api("/v1/status")["protocol"] == 6)
        checked = mesh.run(*first.arguments(), "--check")
        assert checked.returncode == 1 and REFUSAL in checked.stderr, checked

        joining = mesh.add("new", f"--seed={pinned.peers}", tiers="edge")
        ended = mesh.run(*joining.arguments())
        assert ended.returncode == 1 and REFUSAL in ended.stderr, ended
        mesh.nodes.remove(joining)

        seeds = [f"--seed={it.peers}" for it in (pinned, first)]
        mesh.add("other", *seeds, tiers="edge").start().leased()

        first.stop()
        first.start().leased()
        eventually("the status names it", lambda: REFUSAL in first.shoal("status"))
        eventually("it logs the cause", lambda: "old speaks protocols 2 to 6" in pinned.log())
        assert REFUSAL in first.log()
        pinned.stop()
        pinned.flags.pop()
        pinned.start(old).leased()
        eventually("it is a member again", lambda: REFUSAL not in first.shoal("status"))
        assert "(release 0.6, or `mesh.protocol`): old" in eventually(
            "it is named", lambda: first.sees_all_alive() and first.shoal("status")
        )


def member_that_is_off_holds_up_no_change_once_a_new_key_is_stored(new, _old):
    with Mesh(new) as mesh:
        first = mesh.add("first", "--bootstrap").start().leased()
        edge = mesh.add("edge", f"--seed={first.peers}", tiers="edge").start().leased()
        sites = [mesh.origin.distribution(it, f"{it}.example") for it in ("a", "b")]
        sites = [it.replace("{ max_ttl", "{ share_if_public = true, max_ttl") for it in sites]
        first.apply(sites[0])
        edge.stop()
        first.stop()
        first.start().leased().apply(sites[1])


if __name__ == "__main__":
    program, test, last = sys.argv[1:]
    globals()[test](str(Path(program).resolve()), str(Path(last).resolve()))
