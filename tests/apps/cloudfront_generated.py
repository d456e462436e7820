"""Requests from botocore's service model get a well-formed answer or error, never a 5xx.

No viewer uses what they create, so nodes contact none of the generated origins.
"""

import copy
import random
from collections import Counter
from datetime import UTC, datetime
from xml.etree import ElementTree

import cloudfront_configs as configs
from botocore.exceptions import ClientError
from cloudfront_kit import Api, check, equal, listed, operator

SEED = 50
# For each valid request. A distribution gets more, since it has most of the members.
MUTATIONS, DISTRIBUTION_MUTATIONS = 12, 150
# Small, so that every node is asked for a page, and none is busy for long.
PAGE_SIZE = 10
NAMESPACES = {"": "http://cloudfront.amazonaws.com/doc/2020-05-31/"}
# Clients cannot send the others in a header, or remove them from a path before they sign.
HEADER_STRINGS = ["0", "-1", "*", "/", "a b", "%", "%00", "<a>&amp;]]>", "\"'\\", "A" * 1100]
PATH_STRINGS = [
    *HEADER_STRINGS,
    "é€𝄞",
    "\x00",
    "\x1b",
    "\ufffe",
    "a\r\nb: c",
    "#",
    "?a=+&",
    "9" * 30,
]
STRINGS = [*PATH_STRINGS, "", " ", ".", "..", "/../", "é" * 5000]
NUMBERS = [0, 1, -1, 404, 65536, 2**31 - 1, 2**31, 2**63 - 1, 2**63, -(2**63), 10**30]
# Every request is signed correctly, by a key that may write and purge.
AUTHENTICATION_ERRORS = {"SignatureDoesNotMatch", "InvalidClientTokenId", "IncompleteSignature"}


class Generator:
    def __init__(self, mesh):
        self.rng, self.api = random.Random(SEED), operator(mesh)
        self.stack = configs.Stack(operator(mesh), mesh.site_origin)
        self.sender = Api(
            mesh.admins, operator(mesh).key_id, operator(mesh).secret, validates=False
        )
        self.model = self.sender.meta.service_model
        self.statuses, self.problems = Counter(), []
        for client in self.sender.clients:
            client.meta.events.register("after-call", self.check_body)
        ids, self.function = self.stack.ids, self.stack.function.split("/")[-1]
        self.known = {f"{kind.name}Id": id for kind, id in ids.items()} | {
            "TargetDistributionId": ids[configs.DISTRIBUTION],
            "Resource": f"{configs.ARN}:distribution/{ids[configs.DISTRIBUTION]}",
            "FunctionARN": self.stack.function,
            "RealtimeLogConfigArn": self.stack.log_arn,
            "ARN": self.stack.log_arn,
            "TargetOriginId": "web",
            "DomainName": "127.0.0.1",
            "MaxItems": "2",
        }

    def value(self, shape, name, is_full, hostility):
        """With all members or the required ones. `hostility` is the share of odd scalars."""
        if shape.type_name == "structure":
            value = {
                key: self.value(member, key, is_full, hostility)
                for key, member in shape.members.items()
                if is_full or key in shape.required_members
            }
            if "Quantity" in value and self.rng.random() >= hostility:
                value["Quantity"] = len(value.get("Items", []))
            return value
        if shape.type_name == "list":
            count = self.rng.choice([1, 1, 2])
            return [self.value(shape.member, name, is_full, hostility) for _ in range(count)]
        if self.rng.random() < hostility:
            return self.hostile(shape)
        if shape.type_name == "string":
            return self.rng.choice(shape.enum or [self.known.get(name) or configs.unique()])
        return {"boolean": False, "blob": configs.CODE}.get(shape.type_name, 1)

    def hostile(self, shape):
        if shape.type_name == "string":
            by_location = {
                "header": HEADER_STRINGS,
                "uri": PATH_STRINGS,
                "querystring": PATH_STRINGS,
            }
            strings = by_location.get(shape.serialization.get("location"), STRINGS)
            others = shape.enum or list(self.known.values())
            return self.rng.choice(others if self.rng.random() < 0.25 else strings)
        choices = {
            "boolean": [False, True],
            "blob": [b"", b"\xff\x00", b"{}", b"[" * 5000, b"a" * 50_000],
            "timestamp": [datetime.fromtimestamp(0, UTC)],
            "double": [0.0, -1.0, 100.5, 1e308, float("nan")],
        }
        return self.rng.choice(choices.get(shape.type_name.replace("float", "double"), NUMBERS))

    def aim(self, operation, request):
        """Names an existing resource and its ETag, if the operation is about one."""
        kinds = [kind for kind in self.stack.ids if kind.name in operation]
        if kinds and "Id" in request:
            kind = max(kinds, key=lambda kind: len(kind.name))
            request["Id"] = self.stack.ids[kind]
            # Later requests need the resource, so a deletion keeps its wrong ETag.
            if operation.startswith("Update"):
                request["IfMatch"] = self.api.read(kind, request["Id"])[1]
        elif "Function" in operation and "IfMatch" in request and "Name" in request:
            request["Name"] = self.function
            if not operation.startswith("Delete"):
                request["IfMatch"] = self.api.describe_function(Name=self.function)["ETag"]
        shape = self.model.operation_model(operation).input_shape
        return {key: value for key, value in request.items() if key in shape.members}

    def mutate(self, operation, request):
        """Removes, repeats or replaces one member."""
        request = copy.deepcopy(request)
        shape = self.model.operation_model(operation).input_shape
        parent, key, shape = self.rng.choice(list(members(shape, request)))
        if shape.type_name not in ("structure", "list"):
            parent[key] = self.hostile(shape)
            if "location" not in shape.serialization and self.rng.random() < 0.15:
                del parent[key]
        elif shape.type_name == "list":
            parent[key] *= self.rng.choice([0, 2, 101])
            if "Quantity" in parent:
                parent["Quantity"] = len(parent[key])
        elif parent is not request and self.rng.random() < 0.5:
            del parent[key]
        else:
            parent[key] = self.value(shape, key, True, 0.1)
        return request

    def send(self, operation, request):
        try:
            self.sender.call(operation, **request)
        except ClientError:
            pass
        except Exception as error:
            self.problems.append(f"{operation}: {error!r:.300} for {request!r:.400}")

    def check_body(self, http_response, model, **_):
        status, body = http_response.status_code, http_response.content
        self.statuses[status] += 1
        assert status < 300 or 400 <= status < 500, f"{status} {body}"
        if status >= 400:
            root = ElementTree.fromstring(body)
            parts = ("Error/Code", "Error/Message", "RequestId")
            code, message, id = (root.findtext(part, None, NAMESPACES) for part in parts)
            assert code and message and id and code not in AUTHENTICATION_ERRORS, body

    def finish(self):
        print("seed", SEED, dict(self.statuses))
        equal(len(self.problems), 0, "problems with the seed", SEED, *self.problems)


