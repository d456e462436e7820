"""Real servers on loopback: Knot, BIND, moto and pebble. Each ends with its mesh."""

import json
import os
import secrets
import ssl
from contextlib import closing
from http.client import HTTPSConnection
from pathlib import Path
from xml.etree import ElementTree

import dns.query
import dns.rcode
import dns.rdatatype
import dns.tsig
import dns.update
import dns.zone
import route53
from harness.client import request
from harness.mesh import Mesh, Node
from harness.ports import free_address, free_port
from harness.processes import execute, spawn
from harness.waiting import eventually
from route53 import tag
from zone import APEX, SOA, NameServer, Record, resolve, rrset, split

# What a primary adds to its zone. BIND keeps the progress of signing in the last.
GENERATED_TYPES = ("SOA", "RRSIG", "NSEC", "DNSKEY", "CDS", "CDNSKEY", "TYPE65534")
MOTO_PYTHON = Path(__file__).parents[2] / "target/origin-tools/bin/python"
# moto refuses a CREATE that equals any earlier one, even if that set has been deleted since.
# Route 53 does not, and an edge that returns needs it.
MOTO = """
import moto.route53.models, moto.server
moto.route53.models.ChangeList.__contains__ = lambda *_: False
moto.server.main()
"""


class Server:
    """A process with a directory of its own."""

    def __init__(self, mesh: Mesh, name: str) -> None:
        self.mesh = mesh
        self.directory = mesh.directory / name
        self.directory.mkdir()

    def start(self, *command: str, **variables: str) -> None:
        log = self.directory / "log"
        self.mesh.callback(spawn(command, log, cwd=self.directory, env=os.environ | variables).kill)

    def run(self, *command: str) -> str:
        return execute(command, cwd=self.directory).stdout

    def log(self) -> str:
        return (self.directory / "log").read_text()


class Primary(Server):
    """A name server that accepts updates and transfers with a key of BIND's `tsig-keygen`."""

    ttl_seconds = 1

    def __init__(self, mesh: Mesh, name: str) -> None:
        super().__init__(mesh, name)
        self.name_server = free_address()
        self.bind_key = self.run("/usr/sbin/tsig-keygen", "-a", "hmac-sha512", "bind")
        self.bind_secret = self.bind_key.split('"')[3]
        self.own_key = dns.tsig.Key("bind", self.bind_secret, "hmac-sha512")
        # The key file that `settings` writes.
        self.key = self.bind_key
        (self.directory / "zone").write_text(f"@ 300 SOA {SOA}\n@ 300 NS ns.other.example.\n")

    def settings(self, directory: Path) -> str:
        (directory / "tsig.key").write_text(self.key)
        return f"""
kind = "rfc2136"
key_file = "tsig.key"
server = "{self.name_server}"
name_servers = ["{self.name_server}"]
"""

    def add(self, *records: Record) -> None:
        update = dns.update.UpdateMessage(APEX, keyring=self.own_key)
        update.update.extend(map(rrset, records))
        host, port = split(self.name_server)
        assert dns.query.tcp(update, host, 10, port).rcode() == dns.rcode.NOERROR
        eventually("the records are served", lambda: self.records() >= set(records))

    def records(self) -> set[Record]:
        host, port = split(self.name_server)
        transfer = dns.query.xfr(host, APEX, port=port, keyring=self.own_key, relativize=False)
        records = (
            Record(
                name.to_text(omit_final_dot=True),
                dns.rdatatype.to_text(value.rdtype),
                value.to_text(),
                ttl,
            )
            for name, ttl, value in dns.zone.from_xfr(transfer, relativize=False).iterate_rdatas()
        )
        records = (it for it in records if (it.name, it.type) != (APEX, "NS"))
        return {it for it in records if it.type not in GENERATED_TYPES}


class Knot(Primary):
    """Also accepts a key of Knot's `keymgr`."""

    def __init__(self, mesh: Mesh, *other_zones: str) -> None:
        super().__init__(mesh, "knot")
        self.keymgr_key = self.new_keymgr_key()
        self.key = self.keymgr_key
        zones = "".join(
            f"  - domain: {it}\n    file: {self.directory}/zone\n    acl: keys\n"
            for it in (APEX, *other_zones)
        )
        (self.directory / "knot.conf").write_text(f"""
server:
  listen: {self.name_server.replace(":", "@")}
  rundir: {self.directory}
  udp-workers: 1
  tcp-workers: 1
  background-workers: 1
log:
  - target: stderr
    any: debug
database:
  storage: {self.directory}
{self.keymgr_key}
  - id: bind
    algorithm: hmac-sha512
    secret: {self.bind_secret}
acl:
  - id: keys
    key: [shoal, bind]
    action: [update, transfer]
zone:
{zones}""")
        self.start("/usr/sbin/knotd", "--config=knot.conf")
        eventually("Knot serves the zone", lambda: resolve(self.name_server, APEX, "SOA"))

    def new_keymgr_key(self) -> str:
        return self.run("/usr/sbin/keymgr", "-t", "shoal", "hmac-sha256")


