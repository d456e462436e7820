"""ffmpeg plays a cold HLS title of a slow origin: all segments but the first were prefetched."""

import os
import re
import subprocess
import time
from collections import Counter
from pathlib import Path

import kit

FFMPEG = ["ffmpeg", "-nostdin"]
LOG = Path("requests.log")
ORIGIN_DELAY_SECONDS = 0.2
# Of one second each. The numbers gain a digit on the way.
NUMBERS = range(5, 13)
PLAYLIST = "/title/index.m3u8"
SEGMENTS = [f"/title/segment{number}.ts" for number in NUMBERS]
BEYOND_THE_END = f"/title/segment{NUMBERS.stop}.ts"


def serve(port):
    from flask import Flask, send_from_directory

    Path("title").mkdir()
    source = ["-f", "lavfi", "-i", f"testsrc2=size=320x180:rate=25:duration={len(NUMBERS)}"]
    encoding = ["-c:v", "libx264", "-preset", "ultrafast", "-g", "25"]
    hls = ["-hls_time", "1", "-hls_playlist_type", "vod", "-start_number", str(NUMBERS.start)]
    files = ["-hls_segment_filename", "title/segment%d.ts", f".{PLAYLIST}"]
    subprocess.run([*FFMPEG, "-loglevel", "error", *source, *encoding, *hls, *files], check=True)
    # A file that was modified a moment ago may still be growing.
    for segment in Path("title").iterdir():
        os.utime(segment, (time.time() - 3600,) * 2)
    app = Flask(__name__)

    @app.route("/<path:path>")
    def file(path):
        with LOG.open("a") as log:
            log.write(f"/{path}\n")
        time.sleep(ORIGIN_DELAY_SECONDS)
        return send_from_directory(Path.cwd(), path, max_age=3600)

    app.run("127.0.0.1", port)


def visit(url, _origin, *_other_edges):
    checksum, trace = play(url + PLAYLIST, "-re")
    responses = response_headers(trace)
    report = "\n".join(
        f"{path}: {headers.get('x-cache')}; {headers.get('cache-status')}"
        for path, headers in responses
    )
    print(report)
    assert checksum == play(f".{PLAYLIST}")[0], "the video differs from the origin's"
    assert [path for path, _ in responses] == [PLAYLIST, *SEGMENTS]
    _playlist, first, *later = (headers for _, headers in responses)
    assert first["x-cache"] == "Miss from shoal", "the title was not cold"
    # ffmpeg asks for the second segment as soon as it has the headers of the first, and for others
    # without a pause when it has fallen behind. Such a request joins the prefetch.
    early = [headers for headers in later if headers["x-cache"] != "Hit from shoal"]
    assert all("; collapsed" in headers["cache-status"].split(",")[-1] for headers in early)
    assert len(early) < len(later) / 2, "most prefetches have ended too late"

    fetched = Counter(LOG.read_text().split())
    assert fetched.pop(BEYOND_THE_END, 0) <= 1, LOG.read_text()
    assert fetched == Counter([PLAYLIST, *SEGMENTS]), fetched


def play(source, *options):
    """Returns the checksum of the video, and ffmpeg's trace."""
    command = [*FFMPEG, "-loglevel", "trace", *options, "-i", source, "-c", "copy", "-f", "md5"]
    played = subprocess.run([*command, "-"], capture_output=True, text=True, timeout=kit.TIMEOUT)
    assert played.returncode == 0, played.stderr[-4000:]
    return played.stdout, played.stderr


def response_headers(trace):
    """Each path with its response's headers. ffmpeg reads these before its next request."""
    responses = []
    for exchange in trace.split("request: GET ")[1:]:
        headers = re.findall(r"header='([\w-]+): (.*)'", exchange)
        responses.append((exchange.split()[0], {name.lower(): value for name, value in headers}))
    return responses


if __name__ == "__main__":
    kit.main(serve, visit)
