"""A client of CloudFront's API that needs no AWS library."""

import hashlib
import hmac
import time
from collections.abc import Iterator
from xml.etree import ElementTree

from harness.client import Response, request
from harness.mesh import Node

CACHE_POLICY = """<CachePolicyConfig><Name>{name}</Name><MinTTL>1</MinTTL>
<Comment>Only the record has this.</Comment></CachePolicyConfig>"""
ACCESS_CONTROL = """<OriginAccessControlConfig><Name>{name}</Name>
<SigningProtocol>sigv4</SigningProtocol><SigningBehavior>always</SigningBehavior>
<OriginAccessControlOriginType>s3</OriginAccessControlOriginType></OriginAccessControlConfig>"""
DISTRIBUTION = """<DistributionConfig><CallerReference>{name}</CallerReference>
<Comment>{name}</Comment><Enabled>true</Enabled>
<Origins><Quantity>1</Quantity><Items><Origin><Id>web</Id>
<DomainName>files.s3.eu-west-1.invalid</DomainName>
<OriginAccessControlId>{access_control}</OriginAccessControlId>
<S3OriginConfig><OriginAccessIdentity/></S3OriginConfig></Origin></Items></Origins>
<DefaultCacheBehavior><TargetOriginId>web</TargetOriginId><CachePolicyId>{policy}</CachePolicyId>
<ViewerProtocolPolicy>allow-all</ViewerProtocolPolicy></DefaultCacheBehavior>
</DistributionConfig>"""
ACCESS_IDENTITY = """<CloudFrontOriginAccessIdentityConfig><CallerReference>{name}</CallerReference>
<Comment>{name}</Comment></CloudFrontOriginAccessIdentityConfig>"""
MONITORING = """<MonitoringSubscription><RealtimeMetricsSubscriptionConfig>
<RealtimeMetricsSubscriptionStatus>Enabled</RealtimeMetricsSubscriptionStatus>
</RealtimeMetricsSubscriptionConfig></MonitoringSubscription>"""
INVALIDATION = """<InvalidationBatch><CallerReference>once</CallerReference>
<Paths><Quantity>1</Quantity><Items><Path>/img/*</Path></Items></Paths></InvalidationBatch>"""


class Client:
    """Signs with `key`, which has the variables that `shoal token create --aws` prints."""

    def __init__(self, node: Node, key: dict[str, str]) -> None:
        self.node = node
        self.key = key

    def create(self, path: str, xml: str) -> str:
        """Returns the id of what it has created."""
        return ElementTree.fromstring(self.send("POST", path, xml).body).findtext("{*}Id", "")

    def read(self, path: str) -> dict[str, list[str]]:
        """The ETag, and the texts of the elements by their paths."""
        response = self.send("GET", path)
        found = {"ETag": response.headers.get_all("ETag", [])}
        for at, text in leaves(ElementTree.fromstring(response.body), ""):
            found.setdefault(at, []).append(text)
        return found

    def send(self, method: str, path: str, xml: str = "") -> Response:
        target = f"/2020-05-31/{path}"
        headers = self.sign(method, target, xml.encode())
        response = request(self.node.admin, target, method, xml.encode(), headers)
        if response.status >= 300:
            raise RuntimeError(f"{method} {target}: {response.body.decode()}")
        return response

    def sign(self, method: str, target: str, body: bytes) -> dict[str, str]:
        """The headers of Signature Version 4."""
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        scope = f"{now[:8]}/us-east-1/cloudfront/aws4_request"
        headers = f"host:{self.node.admin}\nx-amz-date:{now}\n"
        canonical = f"{method}\n{target}\n\n{headers}\nhost;x-amz-date\n{sha256(body)}"
        text = f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{sha256(canonical.encode())}"
        signature = f"AWS4{self.key['AWS_SECRET_ACCESS_KEY']}".encode()
        for part in [*scope.split("/"), text]:
            signature = hmac.digest(signature, part.encode(), "sha256")
        return {
            "X-Amz-Date": now,
            "Authorization": f"AWS4-HMAC-SHA256 Credential={self.key['AWS_ACCESS_KEY_ID']}/{scope},"
            f" SignedHeaders=host;x-amz-date, Signature={signature.hex()}",
        }


def sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def leaves(element: ElementTree.Element, at: str) -> Iterator[tuple[str, str]]:
    at += "/" + element.tag.rpartition("}")[2]
    if len(element) == 0:
        yield at, element.text or ""
    for child in element:
        yield from leaves(child, at)
