"""The scripts in cluster/packaging, with a stand-in for the program.

Packages are installed in a chroot: an overlay of this machine's files, whose changes go to memory.
Its `systemctl` really enables units, but only records what is started and stopped.

  unshare --net --pid --mount-proc --kill-child python3 releases.py UNUSED DIRECTORY [TEST...]
"""

import functools
import http.server
import os
import runpy
import shutil
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[3]
PACKAGING = REPOSITORY / "cluster/packaging"
HOME = Path(tempfile.mkdtemp(dir=sys.argv[2]))
FILES = HOME / "files"
ADDRESS = "http://127.0.0.1:8000"
RELEASE_0_5 = "9042aed"
MARK = "# Written by shoal service install.\n"
NODE = "/etc/systemd/system/shoal.service"
CONNECTOR = "/etc/systemd/system/shoal-tunnel.service"
COPY = "/usr/local/bin/shoal"
FLAGS = "/etc/default/shoal"
PROGRAM = r"""
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
int main(int count, char **words) {
    if (count == 4 && !strcmp(words[1], "man"))
        return mkdir(words[3], 0755) || chdir(words[3]) || !fopen("shoal.1", "w");
    puts("shoal 9.0.0-rc.1");
}
"""
VERSION = "9.0.0-rc.1"
SYSTEMCTL = """#!/bin/sh
for unit; do :; done
state=/run/active/$unit
case " $* " in
  *" daemon-reload "*) ;;
  *" is-active "*) [ -e "$state" ] ;;
  *" reload "*) [ ! -e /run/refused ] ;;
  *" try-restart "*) [ ! -e "$state" ] || echo restarted > "$state" ;;
  *" start "* | *" restart "*) echo restarted > "$state" ;;
  *" stop "*) rm -f "$state"; echo "$unit" >> /run/stopped ;;
  *) SYSTEMD_OFFLINE=1 exec /bin/systemctl.real "$@" ;;
esac
"""
GH = """#!/bin/sh
echo "$*" >> calls
case $2 in
  view) cat is-draft ;;
  create) echo true > is-draft ;;
  upload) shift 4; cp "$@" uploaded ;;
  download) cp -R uploaded "$5" ;;
  edit) echo false > is-draft ;;
esac
"""


def run(*command, check=True, **options):
    """Returns the finished process, whose `stdout` has both outputs."""
    options = {"stdin": subprocess.DEVNULL, "stderr": subprocess.STDOUT} | options
    result = subprocess.run(command, stdout=subprocess.PIPE, text=True, **options)
    assert not check or result.returncode == 0, f"{command}:\n{result.stdout}"
    return result


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755 if text.startswith("#!") else 0o644)


def setUpModule():
    assert os.getpid() == 1, "this script needs namespaces of its own: see its first lines"
    run("ip", "link", "set", "lo", "up")
    write(HOME / "shoal.c", PROGRAM)
    run("cc", "-o", HOME / "shoal", HOME / "shoal.c")
    variables = os.environ | {"CARGO_TARGET_DIR": str(HOME), "GLIBC_MAX": "9"}
    run(PACKAGING / "release", "--program", HOME / "shoal", env=variables)
    run(PACKAGING / "assemble", VERSION, f"{ADDRESS}/files", FILES, HOME / "packages")

    class Handler(http.server.SimpleHTTPRequestHandler):
        def log_message(self, *_):
            pass

    handler = functools.partial(Handler, directory=HOME)
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 8000), handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()


def package_of_0_5():
    """Builds it with the Debian files and the unit of that release."""
    old = HOME / "old"
    tree = old / "tree"
    tree.mkdir(parents=True)
    run("tar", "-xf", *FILES.glob("*.tar.gz"), "--strip-components=1", "-C", tree)
    git = ["git", "-C", REPOSITORY, "archive", "--output", old / "cluster.tar"]
    run(*git, RELEASE_0_5, "cluster/packaging", "cluster/systemd")
    run("tar", "-xf", "cluster.tar", cwd=old)
    shutil.copytree(old / "cluster/packaging/debian", tree / "debian")
    for name in ["shoal.service", "shoal.default"]:
        shutil.copy(old / "cluster/systemd" / name, tree / "debian")
    signature = " -- Shoal <shoal@example.org>  Thu, 01 Jan 2026 00:00:00 +0000"
    changelog = f"shoal (0.5.0-1) unstable; urgency=medium\n\n  * Old.\n\n{signature}\n"
    write(tree / "debian/changelog", changelog)
    run("debian/rules", "binary", cwd=tree)
    return next(old.glob("*.deb"))


