"""WebSockets: viewers, and an origin that sends their bytes back."""

import base64
import hashlib
import socket
from contextlib import suppress
from http.server import BaseHTTPRequestHandler

import http1
from rows import HOST

# RFC 6455 §1.3.
GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
KEY = "dGhlIHNhbXBsZSBub25jZQ=="
FINAL_BINARY_FRAME = 0x82
MASKED = 0x80


def connect(port: int, viewer: int) -> socket.socket:
    stream = http1.connect_with_tls(port, viewer, "http/1.1")
    lines = ["GET /chat HTTP/1.1", f"Host: {HOST}", "Upgrade: websocket", "Connection: Upgrade"]
    lines += ["Sec-WebSocket-Version: 13", f"Sec-WebSocket-Key: {KEY}", "", ""]
    stream.sendall("\r\n".join(lines).encode())
    if not (head := stream.recv(http1.HEAD_BYTES_MAX)).startswith(b"HTTP/1.1 101"):
        raise SystemExit(f"a WebSocket is refused:\n{head.decode()}")
    return stream


def frame(message: bytes) -> bytes:
    """Of less than 64 KiB. Its mask is zero, which leaves the message as it is (RFC 6455 §5.2)."""
    if len(message) < 126:
        length = bytes([MASKED | len(message)])
    else:
        length = bytes([MASKED | 126]) + len(message).to_bytes(2)
    return bytes([FINAL_BINARY_FRAME]) + length + bytes(4) + message


def expect(stream: socket.socket, sent: bytes) -> None:
    received = b""
    while len(received) < len(sent) and (piece := stream.recv(len(sent))):
        received += piece
    if received != sent:
        raise SystemExit(f"a frame of {len(sent)} bytes has not come back as it was sent")


class Echo(BaseHTTPRequestHandler):
    """Proxies do not parse frames, so this server need not either."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        digest = hashlib.sha1((self.headers["Sec-WebSocket-Key"] + GUID).encode()).digest()
        self.send_response_only(101)
        self.send_header("Upgrade", "websocket")
        self.send_header("Connection", "upgrade")
        self.send_header("Sec-WebSocket-Accept", base64.b64encode(digest).decode())
        self.end_headers()
        self.close_connection = True
        with suppress(ConnectionError):
            while piece := self.connection.recv(1 << 16):
                self.connection.sendall(piece)
