"""Splits Shoal's instructions by stage: each goes to the innermost frame that names one.

The patterns follow the names of modules, so they need an update when code moves. What no pattern
matches is `other`; `instructions --functions` shows what a stage consists of.
"""

import re
from collections import Counter
from functools import cache

from callgrind import Chain

# Work that grows with time and not with requests. It is no part of a request's count.
BACKGROUND = "background"
RUNTIME = "runtime"
OTHER = "other"

# For each frame, the first pattern that matches its beginning. Libraries that all stages use, such
# as `http`, `bytes` and the allocator, match none, and count for their caller.
PATTERNS = {
    "TLS, aws-lc": r"rustls|tokio_rustls|aws_lc|gateway::tls",
    "h2": r"h2::",
    "gateway": r"gateway::",
    "advice": r"advice::|edge::advice|ports::account::clue|model::reports::evidence"
    r"|telemetry::samples",
    "logs, metrics": r"telemetry::|node::serving::journal"
    r"|ports::account|edge::access_log|serve::(delivery|trace)",
    "admit, policy": r"edge::(describe|steps|access|headers|rules|request)|ports::resolved"
    r"|serve::limits",
    "key, look-up, gate": r"policy::(key|(ignored_)?cookies)|edge::decision::Lookup::of"
    r"|serve::cache::(lookup|gate)|serve::world::(marks|flights)",
    "unknown headers": r"policy::behalf|serve::origin::behalf",
    "fill, store": r"serve::(fill|buffer|derived|cache::keep|world::fills)|ports::entry",
    "origin choice, shares": r"serve::(origin|shares|quota|race|route|world::health)",
    "origin client": r"origins::(http1|http2|connection|message|replay)",
    "pool": r"origins::",
    "response head": r"serve::respond|edge::(response|snapshot)",
    "rest of serve": r"(edge|serve|ports)::",
}
# Anywhere in a chain: the mesh, tasks that run on a timer, and the end of a thread that was idle.
BACKGROUND_FRAME = re.compile(
    r"<*(openraft|chitchat|consensus|membership|sled|transport|quinn|adapters::(upkeep|voters)"
    r"|node::(\w+::)?(allocator|background|news|routing)|serve::origin::check::"
    r"|manage::|node::(queries|serving::needs|config::expiring_files)::"
    r"|(shields|pki::(orders|renewal)|adapters::secrets)::keep"
    r"|offload::spawn_blocking<alloc::vec::Vec<manage::"
    r"|telemetry::(load::|history::(database::|History::flush))"
    r"|origins::pool::Pool::sweep|background_thread_entry"
    r"|__nptl_deallocate_tsd|__libc_thread_freeres)"
)
RUNTIME_FRAME = re.compile(r"<*(tokio|mio)::")
STAGES = [*PATTERNS, RUNTIME, OTHER, BACKGROUND]


def split(chains: Counter[Chain]) -> dict[str, Counter[str]]:
    """For each stage, its instructions by the function that executes them."""
    found: dict[str, Counter[str]] = {stage: Counter() for stage in STAGES}
    for chain, instructions in chains.items():
        found[stage_of(chain)][chain[0]] += instructions
    return found


def of_requests(chains: Counter[Chain]) -> Counter[Chain]:
    """Leaves out the background."""
    return Counter({chain: n for chain, n in chains.items() if stage_of(chain) != BACKGROUND})


def stage_of(chain: Chain) -> str:
    if any(map(BACKGROUND_FRAME.match, chain)):
        return BACKGROUND
    for frame in chain:
        if stage := named_by(frame):
            return stage
    return RUNTIME if any(map(RUNTIME_FRAME.match, chain)) else OTHER


@cache
def named_by(frame: str) -> str | None:
    name = frame.lstrip("<&")
    return next((stage for stage, pattern in PATTERNS.items() if re.match(pattern, name)), None)
