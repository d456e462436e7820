"""A viewer with an address of its own and a cookie jar."""

import asyncio
import itertools
from dataclasses import dataclass, field

numbers = itertools.count()


def next_address() -> str:
    high, low = divmod(next(numbers) % 62_500, 250)
    return f"127.1.{high}.{low + 1}"


@dataclass(frozen=True)
class Response:
    # 0 without a complete response.
    status: int = 0
    headers: dict[str, str] = field(default_factory=dict)

    @property
    def has_failed(self) -> bool:
        return self.status not in (200, 206)


@dataclass
class Viewer:
    port: int
    address: str = field(default_factory=next_address)
    cookie: str = ""

    async def send(self, line: str, timeout: float = 10, header: str = "") -> Response:
        """`line` has the method and the target."""
        try:
            return await asyncio.wait_for(self.exchange(line, header), timeout)
        except (OSError, EOFError):
            return Response()

    async def exchange(self, line: str, header: str) -> Response:
        body = "order" if line.startswith("POST") else ""
        lines = [f"{line} HTTP/1.1", "Host: shop.test", header]
        lines += [self.cookie and f"Cookie: {self.cookie}", body and f"Content-Length: {len(body)}"]
        here = (self.address, 0)
        reader, writer = await asyncio.open_connection("127.0.0.1", self.port, local_addr=here)
        try:
            writer.write(("\r\n".join(filter(None, lines)) + f"\r\n\r\n{body}").encode())
            head = await reader.readuntil(b"\r\n\r\n")
            status, *fields = head.decode().lower().strip().splitlines()
            headers = dict(it.split(": ", 1) for it in fields)
            self.cookie = headers.get("set-cookie", self.cookie).split(";")[0]
            await reader.readexactly(int(headers.get("content-length", 0)))
            return Response(int(status.split()[1]), headers)
        finally:
            writer.close()
