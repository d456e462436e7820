"""`shoal service` and the Debian package under systemd, as a user with a private home.

    python3 tests/service/scenarios.py PROGRAM SCENARIO [PROGRAM_OF_THE_LAST_RELEASE]

Each scenario has machines of its own (`machine.py`), and needs root.
"""

import json
import signal
import socket
import sys
from contextlib import ExitStack, contextmanager

import artifacts
import kit
from kit import COPY, DATA, FLAGS, LOCAL, PROJECT, UNIT
from machine import HOME, PROGRAM, Machine, is_isolated, isolate, prepare_namespaces

OLD_DATA = f"{PROJECT}/shoal-data/node"
AWS_KEY = 'a key with $signs and "quotes"'
SHOP = "https://shop.example"
CACHED = "http://blog.example/cached"
OTHER_PORTS = "--http 127.0.0.1:8081 --https 127.0.0.1:8444 --listen 7401 --admin-listen 7481"
# The first system call of each step that `shoal service install` is killed at, and its path.
MOMENTS = {
    "staging": ("^link", f"{OLD_DATA}/instance"),
    "marker": ("^rename", f"{OLD_DATA}/.moved.new"),
    "rename": ("^rename", "/var/lib/shoal.moving"),
    "clearing": ("^unlink", f"{OLD_DATA}/node.toml"),
    "owners": ("chown", f"{DATA}/instance"),
    "undo": ("^link", f"{DATA}/instance"),
}
BLOG = """
[[site]]
name = "blog"
domains = ["blog.example"]
origin = "127.0.0.1:3000"
"""


def tutorial_node_survives_reboot_upgrade_package_and_removal(files):
    pebble = kit.Pebble()
    origin = kit.start_origin()
    with new_machine(files | pebble.files) as machine:
        kit.build_site(machine, "first")
        machine.user(f"echo secret > notes; cd project; echo '{BLOG}' > blog.toml")
        flags = f"--origin ./dist --domain shop.example --disk-gib 1 {pebble.flags}"
        terminal = kit.serve(machine, flags, variables=f"AWS_SECRET_ACCESS_KEY='{AWS_KEY}'")
        assert f"formed a new mesh in {OLD_DATA}" in terminal.output(), terminal.output()
        kit.wait_for_body(machine, SHOP, "first")
        # From here on, a verified response shows that the certificate was kept.
        pebble.stop()
        machine.user("shoal apply project/blog.toml")
        kit.assert_other_account_gets_nothing(machine, OLD_DATA)
        kit.fill_cache(machine, CACHED)
        identity = kit.identity(machine, OLD_DATA)
        folders = (HOME, PROJECT, f"{PROJECT}/dist", f"{PROJECT}/dist/index.html")
        permissions = kit.permissions(machine, *folders)

        def assert_same_node(body):
            kit.assert_hit_after_start(machine, CACHED, origin)
            kit.wait_for_body(machine, SHOP, body)
            assert kit.identity(machine) == identity

        kit.install(machine)
        assert terminal.has_ended()
        kit.assert_runs(machine, COPY)
        assert_same_node("first")
        kit.assert_owned_by(machine, "shoal", DATA)
        assert machine.user(f"ls -A {OLD_DATA}").stdout == "moved\n"
        assert kit.permissions(machine, *folders) == permissions
        assert not kit.service_can_see(machine, f"{HOME}/notes")
        assert_has_aws_key(machine)
        assert "blog" in machine.user("shoal get sites").stdout
        kit.assert_other_account_gets_nothing(machine, DATA)

        kit.build_site(machine, "second")
        kit.wait_for_body(machine, SHOP, "second")
        for flags in ("", "--origin ./dist"):
            refusal = machine.user(f"cd project; shoal serve {flags}", check=False)
            assert refusal.returncode == 1 and "systemctl" in refusal.output, refusal.output
        assert machine.user(f"ls -A {OLD_DATA}").stdout == "moved\n"

        machine.reboot()
        kit.assert_runs(machine, COPY)
        assert_same_node("second")
        machine.user("sudo systemctl reload shoal")

        machine.install_program("shoal-next")
        kit.install(machine)
        kit.assert_runs(machine, COPY, "shoal-next")
        assert_same_node("second")
        assert_has_aws_key(machine)

        kit.dpkg(machine, "--install /media/shoal.deb")
        kit.assert_runs(machine, "/usr/bin/shoal", None)
        assert not machine.path(UNIT).exists() and not machine.path(COPY).exists()
        assert_same_node("second")
        assert_has_aws_key(machine)
        machine.reboot()
        kit.build_site(machine, "third")
        assert_same_node("third")

        kit.dpkg(machine, "--purge shoal")
        assert kit.unit_property(machine, "MainPID") == "0"
        assert kit.identity(machine) == identity


