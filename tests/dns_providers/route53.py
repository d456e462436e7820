"""A stand-in for Route 53, by its API reference of 2013-04-01.

The account has the public zone, a private zone of the same name, and a zone of another name.
"""

import hashlib
import hmac
import re
import secrets
import threading
from datetime import UTC, datetime, timedelta
from pathlib import Path
from urllib.parse import quote, unquote
from xml.etree import ElementTree
from xml.sax.saxutils import escape

import dns.exception
from harness.origin import Reply, Request
from stand_in import Call, StandIn
from zone import APEX, SOA, Record, is_within, rrset

NAMESPACE = "https://route53.amazonaws.com/doc/2013-04-01/"
KEY_ID = "AKIDEXAMPLE"
PRIVATE_ZONE = "Z1PRIVATE"
PUBLIC_ZONE = "Z2PUBLIC"
# Of one batch, in which those of an UPSERT count twice ("Quotas" in the developer guide).
BATCH_RECORDS_MAX = 1000
BATCH_CHARACTERS_MAX = 32_000
# Id, name and whether it is private, in the order of ListHostedZonesByName.
ZONES = [("Z0OTHER", "hop.example", False), (PRIVATE_ZONE, APEX, True), (PUBLIC_ZONE, APEX, False)]
AUTHORIZATION = re.compile(
    r"AWS4-HMAC-SHA256 Credential=(\w+)/([^,]+), ?SignedHeaders=([^,]+), ?Signature=(\w+)"
)


class ApiError(Exception):
    def __init__(self, status: int, code: str, message: str) -> None:
        error = tag("Type", "Sender") + tag("Code", code) + tag("Message", escape(message))
        self.reply = document("ErrorResponse", tag("Error", error), tag("RequestId", "1"))
        self.reply.status = status


def invalid_batch(message: str) -> ApiError:
    return ApiError(400, "InvalidChangeBatch", f"[{message}]")


def throttling() -> Reply:
    return ApiError(400, "Throttling", "Rate exceeded").reply


def prior_request_not_complete() -> Reply:
    message = "The request was rejected because Route 53 was still processing a prior request."
    return ApiError(400, "PriorRequestNotComplete", message).reply


