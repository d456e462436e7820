"""Delays the datagrams between a node and its peers, as if it were in a distant region."""

import asyncio
import socket
import threading

from harness.mesh import Node

# In each direction. Nodes are near each other up to an RTT of 20 ms.
DELAY_SECONDS = 0.025
DATAGRAM_BYTES_MAX = 65_535


def make_distant(node: Node) -> str:
    """Has the node advertise a relay, which runs until this process ends. Returns its address."""
    ip, port = node.peers.split(":")
    loop = asyncio.new_event_loop()
    upstreams: dict[tuple[str, int], socket.socket] = {}

    def bind() -> socket.socket:
        bound = socket.socket(type=socket.SOCK_DGRAM)
        bound.bind((ip, 0))
        return bound

    def to_node() -> None:
        datagram, peer = relay.recvfrom(DATAGRAM_BYTES_MAX)
        if peer not in upstreams:
            upstreams[peer] = bind()
            loop.add_reader(upstreams[peer], to_peer, peer)
        loop.call_later(DELAY_SECONDS, upstreams[peer].sendto, datagram, (ip, int(port)))

    def to_peer(peer: tuple[str, int]) -> None:
        datagram = upstreams[peer].recv(DATAGRAM_BYTES_MAX)
        loop.call_later(DELAY_SECONDS, relay.sendto, datagram, peer)

    relay = bind()
    loop.add_reader(relay, to_node)
    threading.Thread(target=loop.run_forever, daemon=True).start()
    address = f"{ip}:{relay.getsockname()[1]}"
    node.flags.append(f"--advertise={address}")
    return address
