"""Checks today's program against what was recorded of releases: check.py PROGRAM TEST."""

import base64
import json
import math
import shutil
import subprocess
import sys
import time
import tomllib

import cloudfront
import interface
from kit import HERE, Mesh, content, eventually, request_with_lease
from record import (
    KEPT,
    PASSWORD,
    PLACES,
    PURGED,
    create_access_key,
    observe,
    observe_management,
    observe_resources,
    run_with_passphrase,
)


def unpack(mesh, release):
    """Unpacks the data directories, and returns what the release said of them."""
    archive = HERE / release / "data.tar.gz"
    subprocess.run(["tar", "-xzmf", archive, "--no-same-owner", "-C", mesh.directory], check=True)
    return read_state(release)


def read_state(release):
    recorded = json.loads((HERE / release / "state.json").read_text())
    # An entry of an address set expires after ten years at most.
    for addresses in recorded.get("management", {}).get("addresses", {}).values():
        entries = addresses["entries"]
        entries[:] = [one for one in entries if one.get("expires", math.inf) > time.time()]
    return recorded


def assert_contains(found, recorded, at=""):
    """`found` is `recorded`, but may have further keys."""
    if isinstance(recorded, dict):
        for key, value in recorded.items():
            assert key in found, f"{at}.{key} is missing"
            assert_contains(found[key], value, f"{at}.{key}")
    elif isinstance(recorded, list):
        assert len(found) == len(recorded), f"{at}: {found}, recorded: {recorded}"
        for number, pair in enumerate(zip(found, recorded, strict=True)):
            assert_contains(*pair, f"{at}[{number}]")
    else:
        assert found == recorded, f"{at}: {found}, recorded: {recorded}"


def move_origin(node):
    """Points the recorded site at this test's origin, which has version 2 of everything."""
    node.mesh.origin.version = 2
    demo = node.api("/v1/distributions/demo")
    demo["origins"][0]["http_port"] = node.mesh.origin.server_port
    node.api("/v1/distributions/demo?wait=applied", "PUT", demo)


def assert_key_is_remembered(node, recorded):
    """A purge that is repeated with its key is not made again."""
    arguments = ["/once", "--distribution=demo", "--idempotency-key=recorded", "--json"]
    receipt = json.loads(node.shoal("purge", *arguments, "--wait=committed"))
    assert "{id} {log_index} demo hard /once".format(**receipt) in recorded["invalidations"]


def assert_serves_and_purges(through, nodes):
    move_origin(through)
    assert all(node.get("/url").body == content("/url", 2) for node in nodes)
    through.mesh.origin.version = 3
    through.shoal("purge", "--tag=url", "--distribution=demo", "--wait=fenced")
    assert all(node.get("/url").body == content("/url", 3) for node in nodes)


def assert_keeps_cache_and_definitions(node, recorded):
    node.shoal("undrain", "lone")
    assert_key_is_remembered(node, recorded)
    # On a busy machine the lease may lapse, and the node then revalidates its copies.
    node.mesh.origin.always_valid = KEPT
    move_origin(node)
    for path in KEPT:
        assert node.get(path).body == content(path, 1), f"{path} is not cached"
    for path in [*PURGED, "/late", "/changed"]:
        assert node.get(path).body == content(path, 2), f"{path} was purged"
    assert node.get("/old", "films.example").headers["Location"] == "/new"
    assert node.get("/film/1", "films.example").status == 403
    assert files(node.data) == ["raft"]


def assert_rules_and_tokens_work(node, place, client):
    host = f"shop.{place}.example"
    assert served_version(node, place) == "/version-2"
    assert node.get("/old.html", host).headers["Location"] == "/new/"
    assert node.get("/api/a", host).status == 401
    assert node.get("/staff", host).status == 401
    password = base64.b64encode(f"alice:{PASSWORD}".encode()).decode()
    assert node.get("/staff", host, Authorization=f"Basic {password}").status == 301

    def status(token, target):
        headers = {"Authorization": f"Bearer {token}"}
        return request_with_lease(node.admin, target, headers=headers).status

    assert status(client["token"], f"/v1/distributions/shop-{place}") == 200
    assert status(client["token"], "/v1/audit") == 403
    assert status(client["revoked"], "/v1/status") == 401
    assert status(client["expired"], "/v1/status") == 401


def served_version(node, place, **headers):
    return node.get("/version", f"shop.{place}.example", **headers).headers["Location"]


def files(directory):
    return sorted(path.name for path in directory.iterdir() if path.name.startswith("raft"))


def nothing_has_disappeared(program):
    today = interface.of(program)
    for recorded in sorted(HERE.glob("*/interface.txt")):
        gone = sorted(set(recorded.read_text().splitlines()) - today)
        assert not gone, f"{recorded.parent.name} had:\n" + "\n".join(gone)


def format_1_node_is_migrated_once(program):
    with Mesh(program) as mesh:
        recorded = unpack(mesh, "0.1")["lone"]
        assert "start the node once" in mesh.run("recover", "--data-dir=lone", "--plan").stderr
        node = mesh.add("lone", "--bootstrap")
        node.environment = {**node.environment, "SHOAL_LOG": "json"}
        assert_contains(observe(node.start().leased(), "0.1"), recorded)
        for flags, parse in (
            (["-o", "json"], json.loads),
            (["--output", "toml"], lambda t: tomllib.loads(t)["distribution"]),
        ):
            printed = parse(node.shoal("get", "distributions", *flags))
            assert [one["limits"] for one in printed] == [
                one["limits"] for one in recorded["distributions"]
            ]
        node.kill()
        assert_key_is_remembered(node.start().leased(), recorded)
        assert_serves_and_purges(node, [node])
        assert files(node.data) == ["raft", "raft.format-1"]
        migrations = [line for line in node.log().splitlines() if "migrated the log" in line]
        assert len(migrations) == 1 and json.loads(migrations[0]), migrations


