"""A chat over Socket.IO: by long polling, by polling that is upgraded, and by WebSocket alone."""

import queue

import kit
import requests
import socketio

TRANSPORTS = [["polling"], ["polling", "websocket"], ["websocket"]]


def serve(port):
    import uvicorn

    server = socketio.AsyncServer(async_mode="asgi")

    @server.event
    async def say(sid, text):
        await server.emit("said", text)
        return server.transport(sid)

    uvicorn.run(socketio.ASGIApp(server), host="127.0.0.1", port=port)


class Member:
    def __init__(self, url, transports):
        self.transport, self.heard = transports[-1], queue.Queue()
        # The server compares `Origin` with `Host`. The WebSocket client sends it by itself.
        http = requests.Session()
        http.headers["Origin"] = url
        self.client = socketio.Client(
            reconnection=False, request_timeout=kit.TIMEOUT, http_session=http
        )
        self.client.on("said", self.heard.put)
        self.client.connect(url, transports=transports, wait_timeout=kit.TIMEOUT)


def visit(url, _origin):
    members = [Member(url, transports) for transports in TRANSPORTS]
    # Each POST of the polling member goes to the URL of its open GET.
    for number in range(10):
        for speaker in members:
            text = f"message {number} by {speaker.transport}"
            transport = speaker.client.call("say", text, timeout=kit.TIMEOUT)
            assert transport == speaker.transport, f"{text} came by {transport}"
            for member in members:
                heard = member.heard.get(timeout=kit.TIMEOUT)
                assert heard == text, f"{heard!r}, not {text!r}"
    for member in members:
        assert member.client.connected and member.heard.empty()


if __name__ == "__main__":
    kit.main(serve, visit)
