"""Clients of CloudFront against a node: botocore and the AWS command line sign URLs, and the AWS
Encryption SDK reads encrypted fields. Called with the node's port, the port of the origin to play,
and a directory with the private keys."""

import base64
import datetime
import json
import os
import subprocess
import sys
import urllib.error
import urllib.parse
import urllib.request

import aws_encryption_sdk
from aws_encryption_sdk.identifiers import CommitmentPolicy, EncryptionKeyType, WrappingAlgorithm
from aws_encryption_sdk.internal.crypto.wrapping_keys import WrappingKey
from aws_encryption_sdk.key_providers.raw import RawMasterKeyProvider
from botocore.signers import CloudFrontSigner
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, padding
from harness.origin import Reply, ScriptedOrigin

door, origin, directory = int(sys.argv[1]), int(sys.argv[2]), sys.argv[3]
site = f"http://127.0.0.1:{door}"
later = datetime.datetime(2090, 1, 1)
received = []


def script(request):
    received.append((request.target, request.headers["cookie"], request.body))
    if request.method == "POST":
        return Reply(204)
    return Reply(200, {"cache-control": "max-age=60"}, b"film")


def key(name):
    with open(os.path.join(directory, name + ".pem"), "rb") as file:
        return file.read()


def signer(name, hash=hashes.SHA1()):
    private = serialization.load_pem_private_key(key(name), None)
    if isinstance(private, ec.EllipticCurvePrivateKey):
        return CloudFrontSigner(name, lambda message: private.sign(message, ec.ECDSA(hash)))
    return CloudFrontSigner(name, lambda text: private.sign(text, padding.PKCS1v15(), hash))


def ask(url, cookies=None, body=None, content_type=None):
    request = urllib.request.Request(url, data=body)
    if cookies:
        request.add_header("cookie", cookies)
    if content_type:
        request.add_header("content-type", content_type)
    try:
        with urllib.request.urlopen(request, timeout=20) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def expect(what, found, status, words=""):
    assert found[0] == status and words in found[1], f"{what}: {found}"


ScriptedOrigin(script, origin).start()

# Signed URLs.
film = site + "/video/a?b=1"
expect("nothing signed", ask(film), 403, "<Code>MissingKey</Code>")
assert not received, received
for name in ["signer", "curve"]:
    one = signer(name)
    canned = one.generate_presigned_url(film, date_less_than=later)
    expect(f"canned policy of {name}", ask(canned), 200, "film")
    expect("another URL", ask(canned.replace("/a?", "/b?")), 403, "<Code>AccessDenied</Code>")
    for address, status in [("127.0.0.1", 200), ("192.0.2.0/24", 403)]:
        policy = one.build_policy(site + "/video/*", later, ip_address=address)
        custom = one.generate_presigned_url(film, policy=policy)
        expect(f"custom policy of {name} for {address}", ask(custom), status)
newer = signer("signer", hashes.SHA256()).generate_presigned_url(film, date_less_than=later)
expect("SHA-256", ask(newer + "&Hash-Algorithm=SHA256"), 200, "film")
expect("SHA-256 that is not said", ask(newer), 403, "<Code>AccessDenied</Code>")
past = signer("signer").generate_presigned_url(film, date_less_than=datetime.datetime(2020, 1, 1))
expect("expired", ask(past), 403, "<Code>AccessDenied</Code>")
foreign = signer("signer")
foreign.key_id = "payments"
foreign = foreign.generate_presigned_url(film, date_less_than=later)
expect("a key outside of the group", ask(foreign), 403, "<Code>InvalidKey</Code>")
# It reads keys in their old form only.
private = serialization.load_pem_private_key(key("signer"), None).private_bytes(
    serialization.Encoding.PEM,
    serialization.PrivateFormat.TraditionalOpenSSL,
    serialization.NoEncryption(),
)
with open(os.path.join(directory, "old.pem"), "wb") as file:
    file.write(private)
aws = [sys.executable, "-m", "awscli", "cloudfront", "sign", "--url", film]
aws += ["--key-pair-id", "signer", "--private-key", f"file://{directory}/old.pem"]
signed = subprocess.run(
    aws + ["--date-less-than", "2090-01-01"], capture_output=True, text=True, check=True
)
expect("the AWS command line", ask(signed.stdout.strip()), 200, "film")

# The same as cookies.
query = urllib.parse.urlsplit(canned).query
pairs = [pair for pair in query.split("&") if not pair.startswith("b=")]
cookies = "; ".join("CloudFront-" + pair for pair in pairs)
expect("cookies", ask(film, "session=1; " + cookies), 200, "film")
assert received[0][:2] == ("/video/a?b=1", None), received

# Encrypted fields.
class Keys(RawMasterKeyProvider):
    provider_id = "shop"

    def _get_raw_key(self, _):
        return WrappingKey(
            wrapping_algorithm=WrappingAlgorithm.RSA_OAEP_SHA256_MGF1,
            wrapping_key=key("payments"),
            wrapping_key_type=EncryptionKeyType.PRIVATE,
        )


reader = aws_encryption_sdk.EncryptionSDKClient(
    commitment_policy=CommitmentPolicy.FORBID_ENCRYPT_ALLOW_DECRYPT
)
keys = Keys()
keys.add_master_key("payments")


def read(field):
    return reader.decrypt(source=base64.b64decode(field), key_provider=keys)[0].decode()


fields = {"card_number": "4111 1111 1111 1111", "name": "Zoë", "card_note": "é" * 5000, "cvv": ""}
form = "application/x-www-form-urlencoded"
expect("a form", ask(site + "/pay", None, urllib.parse.urlencode(fields).encode(), form), 204)
sent = dict(urllib.parse.parse_qsl(received[-1][2].decode(), keep_blank_values=True))
assert sent["name"] == "Zoë" and b"4111" not in received[-1][2], sent
assert {name: read(sent[name]) for name in fields if name != "name"} == {
    name: text for name, text in fields.items() if name != "name"
}
with open(os.path.join(directory, "form"), "wb") as file:
    file.write(received[-1][2])
expect("JSON", ask(site + "/pay", None, json.dumps({"a": [fields]}).encode(), "application/json"), 204)
sent = json.loads(received[-1][2])["a"][0]
assert read(sent["card_number"]) == fields["card_number"], sent
assert sent["card_number_encrypted"]["key_id"] == "payments", sent
before = len(received)
expect("a file", ask(site + "/pay", None, b"cvv=1", "multipart/form-data; boundary=a"), 400)
assert len(received) == before, received[-1]
print("good")
