"""Every operation, with boto3."""

import json
from concurrent.futures import ThreadPoolExecutor

import cloudfront_configs as configs
from botocore import xform_name
from cloudfront_configs import (
    ACCESS_CONTROL,
    ARN,
    CACHE_POLICY,
    DISTRIBUTION,
    ENCRYPTION,
    HEADERS_POLICY,
    KEY_GROUP,
    PROFILE,
    PUBLIC_KEY,
    REQUEST_POLICY,
    items,
)
from cloudfront_kit import (
    CALLED,
    check,
    contains,
    create_site,
    equal,
    includes,
    listed,
    matches,
    operator,
    outcome,
    refused,
    site_config,
)

LISTS = {
    DISTRIBUTION: "ListDistributions",
    CACHE_POLICY: "ListCachePolicies",
    REQUEST_POLICY: "ListOriginRequestPolicies",
    HEADERS_POLICY: "ListResponseHeadersPolicies",
    PUBLIC_KEY: "ListPublicKeys",
    KEY_GROUP: "ListKeyGroups",
    ACCESS_CONTROL: "ListOriginAccessControls",
    PROFILE: "ListFieldLevelEncryptionProfiles",
    ENCRYPTION: "ListFieldLevelEncryptionConfigs",
}
OTHER_OPERATIONS = """
    CreateDistributionWithTags CreateInvalidation GetInvalidation ListInvalidations
    ListTagsForResource TagResource UntagResource AssociateAlias ListConflictingAliases
    CreateFunction DescribeFunction GetFunction UpdateFunction PublishFunction TestFunction
    DeleteFunction ListFunctions CreateRealtimeLogConfig GetRealtimeLogConfig
    UpdateRealtimeLogConfig DeleteRealtimeLogConfig ListRealtimeLogConfigs
    ListDistributionsByCachePolicyId ListDistributionsByOriginRequestPolicyId
    ListDistributionsByResponseHeadersPolicyId ListDistributionsByKeyGroup
    ListDistributionsByRealtimeLogConfig
"""
MANAGED = {
    CACHE_POLICY: {
        configs.CACHING_OPTIMIZED: "CachingOptimized",
        configs.CACHING_DISABLED: "CachingDisabled",
        "b2884449-e4de-46a7-ac36-70bc7f1ddd6d": "CachingOptimizedForUncompressedObjects",
    },
    REQUEST_POLICY: {
        configs.ALL_VIEWER: "AllViewer",
        "b689b0a8-53d0-40ab-baf2-68738e2966ac": "AllViewerExceptHostHeader",
        "88a5eaf4-2fd4-4709-b370-b4c650ea3fcf": "CORS-S3Origin",
        "59781a5b-3903-41f3-afcb-af62929ccde1": "CORS-CustomOrigin",
        "acba4595-bd28-49b8-b9fe-13317c0390fa": "UserAgentRefererHeaders",
        "33f36d7e-f396-46d9-90e0-52428a34d9dc": "AllViewerAndCloudFrontHeaders-2022-06",
    },
    HEADERS_POLICY: {
        "60669652-455b-4ae9-85a4-c4c02393f86c": "SimpleCORS",
        configs.SECURITY_HEADERS: "SecurityHeadersPolicy",
        "5cc3b908-e619-4b99-88e5-2cf7f45965bd": "CORS-With-Preflight",
        "e61eb60c-9c35-4d20-a928-2b84e02af89c": "CORS-and-SecurityHeadersPolicy",
        "eaab4381-ed33-4a86-88ca-d9558dc6cd63": "CORS-with-preflight-and-SecurityHeadersPolicy",
    },
}
EVENT = {
    "version": "1.0",
    "context": {"eventType": "viewer-request"},
    "viewer": {"ip": "127.0.0.1"},
    "request": {"method": "GET", "uri": "/a", "querystring": {}, "headers": {}, "cookies": {}},
}


def ids(api, kind, size=100, **parameters):
    return [it.get(kind.name, it)["Id"] for it in listed(api, LISTS[kind], size, **parameters)]


@check
def each_kind_is_created_read_listed_updated_and_deleted(mesh):
    for kind, make in configs.Stack(operator(mesh), mesh.site_origin).makers.items():
        try:
            lifecycle(operator(mesh), kind, make())
        except AssertionError as error:
            error.args = (f"{kind.name}: {error}",)
            raise


