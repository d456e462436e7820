"""Sends the requests of a workload, each viewer's to a random node."""

import random
import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

from workloads import MIB, Visit

# Few enough that all caches get the requests in nearly the same order.
CONCURRENT_VIEWERS = 2
TIMEOUT_SECONDS = 60


def replay(visits: list[Visit], ports: list[int]) -> None:
    rng = random.Random(3)
    pending = iter([(visit, rng.choice(ports)) for visit in visits])
    with ThreadPoolExecutor() as pool:
        for viewer in [pool.submit(view, pending) for _ in range(CONCURRENT_VIEWERS)]:
            viewer.result()


def view(pending: Iterator[tuple[Visit, int]]) -> None:
    connections: dict[int, socket.socket] = {}
    buffer = bytearray(MIB)
    with ExitStack() as stack:
        for visit, port in pending:
            for first in range(0, visit.size, MIB):
                if port not in connections:
                    connection = socket.create_connection(("127.0.0.1", port), TIMEOUT_SECONDS)
                    connections[port] = stack.enter_context(connection)
                if b"connection: close" in request(connections[port], visit, first, buffer):
                    connections.pop(port).close()


def request(connection: socket.socket, visit: Visit, first: int, buffer: bytearray) -> bytes:
    """Checks status and length, discards the body, and returns the head in lower case."""
    size = min(visit.size, MIB)
    wanted = f"Range: bytes={first}-{first + size - 1}\r\n" if visit.is_sliced else ""
    wanted += "" if visit.session is None else f"Cookie: session={visit.session}\r\n"
    connection.sendall(f"GET {visit.path} HTTP/1.1\r\nHost: shop.test\r\n{wanted}\r\n".encode())
    start = b""
    while b"\r\n\r\n" not in start and (more := connection.recv(2048)):
        start += more
    head, _, body = start.lower().partition(b"\r\n\r\n")
    if not head.startswith(b"http/1.1 20") or b"content-length: %d" % size not in head:
        raise SystemExit(f"{visit.path}: unexpected response {head!r}")
    left = size - len(body)
    while left > 0:
        received = connection.recv_into(buffer, left, socket.MSG_TRUNC)
        if received == 0:
            raise SystemExit(f"{visit.path}: the body has broken off")
        left -= received
    return head
