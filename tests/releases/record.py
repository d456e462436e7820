"""Records the data directories of a release: record.py RELEASE PROGRAM."""

import base64
import hashlib
import json
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import cloudfront
import history
import protocol_5
import protocol_6
import protocol_7
from harness.client import request
from harness.content import HOST
from harness.mesh import Mesh, Node
from harness.waiting import eventually
from recordings import HERE

# What is cached and then purged, by the arguments that purge it.
PURGED = {
    "/url": ["/url"],
    "/directory/a": ["/directory/*"],
    "/glob/a.css": ["/glob/*.css"],
    "/tagged": ["--tag=tagged"],
    "/soft": ["/soft", "--soft"],
    "/medium/purged": ["/medium/purged"],
}
KEPT = ["/kept", "/medium/kept"]
CONFIG = "[raft]\nsnapshot_every_entries = 100\n"
FIRST = ["--bootstrap", "--lease=2", "--config=node.toml"]
# Where a node finds a resource when it starts.
PLACES = ["snapshot", "log"]
# Of the user `alice`, and of the backup.
PASSWORD = "only for these tests"


def observe(node: Node, release: str) -> dict[str, Any]:
    """What a node says of its stored state."""
    status = node.api("/v1/status")
    seen = {
        "lease_ms": status["lease_ms"],
        "roster": [
            {key: one[key] for key in ("name", "region", "tiers")} for one in status["nodes"]
        ],
        "distributions": node.api("/v1/distributions")["distributions"],
        "invalidations": [
            "{id} {log_index} {distribution} {effect} {first_scope}".format(**one)
            for one in node.api("/v1/invalidations?limit=1000")["invalidations"]
        ],
    }
    if release != "0.1":
        certificates = json.loads(node.shoal("get", "certificates", "--json"))["certificates"]
        seen["certificates"] = [one["name"] for one in certificates]
        seen["keys"] = json.loads(node.shoal("get", "keys", "--json"))
        seen["draining"] = [one["draining"] for one in status["nodes"]]
    if release not in ("0.1", "0.2", "0.3"):
        seen["tunnels"] = node.api("/v1/tunnels")["tunnels"]
    return seen


def observe_resources(node: Node) -> dict[str, Any]:
    """What a backup has too."""
    names = ["{kind}/{name}".format(**one) for one in node.api("/v1/resources")["resources"]]
    sets = [*PLACES, "blocked"]
    return {
        "resources": {name: node.api(f"/v1/resources/{name}") for name in names},
        "addresses": {name: node.api(f"/v1/address-sets/{name}") for name in sets},
    }


def observe_management(node: Node, clients: dict[str, Any]) -> dict[str, Any]:
    """What a node says of the state that protocol 4 has added."""
    seen = observe_resources(node)
    changed = [
        f"{kind}{place}"
        for kind in ("distribution/shop-", "cache_policy/", "cache_policy/deleted-")
        for place in PLACES
    ]
    seen["history"] = {name: node.api(f"/v1/resources/{name}/history") for name in changed}
    seen["audit"] = node.api("/v1/audit")["events"]
    seen["tokens"] = node.api("/v1/tokens")
    seen["rollouts"] = node.api("/v1/rollouts")["rollouts"]
    seen["cloudfront"] = {
        path: cloudfront.Client(node, client["access_key"]).read(path)
        for client in clients.values()
        for path in client["configs"]
    }
    return seen


def purge(node: Node, *what: str) -> None:
    node.shoal("purge", "--distribution=demo", "--wait=committed", *what)


def store_sites_and_purges(node: Node) -> None:
    origin = node.mesh.origin
    node.apply((HERE / "0.1/sites.toml").read_text() + origin.distribution())
    node.apply(origin.distribution("deleted", "deleted.example"))
    node.shoal("delete", "distribution", "deleted")
    purge(node, "--all")
    purge(node, f"--host={HOST}")
    # The log keeps a command that was refused, too: this alias is taken.
    taken = {**node.api("/v1/distributions")["distributions"][0], "name": "refused"}
    assert request(node.admin, "/v1/distributions/refused", "PUT", taken).status == 409
    for path in [*KEPT, *PURGED]:
        assert node.get(path).status == 200
    purge(node, "/once", "--idempotency-key=recorded")
    for what in PURGED.values():
        purge(node, *what)


def fill_until_snapshot(node: Node) -> None:
    for number in range(110):
        body = {"distribution": "everything", "paths": [f"/{number}"], "wait": "committed"}
        node.api("/v1/invalidations", "POST", body)
    eventually("there is a snapshot", (node.data / "raft/raft.snapshot").exists)


def join(mesh: Mesh, name: str, seed: Node, tiers: str = "edge,regional,shield") -> Node:
    return mesh.add(name, f"--seed={seed.peers}", "--config=node.toml", tiers=tiers).start().ready()


