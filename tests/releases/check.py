"""Checks today's program against what was recorded of releases: check.py PROGRAM TEST."""

import base64
import hashlib
import hmac
import json
import math
import re
import shutil
import ssl
import subprocess
import sys
import time
import tomllib
from email.utils import parsedate_to_datetime

import cloudfront
import history
import mixed
import protocol_5
import protocol_6
import protocol_7
from harness.client import request
from harness.content import content
from harness.mesh import Mesh
from harness.waiting import eventually
from protocol_5 import FRESH_FILE, KEPT_FILE, STALE_FILE
from protocol_6 import GALLERY, GALLERY_HOST, PURGED_IMAGE, RESIZED, observe_image, observe_shields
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
from recordings import HERE


def unpack(mesh, release):
    """Unpacks the data directories, and returns what the release said of them."""
    archive = HERE / release / "data.tar.gz"
    subprocess.run(["tar", "-xzmf", archive, "--no-same-owner", "-C", mesh.directory], check=True)
    return read_state(release)


def declare_moved(mesh, *names):
    """Otherwise a node takes its unpacked log for a backup, which may lack votes and entries."""
    for name in names:
        mesh.run("recover", f"--data-dir={name}", "--moved", code=0)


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
    elif recorded == "(not shown)":
        assert found.startswith("(not shown: "), f"{at}: {found}"
    else:
        assert found == recorded, f"{at}: {found}, recorded: {recorded}"


def move_origin(node, name="demo"):
    """Points the recorded site at this test's origin, which has version 2 of everything."""
    node.mesh.origin.version = 2
    site = node.api(f"/v1/distributions/{name}")
    [recorded] = site["origins"]
    moved = recorded | {"http_port": node.mesh.origin.server_port}
    # Another origin would purge the copies, and another member of a pool does not.
    members = [recorded | {"id": "recorded"}, moved | {"id": "moved"}]
    pool = {"id": recorded["id"], "members": ["recorded", "moved"], "balance": "least-requests"}
    pooled = site | {"origins": members, "origin_groups": [pool]}
    node.api(f"/v1/distributions/{name}?wait=applied", "PUT", pooled)
    site["origins"] = [moved]
    node.api(f"/v1/distributions/{name}?wait=applied", "PUT", site)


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


def assert_only_confirms(origin):
    whole = [it for it in origin.requests if it.headers.get("If-None-Match") != '"1"']
    assert whole == [], whole


def assert_keeps_cache_and_definitions(node, recorded):
    node.shoal("undrain", "lone")
    assert_key_is_remembered(node, recorded)
    move_origin(node)
    # The origin confirms each copy once, without a body.
    origin = node.mesh.origin
    for origin.version in (1, 2):
        for path in KEPT:
            assert node.get(path).body == content(path, 1), f"{path} is not cached"
    assert_only_confirms(origin)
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
        return request(node.admin, target, headers=headers).status

    assert status(client["token"], f"/v1/distributions/shop-{place}") == 200
    assert status(client["token"], "/v1/audit") == 403
    assert status(client["revoked"], "/v1/status") == 401
    assert status(client["expired"], "/v1/status") == 401


def served_version(node, place, **headers):
    return node.get("/version", f"shop.{place}.example", **headers).headers["Location"]


def open_and_check_management(mesh, release):
    recorded = unpack(mesh, release)
    node = mesh.add("lone", "--disk-gib=1").start().leased()
    assert_contains(observe(node, release), recorded["lone"])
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
        [running] = [one for one in rollouts if "header" in one and shop in one["distributions"]]
        header = {"shoal-rollout": running["header"].split()[-1]}
        assert served_version(node, place, **header) == "/version-4"
        node.shoal("rollout", "promote", shop, "--all")
        eventually("it is promoted", lambda p=place: served_version(node, p) == "/version-4")
        node.shoal("rollback", "distribution", shop, "--to=1")
        assert served_version(node, place) == "/version-1"
    return node, recorded


def restore_and_check_management(mesh, release):
    recorded = read_state(release)
    node = mesh.add("new", "--bootstrap").start().leased()
    run_with_passphrase(
        node, "restore", str(HERE.resolve() / release / "backup.age"), "--with-tokens"
    )

    # These describe the write, which is a new one.
    expected = recorded["management"]["resources"]
    for resource in expected.values():
        for key in ("id", "version", "author", "time"):
            del resource[key]
    # A reference to a secret is a digest with the mesh's key, which is a new one too.
    expected = json.loads(re.sub(r"\(not shown: \w+\)", "(not shown)", json.dumps(expected)))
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
    return node, recorded


