"""The key of a bucket and the database of countries reach nodes that have no files."""

import itertools
import re
import shutil
from pathlib import Path

import kit
import requests
from harness.mesh import Mesh
from serve_kit import SHOAL, get, mesh, server

SECRET = "wJalr/secret+of+tests"
SITE = """
[[site]]
name = "site"
{more}
[[site.origins]]
domain_name = "{origin}"
host = "origin"
protocol_policy = "http-only"
access = {{ kind = "s3", region = "eu", {key} }}
"""
GERMANS_ONLY = 'geo_restriction = { type = "whitelist", locations = ["DE"] }'
numbers = itertools.count()


def bucket(request):
    """Answers with the id of the key."""
    signed = re.search(r"Credential=(\w+)", request.headers.get("Authorization", ""))
    return (200, {"ETag": '"1"'}, signed[1].encode()) if signed else (403, {}, b"")


def key_ids(nodes):
    """With which the bucket is asked for new objects."""
    responses = [get(node, f"/a/{next(numbers)}") for node in nodes for _ in range(12)]
    return {it.text if it.ok else it.status_code for it in responses}


def apply(node, key, more=""):
    return node.apply(SITE.format(origin=origin, key=key, more=more))


def statuses(nodes):
    return {get(node, "/a/page").status_code for node in nodes}


origin = server(bucket)
nodes = mesh(1, origin)
first = nodes[0]
Path("bucket.key").write_text(f"Access key ID,Secret access key\r\nFIRST,{SECRET}\r\n")
outputs = [apply(first, 'key_file = "bucket.key"', GERMANS_ONLY)]
assert "unchanged" in apply(first, 'key_file = "bucket.key"', GERMANS_ONLY)
# More than one part.
rows = "".join(f"10.{at >> 8}.{at & 255}.0/24,FR,{'x' * 40}\n" for at in range(30_000))
Path("countries.csv").write_text(f"{rows}127.0.0.0/8,DE,\n")
first.shoal("import", "countries", "countries.csv")

print("a machine that joins needs no file")
second = first.mesh.serve().ready()
assert key_ids([second, first]) == {"FIRST"}
assert "no country" not in second.log(), "it was ready before it had the database"


print("a new key is in use at once, and the old one can be rolled back to")
Path("bucket.key").write_text(f"SECOND:{SECRET}\n")
outputs.append(apply(second, 'key_file = "bucket.key"', GERMANS_ONLY))
assert "the key of a bucket" in outputs[-1], outputs[-1]
assert key_ids(nodes) == {"SECOND"}
outputs.append(first.shoal("rollback", "site", "site"))
assert key_ids(nodes) == {"FIRST"}

print("a damaged database is refused, and a new one replaces the last")
Path("broken.csv").write_text("127.0.0.0/8,FR\n127.0/8,DE\n")
assert "line 2" in second.shoal("import", "countries", "broken.csv", succeeds=False)
refused = requests.put(f"http://{second.admin}/v1/countries", Path("broken.csv").read_bytes())
assert refused.status_code == 400 and "line 2" in refused.text, refused.text
assert statuses(nodes) == {200}
assert "needs the database" in first.shoal("delete", "countries", "default", succeeds=False)
Path("countries.csv").write_text("127.0.0.0/8,FR\n")
second.shoal("import", "countries", "countries.csv")
kit.until("all edges have the new database", lambda: statuses(nodes) == {403})
outputs.append(apply(first, 'key_file = "bucket.key"'))

print("a node that has lost its files fetches them again")
second.stop()
shutil.rmtree("node-2/mesh-files")
second.start().ready()
assert key_ids(nodes) == {"SECOND"}

print("no output and no log has the key")
outputs += [
    first.shoal("get", "sites"),
    first.shoal("history", "site", "site"),
    first.shoal("audit"),
]
outputs += [str(first.api("/v1/distributions?secrets=true")), *(node.log() for node in nodes)]
assert not any(SECRET in it for it in outputs), outputs
files = [it for it in Path().glob("node-*/**/*") if it.is_file() and "mesh-files" not in it.parts]
assert not [it for it in files if SECRET.encode() in it.read_bytes()]

print("it survives a backup")
Path("passphrase").write_text("a passphrase of tests")
backup = [Path("mesh.age").resolve(), "--passphrase-file", Path("passphrase").resolve()]
first.shoal("backup", *backup)
Path("restored").mkdir()
with Mesh(SHOAL, Path("restored").resolve(), site_origin=origin, command_timeout=None) as other:
    restored = other.serve().ready()
    restored.shoal("restore", *backup, "--overwrite")
    assert key_ids([restored]) == {"SECOND"}

print("a node without a key of its own gets no misses, and top names it")
Path("credentials").write_text("[default]\naws_access_key_id = OWN\naws_secret_access_key = a\n")
with Path("node-1/node.toml").open("a") as file:
    file.write(f'[origins]\ncredentials_file = "{Path("credentials").resolve()}"\n')
first.stop()
first.start().ready()
apply(first, 'credentials = "env"')
kit.until("top names it", lambda: "bucket of site is on node-2" in first.shoal("top"))
assert key_ids(nodes) == {"OWN"}
assert "refuses or drops" not in first.shoal("top")
