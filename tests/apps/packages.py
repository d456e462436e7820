"""The sites of docs/guides/packages.md with their real clients, behind three nodes."""

import atexit
import base64
import datetime
import hashlib
import http.client
import json
import os
import re
import subprocess
import sys
import threading
import time
import uuid
from collections import Counter
from email.utils import formatdate
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import boto3
import jwt
import kit
import requests
import serve_kit
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from serve_kit import get

ROOT = Path(__file__).parents[2]
GUIDE = (ROOT / "docs/guides/packages.md").read_text()
MIB = 1 << 20
USER, PASSWORD = "tester", "a password of tests"


def mesh_with_site(name, origin, replaced):
    """Three nodes with the guide's site `name` for every host, in which texts are `replaced`."""
    examples = re.findall(r"^```toml\n(.*?)^```", GUIDE, re.MULTILINE | re.DOTALL)
    site = next(it for it in examples if f'name = "{name}"' in it)
    for written, own in (replaced | {f"{name}.example": "127.0.0.1"}).items():
        assert written in site, written
        site = site.replace(written, own)
    # A node that waits for a CPU must not count as slow or dead: its keys would be fetched again.
    os.environ["TEST_SHOAL_TIMEOUT_FACTOR"] = "5"
    nodes = serve_kit.mesh(3, origin)
    nodes[0].apply(site)
    return nodes


def start(command, port, **variables):
    process = subprocess.Popen(command, env=os.environ | variables)
    atexit.register(process.kill)
    kit.until(f"{command[0]} listens", lambda: kit.is_listening(port))


def sha256(content):
    return hashlib.sha256(content).hexdigest()


class Store:
    """MinIO behind a proxy that counts what signed URLs fetch, and can let them expire early."""

    def __init__(self):
        self.port = kit.free_port()
        minio = ROOT / "target/storage-tools/bin/minio"
        settings = {"ROOT_USER": USER, "ROOT_PASSWORD": PASSWORD, "UPDATE": "off", "BROWSER": "off"}
        variables = {f"MINIO_{name}": value for name, value in settings.items()}
        address = f"127.0.0.1:{self.port}"
        start([minio, "server", "--quiet", "--address", address, "data"], self.port, **variables)
        kit.until("MinIO", lambda: requests.get(f"http://{address}/minio/health/cluster").ok)
        keys = {"aws_access_key_id": USER, "aws_secret_access_key": PASSWORD}
        s3 = boto3.client("s3", "us-east-1", endpoint_url=f"http://{address}", **keys)
        s3.create_bucket(Bucket="registry")
        self.sent = Counter()
        self.statuses = Counter()
        self.valid_from = ""
        # By a blob's hash: runs once after half of it. Unless that returns true, the rest is cut.
        self.halfway = {}
        store = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_GET(self):
                store.forward(self)

            do_HEAD = do_PUT = do_POST = do_DELETE = do_GET

            def log_message(self, *_):
                pass

        proxy = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        self.address = f"127.0.0.1:{proxy.server_port}"

    def expire(self):
        """The registry signs for 20 minutes, which no test can wait for."""
        before = signing_time()
        self.valid_from = kit.until(
            "a new second", lambda: (now := signing_time()) > before and now
        )

    def forward(self, request):
        target = request.path
        signed_at = parse_qs(urlsplit(target).query).get("X-Amz-Date", [None])[0]
        if signed_at and signed_at < self.valid_from:
            # MinIO itself refuses a URL whose time has passed.
            target = re.sub(r"X-Amz-Date=\d{4}", "X-Amz-Date=2001", target)
        body = request.rfile.read(int(request.headers.get("Content-Length", 0)))
        minio = http.client.HTTPConnection("127.0.0.1", self.port)
        minio.request(request.command, target, body, dict(request.headers))
        response = minio.getresponse()
        content = response.read()
        minio.close()
        self.statuses[response.status] += 1
        request.send_response_only(response.status)
        for name, value in response.getheaders():
            if name.lower() not in ("connection", "transfer-encoding"):
                request.send_header(name, value)
        if response.chunked:
            request.send_header("Content-Length", len(content))
        request.end_headers()
        if signed_at and response.status in (200, 206):
            self.send_blob(request, urlsplit(target).path.split("/")[-2], content)
        else:
            request.wfile.write(content)

    def send_blob(self, request, blob, content):
        half = len(content) // 2
        self.sent[blob] += half
        request.wfile.write(content[:half])
        if self.halfway.pop(blob, lambda: True)():
            self.sent[blob] += len(content) - half
            request.wfile.write(content[half:])
        else:
            request.close_connection = True


