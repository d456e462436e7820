"""Signs URLs and tokens as an application would, with RSA-2048. No two are the same."""

import base64
import hashlib
import itertools
import json
import secrets
import time

from harness.bench import CONFIGS, run
from harness.processes import execute, program
from rows import HOST
from upstream import Origin

# That of configs/signatures-nginx.conf.
SECURE_LINK_SECRET = "secret"
CLOUDFRONT_ALPHABET = str.maketrans("+=/", "-_~")
expiries = itertools.count(int(time.time()) + 86_400)


def write_keys(origin: Origin) -> None:
    key = origin.home / "signer.pem"
    if not key.exists():
        run([program("openssl"), "genrsa", "-out", str(key), "2048"])
        public = [program("openssl"), "pkey", "-in", str(key), "-pubout"]
        run([*public, "-out", str(key.with_suffix(".pub"))])
        run([*public, "-out", str(key.with_suffix(".der")), "-outform", "DER"])


def urls(paths: list[str], origin: Origin) -> list[str]:
    """With CloudFront's canned policy."""
    ends = [next(expiries) for _ in paths]
    signed = sign(list(map(canned_policy, paths, ends)), "sha1", origin)
    texts = [base64.b64encode(it).decode().translate(CLOUDFRONT_ALPHABET) for it in signed]
    return [
        f"{path}?Expires={end}&Signature={text}&Key-Pair-Id=signer"
        for path, end, text in zip(paths, ends, texts, strict=True)
    ]


def canned_policy(path: str, end: int) -> str:
    condition = {"DateLessThan": {"AWS:EpochTime": end}}
    statement = {"Resource": f"https://{HOST}{path}", "Condition": condition}
    return json.dumps({"Statement": [statement]}, separators=(",", ":"))


def secure_links(paths: list[str]) -> list[str]:
    """For nginx, whose links have only an MD5 with a shared secret."""

    def link(path: str, end: int) -> str:
        digest = hashlib.md5(f"{end}{path} {SECURE_LINK_SECRET}".encode()).digest()
        return f"{path}?expires={end}&md5={base64url(digest)}"

    return list(map(link, paths, expiries))


def tokens(count: int, origin: Origin) -> list[str]:
    """JWTs with RS256."""

    def unsigned() -> str:
        claims = {"iss": "https://login.example/", "aud": "shop", "exp": next(expiries)}
        claims |= {"sub": secrets.token_hex(12), "scope": "openid profile orders:read"}
        parts = [{"alg": "RS256", "typ": "JWT"}, claims]
        return ".".join(base64url(json.dumps(it).encode()) for it in parts)

    texts = [unsigned() for _ in range(count)]
    signed = sign(texts, "sha256", origin)
    return [f"{text}.{base64url(it)}" for text, it in zip(texts, signed, strict=True)]


def sign(texts: list[str], digest: str, origin: Origin) -> list[bytes]:
    """With Node.js, since `openssl` would take a process for each text."""
    command = [program("node"), str(CONFIGS / "sign.cjs"), digest, str(origin.home / "signer.pem")]
    return list(map(bytes.fromhex, execute(command, input="\n".join(texts)).stdout.split()))


def base64url(content: bytes) -> str:
    return base64.urlsafe_b64encode(content).decode().rstrip("=")
