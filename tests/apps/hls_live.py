"""A live stream of nginx-rtmp, which writes each segment in place."""

import socket
import subprocess
import time
from pathlib import Path

import kit
import requests

SEGMENTS = 6


def serve(port):
    here = Path.cwd()
    with socket.create_server(("127.0.0.1", 0)) as probe:
        rtmp_port = probe.getsockname()[1]
    Path("rtmp.port").write_text(str(rtmp_port))
    rtmp = f"""
        load_module /usr/lib/nginx/modules/ngx_rtmp_module.so;
        rtmp {{
            access_log off;
            server {{
                listen 127.0.0.1:{rtmp_port};
                application live {{
                    live on;
                    hls on;
                    hls_path {here}/hls;
                    hls_fragment 1s;
                    hls_cleanup off;
                }}
            }}
        }}
    """
    kit.nginx(port, f"root {here};", main=rtmp)


def visit(url, _origin, *_other_edges):
    source = ["-re", "-f", "lavfi", "-i", "testsrc2=size=160x90:rate=10"]
    encoding = ["-c:v", "libx264", "-preset", "ultrafast", "-g", "10", "-f", "flv"]
    target = f"rtmp://127.0.0.1:{Path('rtmp.port').read_text()}/live/show"
    with subprocess.Popen(
        ["ffmpeg", "-nostdin", "-v", "error", *source, *encoding, target]
    ) as camera:
        try:
            follow(f"{url}/hls")
            play = ["ffmpeg", "-nostdin", "-v", "error", "-xerror", "-i", f"{url}/hls/show.m3u8"]
            subprocess.run([*play, "-t", "4", "-f", "null", "-"], check=True, timeout=kit.TIMEOUT)
        finally:
            camera.kill()


def follow(url):
    """Gets each segment as soon as the playlist has it, as a player at the live edge does."""
    seen = set()

    def has_enough():
        playlist = requests.get(f"{url}/show.m3u8")
        names = [
            line for line in playlist.text.splitlines() if playlist.ok and line.endswith(".ts")
        ]
        for name in [name for name in names if name not in seen]:
            got = kit.expect(requests.get(f"{url}/{name}")).content
            whole = Path("hls", name).read_bytes()
            assert got == whole, f"{name} has {len(got)} of {len(whole)} bytes"
            seen.add(name)
        time.sleep(0.1)
        return len(seen) >= SEGMENTS

    kit.until(f"{SEGMENTS} segments", has_enough)


if __name__ == "__main__":
    kit.main(serve, visit)
