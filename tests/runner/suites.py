"""The slow suites. Every other test is in the first tier."""

import re

FIRST_TIER = "first tier"
SIMULATOR = "simulator"

# Patterns for "PROGRAM TEST", in the order in which `--all` runs them.
SUITES = {
    SIMULATOR: r"sim/",
    "mutants": r"sim/promises a_checker_catches_every_mutant",
    "seeds": r"sim/promises seeds_of_this_commit_",
    "upgrade": r"shoal/tests cluster::releases::upgrade::",
    "applications": r"shoal/tests apps::(?!differential::)|testbed/smoke continents::wordpress_",
    "clients": r"shoal/tests clients::",
    "deployments": r"testbed/(deployments |smoke continents::(relayed|launch|nearest)_)"
    r"|shoal/tests (cluster::file_systems|service)::",
    "chaos": r"testbed/smoke (chaos_|continents::chaos_|a_failing_run_|a_mesh_of_containers_)",
    "changes": r"shoal/tests offload::changes_|sim/promises origin_does_not_notice_",
    "outages": r"shoal/tests offload::outages_",
    "instructions": r"shoal/tests instructions::",
    "offload": r"shoal/tests offload::offload_",
}
ALL = (FIRST_TIER, *SUITES)


def suite_of(program: str, test: str) -> str:
    """The last suite whose pattern matches, so that `simulator` has what the others leave."""
    name = f"{program} {test}"
    matching = (suite for suite in reversed(SUITES) if re.match(SUITES[suite], name))
    return next(matching, FIRST_TIER)
