"""An HTTP/1.1 client that follows no redirect, decodes no body and uses no proxy."""

import json
from collections.abc import Mapping
from contextlib import closing
from http.client import HTTPConnection, HTTPMessage
from typing import Any, NamedTuple

from .waiting import TIMEOUT_SECONDS


class Response(NamedTuple):
    status: int
    headers: HTTPMessage
    body: bytes

    @property
    def text(self) -> str:
        return self.body.decode()

    @property
    def is_hit(self) -> bool:
        return self.headers["X-Cache"] == "Hit from shoal"

    def json(self) -> Any:
        """The body of a response whose status must be 200."""
        assert self.status == 200, f"{self.status} {self.headers} {self.text}"
        return json.loads(self.body)


def request(
    address: str,
    target: str,
    method: str = "GET",
    body: Any = None,
    headers: Mapping[str, str] | None = None,
    *,
    source: str | None = None,
    timeout: float = TIMEOUT_SECONDS,
) -> Response:
    """Sends `target` as it is spelled, on a new connection from the IP address `source`.

    `body` is sent as JSON, unless it is bytes or text.
    """
    headers = dict(headers or {})
    if not isinstance(body, bytes | str | None):
        headers["Content-Type"] = "application/json"
        body = json.dumps(body)
    source_address = (source, 0) if source else None
    connection = HTTPConnection(address, timeout=timeout, source_address=source_address)
    with closing(connection):
        connection.request(method, target, body, headers)
        response = connection.getresponse()
        return Response(response.status, response.headers, response.read())
