"""Ports on loopback addresses."""

import socket
from contextlib import suppress

used_ports: set[int] = set()


def free_port(ip: str = "127.0.0.1") -> int:
    """A port that is free for TCP and UDP, and that this process has not been given before.

    Leaves the port in TIME_WAIT, so that only a server with SO_REUSEADDR gets it meanwhile.
    """
    while True:
        with socket.create_server((ip, 0)) as listener:
            port: int = listener.getsockname()[1]
            if port not in used_ports and is_free_for_udp(ip, port):
                used_ports.add(port)
                with socket.create_connection((ip, port)):
                    listener.accept()[0].close()
                return port


def free_address(ip: str = "127.0.0.1") -> str:
    return f"{ip}:{free_port(ip)}"


def port_of(address: str) -> int:
    return int(address.rpartition(":")[2])


def is_listening(port: int, ip: str = "127.0.0.1") -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((ip, port)) == 0


def is_free_for_udp(ip: str, port: int) -> bool:
    with socket.socket(type=socket.SOCK_DGRAM) as probe, suppress(OSError):
        probe.bind((ip, port))
        return True
    return False
