"""What the checks of CloudFront's API share: clients, viewers and assertions."""

import itertools
import os
import re
from functools import cache, partial
from pathlib import Path

import boto3
import cloudfront_configs as configs
import kit
from botocore import xform_name
from botocore.config import Config
from botocore.exceptions import ClientError
from harness.processes import execute

TARGET = Path(__file__).resolve().parents[2] / "target"
SESSION = boto3.Session()
# By name, in the order of their definition.
CHECKS = {}
# The operations that have succeeded.
CALLED = set()


def check(function):
    CHECKS[f"{function.__module__.removeprefix('cloudfront_')}.{function.__name__}"] = function
    return function


class Api:
    """A client of boto3 that sends each call to the next node, and never retries."""

    def __init__(self, admins, key_id, secret, region="us-east-1", validates=True):
        self.key_id, self.secret = key_id, secret
        config = Config(
            retries={"total_max_attempts": 1},
            read_timeout=kit.TIMEOUT,
            parameter_validation=validates,
        )
        options = {"aws_access_key_id": key_id, "aws_secret_access_key": secret, "config": config}
        self.clients = [
            SESSION.client("cloudfront", region, endpoint_url=f"http://{admin}", **options)
            for admin in admins
        ]
        for client in self.clients:
            client.meta.events.register("after-call", check_response)
        self.turns = itertools.cycle(self.clients)

    def __getattr__(self, name):
        return getattr(next(self.turns), name)

    def call(self, operation, /, **parameters):
        return getattr(self, xform_name(operation))(**parameters)

    def create(self, kind, config):
        """Returns the id."""
        return self.call(f"Create{kind.noun}", **{kind.config: config})[kind.name]["Id"]

    def read(self, kind, id):
        """Returns the configuration and its ETag."""
        got = self.call(f"Get{kind.config}", Id=id)
        return got[kind.config], got["ETag"]

    def update(self, kind, id, **changes):
        config, etag = self.read(kind, id)
        return self.call(
            f"Update{kind.noun}", Id=id, IfMatch=etag, **{kind.config: config | changes}
        )

    def delete(self, kind, id):
        return self.call(f"Delete{kind.noun}", Id=id, IfMatch=self.read(kind, id)[1])

    def publish(self, code=configs.CODE):
        """Creates and publishes a function, and returns its ARN."""
        function = configs.function(code)
        etag = self.create_function(**function)["ETag"]
        published = self.publish_function(Name=function["Name"], IfMatch=etag)
        return published["FunctionSummary"]["FunctionMetadata"]["FunctionARN"]

    def invalidate(self, id, *paths, reference=None):
        batch = {"Paths": configs.items(*paths), "CallerReference": reference or configs.unique()}
        return self.create_invalidation(DistributionId=id, InvalidationBatch=batch)["Invalidation"]

    def environment(self, admin):
        """What makes an unmodified program use this key and this node."""
        return os.environ | {
            "AWS_ACCESS_KEY_ID": self.key_id,
            "AWS_SECRET_ACCESS_KEY": self.secret,
            "AWS_ENDPOINT_URL_CLOUDFRONT": f"http://{admin}",
            # botocore needs none for AWS's own endpoint, but one for any other.
            "AWS_DEFAULT_REGION": "us-east-1",
        }


def check_response(http_response, parsed, model, **_):
    assert http_response.headers.get("x-amzn-RequestId"), f"{model.name}: no request id"
    if http_response.status_code < 300:
        equal(http_response.status_code, model.http.get("responseCode", 200), model.name)
        if model.output_shape:
            equal(list(missing_members(model.output_shape, parsed, model.name)), [])
        CALLED.add(model.name)


def missing_members(shape, value, path):
    """Those that the service model requires. An empty `Items` may be left out."""
    if shape.type_name == "list":
        for item in value:
            yield from missing_members(shape.member, item, path)
    elif shape.type_name == "structure":
        for name, member in shape.members.items():
            if name in value:
                yield from missing_members(member, value[name], f"{path}.{name}")
            elif name in shape.required_members and (name, value.get("Quantity")) != ("Items", 0):
                yield f"{path}.{name}"


@cache
def operator(mesh):
    """The client that checks use unless they are about rights."""
    return create_token(mesh, "operator", "write,purge")


def create_token(mesh, name, rights, *flags):
    created = mesh.json("token", "create", name, "--can", rights, "--aws", *flags)
    return Api(mesh.admins, created["access_key_id"], created["secret"])


def site_config(mesh, behavior=None, **keys):
    """Of a distribution in front of the origin."""
    return configs.distribution(mesh.site_origin, behavior, **keys)