def assert_keeps_versioned_files(node, place, sunset):
    host = f"app.{place}.example"
    node.mesh.origin.missing = [STALE_FILE, KEPT_FILE]
    move_origin(node, f"app-{place}")
    assert node.get("/page", host).body == content("/page", 2), "pages were purged"
    for path in (FRESH_FILE, STALE_FILE):
        assert node.leased().get(path, host).body == content(path, 1), f"{path} is not cached"
    # A file is kept for a year at most.
    kept = node.leased().get(KEPT_FILE, host)
    if time.time() < parsedate_to_datetime(sunset).timestamp():
        assert (kept.body, kept.headers["Sunset"]) == (content(KEPT_FILE, 1), sunset), kept
    else:
        assert kept.status == 404, kept


def assert_protocol_5_works(node, place, client):
    host = f"pool.{place}.example"
    assert node.get("/hello", host).body == b"hello"
    assert node.get("/blog/a?b", host).headers["Location"] == "/news/a"
    for path, status in (("/withdrawn", 410), ("/staff", 403), ("/api/a", 401)):
        assert node.get(path, host).status == status, path

    # Only its owner can use a site's resource.
    other = node.api(f"/v1/distributions/home-{place}")
    other["rules"] = [{"when": {"address_set": f"tenant-{place}"}, "block": True}]
    refused = request(node.admin, f"/v1/distributions/home-{place}", "PUT", other)
    assert refused.status == 403 and b"another site owns" in refused.body, refused
    assert_tunnel_connects(node, place, client["tunnel"])


def assert_tunnel_connects(node, place, token):
    # A token also names the CA and the nodes, which are new here.
    secret = token.partition("-")[0]
    ca = ssl.PEM_cert_to_DER_cert((node.mesh.directory / "tls/ca.pem").read_text())
    token = f"{secret}-{hashlib.sha256(ca).hexdigest()[:32]}@{node.peers}"
    origin = f"--to=127.0.0.1:{node.mesh.origin.server_port}"
    command = [node.mesh.program, "tunnel", "run", token, origin]
    with subprocess.Popen(command, env=node.environment) as connector:
        try:
            host = f"home.{place}.example"
            eventually("it is connected", lambda: node.get("/page", host).status == 200)
        finally:
            connector.kill()


def assert_protocol_6_works(node, place):
    # The site's first rule would block everything, but is off.
    host = f"status-{protocol_6.DOMAINS - 1}.{place}.example"
    page = node.get("/maintenance", host)
    assert (page.status, page.body.decode()) == (503, f"<h1>Down in {place}</h1>"), page
    assert node.get("/api/a", host).status == 401

    # The notification is written back with the reference to its secret, which then signs.
    origin = node.mesh.origin
    resource = f"/v1/resources/notification/ops-{place}"
    document = node.api(resource)["document"]
    document["url"] = f"http://127.0.0.1:{origin.server_port}/hook/{place}"
    del document["heartbeat_url"]
    node.api(resource, "PUT", {"document": document})
    node.shoal("test", "notification", f"ops-{place}")
    message = next(one for one in origin.requests if one.target == f"/hook/{place}")
    signed = "{webhook-id}.{webhook-timestamp}.".format_map(message.headers).encode() + message.body
    signature = hmac.digest(f"the webhook's secret of {place}".encode(), signed, "sha256")
    assert message.headers["webhook-signature"] == f"v1,{base64.b64encode(signature).decode()}"


def assert_protocol_7_works(node, place):
    move_origin(node, f"files-{place}")
    assert node.get("/tile.pbf", protocol_7.host(place)).headers["Content-Encoding"] == "gzip"
    assert node.api(f"/v1/distributions/nearest-{place}")["dns"] == f"zone-{place}"


def assert_mesh_continues(mesh, recorded):
    """All nodes have the recorded state from their own logs, and read what they add to these."""
    first = mesh.nodes[0]
    for node in mesh.nodes:
        assert_contains(observe(node.leased(), "0.4"), recorded["state"])
    eventually("all vote", lambda: first.voters() == 3)
    assert first.term() >= recorded["term"]
    assert_key_is_remembered(first, recorded["state"])
    assert_serves_and_purges(first, mesh.nodes)

    state = observe(first, "0.4")
    for node in mesh.nodes:
        node.kill()
    for node in mesh.nodes:
        node.start()
    for node in mesh.nodes:
        assert_contains(observe(node.leased(), "0.4"), state)
        assert not (node.data / "lost").exists(), f"{node.name} has discarded its log"


def files(directory):
    return sorted(path.name for path in directory.iterdir() if path.name.startswith("raft"))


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

        receipt = json.loads(behind.shoal("purge", "/a", "--distribution=demo", "--json"))
        purges = observe(mesh.add("voter-1", seed).start().leased(), "0.1")["invalidations"]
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
        open_and_check_management(mesh, "0.3")


