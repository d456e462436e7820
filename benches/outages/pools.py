"""What happens to the member `a` of a pool. All proxies meet each event at the same time."""

import asyncio
import signal
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import dataclass, field

from members import Member
from shoppers import Viewer

VIEWERS_PER_MEMBER = 6
# Enough for health checks of once a second to notice any change.
SETTLE_SECONDS = 8
TIMEOUT_SECONDS = 5


@dataclass
class Audience:
    """The viewers of one proxy, by their members."""

    viewers: dict[str, list[Viewer]] = field(default_factory=lambda: {"a": [], "b": []})
    failed: int = 0
    moved: set[str] = field(default_factory=set)

    async def arrive(self, ports: list[int]) -> None:
        for number in range(1000):
            viewer = Viewer(ports[number % len(ports)])
            others = self.viewers.get((await viewer.send("GET /")).headers.get("member", ""), [])
            if len(others) < VIEWERS_PER_MEMBER:
                others.append(viewer)
            if all(len(it) == VIEWERS_PER_MEMBER for it in self.viewers.values()):
                return
            await asyncio.sleep(0.03)
        raise SystemExit("a member gets no new viewers")

    async def shop(self, out_of_order: str = "") -> None:
        """A response of the member that is `out_of_order` counts as failed."""

        async def visit(viewer: Viewer, own: str, line: str) -> None:
            response = await viewer.send(line, TIMEOUT_SECONDS)
            member = response.headers.get("member", own)
            self.failed += response.has_failed or member == out_of_order
            if member != own:
                self.moved.add(viewer.address)

        visits = (
            visit(viewer, own, line)
            for own, viewers in self.viewers.items()
            for viewer in viewers
            for line in ["POST /cart", f"GET /account/{viewer.address}"]
        )
        await asyncio.gather(*visits)


# It yields the member that should be out of the pool once it has lasted for a while.
Event = Callable[[Member, list[Audience]], AbstractAsyncContextManager[str]]


async def run(event: Event, member: Member, proxies: list[list[int]]) -> list[Audience]:
    """Viewers shop at the start of the event, later in it, and after it."""
    audiences = [Audience() for _ in proxies]
    await asyncio.gather(*map(Audience.arrive, audiences, proxies))
    async with event(member, audiences) as out_of_order:
        settled = asyncio.sleep(SETTLE_SECONDS if out_of_order else 0)
        await asyncio.gather(settled, *(it.shop() for it in audiences))
        await asyncio.gather(*(it.shop(out_of_order) for it in audiences))
    await asyncio.sleep(SETTLE_SECONDS if out_of_order else 0)
    await asyncio.gather(*(it.shop() for it in audiences))
    return audiences


def one_viewer_sends(line: str) -> Event:
    @asynccontextmanager
    async def event(_: Member, audiences: list[Audience]) -> AsyncIterator[str]:
        viewers = [it.viewers["a"][0] for it in audiences]
        for _round in range(20):
            await asyncio.gather(*(viewer.send("POST /cart") for viewer in viewers))
        await asyncio.gather(*(viewer.send(line) for viewer in viewers * 6))
        yield ""

    return event


@asynccontextmanager
async def films(_: Member, audiences: list[Audience]) -> AsyncIterator[str]:
    for audience in audiences:
        for number, viewers in enumerate(zip(*audience.viewers.values(), strict=True)):
            for viewer, wanted in zip(viewers, ["0-1", "0-"], strict=True):
                response = await viewer.send(f"GET /film{number}.mp4", 60, f"Range: bytes={wanted}")
                audience.failed += response.has_failed
    yield ""


@asynccontextmanager
async def reload(member: Member, _: list[Audience]) -> AsyncIterator[str]:
    exits = member.process.log.read_text().count("Worker exiting")
    member.process.child.send_signal(signal.SIGHUP)
    member.process.wait_until(
        lambda: member.process.log.read_text().count("Worker exiting") > exits
    )
    await asyncio.sleep(1)
    yield ""


@asynccontextmanager
async def crash(member: Member, _: list[Audience]) -> AsyncIterator[str]:
    member.signal_all(signal.SIGKILL)
    await asyncio.sleep(0.3)
    yield "a"
    member.start()


@asynccontextmanager
async def hang(member: Member, _: list[Audience]) -> AsyncIterator[str]:
    member.signal_all(signal.SIGSTOP)
    try:
        await asyncio.sleep(0.1)
        yield "a"
    finally:
        member.signal_all(signal.SIGCONT)


@asynccontextmanager
async def maintenance(member: Member, _: list[Audience]) -> AsyncIterator[str]:
    (member.home / "maintenance").touch()
    yield "a"
    (member.home / "maintenance").unlink()


EVENTS: dict[str, Event] = {
    "slow-page": one_viewer_sends("POST /slow"),
    "broken-page": one_viewer_sends("POST /bug"),
    "other-etags": films,
    "reload": reload,
    "crash": crash,
    "hang": hang,
    "check-fails": maintenance,
}