def record_format_1(mesh: Mesh) -> dict[str, Any]:
    """A lone node, and a mesh in which one voter has missed the snapshot and what followed."""
    lone = mesh.add("lone", *FIRST).start().leased()
    store_sites_and_purges(lone)
    seen = {"lone": observe(lone, "0.1")}
    lone.stop()

    first = mesh.add("voter-1", *FIRST).start().leased()
    second, behind = join(mesh, "voter-2", first), join(mesh, "behind", first)
    eventually("all vote", lambda: first.voters() == 3)
    join(mesh, "left", first, "edge").stop()
    first.shoal("delete", "node", "left", "--force")
    store_sites_and_purges(first)
    behind.kill()
    fill_until_snapshot(first)
    for voter in (first, second):
        # After a restart they have to send the edge a snapshot.
        voter.stop()
        voter.start()
    edge = join(mesh, "edge", first.leased(), "edge")
    first.apply(mesh.origin.distribution("late", "late.example"))
    purge(first, "/late")
    seen["mesh"] = observe(first, "0.1")
    eventually("the edge has it all", lambda: observe(edge, "0.1") == seen["mesh"])
    for node in (edge, second, first):
        node.stop()
    return seen


def record_format_2(mesh: Mesh) -> dict[str, Any]:
    """A lone node with a snapshot, later entries and a disk cache."""
    lone = start_with_definitions(mesh)
    store_sites_and_purges(lone)
    fill_until_snapshot(lone)
    store_late_purges_and_drain(lone)
    seen = {"lone": observe(lone, "0.2")}
    stop_and_shrink(lone)
    return seen


def record_management(mesh: Mesh, release: str) -> dict[str, Any]:
    """The same, and what protocols 4 to 7 add: in the snapshot, in later entries and a backup."""
    has_protocol_6 = release not in ("0.3", "0.4")
    config = CONFIG.replace("100", {"0.5": "200", "0.6": "250"}.get(release, "150"))
    lone = start_with_definitions(mesh, config + (history.config(mesh) if has_protocol_6 else ""))
    if has_protocol_6:
        history.store_retired_edge(lone, join(mesh, "retired", lone, "edge"))
    digest = base64.b64encode(hashlib.sha1(PASSWORD.encode()).digest()).decode()
    (mesh.directory / "staff.htpasswd").write_text(f"alice:{{SHA}}{digest}\n")
    (mesh.directory / "moved.csv").write_text("/old.html,/new/\n/item?id=7,/lamp,302\n")
    store_sites_and_purges(lone)
    clients = store_clients(lone, "snapshot", release)
    lone.shoal("token", "require")

    snapshot = lone.data / "raft/raft.snapshot"
    assert not snapshot.exists(), "the snapshot came too early"
    # With `stale-if-error`, the snapshot lists the purges that a member may not have applied.
    site = "everything" if release == "0.3" else "pool-snapshot"
    while not snapshot.exists():
        lone.shoal("purge", "/filler", f"--distribution={site}", "--wait=committed")
    first_snapshot = snapshot.read_bytes()

    clients |= store_clients(lone, "log", release)
    backup = HERE.resolve() / release / "backup.age"
    backup.unlink(missing_ok=True)
    run_with_passphrase(lone, "backup", str(backup), "--without-keys")
    derived = protocol_6.store_derived_objects(lone) if has_protocol_6 else None
    store_late_purges_and_drain(lone)
    eventually(
        "both have expired",
        lambda: sum(one["expired"] for one in lone.api("/v1/tokens")["tokens"]) == 2,
    )
    management = observe_management(lone, clients)
    seen = {"lone": observe(lone, release), "clients": clients, "management": management}
    if has_protocol_6:
        seen |= {"derived": derived, "history": history.store(lone)}
    stop_and_shrink(lone)
    assert snapshot.read_bytes() == first_snapshot, "a second snapshot has the later entries"
    return seen


def record_protocol_5(mesh: Mesh) -> dict[str, Any]:
    """A lone node, and two meshes with what only the Raft library writes."""
    seen = record_management(mesh, "0.4")
    (mesh.directory / "node.toml").write_text(CONFIG)
    return seen | {"voters": record_voters(mesh), "joint": record_joint_membership(mesh)}


def record_with_regions(mesh: Mesh, release: str) -> dict[str, Any]:
    """A lone node, a mesh of three voters, and one of two regions."""
    seen = record_management(mesh, release)
    (mesh.directory / "node.toml").write_text(CONFIG)
    return seen | {"voters": record_voters(mesh), "shields": protocol_6.record_regions(mesh)}


