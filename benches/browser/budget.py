"""The instruction budget: budget.json has each row's ratio to HAProxy."""

import json
from pathlib import Path

FILE = Path(__file__).with_name("budget.json")
# How far a row may exceed its recorded ratio.
MARGIN = 0.05
# A row, the row that it is compared with, and by how much it may exceed that one.
BOUNDS = [
    ("twenty-rules", "hit", 0.10),
    ("large-lists", "small-lists", 0.10),
    ("signed-path", "signed-cookies", 0.05),
    ("many", "hit", 0.35),
    ("new-private", "private", 1.5),
    ("fill", "miss", 1.15),
]
# The most instructions with the profile `measure`, on x86-64. They are 0.85 of the counts of
# release 0.5, except that of `fill`, which does not reach that.
LIMITS = {"hit": 69_350, "many": 81_250, "from-disk": 136_600, "fill": 225_000}
# On a slower machine, a larger share of the requests is sampled.
LIMIT_NOISE = 0.02
# The highest ratios to HAProxy for a build with the profile `release`.
TARGETS = {"hit": 1.2, "304": 1.1, "private": 1.4, "post": 1.5, "http1": 0.85, "miss": 1.5}


def record(ratios: dict[str, float]) -> None:
    """Rows that were not counted keep their budget."""
    rounded = {row: round(ratio, 3) for row, ratio in ratios.items()}
    FILE.write_text(json.dumps(read() | rounded, indent=2) + "\n")


def violations(ratios: dict[str, float], counts: dict[str, float]) -> list[str]:
    """`ratios` are Shoal's to HAProxy, and `counts` its instructions, each by row."""
    found = []
    recorded = read()
    for row, ratio in ratios.items():
        if row not in recorded:
            found.append(f"{row} has no budget: add it with --record")
        elif ratio > recorded[row] * (1 + MARGIN):
            found.append(
                f"{row} takes {ratio:.3f} times HAProxy's instructions, and its budget is "
                f"{recorded[row]:.3f} plus {MARGIN:.0%}: if that is intended, run --record"
            )
    for row, limit in LIMITS.items():
        if counts.get(row, 0) > limit * (1 + LIMIT_NOISE):
            found.append(f"{row} takes {counts[row]:,.0f} instructions, and its limit is {limit:,}")
    for row, base, bound in BOUNDS:
        if row in counts and (excess := counts[row] / counts[base] - 1) > bound:
            found.append(f"{row} takes {excess:.1%} more than {base}, and the limit is {bound:.0%}")
    return found


def missed_targets(ratios: dict[str, float]) -> list[str]:
    return [
        f"{row} takes {ratio:.3f} times HAProxy's instructions, and its target is {TARGETS[row]}"
        for row, ratio in ratios.items()
        if row in TARGETS and ratio > TARGETS[row]
    ]


def with_bases(rows: list[str]) -> list[str]:
    """Adds the rows that these are compared with."""
    return [*rows, *(base for row, base, _ in BOUNDS if row in rows)]


def read() -> dict[str, float]:
    return dict(json.loads(FILE.read_text())) if FILE.exists() else {}
