"""What git knows about the working tree."""

import hashlib
import os
import subprocess
from pathlib import Path

UNTRACKED = ["ls-files", "--others", "--exclude-standard"]


class GitError(Exception):
    """There is no git, no checkout, or no such revision."""


def changed_files(root: Path, revision: str) -> set[Path]:
    """The files that differ from `revision`, including new and deleted ones."""
    diff = ["diff", "--name-only", "--no-renames", "--relative", "--end-of-options", revision, "--"]
    return files(root, diff) | files(root, UNTRACKED)


def digest_of_tree(root: Path) -> str:
    """Covers the names, modes and contents of all files that git does not ignore."""
    digest = hashlib.sha256()
    for file in sorted(files(root, [*UNTRACKED, "--cached"])):
        if file.is_file():
            digest.update(os.fsencode(f"{file}\0{os.access(file, os.X_OK)}\0"))
            digest.update(hashlib.sha256(file.read_bytes()).digest())
    return digest.hexdigest()


def files(root: Path, arguments: list[str]) -> set[Path]:
    # Git would find any repository in which a source tarball was unpacked.
    if not (root / ".git").exists():
        raise GitError(f"{root} is not a git checkout")
    try:
        command = ["git", arguments[0], "-z", *arguments[1:]]
        git = subprocess.run(command, cwd=root, capture_output=True)
    except FileNotFoundError:
        raise GitError("git is not installed") from None
    if git.returncode != 0:
        raise GitError(git.stderr.decode(errors="replace").strip())
    return {root / os.fsdecode(name) for name in git.stdout.split(b"\0") if name}
