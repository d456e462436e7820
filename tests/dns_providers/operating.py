"""What an operator does and sees, for all tests of DNS providers."""

import json
import re
import subprocess
import sys
from typing import Any

from harness.mesh import Mesh, Node
from harness.ports import free_port
from harness.waiting import WaitTimeout, eventually, until
from zone import APEX, resolve, split

WWW = f"www.{APEX}"
WILDCARD = f"*.{APEX}"
# Addresses that are no edge's.
OLD_ADDRESS = "127.0.9.1"
OTHER_ADDRESS = "127.0.9.2"

Ended = subprocess.CompletedProcess[str]


def start(mesh: Mesh, *flags: str, edges: int = 2, voters: int = 1) -> list[Node]:
    """Starts edges in one region, of which the first are voters too and get `flags`."""
    add(mesh, *flags, regions=["eu"] * edges, voters=voters)
    return start_added(mesh, voters)


def add(mesh: Mesh, *flags: str, regions: list[str], voters: int = 1) -> list[Node]:
    """One edge for each of `regions`, not started yet."""
    first = mesh.add("node-1", "--bootstrap", *flags, region=regions[0])
    for number, region in enumerate(regions[1:], 2):
        name = f"node-{number}"
        if number <= voters:
            mesh.add(name, f"--seed={first.peers}", *flags, region=region)
        else:
            mesh.add(name, f"--seed={first.peers}", tiers="edge", region=region)
    return mesh.nodes


def start_added(mesh: Mesh, voters: int = 1) -> list[Node]:
    first, *others = mesh.nodes
    first.start().leased()
    for node in others:
        node.start()
    for node in others:
        node.leased()
    eventually("all protocols are known", lambda: first.api("/v1/status")["protocol"])
    eventually("the voters are chosen", lambda: first.voters() == voters)
    return mesh.nodes


def listen_for_https(node: Node) -> int:
    """Gives a node that has not started a port for HTTPS, and returns that."""
    ip = split(node.http)[0]
    port = free_port(ip)
    node.flags.append(f"--https={ip}:{port}")
    return port


def addresses(*nodes: Node) -> set[str]:
    return {split(node.http)[0] for node in nodes}


def code_of(ended: Ended) -> str:
    """The code with which `apply` offers to replace records."""
    code = re.search(r"--replace-records ([0-9a-f]{12})\b", output(ended))
    assert ended.returncode == 2 and code, ended
    return code[1]


def output(ended: Ended) -> str:
    return ended.stdout + ended.stderr


class Operator:
    """Gives the domains of the site `shop` to a provider, through the first node of a mesh."""

    def __init__(self, mesh: Mesh, provider: Any, *domains: str) -> None:
        self.mesh = mesh
        self.provider = provider
        self.domains = list(domains)
        self.provider_keys = "private_addresses = true"
        self.site_keys = 'dns = "main"'
        mesh.push(self.show_failure)

    def show_failure(self, failure: object, *_: object) -> None:
        if failure:
            print("--- the provider", *self.provider.log().splitlines()[-40:], sep="\n")

    def provider_table(self) -> str:
        return f"""
[[dns_provider]]
name = "main"
ttl_seconds = {self.provider.ttl_seconds}
{self.provider.settings(self.mesh.directory)}
{self.provider_keys}
"""

    def site_table(self) -> str:
        return f"""
[[site]]
name = "shop"
domains = {json.dumps(self.domains)}
origin = "127.0.0.1:{self.mesh.origin.server_port}"
{self.site_keys}
"""

    def run(self, *arguments: str) -> Ended:
        return self.mesh.nodes[0].run(*arguments)

    def shoal(self, *arguments: str) -> str:
        return self.mesh.nodes[0].shoal(*arguments)

    def try_apply(self, *flags: str, text: str | None = None) -> Ended:
        file = self.mesh.directory / "sites.toml"
        file.write_text(text or self.provider_table() + self.site_table())
        return self.run("apply", file.name, *flags)

    def apply(self, *flags: str, text: str | None = None) -> None:
        ended = self.try_apply(*flags, text=text)
        assert ended.returncode == 0, ended

    def apply_and_agree(self) -> Ended:
        ended = self.try_apply("--replace-records", code_of(self.try_apply()))
        assert ended.returncode == 0, ended
        return ended

    def drain(self, node: Node) -> None:
        self.shoal("drain", node.name, "--no-wait")

    def status(self, domain: str) -> dict[str, Any]:
        domains = self.mesh.nodes[0].api("/v1/dns")["domains"]
        return next((it for it in domains if it["domain"] == domain), {})

    def wait_for_problem(self, problem: str) -> None:
        def is_reported() -> bool:
            return any(it["id"] == problem for it in self.mesh.json("top")["troubles"])

        until(f"the problem {problem}", is_reported, pause_seconds=1)

    def wait_for_state(self, domain: str, *states: str) -> dict[str, Any]:
        return self.wait_for_status(domain, f"is {states}", lambda it: it["state"] in states)

    def wait_for_status(self, domain: str, what: str, holds: Any) -> dict[str, Any]:
        seen = {}

        def look() -> dict[str, Any] | None:
            nonlocal seen
            seen = self.status(domain)
            return seen if seen and holds(seen) else None

        try:
            return eventually(f"{domain} {what}", look)
        except WaitTimeout as error:
            error.add_note(f"the last status: {seen}")
            raise

    def wait_for_records(self, *nodes: Node, domains: list[str] | None = None) -> None:
        """Waits until the name server gives the addresses of these nodes, and the mesh knows."""
        wanted = addresses(*nodes)
        for domain in domains or self.domains:
            self.wait_for_status(
                domain,
                f"is in sync with {wanted}",
                lambda it: it["state"] == "in_sync" and set(it["wanted"]) == wanted,
            )
            assert self.resolve(domain.replace("*", "any")) == wanted, domain

    def resolve(self, name: str, kind: str = "A") -> set[str]:
        return resolve(self.provider.name_server, name, kind)


def main(tests: dict[str, Any]) -> None:
    """Runs the test that the command line names, with a new mesh."""
    program, test = sys.argv[1:]
    with Mesh(program) as mesh:
        tests[test](mesh)
