"""Valid configurations for CloudFront's API. Each call gives new names and caller references."""

import itertools
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cache

from botocore.signers import CloudFrontSigner
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

ARN = "arn:aws:cloudfront::000000000000"
CACHING_OPTIMIZED = "658327ea-f89d-4fab-a63d-7e88639e58f6"
CACHING_DISABLED = "4135ea2d-6df8-44a3-9df3-4b5a84be39ad"
ALL_VIEWER = "216adef6-5c7f-47e4-b989-5492eafa07d3"
SECURITY_HEADERS = "67f7725c-6f97-4210-82d7-5512b31e9d03"
CODE = """function handler(event) {
    event.request.headers['x-function'] = {value: event.context.requestId};
    return event.request;
}"""
NUMBERS = itertools.count(1)


@dataclass(frozen=True)
class Kind:
    """A kind of resource with Create, Get, GetConfig, Update and Delete."""

    name: str
    id_pattern: str
    not_found: str

    @property
    def config(self):
        return f"{self.name}Config"

    @property
    def noun(self):
        """In the names of Create, Update and Delete, and in error codes."""
        return self.config if self.name == "FieldLevelEncryption" else self.name


E_ID, UUID = "E[A-Z0-9]{13}", "[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"
DISTRIBUTION = Kind("Distribution", E_ID, "NoSuchDistribution")
CACHE_POLICY = Kind("CachePolicy", UUID, "NoSuchCachePolicy")
REQUEST_POLICY = Kind("OriginRequestPolicy", UUID, "NoSuchOriginRequestPolicy")
HEADERS_POLICY = Kind("ResponseHeadersPolicy", UUID, "NoSuchResponseHeadersPolicy")
PUBLIC_KEY = Kind("PublicKey", "K[A-Z0-9]{13}", "NoSuchPublicKey")
KEY_GROUP = Kind("KeyGroup", UUID, "NoSuchResource")
ACCESS_CONTROL = Kind("OriginAccessControl", E_ID, "NoSuchOriginAccessControl")
PROFILE = Kind("FieldLevelEncryptionProfile", "[A-Z0-9]{14}", "NoSuchFieldLevelEncryptionProfile")
ENCRYPTION = Kind("FieldLevelEncryption", "[A-Z0-9]{14}", "NoSuchFieldLevelEncryptionConfig")


def unique():
    return f"Test-{next(NUMBERS)}"


def items(*values):
    return {"Quantity": len(values), "Items": list(values)}


def methods(*more, cached=("GET", "HEAD")):
    return items("GET", "HEAD", *more) | {"CachedMethods": items(*cached)}


def all_methods():
    return methods("OPTIONS", "PUT", "POST", "PATCH", "DELETE")


def origin(address, id="web", protocol="http-only", **keys):
    host, port = address.split(":")
    custom = {"HTTPPort": int(port), "HTTPSPort": int(port), "OriginProtocolPolicy": protocol}
    return {"Id": id, "DomainName": host, "CustomOriginConfig": custom} | keys


def bucket(**keys):
    s3 = {"OriginAccessIdentity": ""}
    return {"Id": "web", "DomainName": "files.s3.eu-west-1.localhost", "S3OriginConfig": s3} | keys


def origin_group(primary, secondary):
    return {
        "Id": "group",
        "FailoverCriteria": {"StatusCodes": items(500, 503)},
        "Members": items({"OriginId": primary}, {"OriginId": secondary}),
    }


def behavior(pattern=None, **keys):
    policy = {} if "ForwardedValues" in keys else {"CachePolicyId": CACHING_OPTIMIZED}
    path = {"PathPattern": pattern} if pattern else {}
    return {"TargetOriginId": "web", "ViewerProtocolPolicy": "allow-all"} | policy | path | keys


def legacy(**forwarded):
    """The keys of a behavior without a cache policy."""
    values = {"QueryString": False, "Cookies": {"Forward": "none"}} | forwarded
    return {"ForwardedValues": values, "MinTTL": 0, "DefaultTTL": 300, "MaxTTL": 3000}


