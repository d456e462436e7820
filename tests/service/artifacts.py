"""The programs and packages that the machines get. Each is made once for a build."""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from harness.last_release import COMMIT, NO_SOURCE_EXIT_CODE
from machine import ROOT, cached, exit_for_lack_of

QUICK_PACKAGING = {"DPKG_DEB_COMPRESSOR_TYPE": "none", "GZIP": "-1", "GLIBC_MAX": "99"}


def programs(program):
    """`shoal`, and `shoal-next`: the same program as a file with other content."""

    def build(draft):
        strip(program, draft / "shoal")
        with open(shutil.copy(draft / "shoal", draft / "shoal-next"), "ab") as file:
            file.write(b"next")

    return files_in(cached("programs", [identity(program)], build))


def package(program):
    """`shoal.deb`, from this checkout's packaging."""

    def build(draft):
        release(ROOT, programs(program)["shoal"], draft / "shoal.deb")

    sources = [
        path for name in ("packaging", "systemd") for path in (ROOT / "cluster" / name).rglob("*")
    ]
    return files_in(cached("package", [identity(it) for it in (program, *sorted(sources))], build))


def old_package(old_program):
    """`old.deb`, from the packaging of the last release."""

    def build(draft):
        with tempfile.TemporaryDirectory(dir=draft) as source:
            archive = subprocess.check_output(["git", "-C", ROOT, "archive", COMMIT])
            subprocess.run(["tar", "--extract", "-f-", "-C", source], input=archive, check=True)
            strip(old_program, Path(source, "shoal"))
            release(Path(source), Path(source, "shoal"), draft / "old.deb")

    return files_in(cached("old", [COMMIT, identity(old_program)], build))


def last_release():
    """Its program, which the suite `upgrade` shares. The first build takes some minutes."""
    script = ROOT / "tests/harness/last_release.py"
    ended = subprocess.run([sys.executable, "-B", script], stdout=subprocess.PIPE, text=True)
    if ended.returncode == NO_SOURCE_EXIT_CODE:
        exit_for_lack_of("a git clone with the last release's commit")
    ended.check_returncode()
    return ended.stdout.strip()


def release(source, program, destination):
    with tempfile.TemporaryDirectory(dir=destination.parent) as target:
        variables = os.environ | QUICK_PACKAGING | {"CARGO_TARGET_DIR": target}
        command = [source / "cluster/packaging/release", "--program", program]
        ended = subprocess.run(command, env=variables, capture_output=True, text=True)
        assert ended.returncode == 0, ended.stderr
        [built] = Path(target).glob("packages/*.deb")
        built.rename(destination)


def strip(program, destination):
    """A debug build is copied many times, and most of it is symbols."""
    subprocess.run(["strip", "-o", destination, program], check=True)
    destination.chmod(0o755)


def identity(path):
    status = os.stat(path)
    return str(Path(path).resolve()), status.st_size, status.st_mtime_ns


def files_in(directory):
    return {path.name: path for path in directory.iterdir()}
