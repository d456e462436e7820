"""What a mesh with a DNS provider does not do.

guards.py PROGRAM TEST runs one test.
"""

import base64
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cloudflare import Cloudflare
from harness.mesh import Mesh
from harness.waiting import eventually
from operating import WWW, Operator, addresses, main, output, start
from route53 import Route53
from zone import APEX

# `age` reads a passphrase only from a terminal.
DECRYPT = "script -qec 'age -d -o backup.json backup.age' /dev/null < passphrase"


def credential_is_only_in_one_file_of_each_voter(mesh: Mesh) -> None:
    provider = Cloudflare()
    operator = Operator(mesh, provider, WWW)
    nodes = start(mesh, edges=4, voters=3)
    edge = nodes[-1]
    printed = edge.apply(operator.provider_table() + operator.site_table())
    secret = provider.secret.encode()
    forms = [secret, secret.hex().encode(), base64.b64encode(secret), str(list(secret)).encode()]

    def has_secret(content: bytes) -> bool:
        return any(form in content or form.replace(b" ", b"") in content for form in forms)

    def holders() -> set[Path]:
        files = (it for node in nodes for it in node.data.rglob("*") if it.is_file())
        return {it for it in files if has_secret(it.read_bytes())}

    expected = {node.data / "dns-credentials" for node in nodes[:3]}
    eventually("all voters have the credential", lambda: holders() >= expected)
    assert all(it.stat().st_mode & 0o077 == 0 for it in expected)
    operator.wait_for_records(*nodes)

    (mesh.directory / "passphrase").write_text("a passphrase for tests\n")
    operator.shoal("backup", "backup.age", "--passphrase-file=passphrase", "--without-keys")
    subprocess.run(DECRYPT, shell=True, cwd=mesh.directory, check=True, capture_output=True)
    backup = (mesh.directory / "backup.json").read_text()
    assert provider.url in backup
    commands = [["get", "dns-providers"], ["get", "dns-providers", "--json"], ["dns", "status"]]
    texts = [printed, backup, *(operator.shoal(*it) for it in commands)]
    for text in [*texts, *(node.log() for node in nodes)]:
        assert not has_secret(text.encode()), text
    for node in nodes:
        node.kill()
    assert holders() == expected, holders()


def token_for_one_site_gives_no_domain_to_a_provider(mesh: Mesh) -> None:
    provider = Cloudflare()
    operator = Operator(mesh, provider, WWW)
    start(mesh, edges=1)
    operator.site_keys = ""
    operator.apply()
    token = operator.shoal("token", "create", "shop", "--can=write", "--site=shop")
    (mesh.directory / "shop.token").write_text(token)
    flag = "--admin-token-file=shop.token"

    def assert_refused(text: str) -> None:
        ended = operator.try_apply(flag, text=text)
        assert ended.returncode == 1 and "token" in output(ended), ended

    assert_refused(operator.provider_table().replace('"main"', '"own"'))
    operator.site_keys = 'dns = "main"'
    assert_refused(operator.site_table())
    assert not operator.status(WWW)

    operator.apply()
    operator.site_keys += "\nmerge_slashes = true"
    operator.apply(flag, text=operator.site_table())
    operator.domains.append(f"mail.{APEX}")
    assert_refused(operator.site_table())
    assert not operator.status(f"mail.{APEX}")


def nothing_changes_while_most_edges_look_dead(mesh: Mesh) -> None:
    provider = Route53()
    operator = Operator(mesh, provider, WWW)
    first, second, third = start(mesh, edges=3)
    operator.apply()
    operator.wait_for_records(first, second, third)
    writes = provider.writes()
    second.kill()
    third.kill()
    assert operator.wait_for_state(WWW, "held")["reason"]
    assert provider.writes() == writes
    # With most edges alive, the one that is dead leaves.
    second.start()
    operator.wait_for_records(first, second)
    assert all(it >= addresses(first, second) for it in provider.zone.answers(WWW)[-2:])


def private_addresses_are_written_only_if_allowed(mesh: Mesh) -> None:
    provider = Cloudflare()
    operator = Operator(mesh, provider, WWW)
    (node,) = start(mesh, edges=1)
    operator.provider_keys = ""
    operator.try_apply()
    status = operator.wait_for_status(
        WWW, "names the key", lambda it: "private_addresses" in str(it["reason"])
    )
    assert not status["wanted"] and not provider.writes(), status
    operator.provider_keys = "private_addresses = true"
    operator.apply()
    operator.wait_for_records(node)


def hanging_provider_delays_no_change_purge_or_request(mesh: Mesh) -> None:
    provider = Cloudflare()
    operator = Operator(mesh, provider, WWW)
    (node,) = start(mesh, edges=1)
    provider.holds = lambda _: True
    with ThreadPoolExecutor() as threads:
        # This command waits for the provider, but its change does not.
        applying = threads.submit(operator.try_apply)
        try:
            eventually("the provider hangs", lambda: provider.held)
            assert node.get("/page", WWW).status == 200
            mesh.origin.version += 1
            operator.shoal("purge", f"{WWW}/page", "--wait=fenced")
            assert node.get("/page", WWW).body == b"/page version 2\n"
            (mesh.directory / "demo.toml").write_text(mesh.origin.distribution())
            operator.shoal("apply", "demo.toml")
            assert node.get("/page").status == 200
            assert operator.status(WWW)["state"] == "waiting"
            assert not applying.done(), applying.result()
        finally:
            provider.release()
    operator.wait_for_records(node)


if __name__ == "__main__":
    main(globals())