def record_voters(mesh: Mesh) -> dict[str, Any]:
    """Three voters and an edge, with new voters and terms before and after the snapshot."""
    first = mesh.add("voter-1", *FIRST).start().leased()
    second = join(mesh, "voter-2", first)
    left = join(mesh, "left", first)
    eventually("all vote", lambda: first.voters() == 3)
    store_sites_and_purges(first)
    replace_leader([first, second, left])
    fill_until_snapshot(first)

    third = join(mesh, "voter-3", first)
    edge = join(mesh, "edge", first, "edge")
    left.stop()
    first.shoal("delete", "node", "left", "--force")
    voters = [first, second, third]
    eventually("the voter is replaced", lambda: all(node.voters() == 3 for node in voters))
    purge(first, "/replaced")
    replace_leader(voters)

    # The leader's log ends with an entry that no other has, at an index that they then use.
    deposed, others = split_leader(voters)
    for node in others:
        node.kill()
    lost = {"distribution": "demo", "paths": ["/uncommitted"], "timeout_ms": 1000}
    request(deposed.admin, "/v1/invalidations", "POST", lost)
    deposed.kill()
    assert b"/uncommitted" in (deposed.data / "raft/sled/db").read_bytes()
    for node in others:
        node.start()
    leader, _ = split_leader(others)
    leader.leased().apply(mesh.origin.distribution("late", "late.example"))
    purge(leader, "/late")
    state = observe(leader, "0.4")
    eventually("the edge has it all", lambda: observe(edge, "0.4") == state)
    seen = {"state": state, "term": leader.term(), "leader": leader.name, "deposed": deposed.name}
    edge.stop()
    for node in others:
        node.kill()
    return seen


def record_joint_membership(mesh: Mesh) -> dict[str, Any]:
    """A voter whose log ends in a joint membership, which its two learners have not received."""
    founder = mesh.add("founder", *FIRST).start().leased()
    store_sites_and_purges(founder)
    learners = [mesh.add(f"learner-{n}", f"--seed={founder.peers}").start() for n in (1, 2)]
    eventually("both are learners", lambda: founder.log().count("gets the log") == 2)
    for node in learners:
        node.kill()
    eventually("the promotion is stuck", lambda: re.search("not yet: .* votes from", founder.log()))
    seen = {"state": observe(founder, "0.4"), "term": founder.term()}
    founder.kill()
    return seen


def split_leader(voters: list[Node]) -> tuple[Node, list[Node]]:
    """Waits until one of them leads, and returns it and the others."""

    def find() -> Node | None:
        return next((one for one in voters if one.api("/v1/status")["leader"] == one.name), None)

    leader = eventually("there is a leader", find)
    return leader, [node for node in voters if node is not leader]


def replace_leader(voters: list[Node]) -> None:
    leader, others = split_leader(voters)
    leader.kill()
    successor, _ = split_leader(others)
    purge(successor, f"/term-{successor.term()}")
    leader.start().leased()


def start_with_definitions(mesh: Mesh, config: str = CONFIG) -> Node:
    dns = '[dns]\nlisten = "127.0.0.1:0"\nzone = "cdn.example"\nnameservers = ["ns.example"]\n'
    (mesh.directory / "node.toml").write_text(config + dns + '[https]\nlisten = "127.0.0.1:0"\n')
    subprocess.run(
        """
        openssl req -x509 -newkey rsa:2048 -nodes -keyout site.key -out site.pem -days 36500 \
            -subj /CN=films.example -addext subjectAltName=DNS:films.example \
            -addext basicConstraints=CA:FALSE
        openssl pkey -in site.key -pubout -out signer.pub
        mkdir -p lone/authority && cp tls/ca.* lone/authority
    """,
        shell=True,
        cwd=mesh.directory,
        check=True,
        capture_output=True,
    )
    lone = mesh.add("lone", *FIRST, "--disk-gib=1").start().leased()
    lone.shoal("kv", "put", "moved", "/old", "/new")
    lone.shoal("function", "put", str(HERE.resolve() / "0.2/moved.js"), "--store=moved")
    lone.shoal("function", "publish", "moved")
    lone.apply((HERE / "0.2/sites.toml").read_text())
    certificate = ["certificate", "films", "--chain=site.pem", "--key=site.key"]
    eventually("the vault exists", lambda: lone.run("import", *certificate).returncode == 0)
    lone.shoal("invite", "--name=invited")
    join(mesh, "revoked", lone, "edge").stop()
    lone.shoal("delete", "node", "revoked", "--force", "--revoke")
    return lone


def store_late_purges_and_drain(lone: Node) -> None:
    lone.get("/late")
    purge(lone, "/late")
    lone.get("/changed")
    request(lone.http, "/changed", "DELETE", headers={"Host": HOST})
    # The recorded DNS provider never answers.
    lone.shoal("drain", "lone", "--no-wait")


