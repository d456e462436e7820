"""A tus client resumes an upload: it asks for the offset with `HEAD`."""

import os
from pathlib import Path

import kit

CHUNK_BYTES = 100_000


def serve(port):
    import uvicorn
    from fastapi import FastAPI
    from tuspyserver import create_tus_router

    app = FastAPI()
    app.include_router(create_tus_router(files_dir="uploads"))
    uvicorn.run(app, host="127.0.0.1", port=port)


def visit(url, _origin):
    from tusclient.client import TusClient

    content = os.urandom(5 * CHUNK_BYTES)
    Path("film").write_bytes(content)
    client = TusClient(f"{url}/files/")
    metadata = {"filename": "film", "filetype": "video/mp4"}
    first = client.uploader("film", chunk_size=CHUNK_BYTES, metadata=metadata)
    first.upload(stop_at=2 * CHUNK_BYTES)
    assert first.url.startswith(url), first.url

    second = client.uploader("film", url=first.url, chunk_size=CHUNK_BYTES)
    assert second.offset == 2 * CHUNK_BYTES
    second.upload()
    assert Path("uploads", first.url.rsplit("/", 1)[1]).read_bytes() == content


if __name__ == "__main__":
    kit.main(serve, visit)