def format_1_backup_is_restored(program):
    with Mesh(program) as mesh:
        restore_and_check_management(mesh, "0.3")


def protocol_5_node_keeps_state_and_cache(program, release="0.4"):
    with Mesh(program) as mesh:
        node, recorded = open_and_check_management(mesh, release)
        for place in PLACES:
            tenant = f"tenant-{place}"
            client = recorded["clients"][tenant]
            assert_keeps_versioned_files(node, place, client["sunset"])
            assert_protocol_5_works(node, place, client)
            assert protocol_5.purge_once(node, place, client["token"]) == client["purge"]
            token = protocol_5.token_flag(node, client["token"])
            node.shoal("rollout", "promote", tenant, "--all", token)
            host = f"tenant.{place}.example"
            eventually(
                "it is promoted",
                lambda h=host: node.get("/version", h).headers["Location"] == "/version-2",
            )
            if release != "0.4":
                assert_protocol_6_works(node, place)
            if release not in ("0.4", "0.5"):
                assert_protocol_7_works(node, place)
                for target, image in recorded["clients"][place]["images"].items():
                    is_kept = target == protocol_7.KEPT_IMAGE
                    mesh.origin.version = 1 if is_kept else 2
                    is_same = protocol_7.get_image(node.leased(), place, target) == image
                    assert is_same == is_kept, target
                assert node.counter("shoal_images_computed_total") == PLACES.index(place) + 1


def format_2_backup_is_restored(program):
    with Mesh(program) as mesh:
        node, recorded = restore_and_check_management(mesh, "0.4")
        for place in PLACES:
            assert_protocol_5_works(node, place, recorded["clients"][f"tenant-{place}"])


def protocol_5_voters_keep_only_committed_entries(program, release="0.4"):
    with Mesh(program) as mesh:
        recorded = unpack(mesh, release)["voters"]
        declare_moved(mesh, "voter-1", "voter-2", "voter-3", "edge")
        [name] = {"voter-1", "voter-2", "voter-3"} - {recorded["leader"], recorded["deposed"]}
        follower = mesh.add(name)
        seed = f"--seed={follower.peers}"
        deposed = mesh.add(recorded["deposed"], seed)
        leader = mesh.add(recorded["leader"], seed)
        edge = mesh.add("edge", seed, tiers="edge").start()

        # The edge has everything in its journal, before it hears from a voter.
        found = eventually("the edge answers", lambda: observe(edge, "0.4"))
        assert_contains(found, recorded["state"])

        # These two are a quorum only if the deposed leader replaces the end of its log.
        for node in (deposed.start(), follower.start()):
            assert_contains(observe(node.leased(), "0.4"), recorded["state"])
        assert follower.term() > recorded["term"]
        leader.start()
        assert_mesh_continues(mesh, recorded)


def protocol_5_joint_membership_is_completed(program):
    with Mesh(program) as mesh:
        recorded = unpack(mesh, "0.4")["joint"]
        declare_moved(mesh, "founder", "learner-1", "learner-2")
        founder = mesh.add("founder").start()
        for name in ("learner-1", "learner-2"):
            mesh.add(name, f"--seed={founder.peers}").start()
        assert_mesh_continues(mesh, recorded)


def protocol_6_node_keeps_state_and_cache(program):
    protocol_5_node_keeps_state_and_cache(program, "0.5")


def protocol_6_backup_is_restored(program, release="0.5"):
    with Mesh(program) as mesh:
        node, recorded = restore_and_check_management(mesh, release)
        for place in PLACES:
            assert_protocol_5_works(node, place, recorded["clients"][f"tenant-{place}"])
            assert_protocol_6_works(node, place)
            if release != "0.5":
                assert_protocol_7_works(node, place)


def protocol_6_voters_keep_only_committed_entries(program):
    protocol_5_voters_keep_only_committed_entries(program, "0.5")


def protocol_6_mesh_keeps_the_regions_of_shields(program, release="0.5"):
    with Mesh(program) as mesh:
        recorded = unpack(mesh, release)["shields"]
        declare_moved(mesh, "shield-eu", "shield-us", "edge-eu")
        first = mesh.add("shield-eu")
        seed = f"--seed={first.peers}"
        second = mesh.add("shield-us", seed, region="us")
        edge = mesh.add("edge-eu", seed, tiers="edge").start()

        # The edge has them in its journal, before a leader could place them again.
        assert eventually("the edge answers", lambda: observe_shields(edge)) == recorded
        for node in (first.start(), second.start()):
            node.leased()
            eventually("the regions are known", lambda n=node: observe_shields(n) == recorded)
        assert "placing shields" not in first.log() + second.log()


