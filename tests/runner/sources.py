"""What the sources of a test program say without a build: its tests, and the files that it has.

This relies on rustfmt's layout. After each build, `cargo.list_tests` checks that no test is missed.
"""

import os
import re
from dataclasses import dataclass, field
from pathlib import Path

ITEM = re.compile(
    r"""^(?P<indent>[ ]*)(?:
        \#\[(?P<test>(?:\w+::)?test\b)
      | \#\[path[ ]=[ ]"(?P<path>[^"]+)"
      | (?:pub\S*[ ])?mod[ ](?P<module>\w+)(?P<body>;|[ ]\{$)
      | (?:pub\S*[ ])?(?:async[ ])?fn[ ](?P<function>\w+)
      | (?P<end>\})$
    )|include_(?:str|bytes)!\(\s*"(?P<included>[^"]+)"
    """,
    re.MULTILINE | re.VERBOSE,
)
# A macro outside of functions may define a test for any word among its arguments.
MACRO_CALL = re.compile(r"^\w+! ?[({\[](.*(?:\n .*|\n(?=\n| ))*)", re.MULTILINE)


@dataclass
class Sources:
    """The contents of a crate's modules."""

    tests: set[str] = field(default_factory=set)
    files: set[Path] = field(default_factory=set)
    # Those of `files` that are compiled without `cfg(test)` too.
    library_files: set[Path] = field(default_factory=set)

    def add(self, file: Path, is_test_only: bool) -> None:
        self.files.add(file)
        if not is_test_only:
            self.library_files.add(file)


@dataclass(frozen=True)
class Module:
    """A module that is being read."""

    # As in the names of its tests, such as "cluster::readme::".
    prefix: str
    # Where the files of its submodules are.
    directory: Path
    is_test_only: bool
    # The indentation of the brace that ends it, if it is inline.
    indent: str | None = None


def read(root: Path) -> Sources:
    """Follows the modules of the crate that begins with the file `root`."""
    sources = Sources()
    read_file(root, Module("", root.parent, is_test_only=False), sources)
    return sources


def read_file(file: Path, module: Module, sources: Sources) -> None:
    sources.add(file, module.is_test_only)
    # The compiler reports a missing file.
    text = file.read_text(errors="replace") if file.is_file() else ""
    for arguments in MACRO_CALL.findall(text):
        sources.tests.update(module.prefix + word for word in re.findall(r"\b[a-z]\w+", arguments))
    modules = [module]
    is_test = False
    path = None
    for item in ITEM.finditer(text):
        outer = modules[-1]
        if item["test"]:
            is_test = True
            continue
        if item["path"]:
            path = beside(file, item["path"])
            continue
        if item["included"]:
            sources.add(beside(file, item["included"]), outer.is_test_only)
        elif item["end"] and item["indent"] == outer.indent:
            modules.pop()
        elif item["function"] and is_test:
            sources.tests.add(outer.prefix + item["function"])
        elif name := item["module"]:
            prefix = f"{outer.prefix}{name}::"
            is_test_only = outer.is_test_only or is_behind_cfg_test(text, item.start())
            directory = path.parent if path else outer.directory / name
            if item["body"] == ";":
                inner = Module(prefix, directory, is_test_only)
                read_file(path or outer.directory / f"{name}.rs", inner, sources)
            else:
                modules.append(Module(prefix, directory, is_test_only, item["indent"]))
        is_test = False
        path = None


def is_behind_cfg_test(text: str, position: int) -> bool:
    """Whether `#[cfg(test)]` is among the attributes above the line that begins at `position`."""
    above = text[max(0, position - 300) : position]
    return re.search(r"#\[cfg\(test\)\]\n( *#\[.*\n)*\Z", above) is not None


def beside(file: Path, relative: str) -> Path:
    return Path(os.path.normpath(file.parent / relative))
