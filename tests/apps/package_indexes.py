"""The recipes of docs/guides/packages.md for apt, conda, npm and pip, behind three nodes.

They run in a network namespace without a way out, with an /etc/hosts of their own.
"""

import base64
import hashlib
import io
import json
import os
import re
import ssl
import subprocess
import sys
import tarfile
import time
import zipfile
from email.utils import formatdate
from pathlib import Path

import kit
import serve_kit
import tutorial_kit
from harness.origin import Reply, ScriptedOrigin
from packages import GUIDE, mesh_with_site, sha256

HOST = "upstream.example"
CLIENTS = ("ann", "bob", "cy")


class Index:
    """A virtual host with HTTPS, whose `files` have validators and no lifetime."""

    def __init__(self):
        self.files = {}
        # By path. Other files are new, so that only the site's TTL can make them hits.
        self.modified = {}
        self.started = time.time()
        run(
            "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=index -out index.pem "
            f"-keyout index.key -addext subjectAltName=DNS:{HOST} "
            "-addext basicConstraints=CA:FALSE 2> /dev/null"
        )
        os.environ["SSL_CERT_FILE"] = str(Path("index.pem").resolve())
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain("index.pem", "index.key")
        self.server = ScriptedOrigin(self.respond)
        self.server.socket = tls.wrap_socket(self.server.socket, server_side=True)
        self.url = f"https://{HOST}:{self.server.start().server_port}"

    def respond(self, request):
        content = self.files.get(request.path)
        if content is None or request.headers["Host"] != HOST:
            return Reply(404)
        modified = formatdate(self.modified.get(request.path, self.started), usegmt=True)
        headers = {"ETag": f'"{sha256(content)}"', "Last-Modified": modified}
        if request.path.endswith("/"):
            headers["Content-Type"] = "text/html"
        if request.headers["If-None-Match"] == headers["ETag"]:
            return Reply(304, headers)
        return Reply(200, headers, content)

    def count_requests(self, path):
        return sum(it.path == path for it in self.server.requests)


def run(line, home="."):
    """Runs a client without the proxies, indexes and other settings of the machine's user."""
    Path(home).mkdir(exist_ok=True)
    variables = {
        "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        "HOME": str(Path(home).resolve()),
        "APT_CONFIG": "apt.conf",
        "PIP_CONFIG_FILE": os.devnull,
    }
    subprocess.run(line, shell=True, cwd=home, env=variables, timeout=kit.TIMEOUT, check=True)


def edge_with_site(name, index, replaced):
    """All clients use one node of three, since its port is a part of the cache key."""
    return mesh_with_site(name, index.url, replaced)[-1]


def recipe(start, node):
    """The guide's line that begins with `start`, with `node` in place of the site."""
    line = re.search(rf"^{start} .*", GUIDE, re.MULTILINE)[0]
    return re.sub(r"https?://\w+\.example", f"http://{node.http}", line)


def tarball(files, compression):
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode=f"w:{compression}") as archive:
        for name, text in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(text)
            archive.addfile(entry, io.BytesIO(text.encode()))
    return buffer.getvalue()


def publish_deb(index, version):
    """Makes `version` the only one of a signed repository, and returns the path of its package."""
    control = f"Package: hello\nVersion: {version}\nArchitecture: all\n"
    control += "Maintainer: Tests <tests@apt.example>\nDescription: a greeting\n"
    Path("hello/DEBIAN").mkdir(0o755, parents=True, exist_ok=True)
    Path("hello/DEBIAN/control").write_text(control)
    run("dpkg-deb --build hello hello.deb")
    deb = Path("hello.deb").read_bytes()
    file = f"pool/main/hello_{version}_all.deb"
    listed = f"{control}Filename: {file}\nSize: {len(deb)}\nSHA256: {sha256(deb)}\n".encode()
    release = f"Codename: bookworm\nDate: {formatdate(usegmt=True)}\nArchitectures: all\n"
    release += "Components: main\nAcquire-By-Hash: yes\n"
    release += f"SHA256:\n {sha256(listed)} {len(listed)} main/binary-all/Packages\n"
    Path("Release").write_text(release)
    run("gpg --batch --yes --clearsign --output InRelease Release; gpgconf --kill gpg-agent")
    path = "/debian/dists/bookworm/InRelease"
    # At this age it is cached for two minutes, so only apt's reload shows the next version.
    index.modified[path] = version * 86_400
    index.files = {
        path: Path("InRelease").read_bytes(),
        f"/debian/dists/bookworm/main/binary-all/by-hash/SHA256/{sha256(listed)}": listed,
        f"/debian/{file}": deb,
    }
    return f"/debian/{file}"


