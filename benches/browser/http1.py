"""HTTP/1.1 clients for what wrk cannot do: an exact number of requests, from many addresses."""

import re
import selectors
import socket
import ssl
import time
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, closing
from http.client import HTTPConnection

from harness import client
from harness.processes import SERVER_TIMEOUT_SECONDS
from rows import HOST

# Viewers come from so many addresses, since Shoal limits what one may have in progress.
ADDRESSES = 200
HEAD_BYTES_MAX = 4096
DISCARDED = bytearray(1024 * 1024)


def request(
    port: int,
    path: str,
    headers: Mapping[str, str] | None = None,
    body: str | None = None,
    source: str = "127.0.0.1",
) -> client.Response:
    """One GET, or POST, on a connection of its own."""
    method = "GET" if body is None else "POST"
    headers = {"Host": HOST, **(headers or {})}
    address = f"127.0.0.1:{port}"
    timeout = SERVER_TIMEOUT_SECONDS
    return client.request(address, path, method, body, headers, source=source, timeout=timeout)


def request_over_tls(
    port: int, path: str, headers: Mapping[str, str], body: bytes | None = None
) -> client.Response:
    with closing(HTTPConnection(HOST)) as connection:
        connection.sock = connect_with_tls(port, 0, "http/1.1")
        connection.request("POST" if body else "GET", path, body, headers)
        response = connection.getresponse()
        return client.Response(response.status, response.headers, response.read())


def fetch(
    port: int,
    paths: list[str],
    body_bytes: int,
    connections: int,
    headers: Mapping[str, str] | None = None,
    pause_seconds: float = 0,
) -> list[float]:
    """Requests each path once, and returns the latencies in seconds.

    The first request of each connection is due `pause_seconds` after all are open, and its latency
    counts from then.
    """
    fields = "".join(f"{name}: {value}\r\n" for name, value in (headers or {}).items())
    heads = [f"GET {path} HTTP/1.1\r\nHost: {HOST}\r\n{fields}\r\n".encode() for path in paths]
    latencies: list[float] = []
    with ExitStack() as stack, selectors.DefaultSelector() as selector:
        sockets = [stack.enter_context(connect(port, at)) for at in range(connections)]
        time.sleep(pause_seconds)
        began = time.monotonic()
        for at, stream in enumerate(sockets):
            viewer = exchanges(stream, heads[at::connections], body_bytes, began, latencies)
            if next(viewer, False):
                selector.register(stream, selectors.EVENT_READ, viewer)
        while selector.get_map():
            if not (events := selector.select(SERVER_TIMEOUT_SECONDS)):
                raise SystemExit(f"no response for {paths[0]} within {SERVER_TIMEOUT_SECONDS} s")
            for key, _ in events:
                if not next(key.data, False):
                    selector.unregister(key.fileobj)
    return latencies


def connect(port: int, viewer: int) -> socket.socket:
    source = (f"127.0.1.{1 + viewer % ADDRESSES}", 0)
    return socket.create_connection(("127.0.0.1", port), source_address=source)


def connect_with_tls(port: int, viewer: int, protocol: str) -> ssl.SSLSocket:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_alpn_protocols([protocol])
    stream = connect(port, viewer)
    stream.settimeout(SERVER_TIMEOUT_SECONDS)
    stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, True)
    return context.wrap_socket(stream, server_hostname=HOST)


def exchanges(
    stream: socket.socket, heads: list[bytes], body_bytes: int, due: float, latencies: list[float]
) -> Iterator[bool]:
    """Sends one request after the other. Yields whenever it needs the socket to be readable."""
    for head in heads:
        stream.sendall(head)
        received = b""
        while b"\r\n\r\n" not in received:
            yield True
            if not (piece := stream.recv(HEAD_BYTES_MAX)):
                raise SystemExit(f"the connection was closed after {head!r}")
            received += piece
        fields, _, body = received.partition(b"\r\n\r\n")
        length = re.search(rb"(?i)\r\ncontent-length: (\d+)", fields)
        if not fields.startswith(b"HTTP/1.1 200") or not length or int(length[1]) != body_bytes:
            raise SystemExit(f"expected 200 with {body_bytes} bytes, got:\n{fields.decode()}")
        left = body_bytes - len(body)
        while left > 0:
            yield True
            # With MSG_TRUNC the kernel copies nothing, which leaves the CPU to the server.
            if not (read := stream.recv_into(DISCARDED, 0, socket.MSG_TRUNC)):
                raise SystemExit(f"the body is incomplete after {head!r}")
            left -= read
        now = time.monotonic()
        latencies.append(now - due)
        due = now
