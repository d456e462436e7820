"""What is invalid or would have no effect is refused with CloudFront's error."""

from functools import partial
from xml.etree import ElementTree

import cloudfront_configs as configs
import kit
import requests
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from cloudfront_configs import items
from cloudfront_kit import (
    check,
    contains,
    create_site,
    equal,
    includes,
    operator,
    outcome,
    refused,
    site_config,
)

ABSENT = "00000000-0000-4000-8000-000000000000"
INVALID = (400, "InvalidArgument")
NAMESPACE = "http://cloudfront.amazonaws.com/doc/2020-05-31/"
BATCH = f"""<InvalidationBatch xmlns="{NAMESPACE}"><CallerReference>%s</CallerReference>
<Paths><Items><Path>/raw</Path></Items><Quantity>1</Quantity></Paths></InvalidationBatch>"""
BODY_LIMIT = 1 << 20


def count(api):
    paginator = api.get_paginator("list_distributions")
    return sum(paginator.paginate().search("DistributionList.Quantity"))


@check
def invalid_distributions_are_not_created(mesh):
    api = operator(mesh)
    config = partial(site_config, mesh)
    control = api.create(configs.ACCESS_CONTROL, configs.access_control())
    controlled = configs.origin(mesh.site_origin, OriginAccessControlId=control)
    function = f"{configs.ARN}:function/absent"
    arn = "arn:aws:lambda:us-east-1:000000000000:function:edge:1"
    lambdas = items({"LambdaFunctionARN": arn, "EventType": "origin-request"})
    cases = [
        (404, "NoSuchOrigin", config({"TargetOriginId": "absent"})),
        (404, "NoSuchCachePolicy", config({"CachePolicyId": ABSENT})),
        (404, "NoSuchOriginRequestPolicy", config({"OriginRequestPolicyId": ABSENT})),
        (404, "NoSuchResponseHeadersPolicy", config({"ResponseHeadersPolicyId": ABSENT})),
        (400, "TrustedKeyGroupDoesNotExist", config(configs.trusting(ABSENT))),
        (400, "InvalidFunctionAssociation", config(configs.running(function))),
        (400, "InvalidTTLOrder", config(configs.legacy() | {"MinTTL": 5000})),
        (400, "InconsistentQuantities", config(Aliases={"Quantity": 2, "Items": ["a.example"]})),
        (400, "InvalidDefaultRootObject", config(DefaultRootObject="/index.html")),
        (400, "InvalidErrorCode", config(CustomErrorResponses=items({"ErrorCode": 418}))),
        (*INVALID, config(configs.legacy() | {"CachePolicyId": configs.CACHING_OPTIMIZED})),
        (*INVALID, config({"CachePolicyId": ""})),
        (400, "InvalidWebACLId", config(WebACLId=ABSENT)),
        (400, "InvalidLambdaFunctionAssociation", config({"LambdaFunctionAssociations": lambdas})),
    ]
    identity = {"OriginAccessIdentity": "origin-access-identity/cloudfront/E0000000000000"}
    vpc = {"Id": "web", "DomainName": "localhost", "VpcOriginConfig": {"VpcOriginId": "vo_1"}}
    unsupported = {
        "signers": config({"TrustedSigners": {"Enabled": True} | items("self")}),
        "staging": config(Staging=True),
        "tenants": config(ConnectionMode="tenant-only"),
        "identity": config(Origins=items(configs.bucket(S3OriginConfig=identity))),
        "VPC": config(Origins=items(vpc)),
        "access control without a bucket": config(Origins=items(controlled)),
    }
    before = count(api)
    seen = [outcome(api.create, configs.DISTRIBUTION, case[2]) for case in cases]
    equal([(it, case[:2]) for it, case in zip(seen, cases, strict=True) if it != case[:2]], [])
    for name, case in unsupported.items():
        status, _ = outcome(api.create, configs.DISTRIBUTION, case) or (201, None)
        equal(status, 400, name)
    equal(count(api), before)


@check
def refused_update_changes_nothing(mesh):
    site = create_site(mesh)
    before = site.read()
    refused(400, "InvalidWebACLId", site.update, Comment="changed", WebACLId=ABSENT)
    equal(site.read(), before)


