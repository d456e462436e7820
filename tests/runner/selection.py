"""Which tests a run takes."""

import re
from dataclasses import dataclass

from .suites import suite_of
from .workspace import Target

# These tests check all files of the repository, so every change affects them.
TIDY = "shoal/tests tidy::"


@dataclass(frozen=True)
class Selection:
    """A test is selected if it meets all conditions."""

    suites: tuple[str, ...]
    # For the names of programs.
    pattern: re.Pattern[str] = re.compile("")
    # One of these must be a part of its name, if there are any.
    filters: tuple[str, ...] = ()
    # The programs that a change can affect, or None for all.
    affected: frozenset[str] | None = None

    def has(self, program: str, test: str) -> bool:
        is_affected = self.affected is None or program in self.affected
        return (
            (is_affected or f"{program} {test}".startswith(TIDY))
            and (not self.filters or any(part in test for part in self.filters))
            and suite_of(program, test) in self.suites
        )

    def programs(self, all_programs: list[Target]) -> list[Target]:
        """Those whose sources have a selected test.

        A program without any counts as having one without a name, so that a build checks that.
        """
        return [
            program
            for program in all_programs
            if self.pattern.search(program.name)
            and any(self.has(program.name, test) for test in program.sources.tests or [""])
        ]
