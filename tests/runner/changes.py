"""Which test programs a change of files can affect."""

from pathlib import Path

from .workspace import Package, Workspace

# Every build depends on these.
BUILD_FILES = (
    "Cargo.toml",
    "Cargo.lock",
    ".cargo/config.toml",
    "crates/testing/workspace-hack/Cargo.toml",
)
# Their tests run scripts and read examples from all over the repository.
READ_OTHER_FILES = ("shoal", "testbed")
# Its tests also follow the manual.
READS_DOCUMENTS = "shoal"


def affected_programs(workspace: Workspace, changed: set[Path]) -> set[str]:
    """The names of the programs that contain a changed file, link it, or may read it."""
    if any(workspace.root / name in changed for name in BUILD_FILES):
        return {program.name for program in workspace.programs}
    targets = [target for package in workspace.packages for target in package.targets]
    # Packages whose library or binary has changed.
    rebuilt = {
        it.package for it in targets if it.kind != "test" and it.sources.library_files & changed
    }
    # Packages whose tests may read a changed file.
    readers: set[str] = set()
    compiled = {file for target in targets for file in target.sources.files}
    for file in changed:
        owner = owner_of(workspace, file)
        if owner and file not in compiled and is_input_of_library(owner, file):
            rebuilt.add(owner.name)
        elif file.suffix == ".md":
            readers.add(READS_DOCUMENTS)
        elif file.suffix != ".rs" or file not in compiled:
            readers.update([owner.name] if owner else READ_OTHER_FILES)
    rebuilt = with_dependents(workspace, rebuilt)
    testers = {it.name for it in workspace.packages if it.dev_dependencies & rebuilt}
    return {
        program.name
        for program in workspace.programs
        if program.package in rebuilt | testers | readers or program.sources.files & changed
    }


def is_input_of_library(package: Package, file: Path) -> bool:
    """Anything in `src` may be: a macro can include files by names that it computes."""
    return file.relative_to(package.directory).parts[0] in ("Cargo.toml", "build.rs", "src")


def owner_of(workspace: Workspace, file: Path) -> Package | None:
    return next((it for it in workspace.packages if file.is_relative_to(it.directory)), None)


def with_dependents(workspace: Workspace, names: set[str]) -> set[str]:
    more = names | {it.name for it in workspace.packages if it.dependencies & names}
    return names if more == names else with_dependents(workspace, more)