@check
def invalid_keys_and_policies_are_refused(mesh):
    api = operator(mesh)
    key = api.create(configs.PUBLIC_KEY, configs.public_key())
    profile = api.create(configs.PROFILE, configs.profile(key))
    by_query = {
        "ForwardWhenQueryArgProfileIsUnknown": False,
        "QueryArgProfiles": items({"QueryArg": "a", "ProfileId": profile}),
    }
    control = configs.access_control()
    for kind, config in [
        (configs.PUBLIC_KEY, configs.public_key() | {"EncodedKey": "no key"}),
        (configs.CACHE_POLICY, configs.cache_policy((100, 10, 1000))),
        (configs.ACCESS_CONTROL, control | {"SigningBehavior": "never"}),
        (configs.ACCESS_CONTROL, control | {"OriginAccessControlOriginType": "lambda"}),
        (configs.ENCRYPTION, configs.encryption(profile, forwards_unknown=True)),
        (configs.ENCRYPTION, configs.encryption(profile) | {"QueryArgProfileConfig": by_query}),
    ]:
        equal(outcome(api.create, kind, config), INVALID, config)
    other = {"EncodedKey": configs.public_key(1)["EncodedKey"]}
    immutable = "CannotChangeImmutablePublicKeyFields"
    refused(400, immutable, api.update, configs.PUBLIC_KEY, key, **other)
    refused(404, "NoSuchPublicKey", api.create, configs.PROFILE, configs.profile("K0000000000000"))


@check
def harmless_settings_are_echoed_with_a_warning(mesh):
    options = {"AllowedMethods": configs.methods("OPTIONS", cached=("GET", "HEAD", "OPTIONS"))}
    certificate = {
        "ACMCertificateArn": f"arn:aws:acm:us-east-1:000000000000:certificate/{ABSENT}",
        "SSLSupportMethod": "sni-only",
        "MinimumProtocolVersion": "TLSv1.2_2021",
    }
    logging = {"Enabled": True, "IncludeCookies": False, "Bucket": "logs.localhost", "Prefix": "a/"}
    keys = {"ViewerCertificate": certificate, "Logging": logging}
    site = create_site(mesh, options, **keys)
    includes(site.read()[0], keys | {"DefaultCacheBehavior": options})
    warnings = mesh.nodes[0].run("get", "distribution", site.name, code=0).stderr
    for setting in ("CachedMethods", "ACM", "Bucket"):
        contains(warnings, setting)
    site.delete()


@check
def unknown_operations_and_bad_bodies_get_xml_errors(mesh):
    api, target = operator(mesh), "distribution/site/invalidation"
    refused(400, "UnsupportedOperation", api.list_streaming_distributions)
    refused(400, "UnsupportedOperation", api.list_vpc_origins)
    doctype = '<!DOCTYPE InvalidationBatch [<!ENTITY name "value">]>'
    # A voter, and an edge that forwards.
    for admin in (mesh.admins[0], mesh.admins[-1]):
        full = (BATCH % configs.unique()).ljust(BODY_LIMIT)
        equal(post(api, admin, target, full), (201, None))
        equal(post(api, admin, target, full + " ")[0], 413)
        equal(post(api, admin, "absent", ""), (400, "UnsupportedOperation"))
        equal(post(api, admin, target, ""), (400, "MissingBody"))
        for body in (doctype + BATCH % "doctype", BATCH[:-5], "{}", "<a>" * 10_000):
            equal(post(api, admin, target, body), (400, "MalformedXML"), body[:60])
        changed = post(api, admin, target, BATCH % "signed", sent=BATCH % "edited")
        equal(changed, (403, "SignatureDoesNotMatch"))


def post(api, admin, target, body, sent=None):
    """Signs `body`, and returns the status and the error code."""
    request = AWSRequest("POST", f"http://{admin}/2020-05-31/{target}", data=body.encode())
    SigV4Auth(Credentials(api.key_id, api.secret), "cloudfront", "us-east-1").add_auth(request)
    headers = dict(request.headers)
    response = requests.post(request.url, sent or body, headers=headers, timeout=kit.TIMEOUT)
    code = ElementTree.fromstring(response.content).findtext("Error/Code", None, {"": NAMESPACE})
    return response.status_code, code
