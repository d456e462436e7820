"""What a video site has outside of Shoal: a private MinIO, ffmpeg as encoder, and a page."""

import json
import os
import subprocess
import threading
import time
from contextlib import suppress
from pathlib import Path

import boto3
import kit
import requests
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError
from harness.origin import Reply, ScriptedOrigin
from s3_minio import MINIO

USER, PASSWORD = "studio", "a-password-of-tests"
FFMPEG = ["ffmpeg", "-nostdin", "-loglevel", "error"]
PICTURE = ["-f", "lavfi", "-i", "testsrc2=size=160x90:rate=10"]
ENCODING = ["-c:v", "libx264", "-preset", "ultrafast", "-pix_fmt", "yuv420p", "-g", "20"]
HLS = ["-f", "hls", "-hls_time", "2"]
# A player as hls.js is one: it fetches from the other host, and hands the bytes to the video.
PAGE = rb"""<video muted></video><script type="module">
const get = async (url) => {
  const response = await fetch(url);
  if (!response.ok) throw new Error(`${response.status} for ${url}`);
  return response;
};
const named = async (url) => {
  const text = await (await get(url)).text();
  return [...text.matchAll(/^[^#\n]+|(?<=MAP:URI=")[^"]+/gm)].map(([it]) => new URL(it, url));
};
const event = (target, name) => new Promise((done) => target.addEventListener(name, done));
let result = "played";
try {
  const [video, source] = [document.querySelector("video"), new MediaSource()];
  video.src = URL.createObjectURL(source);
  await event(source, "sourceopen");
  const buffer = source.addSourceBuffer('video/mp4; codecs="avc1.42c00a"');
  const [variant] = await named(location.hash.slice(1));
  for (const segment of await named(variant)) {
    buffer.appendBuffer(await (await get(segment)).arrayBuffer());
    await event(buffer, "updateend");
  }
  video.currentTime = buffer.buffered.start(0);
  await video.play();
  while (video.currentTime < 2) await event(video, "timeupdate");
} catch (error) {
  result = String(error);
}
fetch("/result", { method: "POST", body: result });
</script>"""


class Bucket:
    """The bucket `videos`, which answers only signed requests."""

    def __init__(self, address):
        self.address = address
        self.audit = ScriptedOrigin(lambda _: Reply()).start()
        self.s3 = boto3.client(
            "s3",
            "eu-central-1",
            endpoint_url=f"http://{address}",
            config=Config(retries={"total_max_attempts": 1}),
            aws_access_key_id=USER,
            aws_secret_access_key=PASSWORD,
        )
        self.start()
        self.s3.create_bucket(
            Bucket="videos", CreateBucketConfiguration={"LocationConstraint": "eu-central-1"}
        )

    def start(self):
        settings = {
            "ROOT_USER": USER,
            "ROOT_PASSWORD": PASSWORD,
            "SITE_REGION": "eu-central-1",
            "UPDATE": "off",
            "BROWSER": "off",
            "AUDIT_WEBHOOK_ENABLE": "on",
            "AUDIT_WEBHOOK_ENDPOINT": f"http://127.0.0.1:{self.audit.server_port}",
        }
        environment = os.environ | {f"MINIO_{name}": value for name, value in settings.items()}
        command = [MINIO, "server", "--quiet", "--address", self.address, "bucket"]
        self.process = subprocess.Popen(command, env=environment | {"CI": "true", "HOME": "."})
        health = f"http://{self.address}/minio/health/cluster"
        host, port = self.address.split(":")
        kit.until("MinIO listens", lambda: kit.is_listening(int(port), host))
        kit.until("MinIO is ready", lambda: requests.get(health).ok)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def put(self, file, content):
        self.s3.put_object(Bucket="videos", Key=str(file), Body=content)

    def reads(self):
        """The entries of its audit log in which it has sent an object."""
        entries = [json.loads(line) for it in self.audit.requests for line in it.body.splitlines()]
        reads = [it for it in entries if it.get("api", {}).get("name") == "GetObject"]
        return [it for it in reads if it["api"]["statusCode"] in (200, 206)]


def publish_title(bucket, directory):
    """Twenty seconds. Returns its segments."""
    directory.mkdir(parents=True)
    kind = [
        "-hls_playlist_type",
        "vod",
        "-hls_segment_type",
        "fmp4",
        "-master_pl_name",
        "main.m3u8",
    ]
    encoding = [*ENCODING, "-b:v", "200k", "-t", "20"]
    subprocess.run([*FFMPEG, *PICTURE, *encoding, *HLS, *kind, directory / "low.m3u8"], check=True)
    for file in directory.iterdir():
        bucket.put(file, file.read_bytes())
    return [str(it) for it in directory.iterdir() if it.suffix != ".m3u8"]


def broadcast(bucket, playlist):
    """Encodes in real time, and uploads whenever the bucket takes it."""

    def upload():
        uploaded = set()
        while True:
            time.sleep(0.5)
            with suppress(FileNotFoundError, BotoCoreError, ClientError):
                text = playlist.read_text()
                for name in (it for it in text.split() if it[0] != "#" and it not in uploaded):
                    bucket.put(playlist.parent / name, (playlist.parent / name).read_bytes())
                    uploaded.add(name)
                bucket.put(playlist, text.encode())

    playlist.parent.mkdir(parents=True)
    subprocess.Popen([*FFMPEG, "-re", *PICTURE, *ENCODING, *HLS, "-hls_list_size", "6", playlist])
    threading.Thread(target=upload, daemon=True).start()


def play_in_chromium(page, link, edge):
    """`page` is the origin of `serve_page`, and `edge` the address for the host of `link`."""
    rules = f"MAP www.shop.example 127.0.0.1:{page.server_port}, MAP video.shop.example {edge}"
    options = ["--headless", "--no-sandbox", "--disable-background-networking", "--no-proxy-server"]
    options += [
        f"--host-resolver-rules={rules}, MAP * ~NOTFOUND",
        f"--user-data-dir={Path.cwd()}/profile",
    ]
    command = ["chromium", *options, f"http://www.shop.example/#{link}"]
    page.requests.clear()
    with subprocess.Popen(
        command, stderr=subprocess.DEVNULL, env=os.environ | {"HOME": "."}
    ) as browser:
        try:
            kit.until("Chromium has played", lambda: any(it.body for it in page.requests))
        finally:
            browser.terminate()
    result = next(it.body for it in page.requests if it.body).decode()
    assert result == "played", result


def serve_page():
    return ScriptedOrigin(lambda _: Reply(headers={"Content-Type": "text/html"}, body=PAGE)).start()
