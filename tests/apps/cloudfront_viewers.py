"""A distribution that was made through the API behaves as CloudFront's does."""

import time
from email.utils import formatdate

import cloudfront_configs as configs
import kit
from cloudfront_configs import behavior, items
from cloudfront_kit import check, create_site, equal, has_lifetime, matches, operator
from cloudfront_origin import answer
from rules_kit import fetched

BROWSER = {
    "User-Agent": "Browser",
    "Cookie": "a=1; b=2; c=3",
    "Referer": "http://other.example/",
    "Accept-Language": "de",
    "X-A": "1",
    "X-B": "2",
}


def caching(mesh, *arguments, **keys):
    """The keys of a behavior with a new cache policy."""
    policy = configs.cache_policy(*arguments, **keys)
    return {"CachePolicyId": operator(mesh).create(configs.CACHE_POLICY, policy)}


def forwarding(mesh, **keys):
    policy = configs.request_policy(**keys)
    return {"OriginRequestPolicyId": operator(mesh).create(configs.REQUEST_POLICY, policy)}


def passed(response):
    """What the origin got for the headers of `BROWSER`."""
    headers = response.json()["headers"]
    return {name: headers[name.lower()] for name in BROWSER if name.lower() in headers}


def is_never_stored(site, target, result="Miss", status=200):
    bodies = {site.expect(result, target, status=status).text for _ in range(2)}
    equal(len(bodies), 2, target)


@check
def responses_have_the_headers_of_cloudfront(mesh):
    site = create_site(
        mesh, configs.running(operator(mesh).publish()) | forwarding(mesh, headers=["X-Function"])
    )
    echo = site.expect("Miss", "/named")
    equal(echo.json()["headers"]["x-function"], echo.headers["x-amz-cf-id"])
    site = create_site(mesh)
    miss, hit, other = (site.expect(it, "/named") for it in ("Miss", "Hit", "Hit"))
    for response in (miss, hit, other):
        matches("[A-Za-z0-9_-]{54}==", response.headers["x-amz-cf-id"])
        matches(r"\S+", response.headers["x-amz-cf-pop"])
        matches(r"1\.1 .*\(CloudFront\)", response.headers["via"])
    equal(len({it.headers["x-amz-cf-id"] for it in (miss, hit, other)}), 3)
    equal(miss.json()["headers"]["x-amz-cf-id"], miss.headers["x-amz-cf-id"])
    equal(hit.text, miss.text)
    site.expect("Hit", "/named", method="HEAD")
    native = mesh.get("/named").headers
    equal((native["x-cache"], native["x-amz-cf-id"]), ("Miss from shoal", None))


@check
def origin_gets_only_what_policies_list(mesh):
    listed = caching(mesh, headers=["X-A"], cookies=["a"], queries=["a"])
    listed |= forwarding(mesh, headers=["X-B"], cookies=["b"], queries=["b"])
    everything = {"OriginRequestPolicyId": configs.ALL_VIEWER}
    site = create_site(
        mesh, CacheBehaviors=items(behavior("/some", **listed), behavior("/all", **everything))
    )
    agent = {"User-Agent": "Amazon CloudFront"}
    for path, query, host, headers in [
        ("/none", "", "127.0.0.1", agent),
        ("/some", "?a=1&b=2", "127.0.0.1", agent | {"Cookie": "a=1; b=2", "X-A": "1", "X-B": "2"}),
        ("/all", "?a=1&b=2&c=3", site.host, BROWSER),
    ]:
        response = site.expect("Miss", f"{path}?a=1&b=2&c=3", BROWSER)
        equal(response.json()["target"], path + query)
        equal(response.json()["headers"]["host"], host)
        equal(passed(response), headers, path)


