"""An MCP server with streamable HTTP: its event stream stays open while POSTs go to its URL."""

import asyncio

import httpx2
import kit


def serve(port):
    from mcp.server.mcpserver import Context, MCPServer

    server = MCPServer("test")

    @server.tool()
    async def double(number: int, context: Context) -> int:
        # The progress comes in the response to the POST, the notification in the event stream.
        await context.report_progress(1, 2)
        await context.session.send_tool_list_changed()
        return 2 * number

    server.run("streamable-http", host="127.0.0.1", port=port)


async def call_tools(url):
    from mcp import ClientSession
    from mcp.client.streamable_http import streamable_http_client

    streams, opened = [], asyncio.Event()
    notifications, progress = asyncio.Queue(), asyncio.Queue()

    async def on_response(response):
        if response.request.method == "GET":
            streams.append(response.status_code)
            opened.set()

    async def on_progress(done, total, _message):
        await progress.put((done, total))

    async with (
        asyncio.timeout(kit.TIMEOUT),
        httpx2.AsyncClient(event_hooks={"response": [on_response]}, timeout=None) as http,
        streamable_http_client(f"{url}/mcp", http_client=http) as (read, write),
        ClientSession(read, write, message_handler=notifications.put) as session,
    ):
        await session.initialize()
        await opened.wait()
        assert streams == [200], streams
        for number in range(5):
            result = await session.call_tool("double", {"number": number}, None, on_progress)
            assert result.structured_content == {"result": 2 * number}, result
            assert await progress.get() == (1, 2)
            while (await notifications.get()).method != "notifications/tools/list_changed":
                pass
        # The client opens a broken stream again without a word.
        assert streams == [200], f"the event stream was opened again: {streams}"


def visit(url, _origin):
    async def two_sessions():
        await asyncio.gather(call_tools(url), call_tools(url))

    # The first request for the stream's URL, then those for a URL that is known.
    asyncio.run(call_tools(url))
    asyncio.run(two_sessions())


if __name__ == "__main__":
    kit.main(serve, visit)
