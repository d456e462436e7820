"""Gets a ticket over HTTP/3 at one port, and prints whether each host resumes it at another.

http3_resume.py PORT OTHER-PORT HOST ...
"""

import asyncio
import ssl
import sys
from dataclasses import replace

from aioquic.asyncio.client import connect
from aioquic.h3.connection import H3_ALPN
from aioquic.quic.configuration import QuicConfiguration


async def visit(port, host, ticket, tickets):
    configuration = QuicConfiguration(
        alpn_protocols=H3_ALPN, server_name=host, session_ticket=ticket, verify_mode=ssl.CERT_NONE
    )
    async with connect(
        "127.0.0.1", int(port), configuration=configuration, session_ticket_handler=tickets.append
    ) as viewer:
        await viewer.ping()
        return viewer._quic.tls.session_resumed


async def main(port, other_port, *hosts):
    tickets = []
    await visit(port, hosts[0], None, tickets)
    assert not tickets[0].max_early_data_size, "0-RTT is offered"
    for host in hosts:
        print(await visit(other_port, host, replace(tickets[0], server_name=host), []))


asyncio.run(main(*sys.argv[1:]))
