"""Signatures are verified against tokens, on every node."""

import re
from pathlib import Path

import cloudfront_configs as configs
import kit
from cloudfront_configs import DISTRIBUTION, items
from cloudfront_kit import (
    Api,
    check,
    create_site,
    create_token,
    equal,
    matches,
    operator,
    outcome,
    refused,
    site_config,
)
from harness.client import request

DENIED = (403, "AccessDenied")


def everywhere(api):
    """The outcome of a read at each node, which must be the same."""
    outcomes = [outcome(it.list_invalidations, DistributionId="site") for it in api.clients]
    equal(outcomes, outcomes[:1] * len(outcomes))
    return outcomes[0]


@check
def key_works_in_any_region_until_it_is_revoked(mesh):
    printed = mesh.shoal("token", "create", "printed", "--can", "read", "--aws")
    matches(r"AWS_ACCESS_KEY_ID=SHOAL\w+\nAWS_SECRET_ACCESS_KEY=\S+\n", printed)
    key_id, secret = (line.partition("=")[2] for line in printed.splitlines())
    api = Api(mesh.admins, key_id, secret, "ap-southeast-2")
    equal(everywhere(api), None)
    equal(
        everywhere(Api(mesh.admins, key_id, operator(mesh).secret)), (403, "SignatureDoesNotMatch")
    )
    unknown = "SHOAL".ljust(len(key_id), "A")
    equal(everywhere(Api(mesh.admins, unknown, secret)), (403, "InvalidClientTokenId"))
    mesh.shoal("token", "revoke", "printed")
    equal(everywhere(api), (403, "InvalidClientTokenId"))
    # The name is free again, but the old key stays revoked.
    equal(everywhere(create_token(mesh, "printed", "read")), None)
    equal(everywhere(api), (403, "InvalidClientTokenId"))


@check
def key_expires(mesh):
    api = create_token(mesh, "brief", "read", "--expires", "1s")
    kit.until("the key expires", lambda: outcome(api.list_distributions))
    equal(everywhere(api), (403, "ExpiredToken"))


@check
def each_operation_needs_its_right(mesh):
    secret = items({"HeaderName": "X-Secret", "HeaderValue": "swordfish"})
    site = create_site(mesh, Origins=items(configs.origin(mesh.site_origin, CustomHeaders=secret)))
    invalidation = operator(mesh).invalidate(site.id, "/a")["Id"]
    for right in ("read", "purge", "write"):
        api = create_token(mesh, f"only-{right}", right)
        config, etag = site.read()
        update = {"Id": site.id, "IfMatch": etag, "DistributionConfig": config}
        tags = {"Resource": site.arn, "Tags": {"Items": [{"Key": "a", "Value": "b"}]}}
        reads = [outcome(api.list_distributions), outcome(api.get_distribution, Id=site.id)]
        writes = [
            outcome(api.update_distribution, **update),
            outcome(api.tag_resource, **tags),
            outcome(api.create, configs.CACHE_POLICY, configs.cache_policy()),
            outcome(api.create_function, **configs.function()),
        ]
        equal(reads, [DENIED if right == "purge" else None] * 2, right)
        equal(writes, [None if right == "write" else DENIED] * 4, right)
        equal(outcome(api.invalidate, site.id, "/a"), None if right == "purge" else DENIED, right)
        api.get_invalidation(DistributionId=site.id, Id=invalidation)
        api.list_invalidations(DistributionId=site.id)
        if right != "purge":
            summaries = api.get_paginator("list_distributions").paginate()
            views = [
                api.read(DISTRIBUTION, site.id)[0],
                api.get_distribution(Id=site.id)["Distribution"]["DistributionConfig"],
                *summaries.search(f"DistributionList.Items[?Id=='{site.id}']"),
            ]
            headers = [it["Origins"]["Items"][0]["CustomHeaders"]["Items"][0] for it in views]
            shown = "swordfish" if right == "write" else "(not shown)"
            equal([it["HeaderValue"] for it in headers], [shown] * 3)