def members(shape, value):
    """Every member at any depth, as its container, key and shape."""
    if shape.type_name == "structure":
        children = [(key, shape.members[key]) for key in value]
    elif shape.type_name == "list":
        children = [(index, shape.member) for index in range(len(value))]
    else:
        children = []
    for key, child in children:
        yield value, key, child
        yield from members(child, value[key])


@check
def every_operation_of_the_model(mesh):
    generator = Generator(mesh)
    for operation in sorted(generator.model.operation_names):
        shape = generator.model.operation_model(operation).input_shape
        for is_full, hostility, is_aimed in [
            (False, 0, True),
            (True, 0.1, True),
            (True, 0.8, False),
        ]:
            request = generator.value(shape, "", is_full, hostility)
            generator.send(operation, generator.aim(operation, request) if is_aimed else request)
    generator.finish()
    assert {200, 201, 400, 404} <= set(generator.statuses), generator.statuses


@check
def mutations_of_valid_requests(mesh):
    generator = Generator(mesh)
    stack, known = generator.stack, generator.known

    def invalidation():
        batch = {"Paths": configs.items("/a", "/b*", "#c"), "CallerReference": configs.unique()}
        return {"DistributionId": known["DistributionId"], "InvalidationBatch": batch}

    def tags():
        return {"Resource": known["Resource"], "Tags": {"Items": [{"Key": "a", "Value": "b"}]}}

    makers = {
        "CreateInvalidation": invalidation,
        "TagResource": tags,
        "CreateFunction": configs.function,
        "CreateRealtimeLogConfig": configs.realtime_log,
    }
    for kind, make in stack.makers.items():
        makers[f"Create{kind.noun}"] = lambda kind=kind, make=make: {kind.config: make()}
    for operation, make in makers.items():
        operator(mesh).call(operation, **make())
        for _ in range(DISTRIBUTION_MUTATIONS if operation == "CreateDistribution" else MUTATIONS):
            generator.send(operation, generator.mutate(operation, make()))
    generator.finish()
    assert {201, 400} <= set(generator.statuses), generator.statuses


@check
def accepted_distributions_are_read_in_both_views_and_nodes_still_serve(mesh):
    """Needs the checks above."""
    listed(operator(mesh), "ListDistributions", PAGE_SIZE)
    mesh.shoal("get", "distributions")
    equal(mesh.get("/alive").status, 200)