def trusting(group):
    return {"TrustedKeyGroups": {"Enabled": True} | items(group)}


def running(function):
    return {"FunctionAssociations": items({"FunctionARN": function, "EventType": "viewer-request"})}


def distribution(address, default=None, **keys):
    return {
        "CallerReference": unique(),
        "Comment": "",
        "Enabled": True,
        "Origins": items(origin(address)),
        "DefaultCacheBehavior": behavior(**default or {}),
    } | keys


def forwarded(headers, cookies, queries):
    def listed(kind, key, names):
        if not names:
            return {f"{kind}Behavior": "none"}
        return {f"{kind}Behavior": "whitelist", key: items(*names)}

    return {
        "HeadersConfig": listed("Header", "Headers", headers),
        "CookiesConfig": listed("Cookie", "Cookies", cookies),
        "QueryStringsConfig": listed("QueryString", "QueryStrings", queries),
    }


def cache_policy(ttls=(0, 1000, 10000), headers=(), cookies=(), queries=()):
    encodings = {"EnableAcceptEncodingGzip": True, "EnableAcceptEncodingBrotli": False}
    key = encodings | forwarded(headers, cookies, queries)
    lifetimes = dict(zip(["MinTTL", "DefaultTTL", "MaxTTL"], ttls, strict=True))
    return {"Name": unique(), "ParametersInCacheKeyAndForwardedToOrigin": key} | lifetimes


def request_policy(headers=(), cookies=(), queries=()):
    return {"Name": unique()} | forwarded(headers, cookies, queries)


def headers_policy():
    return {
        "Name": unique(),
        "CorsConfig": {
            "AccessControlAllowOrigins": items("https://app.example"),
            "AccessControlAllowHeaders": items("X-Token"),
            "AccessControlAllowMethods": items("GET", "HEAD"),
            "AccessControlAllowCredentials": False,
            "AccessControlMaxAgeSec": 600,
            "OriginOverride": True,
        },
        "SecurityHeadersConfig": {"FrameOptions": {"Override": True, "FrameOption": "DENY"}},
        "CustomHeadersConfig": items({"Header": "X-Team", "Value": "fish", "Override": True}),
        "RemoveHeadersConfig": items({"Header": "X-Powered-By"}),
    }


@cache
def private_key(_number):
    return rsa.generate_private_key(65537, 2048)


def public_key(number=0):
    form = serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo
    pem = private_key(number).public_key().public_bytes(*form).decode()
    return {"CallerReference": unique(), "Name": unique(), "EncodedKey": pem}


def signed(key_id, host, path, seconds=600, number=0):
    """The request target of a signed URL."""
    key = private_key(number)
    signer = CloudFrontSigner(key_id, lambda it: key.sign(it, padding.PKCS1v15(), hashes.SHA1()))
    expires = datetime.now(UTC) + timedelta(seconds=seconds)
    url = signer.generate_presigned_url(f"http://{host}{path}", date_less_than=expires)
    return url.removeprefix(f"http://{host}")


def key_group(*keys):
    return {"Name": unique(), "Items": list(keys)}


def access_control():
    return {
        "Name": unique(),
        "SigningProtocol": "sigv4",
        "SigningBehavior": "always",
        "OriginAccessControlOriginType": "s3",
    }


def profile(key):
    entity = {"PublicKeyId": key, "ProviderId": "shop", "FieldPatterns": items("card", "pin*")}
    return {"Name": unique(), "CallerReference": unique(), "EncryptionEntities": items(entity)}


def encryption(profile_id, forwards_unknown=False):
    form = "application/x-www-form-urlencoded"
    entry = {"Format": "URLEncoded", "ProfileId": profile_id, "ContentType": form}
    types = {
        "ForwardWhenContentTypeIsUnknown": forwards_unknown,
        "ContentTypeProfiles": items(entry),
    }
    return {"CallerReference": unique(), "ContentTypeProfileConfig": types}