def lifecycle(api, kind, config):
    create, update, delete = (f"{verb}{kind.noun}" for verb in ("Create", "Update", "Delete"))
    created = api.call(create, **{kind.config: config})
    id, first = created[kind.name]["Id"], created["ETag"]
    matches(kind.id_pattern, id)
    matches(f"https?://.+/2020-05-31/[a-z-]+/{id}", created["Location"])
    stored = created[kind.name][kind.config]
    includes(stored, config)
    includes(api.call(f"Get{kind.name}", Id=id), {kind.name: created[kind.name], "ETag": first})
    equal(api.read(kind, id), (stored, first))
    again = {key: value for key, value in config.items() if key != "Aliases"}
    refused(409, f"{kind.noun}AlreadyExists", api.call, create, **{kind.config: again})

    all_ids = ids(api, kind)
    equal(all_ids.count(id), 1)
    equal(ids(api, kind, size=1), all_ids)
    if kind in (DISTRIBUTION, PUBLIC_KEY, ACCESS_CONTROL):
        paginator = api.get_paginator(xform_name(LISTS[kind]))
        pages = paginator.paginate(PaginationConfig={"PageSize": 1})
        equal(list(pages.search(f"{kind.name}List.Items[].Id")), all_ids)

    changed = stored | {"Description" if kind == ACCESS_CONTROL else "Comment": "changed"}
    change = {"Id": id, kind.config: changed}
    refused(400, "InvalidIfMatchVersion", api.call, update, **change)
    second = api.call(update, IfMatch=first, **change)["ETag"]
    equal(api.read(kind, id), (changed, second))
    refused(412, "PreconditionFailed", api.call, update, IfMatch=first, **change)
    third = api.call(update, IfMatch=second, **change)["ETag"]
    equal(len({first, second, third}), 3)

    refused(400, "InvalidIfMatchVersion", api.call, delete, Id=id)
    refused(412, "PreconditionFailed", api.call, delete, Id=id, IfMatch=second)
    api.call(delete, Id=id, IfMatch=third)
    refused(404, kind.not_found, api.call, f"Get{kind.name}", Id=id)
    refused(404, kind.not_found, api.call, update, IfMatch=third, **change)
    refused(404, kind.not_found, api.call, delete, Id=id, IfMatch=third)
    equal(ids(api, kind), [other for other in all_ids if other != id])


@check
def resources_in_use_are_listed_and_cannot_be_deleted(mesh):
    api = operator(mesh)
    stack = configs.Stack(api, mesh.site_origin)
    id, log, function = stack.ids[DISTRIBUTION], stack.log["Name"], stack.function.split("/")[-1]
    for kind in (CACHE_POLICY, REQUEST_POLICY, HEADERS_POLICY, KEY_GROUP):
        operation = f"ListDistributionsBy{kind.name}" + ("" if kind == KEY_GROUP else "Id")
        equal(listed(api, operation, **{f"{kind.name}Id": stack.ids[kind]}), [id], operation)
    for name in ({"RealtimeLogConfigName": log}, {"RealtimeLogConfigArn": stack.log_arn}):
        users = listed(api, "ListDistributionsByRealtimeLogConfig", **name)
        equal([user["Id"] for user in users], [id])
    groups = api.get_distribution(Id=id)["Distribution"]["ActiveTrustedKeyGroups"]
    active = {"KeyGroupId": stack.ids[KEY_GROUP], "KeyPairIds": items(stack.ids[PUBLIC_KEY])}
    equal(groups, {"Enabled": True} | items(active))

    for kind in stack.ids:
        if kind != DISTRIBUTION:
            code = "ResourceInUse" if kind == KEY_GROUP else f"{kind.noun}InUse"
            refused(409, code, api.delete, kind, stack.ids[kind])
    etag = api.describe_function(Name=function)["ETag"]
    refused(409, "FunctionInUse", api.delete_function, Name=function, IfMatch=etag)
    refused(400, "RealtimeLogConfigInUse", api.delete_realtime_log_config, Name=log)

    for kind in reversed(stack.ids):
        api.delete(kind, stack.ids[kind])
    api.delete_function(Name=function, IfMatch=etag)
    api.delete_realtime_log_config(ARN=stack.log_arn)


