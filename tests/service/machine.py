"""A Debian machine whose PID 1 is systemd: a container of systemd-nspawn, which needs root.

    python3 tests/service/machine.py PROGRAM [FILE...]

opens a shell in a new machine, as the user alice, with PROGRAM as her `shoal` and each FILE in
/media. The machine's only network is loopback, and it is deleted when the shell ends.
"""

import fcntl
import hashlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from contextlib import contextmanager
from pathlib import Path

from harness import waiting
from harness.processes import execute

ROOT = Path(__file__).resolve().parents[2]
CACHE = ROOT / "target/systemd"
# No `acl`: a minimal server has no setfacl either.
PACKAGES = "systemd,systemd-sysv,dbus,sudo,curl,ca-certificates,procps,libcap2-bin,strace"
# Seconds that one step may take on a busy machine.
TIMEOUT = 90
HOME = "/home/alice"
PROGRAM = f"{HOME}/.cargo/bin/shoal"
SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin"
USER_PATH = f"{HOME}/.cargo/bin:/usr/local/bin:/usr/bin"
NAMESPACES = ["--net", "--pid", "--cgroup", "--mount-proc", "--kill-child"]
# The variable that `isolate` sets in the namespaces: a directory that is deleted afterwards.
SCRATCH = "SHOAL_TEST_SCRATCH"
MISSING_EXIT_CODE = 3


class Machine:
    """Shares the network of this process, which `isolate` has reduced to loopback."""

    def __init__(self, files, home_mount=False):
        """`files` appear in /media. With `home_mount`, /home is a file system of its own."""
        self.scratch = Path(os.environ[SCRATCH])
        self.directory = Path(tempfile.mkdtemp(dir=self.scratch))
        self.binds = [f"--bind-ro={path}:/media/{name}" for name, path in files.items()]
        for name in ("upper", "work", "root", "home"):
            (self.directory / name).mkdir()
        if home_mount:
            mount("-t", "tmpfs", "-o", "mode=755", "tmpfs", self.directory / "home")
            self.binds.append(f"--bind={self.directory}/home:/home")
        layers = f"lowerdir={image()},upperdir={self.directory}/upper"
        options = f"{layers},workdir={self.directory}/work,volatile"
        mount("-t", "overlay", "-o", options, "overlay", self.directory / "root")
        self.boot()
        self.root(f"useradd --create-home --shell /bin/bash alice && chmod 0700 {HOME}")
        self.root("echo 'alice ALL=(ALL:ALL) NOPASSWD: ALL' > /etc/sudoers.d/alice")
        self.root("echo 127.0.0.1 localhost machine shop.example blog.example > /etc/hosts")

    def boot(self):
        self.cgroup = Path(tempfile.mkdtemp(prefix="machine-", dir="/sys/fs/cgroup"))
        command = ["sh", "-c", f'echo $$ > {self.cgroup}/cgroup.procs && exec "$@"', "sh"]
        command += ["systemd-nspawn", "--boot", f"--directory={self.directory}/root", *self.binds]
        command += ["--machine=machine", "--register=no", "--keep-unit", "--console=pipe"]
        command += ["--link-journal=no", "--resolv-conf=off", "--timezone=off", "--settings=no"]
        with open(self.directory / "console.log", "a") as log:
            self.process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True
            )
        self.pid = until("systemd starts", self.find_init)
        until("systemd listens", self.path("/run/systemd/private").exists)
        self.root("systemctl is-system-running --wait", check=False)

    def find_init(self):
        assert self.process.poll() is None, (self.directory / "console.log").read_text()
        processes = self.cgroup / "payload/init.scope/cgroup.procs"
        pids = processes.read_text().split() if processes.exists() else []
        return min(map(int, pids), default=None)

    def reboot(self):
        """End all commands first: systemd's SIGSTOP also stops their nsenter, which blocks this."""
        # The signal by which systemd reboots; `systemctl reboot` would be such a command.
        os.kill(self.pid, signal.SIGRTMIN + 5)
        self.process.wait(TIMEOUT)
        self.remove_cgroup()
        self.boot()

    def kill(self):
        """Ends all processes at once. What they have written is kept."""
        os.kill(self.pid, signal.SIGKILL)
        self.process.wait(TIMEOUT)
        self.remove_cgroup()

    def remove_cgroup(self):
        for directory, _, _ in os.walk(self.cgroup, topdown=False):
            os.rmdir(directory)

    def __enter__(self):
        return self

    def __exit__(self, error, *_):
        if error:
            print(self.root("journalctl --no-pager --lines=60 --unit='shoal*'", check=False).stdout)
        self.kill()

    def path(self, path):
        """The path by which this process reaches a file of the machine."""
        return Path(f"/proc/{self.pid}/root{path}")

    def install_program(self, name):
        """What `cargo install` and the tutorial's `setcap` leave."""
        self.user(f"install -D /media/{name} {PROGRAM}")
        self.user(f"sudo setcap cap_net_bind_service=+ep {PROGRAM}")

    def root(self, line, check=True):
        return run(self.command(line, "root"), line, check)

    def user(self, line, check=True):
        """Runs a line of shell as alice, in her home."""
        return run(self.command(line, "alice"), line, check)

    def command(self, line, user):
        home, path = ("/root", SYSTEM_PATH) if user == "root" else (HOME, USER_PATH)
        command = ["nsenter", f"--target={self.pid}", "--all"]
        command += ["setpriv", f"--reuid={user}", f"--regid={user}", "--init-groups"]
        command += ["env", "-i", f"--chdir={home}", f"HOME={home}", f"PATH={path}", f"USER={user}"]
        return [*command, "LANG=C.UTF-8", "bash", "-ec", f"umask 022; {line}"]