class InChroot(unittest.TestCase):
    def setUp(self):
        base = Path(tempfile.mkdtemp(dir=HOME))
        self.mount("-t", "tmpfs", "tmpfs", base)
        for name in ["upper", "work", "root"]:
            (base / name).mkdir()
        self.root = base / "root"
        layers = f"lowerdir=/,upperdir={base}/upper,workdir={base}/work"
        self.mount("-t", "overlay", "-o", layers, "overlay", self.root)
        self.mount("--rbind", "/dev", self.path("/dev"))
        for empty in ["/run", "/tmp", "/etc/dpkg/dpkg.cfg.d", "/var/lib/apt/lists"]:
            self.mount("-t", "tmpfs", "tmpfs", self.path(empty))
        self.shell("rm -f /usr/sbin/policy-rc.d /var/lib/man-db/auto-update")
        self.shell(
            "mkdir -p /run/systemd/system /run/active; cp /bin/systemctl /bin/systemctl.real"
        )
        write(self.path("/usr/bin/systemctl"), SYSTEMCTL)
        shutil.copy(FILES / "install.sh", self.path("/tmp"))
        shutil.copy(next(FILES.glob("*.deb")), self.path("/tmp/shoal.deb"))

    def mount(self, *arguments):
        run("mount", *arguments)
        self.addCleanup(run, "umount", "--lazy", arguments[-1])

    def path(self, name):
        return self.root / name.lstrip("/")

    def read(self, name):
        return self.path(name).read_text()

    def shell(self, script, check=True):
        variables = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}
        return run("chroot", self.root, "sh", "-ec", script, check=check, env=variables)


class InstallScript(InChroot):
    def assert_refuses(self, script, reason):
        result = self.shell(script, check=False)
        self.assertEqual(result.returncode, 1, result.stdout)
        self.assertIn(reason, result.stdout)
        self.assertFalse(self.path("/usr/bin/shoal").exists() or self.path(COPY).exists())

    def test_installs_the_package_from_a_pipe(self):
        self.assertIn("Checked: shoal_", self.shell("cat /tmp/install.sh | sh").stdout)
        self.assertIn(VERSION, self.shell("/usr/bin/shoal --version").stdout)
        notices = self.read("/usr/share/doc/shoal/NOTICES")
        for holder in ["Jason Evans", "Fabrice Bellard", "Thomas G. Lane", "Yann Collet"]:
            self.assertIn(holder, notices)
        for library in ["AWS-LC", "libwebp", "SQLite", "Rust standard library"]:
            self.assertIn(library, notices)

    def test_installs_the_tarball_without_apt_and_curl(self):
        self.shell("rm /usr/bin/apt-get /usr/bin/curl; sh /tmp/install.sh")
        self.assertIn(VERSION, self.shell(f"{COPY} --version").stdout)
        self.assertIn("jemalloc", self.read("/usr/local/share/doc/shoal/NOTICES"))

    def test_prefix_needs_no_root(self):
        nobody = "setpriv --reuid 65534 --regid 65534 --clear-groups"
        self.shell(f"{nobody} sh /tmp/install.sh --prefix '/tmp/a b'; '/tmp/a b/bin/shoal'")

    def test_changed_files_are_refused_although_their_mirror_has_their_checksums(self):
        changed = shutil.copytree(FILES, HOME / "changed")
        for file in changed.glob("shoal*"):
            file.write_bytes(file.read_bytes() + b"\0")
        run("sh", "-c", "sha256sum shoal* > SHA256SUMS", cwd=changed)
        for flags in ["", "--prefix /usr/local"]:
            script = f"sh /tmp/install.sh --from {ADDRESS}/changed {flags}"
            self.assert_refuses(script, "Nothing was installed")

    def test_refuses_what_it_cannot_check_or_run(self):
        shutil.copy(PACKAGING / "install-template.sh", self.path("/tmp"))
        self.assert_refuses(f"sh /tmp/install-template.sh --from {ADDRESS}/files", "template")
        self.assert_refuses(f"sh /tmp/install.sh --from {ADDRESS}/none", "cannot download")
        self.assert_refuses("sh /tmp/install.sh --prefix", "needs a value")
        self.assert_refuses("grep -v '  shoal_' /tmp/install.sh | sh", "this release has no")
        write(self.path("/usr/sbin/getconf"), "#!/bin/sh\necho glibc 2.33")
        self.assert_refuses("sh /tmp/install.sh", "needs glibc 2.34")
        self.assert_refuses("rm /usr/bin/sha256sum; sh /tmp/install.sh", "sha256sum is missing")