@check
def distribution_gets_defaults_serves_and_is_disabled_before_deletion(mesh):
    api, site = operator(mesh), create_site(mesh)
    api.get_waiter("distribution_deployed").wait(Id=site.id, WaiterConfig={"MaxAttempts": 1})
    identity = {"ARN": site.arn, "DomainName": f"{site.name}.shoal.localhost", "Status": "Deployed"}
    includes(api.get_distribution(Id=site.id)["Distribution"], identity)
    (summary,) = (it for it in listed(api, "ListDistributions") if it["Id"] == site.id)
    config, _ = site.read()
    includes(summary, identity | {"Enabled": True, "Origins": config["Origins"]})
    timeouts = {"OriginReadTimeout": 30, "OriginKeepaliveTimeout": 5}
    origin = {"ConnectionAttempts": 3, "ConnectionTimeout": 10, "CustomOriginConfig": timeouts}
    includes(config, {"Origins": items(origin), "Aliases": items(), "PriceClass": "PriceClass_All"})
    # An empty element for another kind of certificate is a difference to Terraform.
    certificate = {
        "CloudFrontDefaultCertificate": True,
        "SSLSupportMethod": "vip",
        "MinimumProtocolVersion": "TLSv1",
        "CertificateSource": "cloudfront",
    }
    equal(config["ViewerCertificate"], certificate)

    site.expect("Miss", "/enabled")
    refused(409, "DistributionNotDisabled", api.delete, DISTRIBUTION, site.id)
    refused(400, "IllegalUpdate", site.update, CallerReference="another")
    equal(site.update(Enabled=False)["Distribution"]["Status"], "Deployed")
    equal([site.get("/enabled", edge=edge).status for edge in (0, 1)], [403, 403])
    site.update(Enabled=True)
    equal(site.get("/enabled").status, 200)
    site.delete()
    refused(404, "NoSuchDistribution", site.read)


@check
def one_of_concurrent_updates_wins(mesh):
    site = create_site(mesh)
    clients = operator(mesh).clients

    def update(index, config, etag):
        changed = config | {"Comment": f"{etag} {index}"}
        call = clients[index].update_distribution
        return outcome(call, Id=site.id, IfMatch=etag, DistributionConfig=changed)

    with ThreadPoolExecutor(len(clients)) as pool:
        for _ in range(3):
            config, etag = site.read()
            updates = [pool.submit(update, index, config, etag) for index in range(len(clients))]
            outcomes = [it.result() for it in updates]
            losers = [it for it in outcomes if it]
            equal(losers, [(412, "PreconditionFailed")] * (len(clients) - 1))
            equal(site.read()[0]["Comment"], f"{etag} {outcomes.index(None)}")


@check
def managed_policies_have_the_ids_of_aws_and_cannot_change(mesh):
    api = operator(mesh)
    for kind, names in MANAGED.items():
        managed = listed(api, LISTS[kind], Type="managed")
        equal({it["Type"] for it in managed}, {"managed"})
        found = {it[kind.name]["Id"]: it[kind.name][kind.config]["Name"] for it in managed}
        includes(found, {id: f"Managed-{name}" for id, name in names.items()})
        equal(set(ids(api, kind, Type="custom")), set(ids(api, kind)) - set(found))
        refused(400, "IllegalUpdate", api.update, kind, next(iter(names)), Comment="mine")
        refused(400, "IllegalDelete", api.delete, kind, next(iter(names)))
    lifetimes = {"MinTTL": 1, "DefaultTTL": 86400, "MaxTTL": 31536000}
    includes(api.read(CACHE_POLICY, configs.CACHING_OPTIMIZED)[0], lifetimes)


