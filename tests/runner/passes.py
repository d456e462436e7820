"""Remembers which suites have passed on the present tree, so that `--all` can go on from there."""

import hashlib
import json
import os
import re
from pathlib import Path

from . import git
from .workspace import Workspace

# With other values of these, a suite runs other checks.
VARIABLES = re.compile(r"CI|SEED|UPDATE|(SHOAL|TESTBED|PROPTEST)_.*|.*_CHECKS")

# A run with other variables, or of another branch, must not erase the record of a long one.
RECORDS_MAX = 16


class Passes:
    """The record of one tree. Without git, it stays empty."""

    def __init__(self, workspace: Workspace) -> None:
        self.root = workspace.root
        self.file = workspace.target_directory / "passed-suites.json"
        self.tree = self.present_tree()

    def suites(self) -> list[str]:
        return read(self.file).get(self.tree, []) if self.tree else []

    def set(self, suite: str, has_passed: bool) -> None:
        """Does nothing if a file has changed meanwhile: the result may be that of either tree."""
        if self.tree and self.tree == self.present_tree():
            others = [it for it in self.suites() if it != suite]
            self.write([*others, suite] if has_passed else others)

    def revoke(self, suite: str) -> None:
        """Also if a file has changed meanwhile: the failure may be that of this tree."""
        if suite in self.suites():
            self.write([it for it in self.suites() if it != suite])

    def write(self, suites: list[str]) -> None:
        others = [it for it in read(self.file).items() if it[0] != self.tree]
        records = dict([*others, (self.tree, suites)][-RECORDS_MAX:])
        self.file.parent.mkdir(parents=True, exist_ok=True)
        new = self.file.with_suffix(f".{os.getpid()}")
        new.write_text(json.dumps(records) + "\n")
        new.replace(self.file)

    def present_tree(self) -> str | None:
        variables = [
            f"{name}={os.environ[name]}" for name in sorted(os.environ) if VARIABLES.fullmatch(name)
        ]
        try:
            tree = " ".join([git.digest_of_tree(self.root), *variables])
        except git.GitError:
            return None
        # A variable may hold a token, which must not be written down.
        return hashlib.sha256(os.fsencode(tree)).hexdigest()


def read(file: Path) -> dict[str, list[str]]:
    try:
        return dict(json.loads(file.read_text()))
    except (OSError, TypeError, ValueError):
        return {}
