"""The packages of the workspace and their test programs, as they are known before a build."""

from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

from . import sources


@dataclass(frozen=True)
class Target:
    """A library, binary or integration test."""

    package: str
    manifest: Path
    # "lib", "bin" or "test".
    kind: str
    target_name: str
    root_file: Path
    has_tests: bool

    @property
    def name(self) -> str:
        """PACKAGE/TARGET, such as gateway/lib or shoal/tests."""
        return f"{self.package}/{'lib' if self.kind == 'lib' else self.target_name}"

    @cached_property
    def sources(self) -> sources.Sources:
        return sources.read(self.root_file)


@dataclass(frozen=True)
class Package:
    """A member of the workspace."""

    name: str
    directory: Path
    targets: tuple[Target, ...]
    dependencies: frozenset[str]
    dev_dependencies: frozenset[str]


@dataclass(frozen=True)
class Workspace:
    """What `cargo metadata` says of the workspace's own packages."""

    root: Path
    target_directory: Path
    packages: tuple[Package, ...]
    # What `cargo build` builds. With these, any package gets the features of the whole workspace.
    default_members: tuple[str, ...]

    @property
    def programs(self) -> list[Target]:
        """The targets that Cargo builds a test program of."""
        return [it for package in self.packages for it in package.targets if it.has_tests]


def parse(metadata: dict[str, Any]) -> Workspace:
    packages = metadata["packages"]
    defaults = metadata["workspace_default_members"]
    return Workspace(
        Path(metadata["workspace_root"]),
        Path(metadata["target_directory"]),
        tuple(parse_package(package) for package in packages),
        tuple(package["name"] for package in packages if package["id"] in defaults),
    )


def parse_package(package: dict[str, Any]) -> Package:
    name = package["name"]
    manifest = Path(package["manifest_path"])
    targets = tuple(
        Target(
            name, manifest, it["kind"][0], it["name"], Path(it["src_path"]).resolve(), it["test"]
        )
        for it in package["targets"]
        if it["kind"][0] in ("lib", "bin", "test")
    )
    members = [it for it in package["dependencies"] if "path" in it]
    return Package(
        name,
        manifest.parent,
        targets,
        frozenset(it["name"] for it in members if it["kind"] != "dev"),
        frozenset(it["name"] for it in members if it["kind"] == "dev"),
    )