@check
def tags_change_without_a_new_etag(mesh):
    api, team = operator(mesh), {"Key": "team", "Value": "fish"}
    tagged = {"DistributionConfig": site_config(mesh), "Tags": {"Items": [team]}}
    created = api.create_distribution_with_tags(DistributionConfigWithTags=tagged)
    function = configs.function()
    etag = api.create_function(**function, Tags={"Items": [team]})["ETag"]

    def tags(arn):
        found = api.list_tags_for_resource(Resource=arn)["Tags"].get("Items", [])
        return {tag["Key"]: tag["Value"] for tag in found}

    id, arn = created["Distribution"]["Id"], created["Distribution"]["ARN"]
    for resource in (arn, f"{ARN}:function/{function['Name']}"):
        equal(tags(resource), {"team": "fish"})
        more = [{"Key": "team", "Value": "whales"}, {"Key": "Cost center", "Value": "a/b:1"}]
        api.tag_resource(Resource=resource, Tags={"Items": more})
        equal(tags(resource), {"team": "whales", "Cost center": "a/b:1"})
        api.untag_resource(Resource=resource, TagKeys={"Items": ["Cost center", "absent"]})
        equal(tags(resource), {"team": "whales"})
    equal(api.read(DISTRIBUTION, id)[1], created["ETag"])
    equal(api.describe_function(Name=function["Name"])["ETag"], etag)
    api.update(DISTRIBUTION, id, Comment="changed")
    equal(tags(arn), {"team": "whales"})
    refused(404, "NoSuchResource", tags, f"{ARN}:distribution/E0000000000000")


@check
def alias_belongs_to_one_distribution_and_can_move(mesh):
    api, alias = operator(mesh), "moving.example"
    old = create_site(mesh, Aliases=items(alias))
    new = create_site(mesh, Origins=items(configs.origin(mesh.site_origin, OriginPath="/new")))
    refused(409, "CNAMEAlreadyExists", create_site, mesh, Aliases=items(alias))
    refused(409, "CNAMEAlreadyExists", new.update, Aliases=items(alias))
    conflicts = listed(api, "ListConflictingAliases", DistributionId=new.id, Alias=alias)
    # AWS masks the beginning of the id.
    equal([(it["Alias"], it["DistributionId"][-6:]) for it in conflicts], [(alias, old.id[-6:])])
    api.associate_alias(TargetDistributionId=new.id, Alias=alias)
    includes(old.read()[0]["Aliases"], items())
    equal(new.read()[0]["Aliases"], items(alias))
    equal(new.get("/moved", {"Host": alias}).json()["target"], "/new/moved")


@check
def function_has_two_stages(mesh):
    api = operator(mesh)
    code = "function handler(e) { console.log('seen'); e.request.uri += '/%s'; return e.request; }"
    function = configs.function(code % "one")
    name = {"Name": function["Name"]}

    def source(stage):
        return api.get_function(**name, Stage=stage)["FunctionCode"].read().decode()

    def test(stage):
        etag = api.describe_function(**name, Stage=stage)["ETag"]
        tested = api.test_function(**name, Stage=stage, IfMatch=etag, EventObject=json.dumps(EVENT))
        result = tested["TestResult"]
        equal(result.get("FunctionErrorMessage", ""), "")
        equal(result["FunctionExecutionLogs"], ["seen"])
        return json.loads(result["FunctionOutput"])["request"]["uri"]

    def stages(**filter):
        found = listed(api, "ListFunctions", 1, **filter)
        return [it["FunctionMetadata"]["Stage"] for it in found if it["Name"] == name["Name"]]

    created = api.create_function(**function)
    first = created["ETag"]
    metadata = {"FunctionARN": f"{ARN}:function/{name['Name']}", "Stage": "DEVELOPMENT"}
    summary = {"Status": "UNPUBLISHED", "FunctionConfig": function["FunctionConfig"]}
    includes(created["FunctionSummary"], name | summary | {"FunctionMetadata": metadata})
    refused(409, "FunctionAlreadyExists", api.create_function, **function)
    refused(404, "NoSuchFunctionExists", api.describe_function, **name, Stage="LIVE")
    equal(stages(Stage="LIVE"), [])
    refused(
        400,
        "InvalidFunctionAssociation",
        create_site,
        mesh,
        configs.running(metadata["FunctionARN"]),
    )

    api.publish_function(**name, IfMatch=first)
    equal(api.describe_function(**name, Stage="DEVELOPMENT")["ETag"], first)
    site = create_site(mesh, configs.running(metadata["FunctionARN"]))
    change = function | {"FunctionCode": code % "two"}
    # botocore reads this ETag from a header that is spelled `ETtag`.
    second = api.update_function(**change, IfMatch=first)["ETag"]
    refused(412, "PreconditionFailed", api.update_function, **change, IfMatch=first)
    refused(412, "PreconditionFailed", api.publish_function, **name, IfMatch=first)
    equal([source("DEVELOPMENT"), source("LIVE")], [code % "two", code % "one"])
    equal([test("DEVELOPMENT"), test("LIVE")], ["/a/two", "/a/one"])
    equal([stages(Stage="DEVELOPMENT"), stages(Stage="LIVE")], [["DEVELOPMENT"], ["LIVE"]])
    equal(site.get("/staged").json()["target"], "/staged/one")
    api.publish_function(**name, IfMatch=second)
    equal(site.get("/staged").json()["target"], "/staged/two")

    site.delete()
    refused(412, "PreconditionFailed", api.delete_function, **name, IfMatch=first)
    api.delete_function(**name, IfMatch=second)
    refused(404, "NoSuchFunctionExists", api.describe_function, **name)
    equal(stages(), [])


