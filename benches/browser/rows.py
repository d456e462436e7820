"""The rows of the table: what viewers send, and what must come back."""

from dataclasses import dataclass, field

HOST = "shop.example"
ETAG = '"5e8f1c2a-1000"'
KIB = 1024

# What Chrome sends for a script or an image, beside the four pseudo-headers.
CHROME = {
    "sec-ch-ua-platform": '"Windows"',
    "user-agent": "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 "
    "(KHTML, like Gecko) Chrome/141.0.0.0 Safari/537.36",
    "sec-ch-ua": '"Google Chrome";v="141", "Not?A_Brand";v="8", "Chromium";v="141"',
    "sec-ch-ua-mobile": "?0",
    "accept": "image/avif,image/webp,image/apng,image/svg+xml,image/*,*/*;q=0.8",
    "sec-fetch-site": "same-origin",
    "sec-fetch-mode": "no-cors",
    "sec-fetch-dest": "image",
    "referer": f"https://{HOST}/products/blue-shirt",
    "accept-encoding": "gzip, deflate, br, zstd",
    "accept-language": "en-US,en;q=0.9,de;q=0.8",
    "cookie": "_ga=GA1.1.1843290551.1760000000; consent=necessary",
    "priority": "u=2, i",
}
SESSION = {"cookie": CHROME["cookie"] + "; session=8f14e45fceea167a5a36dedd4bea2543"}
# Of a page's files, most are small, and a few have most of the bytes.
MIX_KIB = [1, 1, 1, 2, 2, 4, 4, 4, 8, 8, 8, 16, 16, 16, 32, 32, 32, 64, 64, 256]


@dataclass(frozen=True)
class Row:
    """One kind of request. Unless it says otherwise: TLS 1.3, HTTP/2 and Chrome's headers."""

    name: str
    what: str
    # Requested in turn.
    paths: list[str]
    # Of one round over HTTP/2. A round in clear text takes a second.
    requests: int = 24_000
    headers: dict[str, str] = field(default_factory=dict)
    body_bytes: int = 0
    status: int = 200
    reaches_origin: bool = False
    connections: int = 32
    streams: int = 10
    is_clear_text: bool = False
    has_rules: bool = False


def image(kib: int, name: object = 0) -> str:
    return f"/img/{kib}/{name}.webp"


ROWS = [
    Row("hit", "hit of 4 KiB", [image(4)], 40_000),
    Row(
        "mix",
        "hits on 200 objects of 1 to 256 KiB",
        [image(kib, at) for at, kib in enumerate(MIX_KIB * 10)],
        12_800,
    ),
    Row("compressed", "compressed hit of a 20 KiB script", ["/app.js"]),
    Row("304", "hit with a 304", [image(4)], 40_000, {"if-none-match": ETAG}, status=304),
    Row("rules", "hit of 4 KiB, a preset and five rules", [image(4)], has_rules=True),
    Row("large", "hit of 1 MiB", [image(1024)], 640, streams=2),
    Row("private", "private page of 4 KiB", ["/account"], 12_000, SESSION, reaches_origin=True),
    Row("post", "POST of 500 bytes", ["/cart"], 12_000, SESSION, 500, reaches_origin=True),
    Row("connect", "new connection with one hit", [image(4)], 1_000, connections=100, streams=1),
    Row("http1", "hit of 1 KiB, HTTP/1.1, no TLS", [image(1)], is_clear_text=True),
    Row(
        "miss",
        "stored miss of 1 KiB, HTTP/1.1, no TLS",
        [image(1, "UNIQUE")],
        reaches_origin=True,
        is_clear_text=True,
    ),
]
