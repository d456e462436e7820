"""Flask with permanent sessions: every response sets the cookie, even that for a cacheable file."""

import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import kit
import requests


def serve(port):
    from flask import Flask, request, session

    static = Path("static").absolute()
    static.mkdir()
    for name in ["first.js", "crowd.js", "later.js"]:
        (static / name).write_text("// the same for everybody\n")
    app = Flask(__name__, static_folder=static)
    app.config.update(SECRET_KEY="only for this test", SEND_FILE_MAX_AGE_DEFAULT=3600)

    @app.before_request
    def identify():
        session.permanent = True
        session.setdefault("id", uuid.uuid4().hex)

    @app.post("/login")
    def login():
        session["user"] = request.form["user"]
        return ""

    @app.get("/me")
    def me():
        return {"id": session["id"], "user": session.get("user")}

    app.run("127.0.0.1", port)


def visit(url, _origin):
    def load(visitor, name):
        script = kit.expect(visitor.get(f"{url}/static/{name}"))
        assert "max-age=3600" in script.headers["Cache-Control"], script.headers
        assert "session" in script.cookies, script.headers
        return visitor

    def me(visitor):
        return kit.expect(visitor.get(f"{url}/me")).json()

    # New visitors whose first request is for the file: one after the other, then all at once.
    visitors = [load(requests.Session(), "first.js") for _ in range(3)]
    with ThreadPoolExecutor(8) as pool:
        visitors += pool.map(lambda _: load(requests.Session(), "crowd.js"), range(8))
    ids = [me(visitor)["id"] for visitor in visitors]
    assert len(set(ids)) == len(ids), f"visitors share a session: {ids}"

    alice, bob = visitors[:2]
    for visitor, user in [(alice, "alice"), (bob, "bob")]:
        kit.expect(visitor.post(f"{url}/login", {"user": user}))
    for _ in range(2):
        assert me(load(alice, "later.js")) == {"id": ids[0], "user": "alice"}
        assert me(load(bob, "later.js")) == {"id": ids[1], "user": "bob"}
        stranger = me(load(requests.Session(), "later.js"))
        assert stranger["user"] is None and stranger["id"] not in ids, stranger


if __name__ == "__main__":
    kit.main(serve, visit)
