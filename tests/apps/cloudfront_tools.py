"""aws-cli, Wagtail's purger and `shoal import cloudfront`."""

import json
import os
import tomllib
from itertools import takewhile
from pathlib import Path
from unittest.mock import patch

import cloudfront_configs as configs
import rules_kit
from cloudfront_configs import items
from cloudfront_kit import (
    TARGET,
    Site,
    check,
    contains,
    create_site,
    create_token,
    equal,
    has_lifetime,
    operator,
    removed,
    run,
)
from cloudfront_origin import answer


def aws(api, admin, *arguments):
    command = [TARGET / "access-tools/bin/python", "-m", "awscli", "cloudfront", *arguments]
    return run(command, api.environment(admin)).stdout


@check
def aws_cli_finds_a_site_invalidates_and_waits(mesh):
    api = create_token(mesh, "deploy", "read,purge", "--distribution", "site")
    site = Site(mesh, "site", mesh.edges[0])
    found = aws(api, mesh.admins[1], "list-distributions", "--query", "DistributionList.Items[].Id")
    equal(json.loads(found), ["site"])

    def deploy():
        id = ["--distribution-id", "site"]
        created = aws(api, mesh.admins[2], "create-invalidation", *id, "--paths", "/cli/a*", "#cli")
        invalidation = json.loads(created)["Invalidation"]
        equal(invalidation["InvalidationBatch"]["Paths"], items("/cli/a*", "#cli"))
        equal(invalidation["Status"], "Completed")
        aws(api, mesh.admins[3], "wait", "invalidation-completed", *id, "--id", invalidation["Id"])

    targets = ["/cli/app.js", "/cli/tagged", "/cli/other"]
    for target, tag in zip(targets, ["a", "cli", "b"], strict=True):
        answer(target, {"Cache-Control": "max-age=600", "Surrogate-Key": tag})
    equal(removed(site, targets, deploy), targets[:2])


@check
def wagtail_purges_pages(mesh):
    from wagtail.contrib.frontend_cache.backends import CloudfrontBackend

    site = create_site(mesh)
    api = create_token(mesh, "wagtail", "purge", "--distribution", site.name)
    with patch.dict(os.environ, api.environment(mesh.admins[-1])):
        backend = CloudfrontBackend({"DISTRIBUTION_ID": site.id})
    targets = ["/", "/blog/", "/blog/herring/", "/about/"]
    urls = [f"http://{site.host}{target}" for target in targets]
    equal(removed(site, targets, lambda: backend.purge(urls[1])), ["/blog/"])
    equal(removed(site, targets, lambda: backend.purge_batch(urls[:3])), targets[:3])


@check
def exported_distribution_is_imported_and_serves(mesh):
    api, host = operator(mesh), "imported.example"
    ids = {configs.PUBLIC_KEY: api.create(configs.PUBLIC_KEY, configs.public_key())}
    for kind, config in [
        (configs.KEY_GROUP, configs.key_group(ids[configs.PUBLIC_KEY])),
        (configs.CACHE_POLICY, configs.cache_policy((0, 777, 1000), queries=["v"])),
        (configs.REQUEST_POLICY, configs.request_policy(queries=["from"])),
        (configs.HEADERS_POLICY, configs.headers_policy()),
    ]:
        ids[kind] = api.create(kind, config)
    default = {f"{kind.name}Id": id for kind, id in ids.items() if "Policy" in kind.name}
    private = configs.behavior("/private/*", **configs.trusting(ids[configs.KEY_GROUP]))
    keys = {"Aliases": items(host), "DefaultRootObject": "home.html"}
    source = create_site(mesh, default, CacheBehaviors=items(private), **keys)

    exported = json.loads(aws(api, mesh.admins[0], "get-distribution-config", "--id", source.id))
    exported["DistributionConfig"]["WebACLId"] = "arn:aws:wafv2:us-east-1:0:global/webacl/a/b"
    Path("config.json").write_text(json.dumps(exported))
    whole = api.get_distribution(Id=source.id)
    whole["Distribution"]["DistributionConfig"] = exported["DistributionConfig"]
    save("distribution.json", whole)
    files = [save(f"{it.name}.json", api.call(f"Get{it.name}", Id=id)) for it, id in ids.items()]
    source.delete()
    for kind in reversed(ids):
        api.delete(kind, ids[kind])

    def convert(file):
        admin = f"--admin=http://{rules_kit.unused()}"
        return mesh.run("import", "cloudfront", file, *files, "--name", "moved", admin, code=0)

    imported = convert("config.json")
    contains(imported.stderr, "WebACLId")
    comments = takewhile(lambda line: line.startswith("#"), imported.stdout.splitlines())
    contains("\n".join(comments), "WebACLId")
    equal(tomllib.loads(convert("distribution.json").stdout), tomllib.loads(imported.stdout))
    Path("moved.toml").write_text(imported.stdout)
    mesh.shoal("apply", "-f", "moved.toml")

    site = Site(mesh, "moved", host)
    # A rule stands in for the WAF, until its owner has replaced that.
    equal(site.get("/").status, 403)
    Path("moved.toml").write_text(
        imported.stdout.replace("block = true", "block = true\nmode = 'off'")
    )
    mesh.shoal("apply", "-f", "moved.toml")
    first = site.get("/?v=1&from=mail&other=1")
    equal(first.json()["target"], "/home.html?v=1&from=mail")
    equal(first.headers["x-team"], "fish")
    hit = site.get("/?v=1")
    equal(hit.text, first.text)
    has_lifetime(hit, 777)
    equal(site.get("/private/a").status, 403)
    # URLs that were signed for CloudFront stay valid.
    signed = configs.signed(ids[configs.PUBLIC_KEY], host, "/private/a")
    equal(site.get(signed).json()["target"], "/private/a")


def save(file, response):
    """As aws-cli prints it."""
    del response["ResponseMetadata"]
    Path(file).write_text(json.dumps(response, default=lambda time: time.isoformat()))
    return file