def function(code=CODE):
    config = {"Comment": "first", "Runtime": "cloudfront-js-2.0"}
    return {"Name": unique(), "FunctionConfig": config, "FunctionCode": code.encode()}


def realtime_log():
    """No viewer may use a behavior with it, since the nodes would send records to the stream."""
    stream = {
        "RoleARN": "arn:aws:iam::000000000000:role/logs",
        "StreamARN": "arn:aws:kinesis:eu-west-1:000000000000:stream/logs",
    }
    return {
        "Name": unique(),
        "SamplingRate": 50,
        "Fields": ["timestamp", "c-ip", "sc-status"],
        "EndPoints": [{"StreamType": "Kinesis", "KinesisStreamConfig": stream}],
    }


class Stack:
    """One resource of each kind, and a disabled distribution that uses them all."""

    def __init__(self, api, address):
        self.address, self.ids = address, {}
        self.function, self.log = api.publish(), realtime_log()
        self.log_arn = api.create_realtime_log_config(**self.log)["RealtimeLogConfig"]["ARN"]
        self.makers = {
            CACHE_POLICY: lambda: cache_policy(headers=["X-A"], cookies=["b"], queries=["c"]),
            REQUEST_POLICY: lambda: request_policy(["X-D"], ["e"], ["f"]),
            HEADERS_POLICY: headers_policy,
            PUBLIC_KEY: public_key,
            KEY_GROUP: lambda: key_group(self.ids[PUBLIC_KEY]),
            ACCESS_CONTROL: access_control,
            PROFILE: lambda: profile(self.ids[PUBLIC_KEY]),
            ENCRYPTION: lambda: encryption(self.ids[PROFILE]),
            DISTRIBUTION: self.distribution,
        }
        self.written = {}
        for kind, make in self.makers.items():
            self.written[kind] = make()
            self.ids[kind] = api.create(kind, self.written[kind])

    def distribution(self):
        default = trusting(self.ids[KEY_GROUP]) | running(self.function)
        default |= {
            "ViewerProtocolPolicy": "https-only",
            "AllowedMethods": all_methods(),
            "Compress": True,
            "CachePolicyId": self.ids[CACHE_POLICY],
            "OriginRequestPolicyId": self.ids[REQUEST_POLICY],
            "ResponseHeadersPolicyId": self.ids[HEADERS_POLICY],
            "FieldLevelEncryptionId": self.ids[ENCRYPTION],
            "RealtimeLogConfigArn": self.log_arn,
        }
        secret = items({"HeaderName": "X-Secret", "HeaderValue": "a <b> & c"})
        origins = items(
            origin(self.address, protocol="https-only", CustomHeaders=secret),
            origin(self.address, "spare", OriginPath="/v2", ConnectionAttempts=2),
            bucket(Id="files", OriginAccessControlId=self.ids[ACCESS_CONTROL]),
        )
        old = legacy(QueryString=True, QueryStringCacheKeys=items("v"), Headers=items("X-Old"))
        page = {"ResponsePagePath": "/404.html", "ResponseCode": "404", "ErrorCachingMinTTL": 30}
        return distribution(
            self.address,
            default,
            Enabled=False,
            Comment='Café <&> "fish"',
            Aliases=items(f"{unique().lower()}.example"),
            DefaultRootObject="index.html",
            Origins=origins,
            OriginGroups=items(origin_group("web", "spare")),
            CacheBehaviors=items(
                behavior("/old/*", TargetOriginId="group", **old),
                behavior("*.jpg", TargetOriginId="files"),
            ),
            CustomErrorResponses=items({"ErrorCode": 404} | page),
            HttpVersion="http2and3",
            IsIPV6Enabled=True,
            PriceClass="PriceClass_All",
            CacheTagConfig={"HeaderName": "X-Tags"},
        )
