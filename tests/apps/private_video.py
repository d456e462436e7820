"""ffmpeg seeks in a private video that nginx serves: the origin sends only a small part of it."""

import subprocess
from pathlib import Path

import kit
import requests

FFMPEG = ["ffmpeg", "-nostdin", "-loglevel", "error"]
COOKIE = ["-headers", "Cookie: session=alice\r\n"]
# A target, and what ffmpeg sends with it.
VIDEOS = [
    ("/members/video.mov", COOKIE),
    ("/no-etag/video.mov", COOKIE),
    ("/signed/video.mov?token=alice", []),
]


def serve(port):
    # Not compressed: 440 MiB at little cost, far more than socket buffers hold. The index is at the
    # end, so that a player has to seek for that too.
    source = ["-f", "lavfi", "-i", "testsrc2=size=640x360:rate=25:duration=40"]
    encoding = ["-c:v", "rawvideo", "-pix_fmt", "uyvy422"]
    subprocess.run([*FFMPEG, *source, *encoding, "video.mov"], check=True)
    private = f"alias {Path.cwd()}/; add_header Cache-Control private;"
    members = "if ($cookie_session != alice) { return 403; }"
    kit.nginx(
        port,
        f"""
        location /members/ {{ {private} {members} }}
        location /no-etag/ {{ {private} {members} etag off; }}
        location /signed/ {{ {private} if ($arg_token != alice) {{ return 403; }} }}
        location = /status {{ stub_status; access_log off; }}
    """,
    )


def frame(source, second, options=()):
    command = [*FFMPEG, *options, "-ss", str(second), "-i", source, "-frames:v", "1"]
    return subprocess.check_output([*command, "-f", "md5", "-"], text=True)


def visit(url, origin):
    def origin_is_idle():
        return "Writing: 1 " in requests.get(f"{origin}/status").text

    size, log = Path("video.mov").stat().st_size, Path("access.log")
    frames = {second: frame("video.mov", second) for second in [35, 20]}
    assert frames[35] != frames[20]
    for target, options in VIDEOS:
        for second, expected in frames.items():
            log.write_text("")
            assert frame(url + target, second, options) == expected, f"{target} at {second} s"
            # nginx logs a response when it has ended.
            kit.until("the origin has stopped sending", origin_is_idle)
            lines = log.read_text()
            sent = sum(int(line.split()[0]) for line in lines.splitlines())
            assert 0 < sent < size / 4, f"a seek cost {sent} of {size} bytes:\n{lines}"
        kit.expect(requests.get(url + target.split("?")[0], stream=True), 403)


if __name__ == "__main__":
    kit.main(serve, visit)
