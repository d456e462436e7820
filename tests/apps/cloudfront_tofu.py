"""OpenTofu with the AWS provider manages `cloudfront.tf`."""

import json
import shutil
from pathlib import Path

import cloudfront_configs as configs
from cloudfront_kit import TARGET, Site, check, equal, has_lifetime, operator, refused, run

TOOLS = TARGET / "tofu-tools"
# Seconds. The provider sleeps before it first asks whether a distribution is deployed.
TIMEOUT = 300


def environment_for_tofu(admin):
    """Providers come from the installation only."""
    mirror = f'filesystem_mirror {{\n path = "{TOOLS / "plugins"}"\n }}'
    Path("tofurc").write_text(f"provider_installation {{\n {mirror}\n}}\n")
    return {
        "CHECKPOINT_DISABLE": "1",
        "TF_CLI_CONFIG_FILE": str(Path("tofurc").resolve()),
        "TF_INPUT": "0",
        "TF_CLI_ARGS": "-no-color",
        "TF_VAR_endpoint": f"http://{admin}",
    }


def prepare(api, admin, origin):
    """Returns a function that runs `tofu`."""
    Path("stack").mkdir()
    shutil.copy(Path(__file__).with_name("cloudfront.tf"), "stack")
    environment = api.environment(admin) | environment_for_tofu(admin)
    environment |= {
        "TF_VAR_origin_port": origin.split(":")[1],
        "TF_VAR_public_key": configs.public_key()["EncodedKey"],
    }
    return lambda *words: run([TOOLS / "bin/tofu", "-chdir=stack", *words], environment, TIMEOUT)


@check
def stack_is_applied_changed_and_destroyed(mesh):
    api = operator(mesh)
    tofu = prepare(api, mesh.admins[-1], mesh.site_origin)
    tofu("init")
    for release, ttl in (("one", 500), ("two", 700)):
        variables = [f"-var=release={release}", f"-var=ttl={ttl}"]
        tofu("apply", "-auto-approve", *variables)
        ids = json.loads(tofu("output", "-json", "ids").stdout)
        site = Site(mesh, ids["Distribution"], f"{ids['Distribution'].lower()}.shoal.localhost")
        first = site.expect("Miss", f"/?v={release}&from=mail&other=1")
        equal(first.json()["target"], f"/{release}.html?v={release}&from=mail")
        equal(first.json()["headers"]["x-release"], release)
        equal(first.headers["x-release"], release)
        has_lifetime(site.expect("Hit", f"/?v={release}"), ttl)
        private = f"/private/{release}"
        site.expect("Error", private, status=403)
        site.expect("Miss", configs.signed(ids["PublicKey"], site.host, private))
        tags = api.list_tags_for_resource(Resource=site.arn)["Tags"]["Items"]
        equal(tags, [{"Key": "release", "Value": release}])
        # A plan that is not empty ends with 2.
        tofu("plan", "-detailed-exitcode", *variables)

    tofu("destroy", "-auto-approve", *variables)
    for kind in (
        configs.DISTRIBUTION,
        configs.CACHE_POLICY,
        configs.REQUEST_POLICY,
        configs.HEADERS_POLICY,
        configs.KEY_GROUP,
        configs.PUBLIC_KEY,
    ):
        refused(404, kind.not_found, api.read, kind, ids[kind.name])
    refused(404, "NoSuchFunctionExists", api.describe_function, Name="release")