@check
def cache_key_has_only_what_the_cache_policy_lists(mesh):
    site = create_site(mesh, caching(mesh, headers=["X-A"], cookies=["a"], queries=["a", "b"]))
    keyed = {"X-A": "1", "Cookie": "a=1"}
    site.expect("Miss", "/key?a=1&b=2", keyed)
    site.expect("Hit", "/key?a=1&b=2&c=3", keyed | {"X-B": "2", "Cookie": "c=3; a=1"})
    site.expect("Miss", "/key?a=2&b=2", keyed)
    site.expect("Miss", "/key?b=2&a=1", keyed)
    site.expect("Miss", "/key?a=1&b=2", keyed | {"X-A": "2"})
    site.expect("Miss", "/key?a=1&b=2", keyed | {"Cookie": "a=2"})


@check
def forwarded_values_send_the_whole_query_and_key_a_part(mesh):
    keyed = configs.legacy(QueryString=True, QueryStringCacheKeys=items("v"))
    uncached = behavior("/legacy/all", **configs.legacy(Headers=items("*")))
    site = create_site(mesh, keyed, CacheBehaviors=items(uncached))
    first = site.expect("Miss", "/legacy?v=1&from=mail", BROWSER)
    equal(first.json()["target"], "/legacy?v=1&from=mail")
    equal(passed(first), {"User-Agent": "Amazon CloudFront", "X-A": "1", "X-B": "2"})
    has_lifetime(site.expect("Hit", "/legacy?v=1&from=web", BROWSER), 300)
    site.expect("Miss", "/legacy?v=2", BROWSER)
    is_never_stored(site, "/legacy/all")


@check
def aliases_share_copies_unless_host_is_forwarded(mesh):
    own = behavior("/own", **forwarding(mesh, headers=["Host"]))
    site = create_site(mesh, Aliases=items("a.example", "*.b.example"), CacheBehaviors=items(own))
    site.expect("Miss", "/shared")
    for host in ("a.example", "www.b.example"):
        site.expect("Hit", "/shared", {"Host": host})
        equal(site.expect("Miss", "/own", {"Host": host}).json()["headers"]["host"], host)


@check
def lifetimes_follow_the_ttl_table(mesh):
    floor = behavior("/ttl/100/*", **caching(mesh, (100, 1000, 10000)))
    off = behavior("/ttl/off/*", CachePolicyId=configs.CACHING_DISABLED)
    site = create_site(mesh, caching(mesh, (0, 1000, 10000)), CacheBehaviors=items(floor, off))
    now = int(time.time())
    date, expires = (formatdate(at, usegmt=True) for at in (now, now + 500))
    for index, (minimum, status, headers, seconds) in enumerate(
        [
            (0, 200, {}, 1000),
            (0, 302, {"Location": "/elsewhere"}, 1000),
            (0, 200, {"Cache-Control": "public"}, 1000),
            (0, 200, {"Cache-Control": "max-age=50"}, 50),
            (0, 200, {"Cache-Control": "max-age=50, s-maxage=70"}, 70),
            (0, 200, {"Cache-Control": "max-age=99999"}, 10000),
            (0, 200, {"Cache-Control": "max-age=50", "CDN-Cache-Control": "max-age=70"}, 50),
            (0, 200, {"Date": date, "Expires": expires}, 500),
            (0, 200, {"Cache-Control": "max-age=50", "Expires": expires}, 50),
            (100, 200, {}, 1000),
            (100, 200, {"Cache-Control": "max-age=0"}, 100),
            (100, 200, {"Cache-Control": "max-age=500"}, 500),
            (100, 200, {"Cache-Control": "max-age=99999"}, 10000),
            (100, 200, {"Expires": "0"}, 100),
            (100, 200, {"Cache-Control": "no-cache"}, 100),
        ]
    ):
        target = f"/ttl/{minimum}/{index}"
        answer(target, headers, status)
        site.expect("Miss", target, status=status)
        has_lifetime(site.expect("Hit", target, status=status), seconds)
    answer("/ttl/off/page", {"Cache-Control": "max-age=600"})
    is_never_stored(site, "/ttl/off/page")
    answer("/ttl/off/error", status=404)
    is_never_stored(site, "/ttl/off/error", "Error", 404)
    answer("/ttl/refresh", {"Cache-Control": "max-age=0", "ETag": '"1"'})
    equal(site.expect("Miss", "/ttl/refresh").text, site.expect("RefreshHit", "/ttl/refresh").text)