@check
def bad_code_is_stored_but_not_published(mesh):
    api, function = operator(mesh), configs.function("function handler(event) { return ((; }")
    version = {"Name": function["Name"], "IfMatch": api.create_function(**function)["ETag"]}
    result = api.test_function(**version, EventObject=json.dumps(EVENT))["TestResult"]
    contains(result["FunctionErrorMessage"], "SyntaxError")
    refused(400, "InvalidArgument", api.publish_function, **version)
    api.delete_function(**version)


@check
def realtime_log_is_found_by_name_and_arn(mesh):
    api, log, other = operator(mesh), configs.realtime_log(), configs.realtime_log()
    name, arn = log["Name"], f"{ARN}:realtime-log-config/{log['Name']}"
    stored = log | {"ARN": arn}
    equal(api.create_realtime_log_config(**log)["RealtimeLogConfig"], stored)
    api.create_realtime_log_config(**other)
    refused(409, "RealtimeLogConfigAlreadyExists", api.create_realtime_log_config, **log)
    equal(api.get_realtime_log_config(Name=name)["RealtimeLogConfig"], stored)
    change = {"SamplingRate": 5, "Fields": ["sc-status", "timestamp"]}
    api.update_realtime_log_config(**stored | change)
    # Fields come in the order of the records.
    stored |= {"SamplingRate": 5, "Fields": ["timestamp", "sc-status"]}
    equal(api.get_realtime_log_config(ARN=arn)["RealtimeLogConfig"], stored)
    equal([it for it in listed(api, "ListRealtimeLogConfigs", 1) if it["Name"] == name], [stored])
    api.delete_realtime_log_config(Name=name)
    refused(404, "NoSuchRealtimeLogConfig", api.get_realtime_log_config, Name=name)


@check
def invalidations_are_paged_newest_first(mesh):
    api, site = operator(mesh), create_site(mesh)
    equal(listed(api, "ListInvalidations", DistributionId=site.id), [])
    created = [api.invalidate(site.id, f"/{number}", "/all/*") for number in range(5)]
    matches("I[A-Z0-9]{13,26}", created[0]["Id"])
    equal([it["Status"] for it in created], ["Completed"] * 5)
    equal(created[0]["InvalidationBatch"]["Paths"], items("/0", "/all/*"))
    first = {"DistributionId": site.id, "Id": created[0]["Id"]}
    api.get_waiter("invalidation_completed").wait(**first, WaiterConfig={"MaxAttempts": 1})
    equal(api.get_invalidation(**first)["Invalidation"], created[0])
    paginator = api.get_paginator("list_invalidations")
    pages = paginator.paginate(DistributionId=site.id, PaginationConfig={"PageSize": 2})
    newest = [it["Id"] for it in reversed(created)]
    found = [[it["Id"] for it in page["InvalidationList"]["Items"]] for page in pages]
    equal(found, [newest[:2], newest[2:4], newest[4:]])
    refused(404, "NoSuchInvalidation", api.get_invalidation, **first | {"DistributionId": "site"})


@check
def all_operations_have_succeeded(_mesh):
    """Needs the checks above."""
    expected = {*OTHER_OPERATIONS.split(), *LISTS.values()}
    for kind in LISTS:
        expected |= {f"{verb}{kind.noun}" for verb in ("Create", "Update", "Delete")}
        expected |= {f"Get{kind.name}", f"Get{kind.config}"}
    equal(sorted(expected - CALLED), [])