def signing_time():
    return time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())


def token_server():
    """Gives all who have the password a token of their own, and others one without rights."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "tokens")])
    now = datetime.datetime.now(datetime.UTC)
    day = datetime.timedelta(days=1)
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now - day, now + day)
    certificate = builder.sign(key, hashes.SHA256())
    Path("tokens.pem").write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
    chain = [base64.b64encode(certificate.public_bytes(serialization.Encoding.DER)).decode()]

    def respond(request):
        basic = request.headers.get("Authorization", "").removeprefix("Basic ")
        user, _, password = base64.b64decode(basic).decode().partition(":")
        rights = [{"type": "repository", "name": "team/app", "actions": ["pull", "push"]}]
        claims = {"iss": "tokens", "aud": "registry", "sub": user, "jti": str(uuid.uuid4())}
        claims |= {"nbf": now - day, "exp": now + day}
        claims |= {"access": rights if password == "secret" else []}
        token = jwt.encode(claims, key, "ES256", {"x5c": chain})
        return 200, {}, json.dumps({"token": token}).encode()

    return serve_kit.server(respond)


def start_registry(store, tokens):
    port = kit.free_port()
    s3 = {"accesskey": USER, "secretkey": PASSWORD, "region": "us-east-1", "bucket": "registry"}
    s3 |= {"regionendpoint": f"http://{store.address}", "secure": False}
    auth = {"realm": f"http://{tokens}/token", "service": "registry", "issuer": "tokens"}
    settings = {
        "version": "0.1",
        "log": {"level": "error", "accesslog": {"disabled": True}},
        "storage": {"s3": s3},
        "auth": {"token": auth | {"rootcertbundle": "tokens.pem"}},
        "http": {"addr": f"127.0.0.1:{port}"},
    }
    Path("registry.yml").write_text(json.dumps(settings))
    start(["docker-registry", "serve", "registry.yml"], port)
    return f"127.0.0.1:{port}"


def skopeo(*words):
    command = ["skopeo", "--insecure-policy", "copy", "--quiet", *words]
    return subprocess.Popen(command, env=os.environ | {"XDG_RUNTIME_DIR": str(Path.cwd())})


def push(registry, tag, sizes):
    """Pushes an image with layers of these sizes. Returns its blobs by hash, layers first."""
    layers = [b"\x1f\x8b\x08" + os.urandom(size - 3) for size in sizes]
    rootfs = {"type": "layers", "diff_ids": [f"sha256:{sha256(it)}" for it in layers]}
    config = json.dumps({"architecture": "amd64", "os": "linux", "rootfs": rootfs}).encode()
    blobs = {sha256(it): it for it in [*layers, config]}
    image = Path(f"image-{tag}")
    image.mkdir()
    for blob, content in blobs.items():
        (image / blob).write_bytes(content)

    def describe(content, kind):
        kind = f"application/vnd.oci.image.{kind}"
        return {"mediaType": kind, "digest": f"sha256:{sha256(content)}", "size": len(content)}

    manifest = {
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": describe(config, "config.v1+json"),
        "layers": [describe(it, "layer.v1.tar+gzip") for it in layers],
    }
    (image / "manifest.json").write_text(json.dumps(manifest))
    flags = ["--dest-tls-verify=false", "--dest-creds=ann:secret"]
    assert skopeo(*flags, f"dir:{image}", f"docker://{registry}/team/app:{tag}").wait() == 0
    return blobs


def pull(node, user, tag):
    """Starts a pull. Returns a function that waits for its end, and returns the blobs."""
    image = Path(f"pulled-{tag}-{user}")
    flags = ["--src-tls-verify=false", f"--src-creds={user}:secret"]
    process = skopeo(*flags, f"docker://{node.http}/team/app:{tag}", f"dir:{image}")

    def finish():
        assert process.wait(kit.TIMEOUT) == 0
        return {it.name: it.read_bytes() for it in image.iterdir() if len(it.name) == 64}

    return finish


def registry():
    store = Store()
    tokens = token_server()
    origin = start_registry(store, tokens)
    replaced = {"registry.internal:5000": origin, "minio.internal:9000": store.address}
    nodes = mesh_with_site("images", origin, replaced)
    powerless = "Bearer " + requests.get(f"http://{tokens}/token").json()["token"]

    def strangers_get_401(blobs):
        for node in nodes:
            for blob in blobs:
                path = f"/v2/team/app/blobs/sha256:{blob}"
                kit.expect(get(node, path), 401)
                kit.expect(get(node, path, Authorization=powerless), 401)

    def pull_during_a_fill(tag, sizes):
        blobs = push(origin, tag, sizes)
        halfway, go_on = threading.Event(), threading.Event()
        store.halfway[next(iter(blobs))] = lambda: halfway.set() or go_on.wait(kit.TIMEOUT)
        first = pull(nodes[0], "ann", tag)
        assert halfway.wait(kit.TIMEOUT)
        store.expire()
        store.statuses.clear()
        second = pull(nodes[1], "bob", tag)
        kit.until("the second pull reads the fill", lambda: store.statuses[304])
        strangers_get_401(blobs)
        go_on.set()
        assert first() == second() == blobs
        store.expire()
        assert pull(nodes[2], "cy", tag)() == blobs
        strangers_get_401(blobs)
        assert [store.sent[it] for it in blobs] == [len(it) for it in blobs.values()], store.sent

    pull_during_a_fill("sliced", [24 * MIB, 1000])
    pull_during_a_fill("whole", [2 * MIB])

    # The connection ends with the signature, so the other slices need a new one.
    blobs = push(origin, "cut", [24 * MIB])
    layer = next(iter(blobs))
    store.statuses.clear()
    store.halfway[layer] = store.expire
    assert pull(nodes[0], "ann", "cut")() == pull(nodes[1], "bob", "cut")() == blobs
    assert store.statuses[403] > 0
    assert store.sent[layer] == len(blobs[layer]), store.sent[layer] / MIB


def cleanup():
    """A registry without a login that keeps its layers on disk, and gives them a year."""
    port = kit.free_port()
    origin = f"127.0.0.1:{port}"
    settings = {
        "version": "0.1",
        "log": {"level": "error", "accesslog": {"disabled": True}},
        "storage": {"filesystem": {"rootdirectory": "layers"}, "delete": {"enabled": True}},
        "http": {"addr": origin},
    }
    Path("registry.yml").write_text(json.dumps(settings))
    start(["docker-registry", "serve", "registry.yml"], port)
    node = mesh_with_site("images", origin, {"registry.internal:5000": origin})[0]
    blobs = push(node.http, "one", [1000])
    assert pull(node, "ann", "one")() == blobs
    layer = f"http://{origin}/v2/team/app/blobs/sha256:{next(iter(blobs))}"
    kit.expect(requests.delete(layer), 202)
    again = skopeo("--dest-tls-verify=false", "dir:image-one", f"docker://{node.http}/team/app:two")
    assert again.wait(kit.TIMEOUT) == 0
    kit.expect(requests.head(layer))


def hub():
    weights = os.urandom(20 * MIB)
    downloads = []

    def cdn(request):
        assert "Authorization" not in request.headers
        headers = {"ETag": '"of-the-cdn"', "Accept-Ranges": "bytes"}
        if request.headers["If-None-Match"] == headers["ETag"]:
            return 304, headers, b""
        if request.method == "GET":
            downloads.append(request.headers["Range"])
        return 200, headers, weights

    files = serve_kit.server(cdn)

    commits = ["1" * 40]

    def resolve(request):
        if request.target == "/model/resolve/main/config.json":
            headers = {"ETag": f'"{commits[-1]}"', "X-Repo-Commit": commits[-1]}
            headers["Last-Modified"] = "Sat, 01 Jan 1994 00:00:00 GMT"
            return 200, headers, commits[-1].encode()
        if request.target != "/team/model/resolve/main/weights.bin":
            return 404, {}, b""
        if request.headers["Authorization"] not in ("Bearer hf_ann", "Bearer hf_bob"):
            return 401, {"X-Error-Code": "GatedRepo"}, b""
        headers = {
            "Location": f"http://{files}/repos/{sha256(weights)}?Signature={uuid.uuid4()}",
            "Cache-Control": "no-store",
            "X-Repo-Commit": "1" * 40,
            "X-Linked-Etag": f'"{sha256(weights)}"',
            "X-Linked-Size": len(weights),
        }
        return 302, headers, b"Found"

    origin = serve_kit.server(resolve)
    replaced = {"huggingface.co": origin, "https-only": "http-only", "*.hf.co": files}
    nodes = mesh_with_site("models", origin, replaced)

    def download(node, user, file=("team/model", "weights.bin")):
        variables = {
            "HF_ENDPOINT": f"http://{node.http}",
            "HF_HOME": user,
            "HF_TOKEN": "" if user == "anonymous" else f"hf_{user}",
            "HF_HUB_DISABLE_XET": "1",
            "HF_HUB_DISABLE_TELEMETRY": "1",
            "HF_HUB_DISABLE_UPDATE_CHECK": "1",
        }
        client = [ROOT / "target/hub-tools/bin/python", "-m", "huggingface_hub.cli.hf"]
        command = [*client, "download", *file]
        succeeds = subprocess.run(command, env=os.environ | variables, check=False).returncode == 0
        return sorted(it.read_bytes() for it in Path(user).glob(f"**/{file[1]}") if succeeds)

    assert download(nodes[0], "ann") == download(nodes[1], "bob") == [weights]
    assert download(nodes[0], "stranger") == []
    assert downloads == [None], downloads

    # The hub sends this file itself, without a lifetime.
    small = ("model", "config.json")
    assert download(nodes[0], "anonymous", small) == [b"1" * 40]
    commits.append("2" * 40)
    assert download(nodes[0], "anonymous", small) == [b"1" * 40, b"2" * 40]


def bucket():
    release = os.urandom(20 * MIB)
    downloads = []

    def storage(request):
        if request.target.endswith("=expired"):
            return 400, {}, b""
        headers = {"ETag": '"1"', "Accept-Ranges": "bytes", "Cache-Control": "private, max-age=0"}
        headers["Expires"] = formatdate(usegmt=True)
        if request.headers["If-None-Match"] == headers["ETag"]:
            return 304, headers, b""
        downloads.append(request.target)
        return 200, headers, release

    files = serve_kit.server(storage)

    def sign(request):
        if request.target == "/account":
            return 200, {"Cache-Control": "private"}, uuid.uuid4().bytes
        signature = request.headers["Authorization"].removeprefix("Bearer ")
        return 302, {"Location": f"http://{files}/bucket/app?X-Goog-Signature={signature}"}, b""

    origin = serve_kit.server(sign)
    replaced = {"releases.internal:8000": origin, "storage.googleapis.com": files}
    nodes = mesh_with_site("downloads", origin, replaced)
    for node in nodes:
        assert get(node, "/app", Authorization=f"Bearer {node.name}").content == release
        kit.expect(get(node, "/app", Authorization="Bearer expired"), 400)
        assert get(node, "/account").content != get(node, "/account").content
    assert len(downloads) == 1, downloads


if __name__ == "__main__":
    {"registry": registry, "cleanup": cleanup, "hub": hub, "bucket": bucket}[sys.argv[1]]()
