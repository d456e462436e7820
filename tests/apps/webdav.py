"""rclone on WsgiDAV, which gives its files a date and no lifetime."""

import os
import subprocess
from pathlib import Path

import kit
import requests

FILES = {"notes.txt": "old", "draft.txt": "new", "photos/a.txt": "a", "trash/b.txt": "b"}
LONG_AGO = 1_600_000_000


def serve(port):
    from cheroot.wsgi import Server
    from wsgidav.wsgidav_app import WsgiDAVApp

    for name, content in FILES.items():
        file = Path("share", name)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(content)
        os.utime(file, (LONG_AGO, LONG_AGO))
    anonymous = {"user_mapping": {"*": True}}
    app = WsgiDAVApp({"provider_mapping": {"/": "share"}, "simple_dc": anonymous})
    Server(("127.0.0.1", port), app).start()


def visit(url, _origin):
    def rclone(*arguments):
        command = ["rclone", "--webdav-url", url, "--retries", "1", *arguments]
        return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout

    def status(name):
        return requests.get(f"{url}/{name}").status_code

    assert {name: rclone("cat", f":webdav:{name}") for name in FILES} == FILES
    assert {name: requests.get(f"{url}/{name}").text for name in FILES} == FILES

    rclone("moveto", "--ignore-times", ":webdav:draft.txt", ":webdav:notes.txt")
    assert rclone("cat", ":webdav:notes.txt") == "new"
    assert status("draft.txt") == 404

    rclone("move", ":webdav:photos", ":webdav:album")
    assert (status("photos/a.txt"), rclone("cat", ":webdav:album/a.txt")) == (404, "a")

    rclone("purge", ":webdav:trash")
    assert status("trash/b.txt") == 404


if __name__ == "__main__":
    kit.main(serve, visit)
