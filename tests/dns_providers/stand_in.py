"""What the stand-ins for providers share: a zone, a log of calls, and switches for faults."""

import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import parse_qsl

from harness.origin import Reply, Request, ScriptedOrigin
from zone import APEX, NameServer, Record, Zone


@dataclass
class Call:
    request: Request = field(repr=False)
    # None until the call is answered.
    reply: Reply | None = field(default=None, repr=False)

    @property
    def is_write(self) -> bool:
        return self.request.method != "GET"

    @property
    def query(self) -> dict[str, str]:
        return dict(parse_qsl(self.request.target.partition("?")[2], keep_blank_values=True))

    def __str__(self) -> str:
        request = self.request
        line = f"{request.at:.1f} {request.method} {request.target} {request.body[:500].decode()}"
        if not self.reply:
            return f"{line} -> no reply"
        cause = self.reply.body.decode() if self.reply.status >= 400 else ""
        return f"{line} -> {self.reply.status} {cause}"


class StandIn:
    """An HTTP API on loopback. A subclass has `handle`, and `settings` for `[[dns_provider]]`."""

    ttl_seconds = 1

    def __init__(self, apex: str = APEX) -> None:
        self.apex = apex
        self.zone = Zone()
        self.dns = NameServer(self.served, apex)
        self.name_server = self.dns.address
        self.calls: list[Call] = []
        # Small, so that a name with three records needs a second page.
        self.page_size = 2
        self.delay_seconds = 0.0
        # A call for which this returns a reply gets that, and has no effect.
        self.fault: Callable[[Call], Reply | None] = lambda _: None
        # A call for which this is true waits for `release`, even if its client has gone.
        self.holds: Callable[[Call], bool] = lambda _: False
        self.held: list[Call] = []
        self.released = threading.Event()
        self.url = f"http://127.0.0.1:{ScriptedOrigin(self.serve).start().server_port}"

    def handle(self, call: Call) -> Reply:
        raise NotImplementedError

    def settings(self, directory: Path) -> str:
        """Writes the credential into the directory of the site file."""
        raise NotImplementedError

    def served(self) -> list[Record]:
        """The records as its name server gives them."""
        return self.zone.served()

    def serve(self, request: Request) -> Reply:
        call = Call(request)
        self.calls.append(call)
        if self.holds(call):
            self.held.append(call)
            self.released.wait()
        time.sleep(self.delay_seconds)
        with self.zone.lock:
            call.reply = self.fault(call) or self.handle(call)
        return call.reply

    def release(self) -> None:
        self.released.set()

    def writes(self) -> list[Call]:
        return [call for call in self.calls if call.is_write]

    def add(self, *records: Record) -> None:
        self.zone.edit(add=records)

    def records(self) -> set[Record]:
        return set(self.zone.listed)

    def log(self) -> str:
        return "\n".join(map(str, self.calls))