def folder_directly_in_a_private_home_is_served_until_uninstall(files):
    with new_machine(files) as machine:
        kit.build_site(machine, "first", HOME)
        machine.user("echo secret > notes")
        kit.serve(machine, "--origin ./dist", HOME)
        identity = kit.identity(machine, f"{HOME}/shoal-data/node")
        home, folder = kit.permissions(machine, HOME, f"{HOME}/dist")
        assert "ACL" in kit.install(machine, directory=HOME).output
        kit.wait_for_body(machine, LOCAL, "first")
        assert kit.permissions(machine, f"{HOME}/dist") == [folder]
        assert machine.root(f"runuser -u shoal -- ls {HOME}", check=False).returncode != 0
        assert not kit.can_read(machine, "nobody", f"{HOME}/notes")
        assert not kit.can_read(machine, "nobody --group alice", f"{HOME}/notes")
        kit.build_site(machine, "second", HOME)
        kit.wait_for_body(machine, LOCAL, "second")

        # The service starts while a build has removed the folder.
        machine.user("rm -r dist")
        machine.reboot()
        kit.assert_runs(machine, COPY)
        kit.build_site(machine, "third", HOME)
        kit.wait_for_body(machine, LOCAL, "third")

        assert DATA in machine.user("shoal service uninstall").output
        kit.assert_no_service(machine)
        assert kit.permissions(machine, HOME) == [home]
        assert kit.identity(machine) == identity

        # The data that was kept becomes a service again.
        kit.install(machine, directory=HOME)
        kit.wait_for_body(machine, LOCAL, "third")
        assert kit.identity(machine) == identity

        machine.user("shoal service uninstall --delete-data")
        kit.assert_no_service(machine)
        assert not machine.path(DATA).exists()
        assert kit.permissions(machine, HOME, f"{HOME}/dist") == [home, folder]


def further_folder_is_served_once_install_is_repeated(files):
    with new_machine(files) as machine:
        kit.build_site(machine, "shop")
        kit.build_site(machine, "blog", f"{HOME}/blog")
        kit.serve(machine, "--origin ./dist")
        kit.install(machine)
        added = machine.user(
            f"sudo {COPY} folder blog blog/dist --domain blog.example", check=False
        )
        assert "service install" in added.output, added.output
        kit.install(machine, directory=HOME)
        kit.wait_for_body(machine, "http://blog.example:8080/", "blog")
        kit.wait_for_body(machine, LOCAL, "shop")
        kit.assert_owned_by(machine, "shoal", DATA)


def cache_disk_elsewhere_stays_and_a_failed_upgrade_is_undone(files):
    origin = kit.start_origin()
    url = f"{LOCAL}/cached"
    disk = '[[cache.disk]]\npath = "../cache"\nsize_gib = 1'
    with new_machine(files) as machine:
        machine.user("mkdir project cache")
        kit.serve(machine, "--origin 127.0.0.1:3000").stop()
        machine.user(f"echo '{disk}' >> {OLD_DATA}/node.toml")
        kit.serve(machine)
        kit.fill_cache(machine, url)
        kit.install(machine)
        kit.assert_hit_after_start(machine, url, origin)
        kit.assert_owned_by(machine, "shoal", f"{HOME}/cache")

        only_first_program = f"[Service]\nExecStartPre=cmp {COPY} /media/shoal\n"
        machine.path(f"{UNIT}.d/override.conf").write_text(only_first_program)
        machine.install_program("shoal-next")
        assert kit.install(machine, check=False).returncode == 1
        kit.assert_runs(machine, COPY, "shoal")
        kit.assert_hit_after_start(machine, url, origin)


def joined_node_stays_the_same_member(files):
    """It is copied to another file system, which must not be taken for a restored backup."""
    kit.start_origin()
    with new_machine(files, home_mount=True) as machine:
        machine.user("mkdir project")
        kit.serve(machine, f"--origin 127.0.0.1:3000 {OTHER_PORTS}", HOME)
        token = machine.user("shoal --admin 127.0.0.1:7481 invite").stdout.split()[3]
        terminal = kit.Terminal(machine, f"shoal serve --join {token}")
        kit.wait_for_body(machine, f"{LOCAL}/before", "/before")
        identity = kit.identity(machine, OLD_DATA)
        kit.install(machine)
        assert terminal.has_ended()
        kit.wait_for_body(machine, f"{LOCAL}/after", "/after")
        machine.user("shoal purge --all --wait fenced")
        assert kit.identity(machine) == identity
        kit.assert_hidden(machine, token)