def derived_objects_are_served_from_the_disk_cache(program, release="0.5"):
    with Mesh(program) as mesh:
        recorded = unpack(mesh, release)["derived"]
        node = mesh.add("lone", "--disk-gib=1").start().leased()
        node.shoal("undrain", "lone")
        move_origin(node, GALLERY)
        script = GALLERY_HOST + mixed.OLD
        eventually("the disk is loaded", lambda: "delta" in node.shoal("explain", script))

        mesh.origin.version = 1
        if release == "0.5":
            # That release has stored `fm=webp` under this key, where it must be confirmed first.
            node.get("/images/kept.png?w=16", GALLERY_HOST, Accept="image/webp")
        for target in RESIZED:
            seen = observe_image(node.leased(), target)
            assert seen == recorded["images"][target], (target, seen, recorded["images"][target])
        # The dictionary is not requested first, so its hash comes from the disk too.
        digest = hashlib.sha256(content(mixed.OLD, 1)).digest()
        delta = eventually("it is a delta", lambda: mixed.request_delta(node, GALLERY_HOST, digest))
        assert delta == bytes.fromhex(recorded["delta"]), delta
        assert_only_confirms(mesh.origin)
        mesh.origin.version = 2
        assert node.counter("shoal_images_computed_total") == mixed.computed(node) == 0

        # One image was purged before the recording ended, and the other is now.
        node.shoal("purge", "/images/kept.png", f"--site={GALLERY}")
        for target in (PURGED_IMAGE, RESIZED[0]):
            assert observe_image(node, target)["sha256"] != recorded["images"][target]["sha256"]
        assert node.counter("shoal_images_computed_total") == 2


def traffic_history_is_reported_as_recorded_and_continues(program, release="0.5"):
    with Mesh(program) as mesh:
        recorded = unpack(mesh, release)["history"]
        node = mesh.add("lone", "--disk-gib=1")
        shift_seconds = history.move_to_today(node, recorded["ended"])
        assert_contains(history.observe(node.start().leased(), shift_seconds), recorded["reports"])

        node.shoal("undrain", "lone")
        before = history.count_requests(node, GALLERY)
        refused = node.get("/admin", GALLERY_HOST).headers["Shoal-Request-Id"]
        node.stop()
        node.start().leased()
        assert history.count_requests(node, GALLERY) == before + 1
        logged = [one["id"] for one in recorded["reports"]["requests"]]
        assert [one["id"] for one in history.failed_requests(node, GALLERY)] == [*logged, refused]
        assert not list(node.data.glob("history/*.damaged"))


def protocol_7_node_keeps_state_and_cache(program):
    protocol_5_node_keeps_state_and_cache(program, "0.6")


def protocol_7_backup_is_restored(program):
    protocol_6_backup_is_restored(program, "0.6")


def protocol_7_voters_keep_only_committed_entries(program):
    protocol_5_voters_keep_only_committed_entries(program, "0.6")


def protocol_7_mesh_keeps_the_regions_of_shields(program):
    protocol_6_mesh_keeps_the_regions_of_shields(program, "0.6")


def protocol_7_derived_objects_are_served_from_the_disk_cache(program):
    derived_objects_are_served_from_the_disk_cache(program, "0.6")


def protocol_7_traffic_history_is_reported_and_continues(program):
    traffic_history_is_reported_as_recorded_and_continues(program, "0.6")


def protocol_7_mesh_without_owners_gets_its_first(program):
    """The mesh has never had a rollout or a site's token, so its log lacks `Command::Owners`."""
    with Mesh(program) as mesh:
        unpack(mesh, "0.6")
        declare_moved(mesh, "shield-eu", "shield-us", "edge-eu")
        first = mesh.add("shield-eu")
        seed = f"--seed={first.peers}"
        mesh.add("shield-us", seed, region="us")
        mesh.add("edge-eu", seed, tiers="edge")
        for node in [node.start() for node in mesh.nodes]:
            eventually("all protocols are known", lambda n=node: n.api("/v1/status")["protocol"])
        protocol_5.store_tenant(first.leased(), "log")
        for node in mesh.nodes:
            other = node.leased().api("/v1/distributions/near-log")
            other["rules"] = [{"when": {"address_set": "tenant-log"}, "block": True}]
            refused = request(node.admin, "/v1/distributions/near-log", "PUT", other)
            assert refused.status == 403 and b"another site owns" in refused.body, refused


if __name__ == "__main__":
    globals()[sys.argv[2]](sys.argv[1])
