"""A network of the bench's own: loopback with Ethernet's MTU, and a slow link."""

import fcntl
import heapq
import multiprocessing
import os
import select
import struct
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from harness.bench import run
from harness.processes import program

ETHERNET_MTU = 1_500
# Servers listen on NEAR. What is sent to FAR reaches them over the slow link.
NEAR = "192.0.2.1"
FAR = "192.0.2.2"
INSIDE = "SHOAL_BENCH_NAMESPACE"
TUNSETIFF = 0x400454CA
IFF_TUN_WITHOUT_HEADER = 0x1001


@dataclass(frozen=True)
class Link:
    """The same in both directions. Its queue holds two RTTs."""

    mbits: float
    rtt_ms: int

    def __str__(self) -> str:
        return f"{self.mbits:g} Mbit/s, {self.rtt_ms} ms"


def isolate() -> None:
    """Starts the bench again in a network namespace."""
    if INSIDE not in os.environ:
        command = ["unshare", "-rn" if os.geteuid() else "-n", sys.executable, *sys.argv]
        os.execvpe("unshare", command, os.environ | {INSIDE: "1"})
    ip("link set lo up")
    ip(f"address add {NEAR} dev lo")


def set_mtu(mtu: int) -> None:
    if INSIDE in os.environ:
        ip(f"link set lo mtu {mtu}")


def loopback_bytes() -> int:
    """That have passed the device, with their IP and Ethernet headers."""
    lines = Path("/proc/net/dev").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.split()[0] == "lo:")


@contextmanager
def slow(link: Link, server_ports: set[int]) -> Iterator[None]:
    with Path("/dev/net/tun").open("r+b", buffering=0) as device:
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"slow", IFF_TUN_WITHOUT_HEADER))
        ip("link set slow up txqueuelen 5000")
        ip(f"route add {FAR} dev slow src {NEAR}")
        arguments = (device.fileno(), link, server_ports)
        child = multiprocessing.get_context("fork").Process(target=reflect, args=arguments)
        child.start()
        try:
            yield
        finally:
            child.kill()
            child.join()


def reflect(device: int, link: Link, server_ports: set[int]) -> None:
    """Returns each packet later, with its addresses swapped, which changes no checksum."""
    rtt = link.rtt_ms / 1e3
    busy_until = {False: 0.0, True: 0.0}
    due: list[tuple[float, bytes]] = []
    while True:
        while due and due[0][0] <= time.monotonic():
            os.write(device, heapq.heappop(due)[1])
        timeout = max(0.0, due[0][0] - time.monotonic()) if due else None
        if not select.select([device], [], [], timeout)[0]:
            continue
        packet = os.read(device, ETHERNET_MTU)
        now = time.monotonic()
        is_down = int.from_bytes(packet[20:22], "big") in server_ports
        if packet[0] >> 4 == 4 and busy_until[is_down] < now + 2 * rtt:
            busy_until[is_down] = max(now, busy_until[is_down]) + len(packet) * 8e-6 / link.mbits
            swapped = packet[:12] + packet[16:20] + packet[12:16] + packet[20:]
            heapq.heappush(due, (busy_until[is_down] + rtt / 2, swapped))


def ip(words: str) -> None:
    run([program("ip"), *words.split()])