def service_that_cannot_start_is_undone(files):
    origin = kit.start_origin()
    for home_mount in (False, True):
        with new_machine(files, home_mount) as machine:
            machine.user("mkdir project")
            terminal = kit.serve(machine, "--origin 127.0.0.1:3000 --disk-gib 1")
            kit.fill_cache(machine, f"{LOCAL}/cached")
            terminal.stop()
            identity = kit.identity(machine, OLD_DATA)
            settings = machine.path(f"{OLD_DATA}/node.toml").read_text()
            with socket.create_server(("127.0.0.1", 8080)):
                failure = kit.install(machine, check=False)
            assert failure.returncode == 1 and "8080" in failure.output
            kit.assert_no_service(machine)
            assert not machine.path(f"{DATA}/instance").exists()
            kit.assert_owned_by(machine, "alice", HOME)
            assert machine.path(f"{OLD_DATA}/node.toml").read_text() == settings

            terminal = kit.serve(machine)
            assert "formed a new mesh" not in terminal.output(), terminal.output()
            kit.assert_hit_after_start(machine, f"{LOCAL}/cached", origin)
            assert kit.identity(machine, OLD_DATA) == identity

            kit.install(machine)
            kit.assert_hit_after_start(machine, f"{LOCAL}/cached", origin)
            assert kit.identity(machine) == identity
            assert machine.user(f"ls -A {OLD_DATA}").stdout == "moved\n"


def killed_install_leaves_one_copy(files):
    kill_installs(files, ["staging", "rename", "clearing", "undo"], home_mount=False)


def killed_install_across_file_systems_leaves_one_copy(files):
    kill_installs(files, ["staging", "marker", "rename", "owners", "undo"], home_mount=True)


def kill_installs(files, moments, home_mount):
    with new_machine(files, home_mount) as machine:
        kit.build_site(machine, "first")
        for moment in moments:
            print(f"== killed at: {moment}")
            terminal = kit.serve(machine, "--origin ./dist")
            identity = kit.identity(machine, OLD_DATA)
            with ExitStack() as stack:
                if moment == "undo":
                    terminal.stop()
                    stack.enter_context(socket.create_server(("127.0.0.1", 8080)))
                kill_install(machine, *MOMENTS[moment])
            started = identities_that_start(machine)
            assert started == [identity], f"{len(started)} copies start: {started}"

            kit.install(machine)
            kit.assert_runs(machine, COPY)
            kit.wait_for_body(machine, LOCAL, "first")
            assert kit.identity(machine) == identity
            kit.assert_owned_by(machine, "shoal", DATA)
            keys = machine.root("find /home /var/lib -name ca.key").stdout
            assert keys == f"{DATA}/authority/ca.key\n", keys
            machine.user("shoal service uninstall --delete-data; rm -r project/shoal-data")


def kill_install(machine, calls, path):
    """strace sends SIGKILL when the command begins one of these system calls for `path`."""
    # With `exit`, the shell outlives the command, and reports the signal in its exit code.
    strace = f"strace -qq -o /dev/null -P {path} -e inject=/{calls}:signal=KILL"
    ended = machine.user(f"cd project; sudo {strace} {PROGRAM} service install; exit", check=False)
    assert ended.returncode == 128 + signal.SIGKILL, f"it was not killed: {ended.output}"


def identities_that_start(machine):
    """Tries the tutorial's command and then the service, each while the ports are free."""
    machine.root("systemctl stop shoal", check=False)
    started = []
    terminal = kit.Terminal(machine, "shoal serve --origin ./dist")
    if terminal.starts():
        terminal.stop()
        started.append(kit.identity(machine, OLD_DATA))
    print(terminal.output())
    if machine.root("systemctl start shoal", check=False).returncode == 0:
        started.append(kit.identity(machine))
    machine.root("systemctl stop shoal", check=False)
    return started


def data_of_another_node_is_never_overwritten(files):
    with new_machine(files) as machine:
        other = f"{HOME}/other"
        kit.build_site(machine, "first")
        kit.build_site(machine, "other", other)
        kit.serve(machine, "--origin ./dist")
        kit.install(machine)
        terminal = kit.serve(machine, f"--origin ./dist {OTHER_PORTS}", other)
        assert "service" in terminal.output(), terminal.output()

        def assert_refused():
            refusal = kit.install(machine, directory=other, check=False)
            assert refusal.returncode == 1 and DATA in refusal.output
            assert not terminal.has_ended()
            kit.wait_for_body(machine, "http://localhost:8081", "other")

        assert_refused()
        kit.wait_for_body(machine, LOCAL, "first")
        machine.user("shoal service uninstall")
        checksums = f"find {DATA} -type f -exec sha256sum {{}} + | sort"
        before = machine.root(checksums).stdout
        assert_refused()
        kit.assert_no_service(machine)
        assert machine.root(checksums).stdout == before