def interrupted_migration_continues(program):
    with Mesh(program) as mesh:
        recorded = unpack(mesh, "0.1")["lone"]
        node = mesh.add("lone")
        log, draft = node.data / "raft", node.data / "raft.migrating"

        # The new log cannot be written.
        draft.write_text("in the way")
        failed = mesh.run(*node.arguments())
        assert failed.returncode == 1 and "so it is unchanged" in failed.stderr, failed
        draft.unlink()

        # A crash while it was written.
        shutil.copytree(log, draft)
        (draft / "sled/db").write_text("cut short")
        assert_contains(observe(node.start().leased(), "0.1"), recorded)
        node.kill()

        # A crash between the two renames.
        log.rename(draft)
        (node.data / "member.toml").unlink(missing_ok=True)
        assert_contains(observe(node.start().leased(), "0.1"), recorded)
        assert files(node.data) == ["raft", "raft.format-1"]


def format_1_mesh_keeps_what_one_voter_missed(program):
    with Mesh(program) as mesh:
        recorded = unpack(mesh, "0.1")["mesh"]
        behind = mesh.add("behind")
        seed = f"--seed={behind.peers}"
        voter, edge = mesh.add("voter-2", seed), mesh.add("edge", seed, tiers="edge")

        # The edge has everything in its journal, before it hears from a voter.
        edge.start()
        assert_contains(eventually("the edge answers", lambda: observe(edge, "0.1")), recorded)

        for node in (behind.start(), voter.start(), edge):
            assert_contains(observe(node.leased(), "0.1"), recorded)
        assert_key_is_remembered(behind, recorded)

        # The third voter may still run its old program, which rechecks copies once a lease.
        receipt = json.loads(behind.shoal("purge", "/a", "--distribution=demo", "--json"))
        assert receipt["fenced_ms"] >= recorded["lease_ms"], receipt

        # Like a program of format 1, a node with protocol 2 does not introduce itself.
        last = mesh.add("voter-1", seed, "--protocol=2").start()
        eventually("it is refused", lambda: "being migrated from format 1" in last.log())
        last.kill()
        last.flags.pop()
        purges = observe(last.start().leased(), "0.1")["invalidations"]
        assert purges[0].startswith(receipt["id"]) and purges[1:] == recorded["invalidations"]
        eventually("all vote", lambda: edge.voters() == 3)
        assert_serves_and_purges(edge, mesh.nodes)


def format_2_node_keeps_state_and_cache(program):
    with Mesh(program) as mesh:
        recorded = unpack(mesh, "0.2")["lone"]
        node = mesh.add("lone", "--disk-gib=1").start().leased()
        assert_contains(observe(node, "0.2"), recorded)
        assert_keeps_cache_and_definitions(node, recorded)


def protocol_4_node_keeps_state_and_cache(program):
    with Mesh(program) as mesh:
        recorded = unpack(mesh, "0.3")
        node = mesh.add("lone", "--disk-gib=1").start().leased()
        assert_contains(observe(node, "0.3"), recorded["lone"])
        found = observe_management(node, recorded["clients"])
        # The node has a certificate of a new CA, and its join follows the recorded events.
        del found["audit"][len(recorded["management"]["audit"]) :]
        assert_contains(found, recorded["management"])
        assert_keeps_cache_and_definitions(node, recorded["lone"])
        for place in PLACES:
            client = recorded["clients"][place]
            assert_rules_and_tokens_work(node, place, client)

            api = cloudfront.Client(node, client["access_key"])
            path, _, first = client["invalidation"].rpartition("/")
            assert api.create(path, cloudfront.INVALIDATION) == first

            shop = f"shop-{place}"
            rollouts = recorded["management"]["rollouts"]
            [running] = [
                one for one in rollouts if "header" in one and shop in one["distributions"]
            ]
            header = {"shoal-rollout": running["header"].split()[-1]}
            assert served_version(node, place, **header) == "/version-4"
            node.shoal("rollout", "promote", shop, "--all")
            eventually("it is promoted", lambda p=place: served_version(node, p) == "/version-4")
            node.shoal("rollback", "distribution", shop, "--to=1")
            assert served_version(node, place) == "/version-1"


def format_1_backup_is_restored(program):
    with Mesh(program) as mesh:
        recorded = read_state("0.3")
        node = mesh.add("new", "--bootstrap").start().leased()
        run_with_passphrase(
            node, "restore", str(HERE.resolve() / "0.3/backup.age"), "--with-tokens"
        )

        # These describe the write, which is a new one.
        expected = recorded["management"]["resources"]
        for resource in expected.values():
            for key in ("id", "version", "author", "time"):
                del resource[key]
        # The backup has no private keys.
        del expected["certificate/films"]
        found = observe_resources(node)
        assert_contains(found["resources"], expected)
        assert_contains(found["addresses"], recorded["management"]["addresses"])
        assert node.get("/old", "films.example").headers["Location"] == "/new"

        api = cloudfront.Client(node, create_access_key(node, "new"))
        for place in PLACES:
            client = recorded["clients"][place]
            assert_rules_and_tokens_work(node, place, client)
            for path in client["configs"]:
                config = recorded["management"]["cloudfront"][path]
                del config["ETag"]
                assert_contains(api.read(path), config, path)


if __name__ == "__main__":
    globals()[sys.argv[2]](sys.argv[1])