class Route53(StandIn):
    def __init__(self) -> None:
        super().__init__()
        self.secret = secrets.token_urlsafe(30)
        # The zone that has the records, and the only one that the key may use.
        self.zone_id = PUBLIC_ZONE
        self.changes: dict[str, threading.Event] = {}
        self.reports_pending_changes = True
        # Names that the IAM policy does not let the key change.
        self.denied_names: list[str] = []

    def settings(self, directory: Path) -> str:
        table = settings(directory, self.secret, self.url)
        if self.zone_id == PRIVATE_ZONE:
            return f'{table}zone_id = "{PRIVATE_ZONE}"\n'
        return f'{table}name_servers = ["{self.name_server}"]\n'

    def handle(self, call: Call) -> Reply:
        try:
            self.verify_signature(call.request)
            return self.route(call)
        except ApiError as error:
            return error.reply

    def verify_signature(self, request: Request) -> None:
        """Signature Version 4."""
        signed = AUTHORIZATION.fullmatch(request.headers.get("Authorization", ""))
        time = request.headers["X-Amz-Date"]
        if not signed or not time or "host" not in signed[3].split(";"):
            raise ApiError(400, "IncompleteSignature", "The request is not signed completely.")
        key_id, scope, names, signature = signed.groups()
        if key_id != KEY_ID:
            message = "The security token included in the request is invalid."
            raise ApiError(403, "InvalidClientTokenId", message)
        if scope != f"{time[:8]}/us-east-1/route53/aws4_request":
            message = "Credential should be scoped to a valid region."
            raise ApiError(403, "SignatureDoesNotMatch", message)
        if abs(datetime.fromisoformat(time) - datetime.now(UTC)) > timedelta(minutes=5):
            raise ApiError(403, "SignatureDoesNotMatch", "Signature expired")
        pairs = [it.partition("=") for it in request.target.partition("?")[2].split("&") if it]
        query = sorted([quote(unquote(it), safe="") for it in pair[::2]] for pair in pairs)
        canonical = [
            request.method,
            quote(request.path),
            "&".join(map("=".join, query)),
            *(f"{it}:{' '.join(request.headers.get(it, '').split())}" for it in names.split(";")),
            "",
            names,
            hashlib.sha256(request.body).hexdigest(),
        ]
        digest = hashlib.sha256("\n".join(canonical).encode()).hexdigest()
        key = f"AWS4{self.secret}".encode()
        for text in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{time}\n{scope}\n{digest}"]:
            key = hmac.digest(key, text.encode(), "sha256")
        if key.hex() != signature:
            message = "The request signature we calculated does not match the one you provided."
            raise ApiError(403, "SignatureDoesNotMatch", message)

    def route(self, call: Call) -> Reply:
        match call.request.method, call.request.path.strip("/").split("/"):
            case "GET", ["2013-04-01", "hostedzonesbyname"]:
                return list_zones(call.query, self.page_size)
            case "GET", ["2013-04-01", "hostedzone", zone_id]:
                return get_zone(zone_id)
            case "GET", ["2013-04-01", "hostedzone", self.zone_id, "rrset"]:
                return self.list_sets(call.query)
            case "POST", ["2013-04-01", "hostedzone", self.zone_id, "rrset"]:
                change_id = self.change(call.request.body)
                info = describe_change(change_id, "PENDING")
                return document("ChangeResourceRecordSetsResponse", info)
            case _, ["2013-04-01", "hostedzone", zone_id, "rrset"]:
                raise ApiError(403, "AccessDenied", f"User is not authorized to access {zone_id}")
            case "GET", ["2013-04-01", "change", change_id]:
                if change_id not in self.changes:
                    raise ApiError(404, "NoSuchChange", f"Could not find resource: {change_id}")
                is_pending = self.reports_pending_changes and not self.changes[change_id].is_set()
                status = "PENDING" if is_pending else "INSYNC"
                return document("GetChangeResponse", describe_change(change_id, status))
        raise ApiError(404, "UnknownOperationException", call.request.path)

    def list_sets(self, query: dict[str, str]) -> Reply:
        """Begins at a name, and does not filter."""
        if "type" in query and "name" not in query:
            raise ApiError(400, "InvalidInput", "The input is not valid.")
        own = [Record(APEX, "SOA", SOA), Record(APEX, "NS", f"ns.{APEX}.")]
        name = sort_key(parse_name(query["name"])) if "name" in query else ""
        first = (name, query.get("type", ""), query.get("identifier", ""))
        sets = [it for key, it in sorted(group(own + self.zone.listed).items()) if key >= first]
        size = min(int(query.get("maxitems", 300)), 300, self.page_size)
        parts = [
            tag("ResourceRecordSets", *map(describe_set, sets[:size])),
            tag("IsTruncated", "true" if sets[size:] else "false"),
        ]
        for following, *_ in sets[size : size + 1]:
            parts.append(tag("NextRecordName", format_name(following.name)))
            parts.append(tag("NextRecordType", following.type))
            if following.weighted:
                parts.append(tag("NextRecordIdentifier", following.weighted[0]))
        return document("ListResourceRecordSetsResponse", *parts, tag("MaxItems", size))

    def change(self, body: bytes) -> str:
        """Applies all changes or none, and returns the id for GetChange."""
        root = ElementTree.fromstring(body)
        changes = root.findall("{*}ChangeBatch/{*}Changes/{*}Change")
        if root.tag != f"{{{NAMESPACE}}}ChangeResourceRecordSetsRequest" or not changes:
            raise ApiError(400, "InvalidInput", "Invalid XML")
        check_size(changes)
        sets = group(self.zone.listed)
        for change in changes:
            records = parse_set(change.find("{*}ResourceRecordSet"))
            check_set(records)
            if records[0].name in self.denied_names:
                message = "User is not authorized to perform: route53:ChangeResourceRecordSets"
                raise ApiError(403, "AccessDenied", message)
            key = set_key(records[0])
            subject = (
                f"resource record set [name='{format_name(records[0].name)}', type='{key[1]}']"
            )
            match change.findtext("{*}Action"):
                case "DELETE" if key not in sets:
                    raise invalid_batch(f"Tried to delete {subject} but it was not found")
                case "DELETE" if set(sets[key]) != set(records):
                    cause = "the values provided do not match the current values"
                    raise invalid_batch(f"Tried to delete {subject} but {cause}")
                case "DELETE":
                    del sets[key]
                case "CREATE" if key in sets:
                    raise invalid_batch(f"Tried to create {subject} but it already exists")
                case "CREATE" | "UPSERT":
                    check_conflicts(records[0], [it[0] for it in sets.values()])
                    sets[key] = records
                case _:
                    raise ApiError(400, "InvalidInput", "Invalid XML")
        change_id = f"C{len(self.changes):012}"
        self.changes[change_id] = self.zone.commit([it for one in sets.values() for it in one])
        return change_id


