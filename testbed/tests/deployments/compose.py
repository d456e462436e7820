"""Takes the commands in cluster/compose.yaml through failures: compose.py PROGRAM DIRECTORY"""

import secrets
import shutil

import containers
import yaml
from containers import (
    HOME,
    REPOSITORY,
    SITES,
    Container,
    is_one_mesh,
    publish,
    shoal,
    wait,
)

SERVICES = yaml.safe_load((REPOSITORY / "cluster/compose.yaml").read_text())["services"]
FIRST, *OTHERS = SERVICES
running = {}


def up(*names):
    running.update({name: Container(name) for name in names})
    publish((one.address, name) for name, one in running.items())
    for name in names:
        service = SERVICES[name]
        mounts = {f"/run/secrets/{one}": HOME / one for one in service["secrets"]}
        for source, path in (one.split(":") for one in service["volumes"]):
            mounts[path] = HOME / "volumes" / source
            mounts[path].mkdir(parents=True, exist_ok=True)
        # All containers share one network namespace here.
        env = {"SHOAL_LISTEN": "0.0.0.0:7400", "SHOAL_ADMIN_LISTEN": "0.0.0.0:7480"}
        running[name].start(["shoal", *service["command"]], env, mounts, ["/data"])


def survives_failures():
    (HOME / "join").write_text(secrets.token_hex(32))
    up(*SERVICES)
    wait("compose up gives a mesh", lambda: is_one_mesh(running.values()))
    shoal("apply", "--file=-", f"--admin=http://{running[FIRST].address}:7480", stdin=SITES)
    keys = HOME / "volumes"
    wait("the voters have the CA's key", lambda: len(list(keys.glob("*/authority/ca.key"))) == 3)

    while running:
        running.popitem()[1].kill()
    shutil.rmtree(HOME / "volumes" / FIRST)
    up(FIRST)
    wait(
        "the first node waits for the others", lambda: running[FIRST].has_logged("waiting to join")
    )
    up(*OTHERS)
    wait(
        "all have new addresses, and the first an empty volume",
        lambda: is_one_mesh(running.values()),
    )
    for name in [name for name, service in SERVICES.items() if "ports" in service]:
        wait(f"{name} serves", lambda name=name: running[name].get(8080, "/") == b"from the origin")


if __name__ == "__main__":
    try:
        containers.set_up()
        survives_failures()
        containers.check_no_panic()
    except BaseException:
        containers.print_logs()
        raise