class Package(InChroot):
    def install(self):
        return self.shell("dpkg --install /tmp/shoal.deb").stdout

    def state(self, unit="shoal.service"):
        active = self.path(f"/run/active/{unit}")
        enabled = self.shell(f"systemctl is-enabled {unit}", check=False).stdout.strip()
        return enabled, active.read_text().strip() if active.exists() else "stopped"

    def add_service(self, unit, command, first_line=MARK):
        """Makes an enabled service that runs, as `shoal service install` does."""
        text = f"[Service]\nExecStart={COPY} {command}\n[Install]\nWantedBy=multi-user.target\n"
        write(self.path(unit), first_line + text)
        write(self.path(COPY), "#!/bin/sh\n")
        name = Path(unit).name
        self.shell(f"systemctl enable {name}; echo running > /run/active/{name}")

    def test_starts_with_default_flags_and_purge_keeps_the_data(self):
        self.install()
        self.assertEqual(self.state(), ("enabled", "restarted"))
        self.assertIn('SHOAL_FLAGS="--origin', self.read(FLAGS))
        unit = self.read("/usr/lib/systemd/system/shoal.service")
        self.assertIn("\nExecStart=/usr/bin/shoal serve", unit)
        self.assertNotIn("=shoal node", unit)
        write(self.path("/var/lib/shoal/node.toml"), "")
        self.shell("dpkg --purge shoal")
        self.assertEqual(self.read("/run/stopped"), "shoal.service\n")
        self.shell(f"test -e /var/lib/shoal/node.toml; test ! -e {FLAGS}")
        self.assertEqual(list(self.path("/etc/systemd").rglob("shoal*")), [])

    def test_existing_node_gets_no_default_flags(self):
        write(self.path("/var/lib/shoal/node.toml"), "")
        write(self.path(COPY), "#!/bin/sh\n")
        self.install()
        self.assertIn('\nSHOAL_FLAGS=""\n', self.read(FLAGS))
        self.assertTrue(self.path(COPY).exists())

    def test_takes_over_a_service_with_its_settings(self):
        self.add_service(NODE, "serve")
        kept = [FLAGS, f"{NODE}.d/paths.conf", "/var/lib/shoal/node.toml"]
        for name in kept:
            write(self.path(name), "# mine\n")
        self.install()
        self.assertEqual(self.state(), ("enabled", "restarted"))
        self.assertEqual([self.read(name) for name in kept], ["# mine\n"] * 3)
        self.shell(f"test ! -e {NODE}; test ! -e {COPY}; test ! -e /run/stopped")
        self.shell("test -e /etc/systemd/system/multi-user.target.wants/shoal.service")

    def test_stopped_service_stays_stopped(self):
        self.add_service(NODE, "serve")
        self.shell("systemctl stop shoal.service")
        self.install()
        self.assertEqual(self.state(), ("enabled", "stopped"))

    def test_disabled_service_stays_disabled(self):
        self.add_service(NODE, "serve")
        self.shell("systemctl disable shoal.service")
        for _ in range(2):
            self.install()
            self.assertEqual(self.state(), ("disabled", "restarted"))

    def test_connector_gets_the_program_and_no_node(self):
        self.add_service(CONNECTOR, "tunnel run")
        for _ in range(2):
            self.shell("echo running > /run/active/shoal-tunnel.service")
            self.install()
            self.assertEqual(self.state(), ("disabled", "stopped"))
            self.assertEqual(self.state("shoal-tunnel.service"), ("enabled", "restarted"))
        self.assertIn("\nExecStart=/usr/bin/shoal tunnel run\n", self.read(CONNECTOR))
        self.assertFalse(self.path(COPY).exists())

    def test_handwritten_unit_keeps_its_program(self):
        self.add_service(NODE, "serve", first_line="")
        self.add_service(CONNECTOR, "tunnel run")
        self.assertIn("hides the package's unit", self.install())
        self.shell(f"test -e {NODE}; test -e {COPY}")

    def test_upgrade_that_fails_the_check_leaves_the_old_process_running(self):
        self.install()
        self.shell("echo running > /run/active/shoal.service; touch /run/refused")
        self.assertIn("the old version goes on running", self.install())
        self.assertEqual(self.state(), ("enabled", "running"))

    def test_upgrade_from_0_5_keeps_edited_flags_and_does_not_stop_the_node(self):
        shutil.copy(package_of_0_5(), self.path("/tmp/old.deb"))
        self.shell("dpkg --install /tmp/old.deb; echo running > /run/active/shoal.service")
        write(self.path(FLAGS), 'SHOAL_FLAGS="--http 80"\n')
        for _ in range(2):
            self.install()
            self.assertEqual(self.read(FLAGS), 'SHOAL_FLAGS="--http 80"\n')
            self.assertEqual(self.state(), ("enabled", "restarted"))
        self.assertFalse(self.path("/run/stopped").exists())


