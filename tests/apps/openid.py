"""oauth2-proxy and `jwt` rules with an OpenID provider, and keys as issuers hand them out."""

import datetime
import json
import re
import subprocess
import sys
import time
from pathlib import Path

import jwt
import kit
import requests
import rules_kit
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from harness.ports import port_of
from rules_kit import fetched

OAUTH2_PROXY = Path(__file__).parents[2] / "target/auth-tools/bin/oauth2-proxy"
PAGE = {"Accept": "text/html"}


def visit(*arguments):
    mesh = rules_kit.attach(*arguments)
    port = kit.free_port()
    claims = {"sub": "ann", "email": "ann@shop.example", "groups": ["staff", "editors"]}
    provider = [sys.executable, "-m", "oidc_provider_mock", f"--port={port}"]
    subprocess.Popen([*provider, f"--user-claims={json.dumps(claims)}"])
    kit.until("the provider listens", lambda: kit.is_listening(port))
    issuer = f"http://127.0.0.1:{port}"
    token = session(mesh, issuer)
    discovery(mesh, issuer, token)
    key_files(mesh)
    failing_issuers(mesh, token)


def start_proxy(mesh, issuer):
    flags = {
        "http-address": rules_kit.unused(),
        "provider": "oidc",
        "oidc-issuer-url": issuer,
        "redirect-url": f"http://{mesh.edges[0]}/oauth2/callback",
        "client-id": "shop",
        "client-secret": "any",
        "cookie-secret": "0123456789abcdef" * 2,
        "cookie-secure": "false",
        "cookie-refresh": "2s",
        "email-domain": "*",
        "insecure-oidc-allow-unverified-email": "true",
        "reverse-proxy": "true",
        "set-authorization-header": "true",
        "set-xauthrequest": "true",
        "skip-jwt-bearer-tokens": "true",
        "whitelist-domain": mesh.edges[0],
    }
    subprocess.Popen([OAUTH2_PROXY, *(f"--{name}={it}" for name, it in flags.items())])
    kit.until("oauth2-proxy listens", lambda: kit.is_listening(port_of(rules_kit.unused())))
    Path("site.toml").write_text(f"""
        [[site]]
        name = "site"
        origins = [
          {{ id = "origin", domain_name = "{mesh.site_origin}" }},
          {{ id = "sso", domain_name = "{rules_kit.unused()}" }},
        ]
        [[site.cache_behaviors]]
        path_pattern = "/oauth2/*"
        target_origin_id = "sso"
        cache_policy = "CachingDisabled"
        [[site.rules]]
        when.not.path = "/oauth2/*"
        forward_auth.url = "http://{rules_kit.unused()}/oauth2/auth"
        forward_auth.sign_in_url = "/oauth2/start"
        forward_auth.copy_headers = ["X-Auth-Request-Email", "Authorization"]
        [[site.rules]]
        when.path = "/old"
        redirect.to = "/wiki"
    """)
    mesh.shoal("apply", "site.toml")


def session(mesh, issuer):
    """Returns the user's ID token."""
    start_proxy(mesh, issuer)
    browser = requests.Session()
    site = f"http://{mesh.edges[0]}"
    form = kit.expect(browser.get(f"{site}/wiki?a=1", headers=PAGE))
    assert form.url.startswith(f"{issuer}/oauth2/authorize"), form.url
    page = kit.expect(browser.post(form.url, {"sub": "ann"}))
    assert page.url == f"{site}/wiki?a=1", page.url
    seen = page.json()["headers"]
    assert seen["x-auth-request-email"] == "ann@shop.example", seen

    def is_refreshed(target, status):
        response = kit.expect(browser.get(site + target, allow_redirects=False), status)
        has_cookie = "Set-Cookie" in response.headers
        assert not has_cookie or response.headers["Cache-Control"].startswith("private"), response
        return has_cookie

    kit.until("a page refreshes the session", lambda: is_refreshed("/wiki", 200))
    kit.until("a redirect refreshes the session", lambda: is_refreshed("/old", 301))
    kit.expect(browser.get(f"{site}/wiki"))

    # The server sees a viewer's own token, although the origin gets the server's.
    kit.expect(requests.get(f"{site}/api", headers={"Authorization": seen["authorization"]}))
    kit.expect(requests.get(f"{site}/api", headers={"Authorization": "Bearer forged"}), 401)

    kit.expect(browser.get(f"{site}/oauth2/sign_out", allow_redirects=False), 302)
    kit.expect(browser.get(f"{site}/wiki"), 401)
    return seen["authorization"].removeprefix("Bearer ")