def apt():
    index = Index()
    run("gpg --batch --passphrase '' --quick-generate-key tests@apt.example ed25519")
    run("gpg --export --output trusted.gpg")
    node = edge_with_site("apt", index, {"https://mirror.example": index.url})

    def download(client, version):
        home = Path(client).resolve()
        run("mkdir -p etc/apt/apt.conf.d etc/apt/preferences.d etc/apt/trusted.gpg.d", home)
        run("mkdir -p var/lib/apt/lists var/cache/apt/archives", home)
        run("cp ../trusted.gpg etc/apt/trusted.gpg.d", home)
        (home / "etc/apt/sources.list").write_text(recipe("deb", node))
        settings = f'Dir "{home}"; APT::Architecture "all"; APT::Sandbox::User "root"; quiet "2";'
        (home / "apt.conf").write_text(settings)
        run("apt-get update --error-on=any && apt-get download hello", home)
        assert (home / f"hello_{version}_all.deb").exists()

    for version in (1, 2):
        package = publish_deb(index, version)
        for client in CLIENTS:
            download(client, version)
        assert index.count_requests(package) == 1


def conda():
    index = Index()
    record = {"name": "hello", "version": "1", "build": "0", "build_number": 0, "depends": []}
    record |= {"subdir": "noarch", "noarch": "generic"}
    files = {"info/index.json": json.dumps(record), "info/files": "hello.txt\n", "hello.txt": "hi"}
    package = tarball(files, "bz2")
    record |= {"size": len(package), "sha256": sha256(package)}
    repodata = {"info": {"subdir": "noarch"}, "packages": {"hello-1-0.tar.bz2": record}}
    index.files["/main/noarch/repodata.json"] = json.dumps(repodata).encode()
    index.files["/main/noarch/hello-1-0.tar.bz2"] = package
    node = edge_with_site("conda", index, {"https://channels.example": index.url})
    for client in CLIENTS:
        home = Path(client)
        run(f"{recipe('micromamba', node)} --yes --quiet --no-rc --root-prefix root", home)
        assert (home / "root/envs/app/hello.txt").read_text() == "hi"
    assert index.count_requests("/main/noarch/hello-1-0.tar.bz2") == 1


def npm():
    index = Index()
    manifest = {"name": "hello", "version": "1.0.0"}
    package = tarball({"package/package.json": json.dumps(manifest)}, "gz")
    path = "/hello/-/hello-1.0.0.tgz"
    integrity = "sha512-" + base64.b64encode(hashlib.sha512(package).digest()).decode()
    manifest["dist"] = {"tarball": index.url + path, "integrity": integrity}
    versions = {"name": "hello", "dist-tags": {"latest": "1.0.0"}, "versions": {"1.0.0": manifest}}
    index.files = {"/hello": json.dumps(versions).encode(), path: package}
    node = edge_with_site("npm", index, {"https://registry.example": index.url})
    for client in CLIENTS:
        home = Path(client)
        run(f"{recipe('npm', node)} --prefix . --no-audit --no-update-notifier", home)
        assert (home / "node_modules/hello/package.json").exists()
    assert index.count_requests(path) == 1


def wheel(name):
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        info = f"{name}-1.dist-info"
        archive.writestr(f"{name}.py", "")
        archive.writestr(f"{info}/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: 1\n")
        archive.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n")
        archive.writestr(f"{info}/RECORD", "")
    return buffer.getvalue()


def pip():
    index = Index()
    downloads = []
    second_host = serve_kit.server(lambda it: downloads.append(it) or (200, {}, wheel("far")))
    path = "/files/hello-1-py3-none-any.whl"
    index.files = {
        "/simple/hello/": f'<!doctype html><a href="../..{path}">hello</a>'.encode(),
        "/simple/far/": f'<a href="http://{second_host}/far-1-py3-none-any.whl">far</a>'.encode(),
        path: wheel("hello"),
    }
    # pip takes an index on loopback without TLS.
    replaced = {"https://index.example": index.url, "https = true": ""}
    node = edge_with_site("python", index, replaced)
    for client in CLIENTS:
        home = Path(client)
        run(f"{recipe('pip', node)} far --target . --quiet --disable-pip-version-check", home)
        assert (home / "hello.py").exists() and (home / "far.py").exists()
    assert index.count_requests(path) == 1
    assert len(downloads) == len(CLIENTS)


if __name__ == "__main__":
    tutorial_kit.isolate()
    Path("hosts").write_text(f"127.0.0.1 localhost {HOST}\n")
    tutorial_kit.run("ip link set lo up && mount --bind hosts /etc/hosts")
    {"apt": apt, "conda": conda, "npm": npm, "pip": pip}[sys.argv[1]]()