def stop_and_shrink(lone: Node) -> None:
    lone.stop()
    subprocess.run(["fallocate", "--dig-holes", lone.data / "cache/objects"], check=True)


def store_clients(node: Node, place: str, release: str) -> dict[str, Any]:
    clients = {place: store_management(node, place)}
    if release != "0.3":
        clients[f"tenant-{place}"] = protocol_5.store(node, place)
    if release not in ("0.3", "0.4"):
        protocol_6.store(node, place)
    if release not in ("0.3", "0.4", "0.5"):
        clients[place]["images"] = protocol_7.store(node, place)
    return clients


def store_management(node: Node, place: str) -> dict[str, Any]:
    """Writes one of everything that needs protocol 4. Returns the secrets and ids of clients."""
    shop = f"shop-{place}"
    expired = node.shoal("token", "create", f"expired-{place}", "--can=read", "--expires=1s")
    sites = (HERE / "0.3/sites.toml").read_text().replace("PLACE", place)
    node.apply(sites)
    policy = f"/v1/resources/cache_policy/{place}"
    node.api(policy, "PUT", {"document": node.api(policy)["document"], "tags": {"team": "web"}})
    node.apply(sites.replace("index.html", "home.html"), "--purge")
    node.shoal("rollback", "distribution", shop)
    node.apply(f'[[cache_policy]]\nname = "deleted-{place}"\n')
    node.shoal("delete", "cache-policy", f"deleted-{place}")

    node.shoal("addresses", "add", place, "203.0.113.7", "203.0.113.8", "2001:db8::/32")
    node.shoal("addresses", "remove", place, "203.0.113.8")
    node.shoal("block", f"198.51.100.{PLACES.index(place)}", "--for=10y")

    # One rollout is promoted, one aborted, and one still runs.
    for version, end in ((2, ["promote", "--all"]), (3, ["abort"]), (4, [])):
        candidate = sites.replace("version-1", f"version-{version}")
        node.apply(candidate, "--rollout", "--header-first", "--manual")
        if end:
            node.shoal("rollout", *end, shop)

    scope = ["--can=read,purge", f"--distribution={shop}"]
    token = node.shoal("token", "create", shop, *scope).strip()
    revoked = node.shoal("token", "create", f"revoked-{place}", "--can=admin").strip()
    node.shoal("token", "revoke", f"revoked-{place}")
    tokens = {"token": token, "revoked": revoked, "expired": expired.strip()}
    return tokens | store_cloudfront(node, place)


def store_cloudfront(node: Node, place: str) -> dict[str, Any]:
    name = f"aws-{place}"
    api = cloudfront.Client(node, create_access_key(node, name))
    policy = api.create("cache-policy", cloudfront.CACHE_POLICY.format(name=name))
    control = api.create("origin-access-control", cloudfront.ACCESS_CONTROL.format(name=name))
    config = cloudfront.DISTRIBUTION.format(name=name, policy=policy, access_control=control)
    distribution = "distribution/" + api.create("distribution", config)
    invalidation = api.create(f"{distribution}/invalidation", cloudfront.INVALIDATION)
    paths = [f"cache-policy/{policy}", f"origin-access-control/{control}", distribution]
    return {
        "access_key": api.key,
        "configs": [f"{path}/config" for path in paths],
        "invalidation": f"{distribution}/invalidation/{invalidation}",
    }


def create_access_key(node: Node, name: str) -> dict[str, str]:
    printed = node.shoal("token", "create", name, "--can=write,purge", "--aws")
    return dict(line.split("=", 1) for line in printed.split())


def run_with_passphrase(node: Node, *arguments: str) -> None:
    (node.mesh.directory / "passphrase").write_text(PASSWORD)
    node.shoal(*arguments, "--passphrase-file=passphrase")


def main(release: str, program: str) -> None:
    record = {
        "0.1": record_format_1,
        "0.2": record_format_2,
        "0.3": lambda mesh: record_management(mesh, "0.3"),
        "0.4": record_protocol_5,
        "0.5": lambda mesh: record_with_regions(mesh, "0.5"),
        "0.6": lambda mesh: record_with_regions(mesh, "0.6"),
    }[release]
    with Mesh(program) as mesh:
        (mesh.directory / "node.toml").write_text(CONFIG)
        seen = record(mesh)
        removed = ("left", "retired", "revoked")
        names = [node.name for node in mesh.nodes if node.name not in removed]
        subprocess.run(
            [
                "tar",
                "--create",
                "--sparse",
                "--gzip",
                "--owner=0",
                "--group=0",
                "--exclude=*.key",
                "--exclude=authority",
                "--directory",
                mesh.directory,
                "--file",
                Path(HERE, release, "data.tar.gz").resolve(),
                *names,
            ],
            check=True,
        )
    (HERE / release / "state.json").write_text(json.dumps(seen, indent=1) + "\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
