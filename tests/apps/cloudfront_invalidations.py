"""Invalidations remove what they name from both edges, and nothing else."""

import cloudfront_configs as configs
from cloudfront_configs import items
from cloudfront_kit import Site, check, create_site, equal, includes, operator, refused, removed
from cloudfront_origin import answer

FRESH = {"Cache-Control": "max-age=600"}


def removed_by(site, targets, *paths, **options):
    def invalidate():
        api = operator(site.mesh)
        created = api.invalidate(site.id, *paths, **options)
        # A large batch on a busy machine takes longer than CreateInvalidation waits.
        if created["Status"] != "Completed":
            api.get_waiter("invalidation_completed").wait(
                DistributionId=site.id, Id=created["Id"], WaiterConfig={"Delay": 1}
            )

    return removed(site, targets, invalidate)


@check
def native_site_is_listed_and_invalidated_but_not_updated(mesh):
    api, site = operator(mesh), Site(mesh, "site", mesh.edges[0])
    pages = api.get_paginator("list_distributions").paginate()
    equal(list(pages.search("DistributionList.Items[?Id=='site'].Status")), ["Deployed"])
    host, port = mesh.site_origin.split(":")
    custom = {"HTTPPort": int(port), "OriginProtocolPolicy": "http-only"}
    origins = items({"DomainName": host, "CustomOriginConfig": custom})
    includes(site.read()[0], {"Enabled": True, "Origins": origins})
    refused(400, "IllegalUpdate", site.update, Comment="changed")

    targets = ["/native/a", "/native/ab", "/native/tagged"]
    for target in targets:
        answer(target, FRESH | ({"Surrogate-Key": "red blue"} if "tagged" in target else {}))
    equal(removed_by(site, targets, "/native/a"), ["/native/a"])
    equal(removed_by(site, targets, "/native/a*"), ["/native/a", "/native/ab"])
    equal(removed_by(site, targets, "#blue", "/native/ab"), ["/native/ab", "/native/tagged"])
    equal(removed_by(site, targets, "/*"), targets)


@check
def paths_name_a_query_or_a_prefix_of_one_distribution(mesh):
    policy = operator(mesh).create(configs.CACHE_POLICY, configs.cache_policy(queries=["v"]))
    site, other = create_site(mesh, {"CachePolicyId": policy}), create_site(mesh)
    targets = ["/p", "/p?v=1", "/p?v=2", "/p/q", "/P", "/caf%C3%A9"]
    equal(removed_by(site, targets, "/p"), ["/p"])
    equal(removed_by(site, targets, "/p?v=1", "/caf%C3%A9"), ["/p?v=1", "/caf%C3%A9"])
    equal(removed_by(site, targets, "/p*"), targets[:4])
    equal(removed(site, targets, lambda: operator(mesh).invalidate(other.id, "/*")), [])


@check
def tags_need_their_header_and_ignore_case(mesh):
    refused(400, "InvalidArgument", operator(mesh).invalidate, create_site(mesh).id, "#red")
    site = create_site(mesh, CacheTagConfig={"HeaderName": "X-Tags"})
    answer("/tags/a", {"X-Tags": "Red,green"})
    answer("/tags/b", {"X-Tags": "green, blue"})
    targets = ["/tags/a", "/tags/b", "/tags/none"]
    equal(removed_by(site, targets, "#rED"), ["/tags/a"])
    equal(removed_by(site, targets, "#green"), ["/tags/a", "/tags/b"])


@check
def caller_reference_invalidates_once(mesh):
    api, site = operator(mesh), create_site(mesh)
    first = api.invalidate(site.id, "/once", reference="deploy")
    for _ in api.clients:
        equal(api.invalidate(site.id, "/once", reference="deploy"), first)
    equal(removed_by(site, ["/once"], "/once", reference="deploy"), [])
    exists = "InvalidationBatchAlreadyExists"
    refused(409, exists, api.invalidate, site.id, "/other", reference="deploy")
    equal(api.list_invalidations(DistributionId=site.id)["InvalidationList"]["Quantity"], 1)
    equal(removed_by(create_site(mesh), ["/other"], "/other", reference="deploy"), ["/other"])


@check
def star_inside_a_path_is_a_literal(mesh):
    targets = ["/index.html", "/other.html", "/*.html"]
    equal(
        removed_by(create_site(mesh), targets, "/index.html", "/*.html"), ["/index.html", "/*.html"]
    )


@check
def batch_has_valid_paths_and_at_most_3000(mesh):
    api, site = operator(mesh), create_site(mesh)
    for path in ("a", "/" + "a" * 4000):
        refused(400, "InvalidArgument", api.invalidate, site.id, "/valid", path)
    refused(404, "NoSuchDistribution", api.invalidate, "E0000000000000", "/a")
    paths = [f"/many/{number}" for number in range(3001)]
    refused(413, "BatchTooLarge", api.invalidate, site.id, *paths)
    equal(removed_by(site, ["/many/0", "/many/2999"], *paths[:3000]), ["/many/0", "/many/2999"])
    (only,) = api.list_invalidations(DistributionId=site.id)["InvalidationList"]["Items"]
    stored = api.get_invalidation(DistributionId=site.id, Id=only["Id"])["Invalidation"]
    equal(stored["InvalidationBatch"]["Paths"], items(*paths[:3000]))