def settings(directory: Path, secret: str, url: str) -> str:
    key = f"[default]\naws_access_key_id = {KEY_ID}\naws_secret_access_key = {secret}\n"
    (directory / "aws.credentials").write_text(key)
    return f"""
kind = "route53"
key_file = "aws.credentials"
server = "{url}"
"""


def list_zones(query: dict[str, str], page_size: int) -> Reply:
    name = sort_key(parse_name(query["dnsname"])) if "dnsname" in query else ""
    first = (name, query.get("hostedzoneid", ""))
    zones = [it for it in ZONES if (sort_key(it[1]), it[0]) >= first]
    size = min(int(query.get("maxitems", 100)), page_size)
    parts = [
        tag("HostedZones", *(describe_zone(*it) for it in zones[:size])),
        tag("DNSName", escape(query["dnsname"])) if name else "",
        tag("IsTruncated", "true" if zones[size:] else "false"),
    ]
    for zone_id, following, _ in zones[size : size + 1]:
        parts += [tag("NextDNSName", f"{following}."), tag("NextHostedZoneId", zone_id)]
    return document("ListHostedZonesByNameResponse", *parts, tag("MaxItems", size))


def get_zone(zone_id: str) -> Reply:
    for zone in (it for it in ZONES if it[0] == zone_id):
        servers = tag("DelegationSet", tag("NameServers", tag("NameServer", f"ns.{zone[1]}")))
        networks = tag("VPCs", tag("VPC", tag("VPCRegion", "eu-west-1"), tag("VPCId", "vpc-1")))
        rest = networks if zone[2] else servers
        return document("GetHostedZoneResponse", describe_zone(*zone), rest)
    raise ApiError(404, "NoSuchHostedZone", f"No hosted zone found with ID: {zone_id}")


def describe_zone(zone_id: str, name: str, is_private: bool) -> str:
    return tag(
        "HostedZone",
        tag("Id", f"/hostedzone/{zone_id}"),
        tag("Name", f"{name}."),
        tag("CallerReference", zone_id),
        tag("Config", tag("PrivateZone", "true" if is_private else "false")),
        tag("ResourceRecordSetCount", 2),
    )


def describe_change(change_id: str, status: str) -> str:
    time = tag("SubmittedAt", "2026-01-01T05:20:00.123Z")
    return tag("ChangeInfo", tag("Id", f"/change/{change_id}"), tag("Status", status), time)


def describe_set(records: list[Record]) -> str:
    first = records[0]
    parts = [tag("Name", format_name(first.name)), tag("Type", first.type)]
    if first.weighted:
        parts += [tag("SetIdentifier", first.weighted[0]), tag("Weight", first.weighted[1])]
    if first.alias:
        target = tag("HostedZoneId", first.alias[0]) + tag("DNSName", first.value)
        parts.append(tag("AliasTarget", target, tag("EvaluateTargetHealth", first.alias[1])))
    else:
        texts = (escape(it.value, {'"': "&quot;"}) for it in records)
        values = (tag("ResourceRecord", tag("Value", text)) for text in texts)
        parts += [tag("TTL", first.ttl), tag("ResourceRecords", *values)]
    return tag("ResourceRecordSet", *parts)


