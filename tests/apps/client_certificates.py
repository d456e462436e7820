"""Certificates from OpenSSL, at one node and at nginx with `ssl_verify_client`."""

import http.client
import json
import socket
import ssl
import subprocess
import threading
from pathlib import Path

import kit
import rules_kit
from harness.client import Response

SUBJECT = "/C=DE/O=Shop, Inc./CN=Jörg \\+ co/emailAddress=j@shop.example"
SITES = """
aliases = ["shop.example"]
client_ca_file = "client-cas.pem"

[[distribution.rules]]
when = { path = "/staff/*" }
client_certificate = { subject_header = "X-Client", shared = true }

[[distribution]]
name = "open"
aliases = ["open.example"]
origin = "http://ORIGIN"
"""


def openssl(line, *more):
    subprocess.run(["openssl", *line.split(), *more], check=True, capture_output=True)


def issue(name, subject, issuer=None, extension="basicConstraints=CA:FALSE"):
    key = f"-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {name}.key"
    by = f"-CA {issuer}.pem -CAkey {issuer}.key -addext {extension}" if issuer else ""
    if issuer and "basic" not in extension:
        by += " -addext basicConstraints=CA:FALSE"
    openssl(f"req -x509 -utf8 {key} -out {name}.pem {by}", "-subj", subject)


def crl_that_revokes(name):
    Path("index.txt").touch()
    Path("number").write_text("01\n")
    keys = "database = index.txt\ncrlnumber = number\ndefault_md = sha256\ndefault_crl_days = 1"
    Path("ca.cnf").write_text(f"[ca]\ndefault_ca = own\n[own]\n{keys}\n")
    ca = "ca -config ca.cnf -cert ca.pem -keyfile ca.key"
    openssl(f"{ca} -revoke {name}.pem")
    openssl(f"{ca} -gencrl -out crl.pem")
    return Path("crl.pem").read_text()


class Client:
    def __init__(self, name=None, version=ssl.TLSVersion.TLSv1_3):
        self.context = ssl.create_default_context(cafile="ca.pem")
        self.context.maximum_version = version
        if name:
            self.context.load_cert_chain(f"{name}.pem", f"{name}.key")

    def connect(self, port, name="shop.example", session=None):
        connection = http.client.HTTPConnection("shop.example")
        plain = socket.create_connection(("127.0.0.1", port), kit.TIMEOUT)
        connection.sock = self.context.wrap_socket(plain, server_hostname=name, session=session)
        return connection


def get(connection, target="/staff/a"):
    connection.request("GET", target, headers={"X-Client": "CN=forged"})
    response = connection.getresponse()
    return Response(response.status, response.headers, response.read())


def visit(program, origin, *_):
    for name in ["ca", "other-ca"]:
        issue(name, f"/CN={name}")
    issue("server", "/CN=shop", "ca", "subjectAltName=DNS:shop.example,DNS:open.example")
    issue("ann", SUBJECT, "ca")
    issue("stranger", SUBJECT, "other-ca")
    plain, port, mesh_port, admin, nginx_port = (kit.free_port() for _ in range(5))
    flags = {"http": plain, "https": port, "listen": mesh_port, "admin-listen": admin}
    flags = [f"--{flag}=127.0.0.1:{number}" for flag, number in flags.items()]
    subprocess.Popen([program, "serve", "--origin", f"http://{origin}", *flags])
    mesh = rules_kit.create_mesh(program, origin)
    mesh.attach("node-1", http=f"127.0.0.1:{plain}", admin=f"127.0.0.1:{admin}")
    kit.until("the node serves", lambda: kit.is_listening(plain) and mesh.get("/").status == 200)

    def trust(cas):
        Path("client-cas.pem").write_text(cas)
        rules_kit.apply_site(mesh, SITES.replace("ORIGIN", origin))

    trust(Path("ca.pem").read_text())
    mesh.shoal("import", "certificate", "shop", "--chain", "server.pem", "--key", "server.key")
    here = Path.cwd()
    server = f"""
        listen 127.0.0.1:{nginx_port} ssl;
        ssl_certificate {here}/server.pem;
        ssl_certificate_key {here}/server.key;
        ssl_client_certificate {here}/ca.pem;
        ssl_verify_client on;
        location / {{ proxy_pass http://{origin}; proxy_set_header X-Client $ssl_client_s_dn; }}
    """
    threading.Thread(target=kit.nginx, args=(kit.free_port(), server), daemon=True).start()
    kit.until("nginx listens", lambda: kit.is_listening(nginx_port))
    subject = get(Client("ann").connect(nginx_port)).json()["headers"]["x-client"]

    def is_secured():
        try:
            return Client().connect(port)
        except ssl.SSLError:
            return None

    kit.until("the node has the certificate", is_secured)
    for version in [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3]:
        for name, status in [("ann", 200), (None, 403), ("stranger", 403)]:
            client = Client(name, version)
            first = client.connect(port)
            assert "x-client" not in get(first, "/open").json()["headers"]
            again = client.connect(port, session=first.sock.session)
            assert again.sock.session_reused
            for response in [get(first), get(again)]:
                assert response.status == status, (version, name, response)
                assert status != 200 or json.loads(response.text)["headers"]["x-client"] == subject
    ann = Client("ann")
    opened = ann.connect(port)
    assert get(opened).is_hit
    assert (
        mesh.get("/staff/a", {"Host": "shop.example", "X-Forwarded-Proto": "https"}).status == 403
    )
    assert get(ann.connect(port, "open.example")).status == 421

    session = opened.sock.session
    revoked = Path("ca.pem").read_text() + crl_that_revokes("ann")
    for cas, reason in [(revoked, "revoked"), (Path("other-ca.pem").read_text(), "not from a CA")]:
        trust(cas)
        for connection in [opened, ann.connect(port, session=session)]:
            response = get(connection)
            assert response.status == 403 and reason in response.text, response
    every_crl_counts(trust, port)


def every_crl_counts(trust, port):
    issue("branch", "/CN=branch", "ca", "basicConstraints=CA:TRUE")
    issuers = {"bob": "ca", "cy": "branch", "dan": "ca"}
    for name, issuer in issuers.items():
        issue(name, f"/CN={name}", issuer)

    def statuses(cas):
        trust(cas)
        return [get(Client(name).connect(port)).status for name in issuers]

    branch = Path("branch.pem").read_text()
    assert statuses(branch) == [403, 200, 403]
    cas = Path("ca.pem").read_text() + branch + Path("crl.pem").read_text()
    cas += crl_that_revokes("bob")
    assert statuses(cas) == [403, 200, 200]
    assert statuses(cas + crl_that_revokes("branch")) == [403, 403, 200]


if __name__ == "__main__":
    kit.main(rules_kit.serve, visit)