@check
def key_for_one_distribution_sees_no_other(mesh):
    own, other = create_site(mesh), create_site(mesh)
    api = create_token(mesh, "team", "write,purge", "--distribution", own.name)
    for client in api.clients:
        equal(
            [it["Id"] for it in client.list_distributions()["DistributionList"]["Items"]], [own.id]
        )
    users = api.list_distributions_by_cache_policy_id(CachePolicyId=configs.CACHING_OPTIMIZED)
    equal(users["DistributionIdList"]["Items"], [own.id])
    api.update(DISTRIBUTION, own.id, Comment="ours")
    api.invalidate(own.id, "/*")
    config, etag = other.read()
    update = {"Id": other.id, "IfMatch": etag, "DistributionConfig": config}
    refused(404, "NoSuchDistribution", api.update_distribution, **update)
    for id in (other.id, "site"):
        refused(404, "NoSuchDistribution", api.get_distribution, Id=id)
        refused(404, "NoSuchDistribution", api.invalidate, id, "/*")
        refused(404, "NoSuchDistribution", api.list_invalidations, DistributionId=id)
    refused(*DENIED, api.create, DISTRIBUTION, site_config(mesh))


@check
def edge_takes_changes_when_tokens_are_required_and_the_audit_names_the_token(mesh):
    site, key = create_site(mesh), create_token(mesh, "pipeline", "write,purge")
    edge = Api(mesh.admins[-1:], key.key_id, key.secret)
    mesh.shoal("token", "require")
    try:
        edge.update(DISTRIBUTION, site.id, DefaultRootObject="home.html")
        edge.invalidate(site.id, "/audited")
        anonymous = Api(mesh.admins[-1:], "LOCAL", "none")
        change = {"DefaultRootObject": "other.html"}
        refused(400, "InvalidArgument", anonymous.update, DISTRIBUTION, site.id, **change)
    finally:
        mesh.shoal("token", "require", "--off")
    equal(site.read()[0]["DefaultRootObject"], "home.html")
    audit = mesh.shoal("audit", "--actor", "pipeline")
    actions = re.findall(rf" pipeline .* (\w+) +site {site.name}\b", audit)
    equal(actions, ["put", "purge"], audit)


@check
def existing_key_signs_with_its_tokens_rights_and_is_no_bearer_token(mesh):
    key_id = "AKIAEXISTING00000000"
    secret = "an/existing+secret/of/forty/characters00"
    Path("credentials").write_text(
        f"[deploy]\naws_access_key_id = {key_id}\naws_secret_access_key = {secret}\n"
    )
    source = ["--aws-key-file", "credentials", "--aws-profile", "deploy"]
    created = mesh.json("token", "create", "existing", "--can", "read", *source)
    equal((created["access_key_id"], created["secret"]), (key_id, ""))
    reader = Api(mesh.admins, key_id, secret)
    equal(everywhere(reader), None)
    refused(*DENIED, reader.create, DISTRIBUTION, site_config(mesh))
    equal(everywhere(Api(mesh.admins, key_id, secret[::-1])), (403, "SignatureDoesNotMatch"))
    caller = request(mesh.admins[0], "/v1/caller", headers={"Authorization": f"Bearer {secret}"})
    assert "existing" not in caller.text, caller.text
    assert "has this key" in mesh.shoal(
        "token", "create", "second", "--can", "read", *source, succeeds=False
    )
    holders = [file for file in Path().glob("*/**/*") if file.is_file()]
    equal({file.name for file in holders if secret.encode() in file.read_bytes()}, {"access-keys"})
    mesh.shoal("token", "revoke", "existing")


@check
def only_voters_can_verify_signatures(mesh):
    equal(everywhere(operator(mesh)), None)
    nodes = mesh.json("status")["nodes"]
    voters = [node["name"] for node in nodes if node["role"] in ("leader", "voter")]
    equal([file.parent.name for file in Path().glob("*/access-keys")], voters)
    equal(len(voters), 1)
