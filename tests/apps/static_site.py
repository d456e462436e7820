"""OpenTofu applies `static_site.tf` to MinIO and Shoal, with one access key for both.

It runs in namespaces of its own, with only loopback. There S3's names lead to MinIO, which has a
certificate like S3's: for the endpoint, and for one label before it.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import kit
from cloudfront_kit import TARGET, run
from cloudfront_tofu import environment_for_tofu
from harness.client import request

S3 = "s3.eu-west-1.amazonaws.com"
DOMAIN = "www.shop.example"
KEY = {"AWS_ACCESS_KEY_ID": "AKIASTATICSITE000000", "AWS_SECRET_ACCESS_KEY": "s" * 40}
EDGE, ADMIN = "127.0.0.1:8080", "127.0.0.1:7480"


def start_s3():
    run(["ip", "link", "set", "lo", "up"])
    Path("hosts").write_text(f"127.0.0.1 localhost {S3} {DOMAIN}.{S3}\n")
    run(["mount", "--bind", "hosts", "/etc/hosts"])
    Path("certs").mkdir()
    new = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2"]
    run([*new, "-subj", "/CN=ca", "-keyout", "ca.key", "-out", "ca.pem"])
    files = ["-keyout", "certs/private.key", "-out", "certs/public.crt"]
    extensions = ["basicConstraints=CA:FALSE", f"subjectAltName=DNS:{S3},DNS:*.{S3}"]
    signed = ["-CA", "ca.pem", "-CAkey", "ca.key", *(f"-addext={it}" for it in extensions)]
    run([*new, "-subj", "/CN=s3", *files, *signed])
    user, password = KEY.values()
    settings = {"ROOT_USER": user, "ROOT_PASSWORD": password, "DOMAIN": S3, "REGION": "eu-west-1"}
    settings |= {"UPDATE": "off", "BROWSER": "off"}
    environment = os.environ | {f"MINIO_{name}": value for name, value in settings.items()}
    flags = ["--quiet", "--certs-dir", "certs", "--address", "127.0.0.1:443"]
    minio = [TARGET / "storage-tools/bin/minio", "server", *flags, "data"]
    subprocess.Popen(minio, env=environment | {"CI": "true"})
    kit.until("MinIO listens", lambda: kit.is_listening(443))


def start_shoal(program, environment):
    """With a token file, so that only a registered key is accepted."""
    Path("token").write_text("the-admin-token-of-this-test-alone")
    Path("token").chmod(0o600)
    shoal = [program, "--admin-token-file", "token"]
    subprocess.Popen([*shoal, "serve", "--origin", "1"], env=environment)
    kit.until("the edge listens", lambda: kit.is_listening(8080))
    kit.until("the site", lambda: request(EDGE, "/").status == 502)
    run([*shoal, "delete", "site", "site"])
    lines = [f"{name.lower()} = {value}\n" for name, value in KEY.items()]
    Path("credentials").write_text("[default]\n" + "".join(lines))
    run([*shoal, "token", "create", "tofu", "--can", "write", "--aws-key-file", "credentials"])


def visit(program):
    if "INSIDE" not in os.environ:
        os.environ["INSIDE"] = "1"
        os.execvp("unshare", ["unshare", "-rnm", sys.executable, *sys.orig_argv[1:]])
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    start_s3()
    root = str(Path("ca.pem").resolve())
    environment = os.environ | KEY | {"SSL_CERT_FILE": root, "AWS_CA_BUNDLE": root}
    start_shoal(program, environment)
    Path("stack").mkdir()
    shutil.copy(Path(__file__).with_name("static_site.tf"), "stack")
    environment |= environment_for_tofu(ADMIN)

    def tofu(*words):
        run([TARGET / "tofu-tools/bin/tofu", "-chdir=stack", *words], environment, 300)

    tofu("init")
    tofu("apply", "-auto-approve")
    for result in ("Miss", "Hit"):
        page = request(EDGE, "/", headers={"Host": DOMAIN})
        assert (page.status, page.text) == (200, "<h1>Shop</h1>"), page
        assert page.headers["x-cache"] == f"{result} from cloudfront", page.headers
        assert page.headers["x-frame-options"] == "SAMEORIGIN", page.headers
    # A plan that is not empty ends with 2.
    tofu("plan", "-detailed-exitcode")
    tofu("destroy", "-auto-approve")
    assert request(EDGE, "/", headers={"Host": DOMAIN}).status == 421


kit.main(None, visit)
