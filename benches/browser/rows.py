"""The rows of the table: what viewers send, and what must come back."""

import random
from dataclasses import dataclass, field, replace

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
# Only a cookie that Shoal ignores. Another one makes it confirm each new file by a second request.
ANONYMOUS = {"cookie": CHROME["cookie"].split(";")[0]}
# For /img/4/* until 2095, by the key in configs/signed-site.toml.
SIGNATURE = {
    "Policy": (
        "eyJTdGF0ZW1lbnQiOlt7IlJlc291cmNlIjoiaHR0cCo6Ly9zaG9wLmV4YW1wbGUvaW1nLzQvKiIsIkNv"
        "bmRpdGlvbiI6eyJEYXRlTGVzc1RoYW4iOnsiQVdTOkVwb2NoVGltZSI6Mzk1OTQ2NDQ1M319fV19"
    ),
    "Signature": (
        "MEUCIQDOh0hlQ9aDA6u7U3vxyOKJPjuFjUL0TVHuta0W8yKbWAIgdIedx3SloXN4~LOrHATc4BUkFTv1"
        "M92zuaqonnJAeGU_"
    ),
    "Key-Pair-Id": "signer",
    "Hash-Algorithm": "SHA256",
}
# Of a page's files, most are small, and a few have most of the bytes.
MIX_KIB = [1, 1, 1, 2, 2, 4, 4, 4, 8, 8, 8, 16, 16, 16, 32, 32, 32, 64, 64, 256]


# Shoal's default `fetches_per_viewer_max`. h2load and wrk have one address, so with more requests
# to the origin in flight Shoal would queue them, and the other servers would not.
VIEWER_FETCHES_MAX = 128
# Stands in a path for a text that no other request has.
UNIQUE = "UNIQUE"
# Longer than the lifetime of a folder's file, and than the time for which it counts as unfinished.
FOLDER_EXPIRY_SECONDS = 2.1
FOLDER_SETTLE_SECONDS = 10
# One of the address set.
LISTED_ADDRESS = "127.0.2.1"


@dataclass(frozen=True)
class Site:
    """The settings in configs/NAME-*, which are added to those of each server."""

    name: str = "plain"
    # Show that the settings are in effect: a path, the viewer's address, and the status.
    probes: tuple[tuple[str, str, int], ...] = ()
    # Entries of the redirect list and of the address set.
    redirects: int = 0
    addresses: int = 0
    # The line of Shoal's site file that says where the content comes from.
    source: str = 'origin = "http://127.0.0.1:${origin}"'


@dataclass(frozen=True)
class Row:
    """One kind of request. Unless it says otherwise: TLS 1.3, HTTP/2 and Chrome's headers."""

    name: str
    what: str
    # Requested in turn.
    paths: list[str]
    # Of a timed round over HTTP/2. One in clear text takes a second.
    requests: int = 24_000
    # Of the round whose instructions are counted.
    counted_requests: int = 800
    headers: dict[str, str] = field(default_factory=dict)
    body_bytes: int = 0
    status: int = 200
    reaches_origin: bool = False
    connections: int = 32
    streams: int = 10
    is_clear_text: bool = False
    # Whether each connection has only one request.
    reconnects: bool = False
    site: Site = Site()
    # Of Shoal's cache, when instructions are counted.
    memory_mib: int = 512
    # Requests per second over HTTP/2. Without it, each stream sends the next one at once.
    rate: float | None = None

    def __post_init__(self) -> None:
        if self.reaches_origin and self.connections * self.streams > VIEWER_FETCHES_MAX:
            raise ValueError(f"{self.name} has more than {VIEWER_FETCHES_MAX} requests in flight")


def image(kib: int, name: object = 0) -> str:
    return f"/img/{kib}/{name}.webp"


def zipf(urls: int, requests: int) -> list[str]:
    """Images whose popularity falls with their rank."""
    ranks = range(1, urls + 1)
    drawn = random.Random(0).choices(ranks, [1 / rank for rank in ranks], k=requests)
    return [image(4, rank) for rank in drawn]


def lists(redirects: int, addresses: int) -> Site:
    probes = ((f"/img/{redirects - 1}/old", "127.0.0.1", 301), ("/", LISTED_ADDRESS, 403))
    return Site("lists", probes, redirects, addresses)


