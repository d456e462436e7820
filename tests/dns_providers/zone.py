"""A zone in memory, and an authoritative name server for it."""

import queue
import secrets
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from socketserver import BaseRequestHandler, ThreadingTCPServer, ThreadingUDPServer
from typing import Any

import dns.flags
import dns.message
import dns.name
import dns.query
import dns.rcode
import dns.rdata
import dns.rdatatype
import dns.rrset
from harness.ports import free_address

APEX = "shop.example"
SOA = f"ns.{APEX}. hostmaster.{APEX}. 1 7200 900 1209600 900"
# What name servers give for a proxied record of Cloudflare, and for an alias of Route 53.
PROXY_ADDRESS = "127.0.9.250"
# How long the resolvers of Let's Encrypt keep an answer at most.
CA_CACHE_SECONDS = 60


@dataclass(frozen=True)
class Record:
    """`name` is in lower case, and has no final dot. `value` is kept as it was written."""

    name: str
    type: str
    value: str
    ttl: int = 300
    # Cloudflare.
    proxied: bool = False
    comment: str | None = None
    tags: tuple[str, ...] = ()
    # The keys of `settings` that are true.
    settings: tuple[str, ...] = ()
    id: str = field(default_factory=lambda: secrets.token_hex(16), compare=False, repr=False)
    # Route 53: `HostedZoneId` and `EvaluateTargetHealth` of an alias, whose target is `value`.
    alias: tuple[str, str] | None = None
    # Route 53: `SetIdentifier` and `Weight`.
    weighted: tuple[str, str] | None = None


class Zone:
    """The records that a provider lists, and those that its name server gives a little later."""

    def __init__(self) -> None:
        self.lock = threading.RLock()
        self.listed: list[Record] = []
        # Every state that the name server has had. The last is the one that it serves.
        self.history: list[list[Record]] = [[]]
        # The time that each step of a change takes to reach the name server.
        self.propagation_seconds = 0.0
        # While this is cleared, the name server stays as it is.
        self.propagates = threading.Event()
        self.propagates.set()
        self.steps: queue.Queue[tuple[list[Record], threading.Event]] = queue.Queue()
        threading.Thread(target=self.propagate, daemon=True).start()

    def served(self) -> list[Record]:
        return self.history[-1]

    def edit(self, add: Iterable[Record] = (), remove: Iterable[Record] = ()) -> None:
        """Somebody else's change. It is served when this returns."""
        with self.lock:
            is_served = self.commit([*(it for it in self.listed if it not in remove), *add])
        is_served.wait()

    def commit(self, *states: list[Record]) -> threading.Event:
        """Lists the last state at once, and serves each in turn. The event is set after that."""
        with self.lock:
            for state in states:
                self.listed = state
                is_served = threading.Event()
                self.steps.put((state, is_served))
            return is_served

    def propagate(self) -> None:
        while True:
            state, is_served = self.steps.get()
            time.sleep(self.propagation_seconds)
            self.propagates.wait()
            self.history.append(state)
            is_served.set()

    def answers(self, name: str, kind: str = "A", since: int = 0) -> list[set[str]]:
        """The values with which a query was answered in each state of the history."""
        states = self.history[since:]
        return [{it.value for it in look_up(state, name, kind) or []} for state in states]


def look_up(records: list[Record], name: str, kind: str, apex: str = APEX) -> list[Record] | None:
    """The answer to a query, or None for NXDOMAIN (RFC 4592 §3.3.1)."""
    records = [Record(apex, "SOA", SOA), Record(apex, "NS", f"ns.{apex}."), *records]
    names = {it.name for it in records}

    def exists(node: str) -> bool:
        return node in names or any(is_within(it, node) for it in names)

    encloser = name
    while not exists(encloser):
        encloser = encloser.partition(".")[2]
    source = name if encloser == name else f"*.{encloser}"
    if not exists(source):
        return None
    found = [it for it in records if it.name == source]
    # One proxied record makes the whole name proxied.
    if any(it.proxied or it.alias for it in found):
        others = [it for it in found if it.type not in ("A", "AAAA", "CNAME")]
        found = [Record(name, "A", PROXY_ADDRESS), *others]
    return [replace(it, name=name) for it in found if it.type in (kind, "CNAME")]


