"""boto3 and MinIO, whose signatures cover the method, the range and the conditions."""

import io
import os
import subprocess
from pathlib import Path

import boto3
import kit
import requests
from boto3.s3.transfer import TransferConfig
from botocore.config import Config
from botocore.exceptions import ClientError

MINIO = Path(__file__).parent / "../../target/storage-tools/bin/minio"
USER, PASSWORD = "tester", "a password of tests"
MIB = 1 << 20
IN_PARTS = TransferConfig(multipart_threshold=5 * MIB, multipart_chunksize=5 * MIB)
PUBLIC = """{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": "*",
    "Action": "s3:GetObject", "Resource": "arn:aws:s3:::files/public/*"}]}"""


def serve(port):
    settings = {"ROOT_USER": USER, "ROOT_PASSWORD": PASSWORD, "UPDATE": "off", "BROWSER": "off"}
    environment = os.environ | {f"MINIO_{name}": value for name, value in settings.items()}
    command = [MINIO, "server", "--quiet", "--address", f"127.0.0.1:{port}", "data"]
    subprocess.run(command, env=environment | {"CI": "true"}, check=True)


def visit(url, origin):
    kit.until("MinIO is ready", lambda: requests.get(f"{origin}/minio/health/cluster").ok)
    config = Config(signature_version="s3v4", retries={"total_max_attempts": 1})
    s3 = boto3.client(
        "s3",
        "us-east-1",
        endpoint_url=url,
        config=config,
        aws_access_key_id=USER,
        aws_secret_access_key=PASSWORD,
    )
    s3.create_bucket(Bucket="files")
    s3.put_bucket_policy(Bucket="files", Policy=PUBLIC)
    first_requests(s3)
    multipart(s3, url)


def first_requests(s3):
    """Each is the first read of its URL."""
    content = os.urandom(3 * MIB)

    def new(key):
        etag = s3.put_object(Bucket="files", Key=key, Body=content)["ETag"]
        return {"Bucket": "files", "Key": key}, etag

    assert s3.head_object(**new("head")[0])["ContentLength"] == len(content)
    part = s3.get_object(**new("range")[0], Range="bytes=10-19")
    assert part["Body"].read() == content[10:20]
    where, etag = new("condition")
    try:
        s3.get_object(**where, IfNoneMatch=etag)
        raise AssertionError("no 304")
    except ClientError as error:
        assert error.response["Error"]["Code"] == "304", error

    head = requests.head(s3.generate_presigned_url("head_object", new("signed-head")[0]))
    assert kit.expect(head).headers["Content-Length"] == str(len(content))
    signed = s3.generate_presigned_url(
        "get_object", new("signed-range")[0] | {"Range": "bytes=5-9"}
    )
    assert (
        kit.expect(requests.get(signed, headers={"Range": "bytes=5-9"}), 206).content
        == content[5:10]
    )


def multipart(s3, url):
    """Replaces an object that a stranger has read, and whose TTL a cache may have guessed."""
    s3.put_object(Bucket="files", Key="public/film", Body=b"old")
    kit.until("it is old enough for a guess", lambda: is_aging(f"{url}/files/public/film"))
    content = os.urandom(11 * MIB)
    s3.upload_fileobj(io.BytesIO(content), "files", "public/film", Config=IN_PARTS)
    assert requests.get(f"{url}/files/public/film").content == content
    copy = io.BytesIO()
    s3.download_fileobj("files", "public/film", copy, Config=IN_PARTS)
    assert copy.getvalue() == content


def is_aging(url):
    """Whether a cache answers for it, if there is one."""
    headers = kit.expect(requests.get(url)).headers
    return headers.get("X-Cache", "Hit").startswith("Hit")


if __name__ == "__main__":
    kit.main(serve, visit)
