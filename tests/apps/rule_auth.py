"""Authentication with the files of htpasswd, the tokens of PyJWT, and oauth2-proxy."""

import base64
import json
import subprocess
import time
from pathlib import Path
from urllib.parse import urlencode

import jwt
import kit
import rules_kit
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from harness.ports import port_of
from rules_kit import fetched

OAUTH2_PROXY = Path(__file__).parents[2] / "target/auth-tools/bin/oauth2-proxy"
PASSWORD = "pä:ss word, longer than one block of MD5"
SCHEMES = ["B", "m", "s", "2", "5"]
SECRET = "0123456789abcdef" * 4


def visit(*arguments):
    mesh = rules_kit.attach(*arguments)
    for step in [passwords, tokens, single_sign_on]:
        step(mesh)


def htpasswd(file, scheme, user):
    Path(file).touch()
    subprocess.run(["htpasswd", f"-b{scheme}", file, user, PASSWORD.encode()], check=True)


def passwords(mesh):
    def get(target, user, password=PASSWORD, **options):
        credentials = base64.b64encode(f"{user}:{password}".encode()).decode()
        headers = {"Authorization": f"Basic {credentials}", "X-User": "root", "X_User": "root"}
        return mesh.get(target, headers, **options)

    for scheme in SCHEMES:
        htpasswd("staff.htpasswd", scheme, f"user-{scheme}")
    site = """
        [[distribution.rules]]
        when = { path = "/staging/*", not = { address_set = "office" } }
        basic_auth = { htpasswd_file = "staff.htpasswd", shared = true }
        [[distribution.rules]]
        when = { path = "/mine/*" }
        basic_auth = { htpasswd_file = "staff.htpasswd", user_header = "X-User" }
        [[address_set]]
        name = "office"
        addresses = ["127.0.0.9"]
    """
    rules_kit.apply_site(mesh, site)
    assert "unchanged" in mesh.shoal("apply", "-f", "site.toml")
    assert "$2y$" not in mesh.shoal("get", "distribution", "site")
    for user in [f"user-{scheme}" for scheme in SCHEMES] * 2:
        assert get("/staging/", user).status == 200, user
        assert get("/staging/", user, PASSWORD + "x").status == 401, user
        seen = get("/mine/", user).json()["headers"]
        assert seen["x-user"] == user and not {"authorization", "x_user"} & set(seen), seen
    assert (len(fetched("/staging/")), len(fetched("/mine/"))) == (1, 10)
    refused = mesh.get("/x/..%2Fstaging/", edge=1)
    assert refused.status == 401 and refused.headers["www-authenticate"].startswith("Basic realm=")
    assert mesh.get("/staging/", source="127.0.0.9").status == 200
    assert "x-user" not in get("/open", "nobody").json()["headers"]
    guesses = [get("/staging/", "user-s", at, source="127.0.0.4").status for at in range(21)]
    assert guesses == [401] * 20 + [429]

    subprocess.run(["htpasswd", "-D", "staff.htpasswd", "user-B"], check=True)
    rules_kit.apply_site(mesh, site)
    assert get("/staging/", "user-B").status == 401