def discovery(mesh, issuer, token):
    common = f'algorithm = "RS256", issuer = ["https://a.invalid", "{issuer}"]'
    rules = {
        "bearer": 'audience = ["blog", "shop"], claim_headers.X-User = "sub"',
        "audience": 'audience = "blog"',
        "editors": 'audience = "shop", '
        'required_claims = { groups = "editors", email = "*@shop.*" }',
        "admins": 'audience = "shop", required_claims.groups = "admins"',
        "header": 'audience = "shop", header = "X-Assertion", shared = true',
        "query": 'audience = "shop", query = "access_token", shared = true',
    }
    rule = '[[distribution.rules]]\nwhen.path = "/{}"\njwt = {{ {}, {} }}\n'
    written = [rule.format(name, common, keys) for name, keys in rules.items()]
    rules_kit.apply_site(mesh, 'logging.format = "json"\n' + "".join(written))
    bearer = {"Authorization": f"Bearer {token}"}
    assert mesh.get("/bearer", bearer).json()["headers"]["x-user"] == "ann"
    statuses = [
        mesh.get(f"/{it}", bearer).status for it in ("audience", "editors", "admins", "header")
    ]
    assert statuses == [401, 200, 403, 401], statuses
    assert mesh.get("/bearer", {"Authorization": f"Bearer {token[:-8]}AAAAAAAA"}).status == 401

    assert "x-assertion" not in mesh.get("/header", {"X-Assertion": token}).json()["headers"]
    assert mesh.get("/header", {"X-Assertion": f"Bearer {token}"}).is_hit
    assert mesh.get(f"/query?a=1&access_token={token}").json()["target"] == "/query?a=1"
    assert mesh.get("/query?a=1", bearer).is_hit and len(fetched("/query")) == 1
    assert mesh.get(f"/query?last=1&access_token={token}x").status == 401

    def logs():
        text = "".join(file.read_text() for file in Path().glob("*/**/*.log"))
        return "last=1" in text and text

    assert token not in kit.until("the access log", logs)


def certificate(key):
    name = x509.Name.from_rfc4514_string("CN=issuer")
    now = datetime.datetime.now(datetime.UTC)
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now, now)
    return builder.sign(key, SHA256()).public_bytes(Encoding.PEM)


def key_files(mesh):
    large = rsa.generate_private_key(65537, 3072)
    curve = ec.generate_private_key(ec.SECP384R1())
    edwards = ed25519.Ed25519PrivateKey.generate()

    def pem(key, form=PublicFormat.SubjectPublicKeyInfo):
        return key.public_key().public_bytes(Encoding.PEM, form)

    def jwks(**members):
        """Beside a key that fits, and that has signed nothing."""
        other = rsa.generate_private_key(65537, 2048)
        one, two = (
            jwt.algorithms.RSAAlgorithm.to_jwk(it.public_key(), True) for it in (large, other)
        )
        return json.dumps({"keys": [one | members, two]}).encode()

    cases = [
        ("RS256", large, pem(large), 200),
        ("PS384", large, pem(large, PublicFormat.PKCS1), 200),
        ("RS256", large, certificate(large), 200),
        ("RS256", large, re.sub(rb"-----.*-----|\n", b"", pem(large)), 200),
        ("ES384", curve, certificate(curve), 200),
        ("EdDSA", edwards, pem(edwards), 200),
        ("RS256", large, b"\xef\xbb\xbf" + jwks(alg="RS256"), 200),
        ("RS256", large, jwks(alg="PS256"), 401),
        ("RS256", large, jwks(key_ops=["encrypt"]), 401),
    ]
    rules = ""
    for at, (algorithm, _, content, _) in enumerate(cases):
        Path(f"{at}.key").write_bytes(content)
        settings = f'algorithm = "{algorithm}", key_file = "{at}.key", audience = "app"'
        rules += f'[[distribution.rules]]\nwhen.path = "/{at}"\njwt = {{ {settings} }}\n'
    rules_kit.apply_site(mesh, rules)
    for at, (algorithm, key, _, status) in enumerate(cases):
        # As in the access tokens of Amazon Cognito.
        for client, expected in [("app", status), ("other", 401)]:
            token = jwt.encode({"client_id": client, "exp": time.time() + 600}, key, algorithm)
            response = mesh.get(f"/{at}", {"Authorization": f"Bearer {token}"})
            assert response.status == expected, (at, client, response)


def failing_issuers(mesh, token):
    for url, cause in [
        (f"http://127.0.0.1:{kit.free_port()}/keys", "refused"),
        (f"http://{mesh.site_origin}/page", "no JWKS"),
    ]:
        settings = f'algorithm = "RS256", jwks_url = "{url}?secret", audience = "shop"'
        issuer = jwt.decode(token, options={"verify_signature": False})["iss"]
        rules_kit.apply_site(mesh, f"rules.jwt = {{ {settings}, issuer = '{issuer}' }}")
        assert mesh.get("/", {"Authorization": f"Bearer {token}"}).status == 503
        troubles = [it["what"] for it in json.loads(mesh.shoal("top", "--json"))["troubles"]]
        assert any(f"{url}: " in it and cause in it for it in troubles), troubles


if __name__ == "__main__":
    kit.main(rules_kit.serve, visit)