def run(command, line, check):
    ended = execute(command, None, errors="replace", timeout=TIMEOUT)
    ended.output = ended.stdout + ended.stderr
    assert ended.returncode == 0 or not check, f"{line}: exit {ended.returncode}\n{ended.output}"
    return ended


def until(what, look):
    return waiting.until(what, look, TIMEOUT)


def mount(*arguments):
    subprocess.run(["mount", *arguments], check=True)


def isolate(*arguments):
    """Runs this script again with only loopback, and exits. Its processes and mounts end too."""
    image()
    with tempfile.TemporaryDirectory(dir=CACHE, prefix="scratch-") as scratch:
        command = ["setpriv", "--pdeathsig=KILL", "unshare", *NAMESPACES]
        command += [sys.executable, "-B", "-u", sys.argv[0], *arguments]
        variables = {SCRATCH: scratch, "PATH": f"{os.environ['PATH']}:/usr/sbin:/sbin"}
        sys.exit(subprocess.run(command, env=variables).returncode)


def is_isolated():
    return SCRATCH in os.environ


def prepare_namespaces():
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    # systemd-nspawn keeps locks and mounts in /run under the machine's name.
    mount("-t", "tmpfs", "tmpfs", "/run")
    # The machines get cgroups below that of this process, also on a host with cgroup v1.
    mount("-t", "tmpfs", "tmpfs", "/sys/fs/cgroup")
    mount("-t", "cgroup2", "cgroup2", "/sys/fs/cgroup")


def image():
    """The root file system of this host's Debian release, which is installed once."""

    def build(draft):
        fields = [
            "--format",
            "$(REPO_URI) $(RELEASE) main",
            "Label: Debian",
            f"Codename: {release}",
        ]
        sources = subprocess.check_output(["apt-get", "indextargets", *fields], text=True)
        if not sources:
            exit_for_lack_of("Debian with its lists of packages, from `apt-get update`")
        command = ["mmdebstrap", "--quiet", "--variant=apt", f"--include={PACKAGES}"]
        subprocess.run([*command, release, draft, f"deb {sources.splitlines()[0]}"], check=True)
        # With an ID, systemd does not take each start for the first, and enable all units.
        (draft / "etc/machine-id").write_text(f"{os.urandom(16).hex()}\n")
        (draft / "etc/hostname").write_text("machine\n")

    release = subprocess.getoutput(". /etc/os-release && echo $VERSION_CODENAME")
    return cached("image", [release, PACKAGES], build)


def exit_for_lack_of(what):
    """The caller in Rust skips the test, or fails in CI."""
    print(what)
    sys.exit(MISSING_EXIT_CODE)


def cached(name, inputs, build):
    """The directory that `build` has filled for these inputs. It replaces that of other inputs."""
    directory = CACHE / f"{name}-{hashlib.sha256(repr(inputs).encode()).hexdigest()[:12]}"
    with locked(name):
        if not directory.exists():
            for outdated in CACHE.glob(f"{name}-*"):
                shutil.rmtree(outdated)
            draft = CACHE / f"{name}-draft"
            draft.mkdir()
            build(draft)
            draft.rename(directory)
    return directory


@contextmanager
def locked(name):
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(CACHE / f"{name}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def open_shell(program, *others):
    files = {Path(name).name: Path(name).resolve() for name in others}
    with Machine(files | {"shoal": Path(program).resolve()}) as machine:
        machine.install_program("shoal")
        subprocess.run(machine.command("TERM=xterm exec bash", "alice"))


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    if not is_isolated():
        isolate(*sys.argv[1:])
    prepare_namespaces()
    open_shell(*sys.argv[1:])