@check
def viewers_cannot_bypass_or_purge_the_cache(mesh):
    site = create_site(mesh, {"AllowedMethods": configs.all_methods()})
    first = site.expect("Miss", "/kept")
    for directive in ("no-cache", "no-store", "max-age=0"):
        site.expect("Hit", "/kept", {"Cache-Control": directive, "Pragma": "no-cache"})
    site.expect("Miss", "/kept", method="POST", body="a=1")
    equal(site.expect("Hit", "/kept").text, first.text)
    equal(len(fetched("/kept")), 2)


@check
def edge_refuses_and_redirects_without_the_origin(mesh):
    redirect = behavior("/refused/redirect", ViewerProtocolPolicy="redirect-to-https")
    https = behavior("/refused/https", ViewerProtocolPolicy="https-only")
    site = create_site(mesh, CacheBehaviors=items(redirect, https))
    site.expect("Error", "/refused", status=403, method="POST", body="a=1")
    site.expect("Error", "/refused", status=403, body="a=1")
    site.expect("Error", "/refused/https", status=403)
    moved = site.expect("Redirect", "/refused/redirect?a=1", status=301)
    equal(moved.headers["location"], f"https://{site.host}/refused/redirect?a=1")
    matches("[A-Za-z0-9_-]{54}==", moved.headers["x-amz-cf-id"])
    equal(fetched("/refused"), [])


@check
def overlapping_and_descending_ranges_get_the_whole_object(mesh):
    site = create_site(mesh)
    whole = site.expect("Miss", "/ranges").text
    equal(site.expect("Hit", "/ranges", {"Range": "bytes=2-5"}, 206).text, whole[2:6])
    site.expect("Hit", "/ranges", {"Range": "bytes=0-1,100-101"}, 206)
    for ranges in ("bytes=0-9,5-14", "bytes=20-29,0-9"):
        equal(site.expect("Hit", "/ranges", {"Range": ranges}).text, whole)
    site.expect("Error", "/ranges", {"Range": "bytes=99999-"}, 416)


@check
def errors_are_cached_for_ten_seconds(mesh):
    site = create_site(mesh)
    for status in (404, 500, 503):
        target = f"/errors/{status}"
        answer(target, status=status)
        first, second = (site.expect("Error", target, status=status) for _ in range(2))
        equal(second.text, first.text)
        has_lifetime(second, 10)
    answer("/errors/403", status=403)
    is_never_stored(site, "/errors/403", "Error", 403)


@check
def custom_error_page_is_an_error(mesh):
    page = {"ErrorCode": 404, "ResponsePagePath": "/app.html", "ResponseCode": "200"}
    site = create_site(mesh, CustomErrorResponses=items(page))
    answer("/app/route", status=404)
    equal(site.expect("Error", "/app/route").json()["target"], "/app.html")


@check
def stale_copy_is_served_when_the_origin_fails(mesh):
    site = create_site(mesh)
    answer("/stale", {"Cache-Control": "max-age=1"})
    first = site.expect("Miss", "/stale")
    answer("/stale", status=503)

    def origin_has_failed():
        equal(site.get("/stale").json(), first.json())
        return len(fetched("/stale")) > 1

    kit.until("the copy expires", origin_has_failed)
    equal(site.get("/stale").json(), first.json())


@check
def origin_group_tries_the_primary_every_time(mesh):
    names = ("primary", "secondary")
    origins = [configs.origin(mesh.site_origin, name, OriginPath=f"/{name}") for name in names]
    default = {"TargetOriginId": "group", "CachePolicyId": configs.CACHING_DISABLED}
    groups = items(configs.origin_group(*names))
    site = create_site(mesh, default, Origins=items(*origins), OriginGroups=groups)
    answer("/primary/page", status=503)
    equal([site.get("/page").json()["target"] for _ in range(12)], ["/secondary/page"] * 12)
    equal(len(fetched("/primary/page")), 12)
    answer("/primary/page")
    equal(site.get("/page").json()["target"], "/primary/page")
    answer("/primary/page", status=404)
    site.expect("Error", "/page", status=404)