def parse_set(element: ElementTree.Element) -> list[Record]:
    def text(*path: str) -> str | None:
        return element.findtext("/".join(f"{{*}}{it}" for it in path))

    name = parse_name(text("Name"))
    weighted = (text("SetIdentifier"), text("Weight")) if text("SetIdentifier") else None
    values = [it.text for it in element.findall("{*}ResourceRecords/{*}ResourceRecord/{*}Value")]
    alias = (text("AliasTarget", "HostedZoneId"), text("AliasTarget", "EvaluateTargetHealth"))
    target = text("AliasTarget", "DNSName")
    if target and all(alias) and not values and not text("TTL"):
        return [Record(name, text("Type"), target, alias=alias, weighted=weighted)]
    if values and text("TTL") and not target:
        return [
            Record(name, text("Type"), it, int(text("TTL")), weighted=weighted) for it in values
        ]
    message = "Expected exactly one of [AliasTarget, all of [TTL, and ResourceRecords]]"
    raise ApiError(400, "InvalidInput", f"Invalid request: {message}")


def check_size(changes: list[ElementTree.Element]) -> None:
    values = []
    for change in changes:
        times = 2 if change.findtext("{*}Action") == "UPSERT" else 1
        values += times * [it.text for it in change.findall(".//{*}ResourceRecord/{*}Value")]
    if len(values) > BATCH_RECORDS_MAX:
        raise invalid_batch(f"Number of records limit of {BATCH_RECORDS_MAX} exceeded.")
    if sum(map(len, values)) > BATCH_CHARACTERS_MAX:
        raise invalid_batch(f"RDATA character limit of {BATCH_CHARACTERS_MAX} exceeded.")


def check_set(records: list[Record]) -> None:
    if len(set(records)) < len(records):
        raise invalid_batch("Duplicate Resource Record")
    for record in (it for it in records if not it.alias):
        if not is_within(record.name, APEX):
            raise invalid_batch(f"RRSet with DNS name {record.name}. is not permitted in zone")
        if record.type == "TXT" and not re.fullmatch(r'".*"', record.value):
            raise invalid_batch("Value should be enclosed in quotation marks")
        try:
            rrset(record)
        except dns.exception.DNSException:
            raise invalid_batch(f"Invalid Resource Record: {record.value}") from None


def check_conflicts(record: Record, records: list[Record]) -> None:
    subject = f"RRSet of type {record.type} with DNS name {format_name(record.name)}"
    if (record.name, record.type) == (APEX, "CNAME"):
        raise invalid_batch(f"{subject} is not permitted at apex in zone {APEX}.")
    for other in (it for it in records if it.name == record.name):
        if other.type == record.type:
            is_conflict = bool(other.weighted) != bool(record.weighted)
        else:
            is_conflict = "CNAME" in (other.type, record.type)
        if is_conflict:
            cause = "it conflicts with other records with the same DNS name"
            raise invalid_batch(f"{subject} is not permitted as {cause} in zone {APEX}.")


def group(records: list[Record]) -> dict[tuple[str, str, str], list[Record]]:
    sets: dict[tuple[str, str, str], list[Record]] = {}
    for record in records:
        sets.setdefault(set_key(record), []).append(record)
    return sets


def set_key(record: Record) -> tuple[str, str, str]:
    return sort_key(record.name), record.type, record.weighted[0] if record.weighted else ""


def sort_key(name: str) -> str:
    """`www.example.com` sorts as `com.example.www.`."""
    return format_name(".".join(reversed(name.split("."))))


def format_name(name: str) -> str:
    return name.replace("*", r"\052") + "."


def parse_name(name: str) -> str:
    return name.replace(r"\052", "*").lower().removesuffix(".")


def tag(name: str, *content: object) -> str:
    inner = "".join(map(str, content))
    return f"<{name}>{inner}</{name}>" if inner else f"<{name}/>"


def document(name: str, *content: str) -> Reply:
    body = f'<?xml version="1.0"?>\n<{name} xmlns="{NAMESPACE}">{"".join(content)}</{name}>'
    return Reply(200, {"Content-Type": "text/xml"}, body.encode())
