"""Shoal's own commands and CloudFront's API show the same distribution."""

import re
import tomllib
from pathlib import Path

import cloudfront_configs as configs
from cloudfront_configs import DISTRIBUTION, items
from cloudfront_kit import check, contains, create_site, equal, includes, operator, refused

RULE = """
[[distribution.rules]]
when = { path = "/admin/*" }
block = true
"""


def site_file(mesh, site):
    return mesh.shoal("get", "distribution", site.name)


def native(mesh, site):
    (distribution,) = tomllib.loads(site_file(mesh, site))["distribution"]
    return distribution


def apply(mesh, text, *flags):
    Path("native.toml").write_text(text)
    mesh.shoal("apply", "-f", "native.toml", *flags)


@check
def applying_what_get_prints_changes_nothing(mesh):
    api = operator(mesh)
    stack = configs.Stack(api, mesh.site_origin)
    id = stack.ids[DISTRIBUTION]
    resources = mesh.shoal("get", "resources")
    for kind in (configs.CACHE_POLICY, configs.HEADERS_POLICY, configs.KEY_GROUP):
        contains(resources, f"cf-{stack.ids[kind]}")
    before = api.read(DISTRIBUTION, id)
    text = mesh.shoal("get", "distribution", id.lower(), "--secrets")
    apply(mesh, text, "--dry-run", "--exit-code")
    apply(mesh, text)
    equal(api.read(DISTRIBUTION, id), before)


@check
def native_change_shows_in_the_api_and_rules_survive_an_update(mesh):
    site = create_site(mesh, Comment="the shop", Aliases=items("native.example"))
    config, etag = site.read()
    table = "[[distribution]]\n"
    text = site_file(mesh, site).replace(table, f'{table}default_root_object = "home.html"\n')
    apply(mesh, text + RULE)
    changed, _ = site.read()
    kept = {key: config[key] for key in ("CallerReference", "Comment", "Aliases", "Enabled")}
    includes(changed, kept | {"DefaultRootObject": "home.html"})
    equal(changed["DefaultCacheBehavior"]["CachePolicyId"], configs.CACHING_OPTIMIZED)
    stale = {"Id": site.id, "IfMatch": etag, "DistributionConfig": config}
    refused(412, "PreconditionFailed", operator(mesh).update_distribution, **stale)
    equal(site.expect("Miss", "/").json()["target"], "/home.html")
    equal(site.get("/admin/users").status, 403)

    rules = native(mesh, site)["rules"]
    site.update(DefaultRootObject="start.html")
    includes(native(mesh, site), {"default_root_object": "start.html", "rules": rules})
    equal(site.get("/admin/users").status, 403)


@check
def rollback_restores_both_views(mesh):
    site = create_site(mesh, Comment="first", DefaultRootObject="first.html")
    (config, first), text = site.read(), site_file(mesh, site)
    second = site.update(Comment="second", DefaultRootObject="second.html")["ETag"]
    history = mesh.shoal("history", "distribution", site.name)
    equal(re.findall(r"^(\d+) .* operator ", history, re.MULTILINE), ["1", "2"], history)
    contains(history, 'default_root_object: "first.html" -> "second.html"')
    mesh.shoal("rollback", "distribution", site.name)
    restored, third = site.read()
    equal(restored, config)
    equal(len({first, second, third}), 3)
    equal(tomllib.loads(site_file(mesh, site)), tomllib.loads(text))
    equal(site.get("/").json()["target"], "/first.html")


@check
def restore_brings_back_changed_and_deleted_resources(mesh):
    api, tags = operator(mesh), {"Items": [{"Key": "team", "Value": "fish"}]}
    policy = api.create(configs.CACHE_POLICY, configs.cache_policy() | {"Comment": "saved"})
    changed = create_site(mesh, Comment="saved", DefaultRootObject="saved.html")
    deleted = create_site(mesh, {"CachePolicyId": policy})
    api.tag_resource(Resource=deleted.arn, Tags=tags)

    def views():
        return [changed.read()[0], deleted.read()[0], api.read(configs.CACHE_POLICY, policy)[0]]

    saved = views()
    Path("passphrase").write_text("herring swim in shoals\n")
    file = ["mesh.age", "--passphrase-file", "passphrase"]
    mesh.shoal("backup", *file, "--without-keys")
    changed.update(Comment="later", DefaultRootObject="later.html")
    deleted.delete()
    api.delete(configs.CACHE_POLICY, policy)
    mesh.shoal("restore", *file, "--overwrite")
    equal(views(), saved)
    equal(api.list_tags_for_resource(Resource=deleted.arn)["Tags"], tags)
    equal(changed.get("/").json()["target"], "/saved.html")
    deleted.expect("Miss", "/restored")
    refused(409, "DistributionAlreadyExists", api.create, DISTRIBUTION, saved[1])