HIT = Row("hit", "hit of 4 KiB", [image(4)], 40_000)
PRIVATE = Row(
    "private",
    "private page of 4 KiB",
    ["/account"],
    12_000,
    headers=SESSION,
    reaches_origin=True,
    connections=12,
)
HTTP1 = Row(
    "http1",
    "hit of 1 KiB, HTTP/1.1, no TLS",
    [image(1)],
    connections=64,
    streams=1,
    is_clear_text=True,
)
ROWS = [
    HIT,
    replace(
        HIT,
        name="one-stream",
        what="hit of 4 KiB, one stream for each connection",
        requests=19_200,
        connections=64,
        streams=1,
    ),
    Row(
        "mix",
        "hits on 200 objects of 1 to 256 KiB",
        [image(kib, at) for at, kib in enumerate(MIX_KIB * 10)],
        12_800,
    ),
    Row("compressed", "compressed hit of a 20 KiB script", ["/app.js"]),
    replace(HIT, name="304", what="hit with a 304", headers={"if-none-match": ETAG}, status=304),
    Row(
        "rules",
        "hit of 4 KiB, a preset and five rules",
        [image(4)],
        site=Site("rules", (("/.git/config", "127.0.0.1", 403),)),
    ),
    Row("large", "hit of 1 MiB", [image(1024)], 640, counted_requests=80, streams=2),
    PRIVATE,
    replace(PRIVATE, name="post", what="POST of 500 bytes", paths=["/cart"], body_bytes=500),
    Row(
        "connect",
        "new connection with one hit",
        [image(4)],
        1_000,
        counted_requests=80,
        connections=100,
        streams=1,
        reconnects=True,
    ),
    HTTP1,
    replace(
        HTTP1,
        name="miss",
        what="stored miss of 1 KiB, HTTP/1.1, no TLS",
        paths=[image(1, UNIQUE)],
        headers=ANONYMOUS,
        reaches_origin=True,
    ),
]
# With more connections, h2load would request each URL on all of them at once.
ZIPF = Row("zipf", "hits among 50,000 URLs", zipf(50_000, 2_000), 2_000, 2_000, connections=1)
SIGNED_PAIRS = [f"{name}={value}" for name, value in SIGNATURE.items()]


def signed(base: Row, suffix: str) -> list[Row]:
    """`base` with a signature in cookies, and with the same one in its path."""
    base = replace(base, paths=[image(4)], site=Site("signed", ((image(4), "127.0.0.1", 403),)))
    cookies = {"cookie": "; CloudFront-".join([CHROME["cookie"], *SIGNED_PAIRS])}
    paths = [f"/{'&'.join(SIGNED_PAIRS)}{image(4)}"]
    return [
        replace(base, name=f"signed-cookies{suffix}", what="signed cookies", headers=cookies),
        replace(base, name=f"signed-path{suffix}", what="a signature in the path", paths=paths),
    ]


# Rows that are compared with another row of Shoal.
SHOAL_ROWS = [
    *signed(HTTP1, ""),
    # HPACK sends a repeated cookie as one byte, and each path whole.
    *signed(HIT, "-h2"),
    ZIPF,
    replace(ZIPF, name="zipf-hsts", what="the same with a headers policy", site=Site("hsts")),
    replace(ZIPF, name="many", what="the same with a disk and a log", site=Site("cdn")),
    replace(
        PRIVATE,
        name="new-private",
        what="private pages of 16 KiB, each URL new",
        paths=[f"/orders/{UNIQUE}"],
        connections=1,
        streams=1,
        site=Site("cdn"),
    ),
    Row(
        "fill",
        "new objects of 16 KiB",
        [image(16, UNIQUE)],
        headers=ANONYMOUS,
        reaches_origin=True,
        connections=1,
        streams=1,
        site=Site("cdn"),
    ),
    Row(
        "from-disk",
        "hits of 16 KiB from disk, in the page cache",
        [image(16, at) for at in range(4_000)],
        counted_requests=3_200,
        connections=1,
        streams=1,
        site=Site("cdn"),
        memory_mib=2,
    ),
    replace(
        HIT,
        name="twenty-rules",
        what="hit past twenty rules",
        site=Site("twenty", (("/admin3/users", "127.0.0.1", 403),)),
    ),
    replace(
        HIT, name="small-lists", what="hit past 10 redirects and 10 addresses", site=lists(10, 10)
    ),
    replace(
        HIT,
        name="large-lists",
        what="hit past 100,000 redirects and a million addresses",
        site=lists(100_000, 1_000_000),
    ),
]