class Notices(unittest.TestCase):
    def setUp(self):
        self.notices = runpy.run_path(str(PACKAGING / "notices"))
        self.root = Path(tempfile.mkdtemp(dir=HOME))

    def describe(self, licence, addition, tools=()):
        crate = {"name": "a", "version": "1.0.0", "license": licence, "authors": []}
        crate["manifest_path"] = self.root / "Cargo.toml"
        crate["dependencies"] = [{"name": name, "kind": "build"} for name in tools]
        return self.notices["describe_crates"]([crate], {"a": addition})

    def assert_fails(self, reason, *arguments):
        self.assertRaisesRegex(self.notices["MissingNotice"], reason, self.describe, *arguments)

    def test_every_licence_of_one_choice_needs_its_text(self):
        self.assert_fails("a 1.0.0: no text", "MIT", {})
        shutil.copy(REPOSITORY / "LICENSE-MIT", self.root)
        self.describe("(Apache-2.0 OR MIT) AND MIT", {})
        self.assert_fails("no text", "(Apache-2.0 OR MIT) AND IJG", {})
        self.assert_fails("no text", None, {})

    def test_code_in_c_needs_its_own_notice(self):
        shutil.copy(REPOSITORY / "LICENSE-MIT", self.root)
        self.assert_fails("compiles C", "MIT", {}, ["cc"])
        self.assert_fails("b/COPYING", "MIT", {"bundles": {"b": ["b/COPYING"]}}, ["cc"])


class Publishing(unittest.TestCase):
    """With stand-ins for `gh` and `docker`."""

    def setUp(self):
        self.home = Path(tempfile.mkdtemp(dir=HOME))
        write(self.home / "gh", GH)
        write(self.home / "docker", "#!/bin/sh\n")
        (self.home / "uploaded").mkdir()
        names = ["install.sh", "SHA256SUMS", "files.sigstore.json", "image.sigstore.json"]
        for architecture in ["amd64", "arm64"]:
            names.append(f"shoal-{VERSION}-linux-{architecture}.tar.gz")
            names.append(f"shoal_{VERSION}-1_{architecture}.deb")
        for name in names:
            write(self.home / "files" / name, name)

    def publish(self):
        variables = {"PATH": f"{self.home}:/usr/bin:/bin", "GH_REPO": "a/b"}
        variables["GITHUB_SERVER_URL"] = ADDRESS
        command = [PACKAGING / "publish", "release", VERSION, "image", "files"]
        return run(*command, check=False, cwd=self.home, env=variables)

    def assert_unpublished(self, reason):
        self.assertIn(reason, self.publish().stdout)
        self.assertNotIn("false", run("cat", self.home / "is-draft", check=False).stdout)

    def test_draft_is_published_last_and_once(self):
        self.assertEqual(self.publish().returncode, 0)
        calls = (self.home / "calls").read_text().splitlines()
        steps = [call.split()[1] for call in calls]
        self.assertEqual(steps, ["view", "create", "upload", "download", "edit"])
        self.assertRegex(calls[1], "--draft .* --prerelease")
        self.assertIn("already published", self.publish().stdout)

    def test_missing_file_stops_it(self):
        (self.home / "files/image.sigstore.json").unlink()
        self.assert_unpublished("is missing")

    def test_other_file_in_the_draft_stops_it(self):
        write(self.home / "uploaded/other", "")
        self.assert_unpublished("not those that were tried")

    def test_private_image_stops_it(self):
        write(self.home / "docker", "#!/bin/sh\nexit 1")
        self.assert_unpublished("make the package public")


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]])
