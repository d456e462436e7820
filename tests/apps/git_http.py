"""Git's smart HTTP: clone, push and pull with protocol v2, which only `Git-Protocol` asks for."""

import os
import random
import subprocess
from pathlib import Path

import kit

ENVIRONMENT = {"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1"}


def git(*arguments, **environment):
    settings = ["-c", "user.name=Alice", "-c", "user.email=alice@example.org"]
    command = ["git", *settings, "-c", "protocol.version=2", *arguments]
    return subprocess.check_output(command, env=ENVIRONMENT | environment, text=True)


def commit(repository, name):
    # Above `http.postBuffer`, so that a push is chunked.
    Path(repository, name).write_bytes(random.Random(name).randbytes(3 << 20))
    git("-C", repository, "add", name)
    git("-C", repository, "commit", "-qm", f"Add {name}")


def head(repository):
    return git("-C", repository, "rev-parse", "HEAD")


def serve(port):
    from flask import Flask, request

    git("init", "-qb", "main", "seed")
    commit("seed", "first")
    git("clone", "-q", "--bare", "seed", "served/project.git")
    git("-C", "served/project.git", "config", "http.receivepack", "true")
    app = Flask(__name__)

    @app.route("/<path:path>", methods=["GET", "POST"])
    def cgi(path):
        """Runs `git http-backend` as any web server does (RFC 3875)."""
        passed = ("HTTP_", "REQUEST_METHOD", "PATH_INFO", "QUERY_STRING", "CONTENT_TYPE")
        variables = {k: v for k, v in request.environ.items() if k.startswith(passed)}
        variables |= {"GIT_PROJECT_ROOT": os.path.abspath("served"), "GIT_HTTP_EXPORT_ALL": "1"}
        output = subprocess.check_output(
            ["git", "http-backend"], input=request.get_data(), env=ENVIRONMENT | variables
        )
        lines, body = output.split(b"\r\n\r\n", 1)
        headers = dict(line.split(": ", 1) for line in lines.decode().split("\r\n"))
        return iter([body]), headers.pop("Status", "200 OK"), headers

    app.run("127.0.0.1", port)


def with_v2(*arguments):
    """Git falls back to protocol v0 silently; only the packets tell."""
    trace = Path("packets").absolute()
    git(*arguments, GIT_TRACE_PACKET=str(trace))
    packets = trace.read_text(errors="replace")
    trace.unlink()
    assert "< version 2" in packets and "> command=fetch" in packets, packets[:2000]


def visit(url, _origin):
    for clone in ["alice", "bob"]:
        with_v2("clone", "-q", f"{url}/project.git", clone)
        assert head(clone) == head("seed")
    commit("alice", "second")
    git("-C", "alice", "push", "-q")
    with_v2("-C", "bob", "pull", "-q", "--ff-only")
    assert head("bob") == head("alice") != head("seed")
    git("-C", "bob", "fsck", "--full")


if __name__ == "__main__":
    kit.main(serve, visit)