def create_site(mesh, behavior=None, **keys):
    config = site_config(mesh, behavior, **keys)
    distribution = operator(mesh).create_distribution(DistributionConfig=config)["Distribution"]
    equal(distribution["Status"], "Deployed")
    return Site(mesh, distribution["Id"], distribution["DomainName"])


class Site:
    """A distribution as its viewers see it."""

    def __init__(self, mesh, id, host):
        self.mesh, self.id, self.host = mesh, id, host
        self.name = id.lower()
        self.arn = f"{configs.ARN}:distribution/{id}"
        self.read = partial(operator(mesh).read, configs.DISTRIBUTION, id)
        self.update = partial(operator(mesh).update, configs.DISTRIBUTION, id)

    def get(self, target, headers=None, **options):
        return self.mesh.get(target, {"Host": self.host} | (headers or {}), **options)

    def expect(self, result, target, headers=None, status=200, **options):
        """Gets `target`, and checks the status and `X-Cache`."""
        response = self.get(target, headers, **options)
        seen = (response.status, response.headers["x-cache"])
        equal(seen, (status, f"{result} from cloudfront"), target, response.headers["cache-status"])
        return response

    def copies(self, target):
        """The body at each edge."""
        return [self.get(target, edge=edge).json() for edge in (0, 1)]

    def delete(self):
        self.update(Enabled=False)
        operator(self.mesh).delete(configs.DISTRIBUTION, self.id)


def listed(api, operation, size=100, **parameters):
    """The items of all pages."""
    found, limit = [], size if operation == "ListConflictingAliases" else str(size)
    while True:
        response = api.call(operation, MaxItems=limit, **parameters)
        (page,) = (value for key, value in response.items() if key != "ResponseMetadata")
        entries, marker = page.get("Items", []), page.get("NextMarker")
        # Not every kind of list has these two.
        optional = {"Quantity": len(entries), "IsTruncated": bool(marker)}
        includes(optional | page, optional | {"MaxItems": size}, operation)
        assert len(entries) == size if marker else len(entries) <= size, f"{operation}: {page}"
        found += entries
        if not marker:
            return found
        assert marker != parameters.get("Marker"), f"{operation} repeats the marker {marker}"
        parameters["Marker"] = marker


def removed(site, targets, action):
    """The targets that the edges get anew after `action`."""
    before = {target: site.copies(target) for target in targets}
    action()
    after = {target: site.copies(target) for target in targets}
    for target in targets:
        kept = [old == new for old, new in zip(before[target], after[target], strict=True)]
        equal(kept[0], kept[1], "the edges differ about", target)
    return [target for target in targets if before[target] != after[target]]


def run(command, environment=None, timeout=3 * kit.TIMEOUT):
    return execute(command, env=environment, timeout=timeout)


def outcome(call, /, *arguments, **parameters):
    """The status and code of the error, or `None`."""
    try:
        call(*arguments, **parameters)
    except ClientError as error:
        return error.response["ResponseMetadata"]["HTTPStatusCode"], error.response["Error"]["Code"]
    return None


def refused(status, code, call, /, *arguments, **parameters):
    equal(outcome(call, *arguments, **parameters), (status, code))


def equal(seen, expected, *context):
    assert seen == expected, " ".join([f"{seen!r}, not {expected!r}", *map(str, context)])


def matches(pattern, text):
    assert re.fullmatch(pattern, text), f"{text!r} does not match {pattern}"


def contains(text, part):
    assert part in text, f"{part!r} is not in {text!r}"


def includes(read, written, path="config"):
    """All that was written is read back. Defaults may be added, and empty `Items` left out."""
    if isinstance(written, dict):
        for name, value in written.items():
            assert name in read or value == [], f"{path}.{name} is missing"
            includes(read.get(name, []), value, f"{path}.{name}")
    elif isinstance(written, list):
        equal(len(read), len(written), path)
        for index, value in enumerate(written):
            includes(read[index], value, f"{path}[{index}]")
    else:
        equal(read, written, path)


def has_lifetime(response, seconds):
    """Of a hit. `ttl` and `Age` are rounded separately."""
    status = response.headers["cache-status"]
    ttl = re.search(r"; hit; ttl=(-?\d+)[^,]*$", status)
    assert ttl, f"no hit: {status}"
    lifetime = int(ttl[1]) + int(response.headers["age"])
    assert abs(lifetime - seconds) <= 1, f"cached for {lifetime} s, not {seconds}: {response.text}"
