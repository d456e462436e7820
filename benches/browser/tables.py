"""Tables in Markdown, aligned so that they read well in a terminal too."""

from collections.abc import Mapping, Sequence


class Table:
    """Prints its head at once, and each line when it is known."""

    def __init__(
        self, labels: Mapping[str, Sequence[str]], titles: Sequence[str], width: int
    ) -> None:
        """`labels` are the first columns with all their texts; the others have numbers."""
        self.left = [max(map(len, [title, *texts])) for title, texts in labels.items()]
        self.right = [max(len(title), width) for title in titles]
        self.line(*labels, *titles)
        rules = [*("-" * (n + 2) for n in self.left), *("-" * (n + 1) + ":" for n in self.right)]
        print(f"|{'|'.join(rules)}|")

    def line(self, *cells: str) -> None:
        left = map(str.ljust, cells, self.left)
        right = map(str.rjust, cells[len(self.left) :], self.right)
        print(f"| {' | '.join([*left, *right])} |", flush=True)


def number(value: float | None, decimals: int) -> str:
    return "" if value is None else f"{value:,.{decimals}f}"
