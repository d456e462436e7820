"""Writes one of everything that needs protocol 5."""

import base64
import json
import secrets
import subprocess
from typing import Any

import cloudfront
from harness.mesh import Node
from harness.waiting import eventually
from recordings import HERE

# Versioned files: one is fresh, one is stale, and one is kept since the origin has lost it.
FRESH_FILE = "/main.3f2a9c1b.js"
STALE_FILE = "/brief/stale.3f2a9c1b.js"
KEPT_FILE = "/brief/kept.3f2a9c1b.js"


def store(node: Node, place: str) -> dict[str, Any]:
    """Returns the secrets and ids of clients."""
    home = f"home-{place}"
    tunnel = node.api("/v1/tunnels", "POST", {"name": home, "distributions": [home]})
    write_jwks(node)
    sites = (HERE / "0.4/sites.toml").read_text().replace("PLACE", place)
    node.apply(sites.replace("PORT", str(node.mesh.origin.server_port)))
    # The leader logs when all members have applied a purge of this site.
    node.shoal("purge", "/a", f"--site=pool-{place}")
    return {
        "tunnel": tunnel["token"],
        "sunset": store_versioned_files(node, place),
        **store_tenant(node, place),
        **store_cloudfront(node, place),
    }


def write_jwks(node: Node) -> None:
    command = ["openssl", "rsa", "-pubin", "-in", "signer.pub", "-modulus", "-noout"]
    printed = subprocess.check_output(command, cwd=node.mesh.directory, text=True)
    modulus = base64.urlsafe_b64encode(bytes.fromhex(printed.removeprefix("Modulus=")))
    key = {"kty": "RSA", "kid": "signer", "n": modulus.decode().rstrip("="), "e": "AQAB"}
    (node.mesh.directory / "signer.jwks").write_text(json.dumps({"keys": [key]}))


def store_versioned_files(node: Node, place: str) -> str:
    """Returns until when the lost file is kept."""
    host = f"app.{place}.example"
    node.mesh.origin.missing = []
    for path in ("/page", FRESH_FILE, STALE_FILE, KEPT_FILE):
        assert node.get(path, host).status == 200
    node.mesh.origin.missing = [KEPT_FILE]
    node.shoal("purge", "--pages", f"--site=app-{place}")
    return eventually("the file is kept", lambda: node.get(KEPT_FILE, host).headers["Sunset"])


def store_tenant(node: Node, place: str) -> dict[str, str]:
    """A site's token creates resources, starts a rollout and purges."""
    name = f"tenant-{place}"
    token = node.shoal("token", "create", name, "--can=write,purge", f"--site={name}").strip()
    sites = (HERE / "0.4/tenant.toml").read_text().replace("PLACE", place)
    node.apply(sites, token_flag(node, token))
    plan = ["--rollout", "--header-first", "--manual"]
    plan += [f"--tolerate={signal}" for signal in ("incomplete", "redirects", "bytes")]
    node.apply(sites.replace("version-1", "version-2"), *plan, token_flag(node, token))
    return {"token": token, "purge": purge_once(node, place, token)}


def purge_once(node: Node, place: str, token: str) -> str:
    """The id and log index of a purge whose idempotency key other tokens use too."""
    arguments = ["/once", f"--site=tenant-{place}", "--idempotency-key=recorded", "--json"]
    receipt = json.loads(node.shoal("purge", *arguments, token_flag(node, token)))
    return "{id} {log_index}".format(**receipt)


def token_flag(node: Node, token: str) -> str:
    file = node.mesh.directory / "site.token"
    file.touch(0o600)
    file.write_text(token)
    return f"--admin-token-file={file.name}"


def store_cloudfront(node: Node, place: str) -> dict[str, Any]:
    """An existing access key, an origin access identity and a monitoring subscription."""
    name = f"registered-{place}"
    key = {
        "AWS_ACCESS_KEY_ID": f"RECORDED{place.upper():X<12}",
        "AWS_SECRET_ACCESS_KEY": secrets.token_hex(20),
    }
    lines = [f"{variable.lower()} = {value}\n" for variable, value in key.items()]
    (node.mesh.directory / "credentials").write_text("[default]\n" + "".join(lines))
    node.shoal("token", "create", name, "--can=write,purge", "--aws-key-file=credentials")

    api = cloudfront.Client(node, key)
    identities = "origin-access-identity/cloudfront"
    identity = api.create(identities, cloudfront.ACCESS_IDENTITY.format(name=name))
    policy = api.create("cache-policy", cloudfront.CACHE_POLICY.format(name=name))
    config = cloudfront.DISTRIBUTION.format(name=name, policy=policy, access_control="")
    access = f"<OriginAccessIdentity>{identities}/{identity}</OriginAccessIdentity>"
    site = api.create("distribution", config.replace("<OriginAccessIdentity/>", access))
    subscription = f"distributions/{site}/monitoring-subscription"
    api.send("POST", subscription, cloudfront.MONITORING)
    return {
        "access_key": key,
        "configs": [f"{identities}/{identity}/config", f"distribution/{site}/config", subscription],
    }