def tokens(mesh):
    first, second = (rsa.generate_private_key(65537, 2048) for _ in range(2))
    curve, edwards = ec.generate_private_key(ec.SECP256R1()), ed25519.Ed25519PrivateKey.generate()
    jwks = f'jwks_url = "http://{mesh.site_origin}/jwks.json", issuer = "sso"'
    cases = [
        ("HS256", SECRET, SECRET[::-1], 'secret_file = "secret"'),
        ("RS256", first, second, 'key_file = "rsa.pem"'),
        ("ES256", curve, ec.generate_private_key(ec.SECP256R1()), 'key_file = "ec.pem"'),
        ("PS256", first, second, jwks),
        ("EdDSA", edwards, ed25519.Ed25519PrivateKey.generate(), jwks),
    ]
    Path("secret").write_text(SECRET + "\n")
    for file, key in [("rsa.pem", first), ("ec.pem", curve)]:
        pem = key.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo)
        Path(file).write_bytes(pem)
    keys = [
        jwt.get_algorithm_by_name(name).to_jwk(key.public_key(), as_dict=True) | {"kid": name}
        for name, key, *_ in cases[3:]
    ]
    Path("jwks.json").write_text(json.dumps({"keys": keys}))
    rule = """
        [[distribution.rules]]
        when.path = "/{0}"
        jwt = {{ algorithm = "{0}", {1}, audience = "shop", claim_headers = {{ X-User = "sub" }} }}
    """
    rules_kit.apply_site(mesh, "".join(rule.format(name, source) for name, *_, source in cases))

    def get(name, key, algorithm, **changes):
        claims = {"sub": "ann", "iss": "sso", "aud": "shop", "exp": time.time() + 600} | changes
        token = jwt.encode(claims, key, algorithm, {"kid": name})
        return mesh.get(f"/{name}", {"Authorization": f"Bearer {token}", "X-User": "root"})

    for name, key, other, _ in cases:
        for user in ["ann", "bob"]:
            assert get(name, key, name, sub=user).json()["headers"]["x-user"] == user
        refused = [
            mesh.get(f"/{name}"),
            get(name, other, name),
            get(name, None, "none"),
            get(name, key, name, exp=time.time() - 60),
            get(name, key, name, aud="other"),
        ]
        assert [response.status for response in refused] == [401] * 5, name
    assert len(fetched("/jwks.json")) == 1


def single_sign_on(mesh):
    htpasswd("sso.htpasswd", "B", "ann")
    # Its users come from a file, so the provider is never asked.
    nowhere = f"http://{mesh.site_origin}/provider"
    flags = {
        "http-address": rules_kit.unused(),
        "htpasswd-file": "sso.htpasswd",
        "cookie-secret": SECRET[:32],
        "cookie-secure": "false",
        "client-id": "shop",
        "client-secret": "unused",
        "email-domain": "*",
        "reverse-proxy": "true",
        "set-xauthrequest": "true",
        "whitelist-domain": mesh.edges[0],
    } | {f"{name}-url": nowhere for name in ["login", "redeem", "profile", "validate"]}
    proxy = subprocess.Popen([OAUTH2_PROXY, *(f"--{name}={it}" for name, it in flags.items())])
    kit.until("oauth2-proxy listens", lambda: kit.is_listening(port_of(rules_kit.unused())))
    Path("site.toml").write_text(f"""
        [[distribution]]
        name = "site"
        origins = [
          {{ id = "origin", domain_name = "{mesh.site_origin}" }},
          {{ id = "sso", domain_name = "{rules_kit.unused()}" }},
        ]
        [[distribution.cache_behaviors]]
        path_pattern = "/oauth2/*"
        target_origin_id = "sso"
        cache_policy = "CachingDisabled"
        [[distribution.rules]]
        when = {{ not = {{ path = "/oauth2/*" }} }}
        [distribution.rules.forward_auth]
        url = "http://{rules_kit.unused()}/oauth2/auth"
        sign_in_url = "/oauth2/sign_in"
        copy_headers = ["X-Auth-Request-User"]
    """)
    mesh.shoal("apply", "-f", "site.toml")
    assert mesh.get("/wiki", {"X-Auth-Request-User": "ann"}).status == 401
    sign_in = mesh.get("/wiki?a=1&b=2", {"Accept": "text/html"}).headers["location"]
    form = urlencode({"username": "ann", "password": PASSWORD})
    kind = {"Content-Type": "application/x-www-form-urlencoded"}
    signed = mesh.get(sign_in, kind, method="POST", body=form)
    assert signed.headers["location"] == f"http://{mesh.edges[0]}/wiki?a=1&b=2", signed
    session = {"Cookie": signed.headers["set-cookie"].split(";")[0], "X-Auth-Request-User": "root"}
    assert mesh.get("/wiki", session, edge=1).json()["headers"]["x-auth-request-user"] == "ann"
    proxy.kill()
    proxy.wait()
    assert mesh.get("/wiki", session, edge=1).status == 503


if __name__ == "__main__":
    kit.main(rules_kit.serve, visit)