def referral(records: list[Record], name: str, kind: str, apex: str) -> list[Record]:
    """The `NS` set of the delegation that has `name`. The parent answers only for its `DS`."""
    cuts = [it for it in records if it.type == "NS" and it.name != apex]
    return [it for it in cuts if is_within(name, it.name) and (name, kind) != (it.name, "DS")]


def is_within(name: str, ancestor: str) -> bool:
    return f".{name}".endswith(f".{ancestor}")


def rrset(record: Record) -> dns.rrset.RRset:
    """Raises a `DNSException` if the value does not fit the type."""
    value = dns.rdata.from_text("IN", record.type, record.value, dns.name.root, relativize=False)
    return dns.rrset.from_rdata(f"{record.name}.", record.ttl, value)


class NameServer:
    """Serves `records()` over TCP and UDP, at `address` or a free port of loopback."""

    def __init__(
        self, records: Callable[[], list[Record]], apex: str = APEX, address: str = ""
    ) -> None:
        self.records = records
        self.apex = apex
        self.queries = 0
        # The clients' addresses, once for each TCP connection.
        self.connections: list[tuple[str, int]] = []
        self.address = address or free_address()
        respond = self.respond
        connections = self.connections

        class Stream(BaseRequestHandler):
            def handle(self) -> None:
                connections.append(self.client_address)
                with suppress(EOFError, ConnectionError):
                    while True:
                        query, _ = dns.query.receive_tcp(self.request)
                        dns.query.send_tcp(self.request, respond(query))

        class Datagram(BaseRequestHandler):
            def handle(self) -> None:
                query, connection = self.request
                response = respond(dns.message.from_wire(query))
                connection.sendto(response.to_wire(), self.client_address)

        for kind, handler in [(ThreadingTCPServer, Stream), (ThreadingUDPServer, Datagram)]:
            server = kind(split(self.address), handler, bind_and_activate=False)
            # A free TCP port is in TIME_WAIT.
            server.allow_reuse_address = kind is ThreadingTCPServer
            server.server_bind()
            server.daemon_threads = True
            if kind is ThreadingTCPServer:
                server.socket.listen(128)
            threading.Thread(target=server.serve_forever, daemon=True).start()

    def respond(self, query: dns.message.Message) -> dns.message.Message:
        self.queries += 1
        response = dns.message.make_response(query)
        question = query.question[0]
        name = question.name.to_text(omit_final_dot=True).lower()
        kind = dns.rdatatype.to_text(question.rdtype)
        if not is_within(name, self.apex):
            response.set_rcode(dns.rcode.REFUSED)
            return response
        records = self.records()
        if servers := referral(records, name, kind, self.apex):
            response.authority = [rrset(record) for record in servers]
            return response
        response.flags |= dns.flags.AA
        found = self.answer(records, name, kind)
        response.answer = [rrset(record) for record in found or []]
        if not found:
            response.authority = [rrset(Record(self.apex, "SOA", SOA))]
        if found is None:
            response.set_rcode(dns.rcode.NXDOMAIN)
        return response

    def answer(self, records: list[Record], name: str, kind: str) -> list[Record] | None:
        return look_up(records, name, kind, self.apex)


class CachingResolver(NameServer):
    """Keeps an answer for its TTL, as the resolver of a CA does."""

    def __init__(self, records: Callable[[], list[Record]]) -> None:
        self.cache: dict[tuple[str, str], tuple[float, list[Record]]] = {}
        super().__init__(records)

    def answer(self, records: list[Record], name: str, kind: str) -> list[Record] | None:
        expires_at, found = self.cache.get((name, kind), (0, None))
        if time.monotonic() >= expires_at and (found := super().answer(records, name, kind)):
            self.cache[name, kind] = time.monotonic() + min(found[0].ttl, CA_CACHE_SECONDS), found
        return found


def resolve(name_server: str, name: str, kind: str = "A") -> set[str]:
    """The values that a name server gives, those of a CNAME included."""
    return {value.to_text() for values in ask(name_server, name, kind).answer for value in values}


def ask(name_server: str, name: str, kind: str = "A", **options: Any) -> dns.message.Message:
    """`options` are those of `make_query`."""
    host, port = split(name_server)
    return dns.query.tcp(dns.message.make_query(name, kind, **options), host, 10, port)


def split(address: str) -> tuple[str, int]:
    host, _, port = address.partition(":")
    return host, int(port)
