"""What the public Terraform modules create, and AWS accepts."""

import cloudfront_configs as configs
from cloudfront_configs import CACHE_POLICY, DISTRIBUTION, REQUEST_POLICY, items
from cloudfront_kit import check, create_site, equal, includes, listed, operator, refused

IDENTITY = configs.Kind(
    "CloudFrontOriginAccessIdentity", configs.E_ID, "NoSuchCloudFrontOriginAccessIdentity"
)
BY_ORIGIN = "83da9c7e-98b4-4e11-a168-04f0df8e2c65"
ALL_EXCEPT_HOST = "b689b0a8-53d0-40ab-baf2-68738e2966ac"


@check
def access_identity_makes_an_origin_signed(mesh):
    api = operator(mesh)
    id = api.create(IDENTITY, {"CallerReference": configs.unique(), "Comment": "files"})
    api.update(IDENTITY, id, Comment="bucket")
    (summary,) = listed(api, "ListCloudFrontOriginAccessIdentities")
    includes(summary, {"Id": id, "Comment": "bucket"})
    assert id not in [it["Id"] for it in listed(api, "ListOriginAccessControls")]
    identity = {"OriginAccessIdentity": f"origin-access-identity/cloudfront/{id}"}
    site = create_site(mesh, Origins=items(configs.bucket(S3OriginConfig=identity)))
    includes(site.read()[0]["Origins"]["Items"][0]["S3OriginConfig"], identity)
    (native,) = mesh.json("get", "sites", site.name)
    equal(native["origins"][0]["access"]["kind"], "s3")
    refused(409, "CloudFrontOriginAccessIdentityInUse", api.delete, IDENTITY, id)
    site.delete()
    api.delete(IDENTITY, id)
    refused(404, IDENTITY.not_found, api.read, IDENTITY, id)


@check
def monitoring_subscription_is_echoed(mesh):
    api = operator(mesh)
    site = create_site(mesh)
    where = {"DistributionId": site.id}
    before = site.read()
    status = {"RealtimeMetricsSubscriptionStatus": "Enabled"}
    wanted = {"MonitoringSubscription": {"RealtimeMetricsSubscriptionConfig": status}}
    includes(api.create_monitoring_subscription(**where, **wanted), wanted)
    equal(site.read(), before)
    site.update(Comment="changed")
    includes(api.get_monitoring_subscription(**where), wanted)
    equal(api.list_tags_for_resource(Resource=site.arn)["Tags"].get("Items", []), [])
    api.delete_monitoring_subscription(**where)
    refused(404, "NoSuchMonitoringSubscription", api.get_monitoring_subscription, **where)


@check
def every_managed_policy_serves(mesh):
    for kind, operation, count in [
        (CACHE_POLICY, "ListCachePolicies", 11),
        (REQUEST_POLICY, "ListOriginRequestPolicies", 8),
    ]:
        ids = [it[kind.name]["Id"] for it in listed(operator(mesh), operation, Type="managed")]
        equal(len(ids), count)
        for id in ids:
            equal(create_site(mesh, {f"{kind.name}Id": id}).get("/a").status, 200, id)


@check
def managed_policies_do_what_aws_documents(mesh):
    site = create_site(mesh, {"CachePolicyId": BY_ORIGIN})
    seen = site.get("/a?b=1", {"Cookie": "c=1", "X-HTTP-Method": "PUT"}).json()
    equal(seen["target"], "/a")
    includes(seen["headers"], {"host": site.host, "cookie": "c=1", "x-http-method": "PUT"})
    site = create_site(mesh, {"OriginRequestPolicyId": ALL_EXCEPT_HOST})
    headers = site.get("/a", {"User-Agent": "iPhone"}).json()["headers"]
    includes(headers, {"cloudfront-is-mobile-viewer": "true", "cloudfront-forwarded-proto": "http"})
    assert headers["host"] != site.host


@check
def log_prefix_is_any_key_prefix(mesh):
    for prefix in ["/cloudfront/", "env=prod/", "my logs//", "../../up/"]:
        logging = {"Enabled": True, "IncludeCookies": False, "Bucket": "logs", "Prefix": prefix}
        site = create_site(mesh, Logging=logging)
        equal(operator(mesh).read(DISTRIBUTION, site.id)[0]["Logging"], logging)
