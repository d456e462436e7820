"""The requests of the bench. They depend only on the size of all disks together."""

import itertools
import math
import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace

KIB = 1024
MIB = 1024 * KIB
# Each size is as common as the others.
SIZES = [4 * KIB, 16 * KIB, 32 * KIB, 64 * KIB, 140 * KIB, 512 * KIB]
MEAN_BYTES = sum(SIZES) // len(SIZES)
FILM_BYTES = 32 * MIB
ZIPF_EXPONENT = 0.8
CRAWL = "crawl"


@dataclass(frozen=True)
class Visit:
    """What one viewer requests from one node: an object, or the start of a film, MiB by MiB."""

    path: str
    size: int
    is_sliced: bool = False
    session: int | None = None


def page(name: str, number: int) -> Visit:
    size = SIZES[number % len(SIZES)]
    return Visit(f"/objects/{size}/{name}-{number}", size)


def ranks(count: float) -> Iterator[int]:
    rng = random.Random(1)
    numbers = range(math.ceil(count))
    weights = list(itertools.accumulate((rank + 1) ** -ZIPF_EXPONENT for rank in numbers))
    while True:
        yield from rng.choices(numbers, cum_weights=weights, k=1000)


def old_content() -> Iterator[Visit]:
    """Fills the caches. Every object is requested twice, so that each cache stores it."""
    for number in itertools.count():
        yield from [page("old", number)] * 2


def zipf(content: float) -> Iterator[Visit]:
    return (page("zipf", rank) for rank in ranks(content / MEAN_BYTES))


def sessions(content: float) -> Iterator[Visit]:
    """The requests of `zipf`, each with the cookie of another session."""
    return (replace(visit, session=number) for number, visit in enumerate(zipf(content)))


def shift(content: float) -> Iterator[Visit]:
    """Each object is replaced by a new one, once in as many requests as there are objects."""
    count = content / MEAN_BYTES
    for step, rank in enumerate(ranks(count)):
        yield page(f"edition-{int(step / count + rank * math.e % 1)}", rank)


def crawl(content: float) -> Iterator[Visit]:
    """Every third request is for a URL that nobody requests again."""
    viewers = zipf(content)
    for number in itertools.count():
        yield from [next(viewers), next(viewers), page(CRAWL, number)]


def repeats(content: float) -> Iterator[Visit]:
    """Two requests in three are a crawl's, and one of its URLs in ten is requested twice."""
    rng = random.Random(3)
    viewers = zipf(content)
    for number in itertools.count():
        yield from [page(CRAWL, number)] * (2 if rng.random() < 0.1 else 1)
        if number % 2:
            yield next(viewers)


def crawled_bytes(visits: list[Visit]) -> int:
    return sum(visit.size for visit in set(visits) if f"/{CRAWL}-" in visit.path)


def video(content: float) -> Iterator[Visit]:
    """Half of the viewers leave before the end."""
    rng = random.Random(2)
    for rank in ranks(content / FILM_BYTES):
        watched = min(FILM_BYTES, rng.randrange(MIB, 2 * FILM_BYTES, MIB))
        yield Visit(f"/films/{FILM_BYTES}/{rank}", watched, is_sliced=True)


def take(visits: Iterator[Visit], size: float) -> list[Visit]:
    taken = []
    while size > 0:
        taken.append(next(visits))
        size -= taken[-1].size
    return taken


# Each with the size of its content, as a multiple of all disks.
WORKLOADS: dict[str, tuple[Callable[[float], Iterator[Visit]], float]] = {
    "fits": (zipf, 0.7),
    "zipf": (zipf, 4),
    "sessions": (sessions, 4),
    "shift": (shift, 4),
    "crawl": (crawl, 0.7),
    "repeats": (repeats, 0.25),
    "video": (video, 4),
}