def connector_becomes_a_service_without_showing_its_token(files):
    tunnel_site = BLOG.replace("127.0.0.1:3000", "tunnel://home")
    url = "http://blog.example:8080/"
    unit = "shoal-tunnel"
    with new_machine(files) as machine:
        kit.build_site(machine, "first")
        node = kit.serve(machine, "--origin 127.0.0.1:3000", HOME)
        token = json.loads(machine.user("shoal tunnel create home --site blog --json").stdout)[
            "token"
        ]
        machine.user(f"echo '{tunnel_site}' > blog.toml; shoal apply blog.toml")
        secret = token.removeprefix("shoal_").split("-")[0]
        kit.install(machine, f"--tunnel {token} --to ./dist")
        kit.assert_runs(machine, COPY, unit=unit)
        kit.wait_for_body(machine, url, "first")
        kit.assert_hidden(machine, secret)
        assert not node.has_ended()

        node.stop()
        machine.reboot()
        kit.serve(machine, directory=HOME)
        kit.build_site(machine, "second")
        kit.wait_for_body(machine, url, "second")

        kit.dpkg(machine, "--install /media/shoal.deb")
        kit.assert_runs(machine, "/usr/bin/shoal", None, unit)
        kit.build_site(machine, "third")
        kit.wait_for_body(machine, url, "third")
        kit.assert_hidden(machine, secret)
        assert not machine.path(f"{DATA}/instance").exists(), "the package has formed a mesh"

        machine.user("shoal service uninstall --tunnel --delete-data")
        kit.assert_no_service(machine, unit)
        assert not machine.path("/etc/shoal/tunnel.token").exists()


def node_of_the_last_package_is_upgraded_with_its_flags(files):
    origin = kit.start_origin()
    url = "http://localhost:8081/cached"
    flags = 'SHOAL_FLAGS="--origin http://localhost:3000 --http 127.0.0.1:8081 --disk-gib 1"'
    with Machine(files) as machine:
        kit.dpkg(machine, "--install /media/old.deb")
        kit.wait_for_body(machine, f"{LOCAL}/default", "/default")
        machine.root(f"sed -i 's|^SHOAL_FLAGS=.*|{flags}|' {FLAGS}; systemctl restart shoal")
        kit.fill_cache(machine, url)
        identity = kit.identity(machine)
        edited = machine.path(FLAGS).read_text()
        old_pid = kit.unit_property(machine, "MainPID")

        kit.dpkg(machine, "--install /media/shoal.deb")
        assert kit.unit_property(machine, "MainPID") != old_pid
        kit.wait_for_disk_cache(machine)
        confirmed = kit.get(machine, url)
        assert "fwd-status=304" in confirmed.cache_status, confirmed
        for _ in ("after the upgrade", "after a reboot"):
            kit.assert_runs(machine, "/usr/bin/shoal", None)
            kit.assert_hit_after_start(machine, url, origin)
            assert kit.identity(machine) == identity
            assert machine.path(FLAGS).read_text() == edited
            machine.reboot()


@contextmanager
def new_machine(files, home_mount=False):
    with Machine(files, home_mount) as machine:
        machine.install_program("shoal")
        yield machine


def assert_has_aws_key(machine):
    process = f"/proc/{kit.unit_property(machine, 'MainPID')}"
    variables = machine.path(f"{process}/environ").read_text().split("\0")
    assert f"AWS_SECRET_ACCESS_KEY={AWS_KEY}" in variables, variables
    assert not kit.can_read(machine, "alice", FLAGS)


def main(program, scenario, old_program=None):
    """Packaging may need the network, so the files are made before it is taken away."""
    files = artifacts.programs(program)
    if "package" in scenario or "connector" in scenario:
        files |= artifacts.package(program)
    if "last_package" in scenario:
        files |= artifacts.old_package(old_program or artifacts.last_release())
    isolate(scenario, json.dumps(files, default=str))


if __name__ == "__main__":
    if is_isolated():
        prepare_namespaces()
        globals()[sys.argv[1]](json.loads(sys.argv[2]))
    else:
        main(*sys.argv[1:])
