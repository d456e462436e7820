"""Waits for conditions."""

import time
from collections.abc import Callable
from http.client import HTTPException
from typing import TypeVar

# For one step on a busy machine.
TIMEOUT_SECONDS = 60

T = TypeVar("T")


class WaitTimeout(AssertionError):
    """A condition has not become true in time."""


def eventually(
    what: object, condition: Callable[[], T | None], timeout: float = TIMEOUT_SECONDS
) -> T:
    """Like `until`, for a server that may refuse connections or requests at first."""
    return until(what, condition, timeout, ignoring=(OSError, HTTPException))


def until(
    what: object,
    condition: Callable[[], T | None],
    timeout: float = TIMEOUT_SECONDS,
    *,
    ignoring: tuple[type[Exception], ...] = (),
    pause_seconds: float = 0.05,
    prints_time: bool = False,
) -> T:
    """Returns the first true value of `condition`. An error in `ignoring` counts as false."""
    began = time.monotonic()
    while True:
        cause = ""
        try:
            if value := condition():
                if prints_time:
                    print(f"{time.monotonic() - began:5.1f} s: {what}", flush=True)
                return value
        except ignoring as error:
            cause = f": {error!r}"
        if time.monotonic() - began >= timeout:
            raise WaitTimeout(f"not within {timeout} s: {what}{cause}")
        time.sleep(pause_seconds)