@check
def signed_urls_need_a_key_of_the_group(mesh):
    api = operator(mesh)
    old, new = (api.create(configs.PUBLIC_KEY, configs.public_key(number)) for number in (0, 1))
    group = api.create(configs.KEY_GROUP, configs.key_group(old))
    site = create_site(mesh, configs.trusting(group))
    by_old = configs.signed(old, site.host, "/signed")
    by_new = configs.signed(new, site.host, "/signed", number=1)
    equal(site.expect("Miss", by_old).json()["target"], "/signed")
    site.expect("Hit", configs.signed(old, site.host, "/signed", 900))
    expired = configs.signed(old, site.host, "/signed", -60)
    for target in ("/signed", expired, by_new, by_old.replace("/signed", "/other")):
        site.expect("Error", target, status=403)
    api.update(configs.KEY_GROUP, group, Items=[new])
    kit.until("the edge has the new key", lambda: site.get(by_new).status == 200)
    site.expect("Error", by_old, status=403)


@check
def changed_policy_reaches_its_distributions(mesh):
    policy = operator(mesh).create(configs.HEADERS_POLICY, configs.headers_policy())
    managed = behavior("/policy/managed", ResponseHeadersPolicyId=configs.SECURITY_HEADERS)
    site = create_site(mesh, {"ResponseHeadersPolicyId": policy}, CacheBehaviors=items(managed))
    answer("/policy", {"X-Powered-By": "Python"})
    headers = site.get("/policy", {"Origin": "https://app.example"}).headers
    names = ("x-team", "x-frame-options", "access-control-allow-origin", "x-powered-by")
    equal([headers[name] for name in names], ["fish", "DENY", "https://app.example", None])
    equal(site.get("/policy/managed").headers["x-frame-options"], "SAMEORIGIN")
    _, etag = site.read()
    custom = items({"Header": "X-Team", "Value": "whales", "Override": True})
    operator(mesh).update(configs.HEADERS_POLICY, policy, CustomHeadersConfig=custom)
    kit.until("the edge has the policy", lambda: site.get("/policy").headers["x-team"] == "whales")
    equal(site.read()[1], etag)


@check
def no_viewer_gets_the_page_of_another(mesh):
    """Here Shoal differs from CloudFront."""
    cookies = behavior("/mine/cookies", **forwarding(mesh, cookies=["session"]))
    user = behavior("/mine/user", **forwarding(mesh, headers=["X-User"]))
    vary = behavior("/mine/vary", OriginRequestPolicyId=configs.ALL_VIEWER)
    site = create_site(
        mesh, caching(mesh, (100, 1000, 10000)), CacheBehaviors=items(cookies, user, vary)
    )
    for directive in ("private", "no-store"):
        answer(f"/mine/{directive}", {"Cache-Control": f"{directive}, max-age=600"})
        is_never_stored(site, f"/mine/{directive}")

    session = {"Cache-Control": "max-age=600", "Set-Cookie": "session=1"}
    answer("/mine/cookies", session)
    is_never_stored(site, "/mine/cookies")
    equal(site.get("/mine/cookies").headers["set-cookie"], "session=1")
    answer("/mine/stripped", session)
    for result in ("Miss", "Hit"):
        equal(site.expect(result, "/mine/stripped").headers["set-cookie"], None)

    answer("/mine/vary", {"Vary": "Accept-Language"})
    for target, name in (("/mine/user", "x-user"), ("/mine/vary", "accept-language")):
        for edge, value in [(0, "de"), (0, "fr"), (1, "it"), (0, None), (1, "de")]:
            response = site.get(target, {name: value} if value else {}, edge=edge)
            equal(response.json()["headers"].get(name), value, target)
    site.expect("Hit", "/mine/vary", {"Accept-Language": "fr"})
