"""An origin that says what it was asked, with the status and headers that a check has chosen."""

import json
from pathlib import Path
from urllib.parse import quote

import rules_kit
from harness.origin import Reply

ANSWERS = Path("answers")


def answer(path, headers=None, status=200):
    """Sets the response to `path` with any query. Other paths get 200 without a lifetime."""
    new = ANSWERS / "new"
    new.write_text(json.dumps([status, headers or {}]))
    new.replace(ANSWERS / quote(path, safe=""))


def script(request):
    line = rules_kit.log(request)
    file = ANSWERS / quote(request.path, safe="")
    status, headers = json.loads(file.read_text()) if file.exists() else (200, {})
    if "ETag" in headers and headers["ETag"] == request.headers["If-None-Match"]:
        return Reply(304, headers)
    return Reply(status, {"Content-Type": "text/plain"} | headers, line.encode())


def serve(port):
    ANSWERS.mkdir()
    rules_kit.serve(port, script)