class Bind(Primary):
    """Signs the zone inline, so its answers follow an update a moment later."""

    def __init__(self, mesh: Mesh) -> None:
        super().__init__(mesh, "bind")
        host, port = split(self.name_server)
        (self.directory / "named.conf").write_text(f"""
{self.bind_key}
controls {{ }};
options {{
  directory "{self.directory}";
  pid-file none;
  session-keyfile none;
  listen-on port {port} {{ {host}; }};
  listen-on-v6 {{ none; }};
  recursion no;
  dnssec-validation no;
  notify no;
}};
zone "{APEX}" {{
  type primary;
  file "zone";
  dnssec-policy default;
  inline-signing yes;
  allow-update {{ key bind; }};
  allow-transfer {{ key bind; }};
}};
""")
        self.start("/usr/sbin/named", "-g", "-n", "1", "-c", "named.conf")
        eventually("BIND has signed the zone", lambda: resolve(self.name_server, APEX, "NSEC"))


class Moto(Server):
    """moto's Route 53, with a name server that gives what it lists."""

    ttl_seconds = 1

    def __init__(self, mesh: Mesh) -> None:
        super().__init__(mesh, "moto")
        port = free_port()
        self.address = f"127.0.0.1:{port}"
        self.start(str(MOTO_PYTHON), "-c", MOTO, "--host=127.0.0.1", f"--port={port}")
        zone = [tag("Name", APEX), tag("CallerReference", "1")]
        created = eventually(
            "moto answers", lambda: self.call("/hostedzone", "CreateHostedZoneRequest", *zone)
        )
        self.zone_id = created.findtext("{*}HostedZone/{*}Id").rpartition("/")[2]
        self.name_server = NameServer(lambda: list(self.records())).address

    def settings(self, directory: Path) -> str:
        url = f"http://{self.address}"
        table = route53.settings(directory, secrets.token_urlsafe(30), url)
        return f'{table}name_servers = ["{self.name_server}"]\n'

    def add(self, *records: Record) -> None:
        sets = map(route53.describe_set, route53.group(list(records)).values())
        changes = (tag("Change", tag("Action", "CREATE"), it) for it in sets)
        batch = tag("ChangeBatch", tag("Changes", *changes))
        self.call(f"/hostedzone/{self.zone_id}/rrset", "ChangeResourceRecordSetsRequest", batch)

    def records(self) -> set[Record]:
        sets = self.call(f"/hostedzone/{self.zone_id}/rrset").findall(".//{*}ResourceRecordSet")
        records = (record for it in sets for record in route53.parse_set(it))
        return {it for it in records if it.type not in ("SOA", "NS")}

    def call(self, path: str, *document: str) -> ElementTree.Element:
        # moto finds the service in the scope, and checks no signature.
        scope = f"{route53.KEY_ID}/20260101/us-east-1/route53/aws4_request"
        headers = {
            "Authorization": f"AWS4-HMAC-SHA256 Credential={scope}, SignedHeaders=host, Signature=0"
        }
        body = route53.document(*document).body if document else None
        method = "POST" if document else "GET"
        response = request(self.address, f"/2013-04-01{path}", method, body, headers)
        assert response.status < 300, response.body
        return ElementTree.fromstring(response.body)


class Pebble(Server):
    """An ACME CA that resolves names at `name_server`, and knows the ports of one edge."""

    def __init__(self, mesh: Mesh, name_server: str, edge: Node, https_port: int) -> None:
        super().__init__(mesh, "pebble")
        self.address = free_address()
        self.run(
            *["openssl", "req", "-x509", "-nodes", "-days", "2", "-subj", "/CN=pebble"],
            *["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"],
            *["-addext", "subjectAltName=IP:127.0.0.1"],
            *["-addext", "basicConstraints=critical,CA:FALSE"],
            *["-keyout", "api.key", "-out", "api.pem"],
        )
        config = {
            "listenAddress": self.address,
            "certificate": "api.pem",
            "privateKey": "api.key",
            "httpPort": split(edge.http)[1],
            "tlsPort": https_port,
        }
        (self.directory / "pebble.json").write_text(json.dumps({"pebble": config}))
        self.start(
            *["pebble", "-config", "pebble.json", "-dnsserver", name_server],
            PEBBLE_VA_NOSLEEP="1",
            PEBBLE_WFE_NONCEREJECT="0",
            PEBBLE_AUTHZREUSE="0",
        )
        eventually("pebble answers", self.is_ready)

    def is_ready(self) -> bool:
        context = ssl.create_default_context(cafile=self.directory / "api.pem")
        with closing(HTTPSConnection(self.address, context=context)) as connection:
            connection.request("GET", "/dir")
            return connection.getresponse().status == 200

    def acme_table(self) -> str:
        return f'[acme]\ndirectory = "https://{self.address}/dir"\nca_file = "pebble/api.pem"\n'
