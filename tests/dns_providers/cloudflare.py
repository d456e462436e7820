"""A stand-in for Cloudflare's API v4, with several zones, of which one has records.

It follows the API reference and "Batch record changes" at developers.cloudflare.com. Those list
no error codes: 1004, 81044, 81053 and 81058 are from users' reports, and the others approximate.
"""

import json
import math
import secrets
import time
from dataclasses import replace
from pathlib import Path
from typing import Any

import dns.exception
from harness.origin import Reply
from stand_in import Call, StandIn
from zone import APEX, PROXY_ADDRESS, Record, is_within, rrset

BATCH_CHANGES_MAX = 200
NS_RECORDS_MAX = 10
AUTO_TTL = 1
AUTO_TTL_SECONDS = 300
ADDRESS_TYPES = ("A", "AAAA", "CNAME")
OTHER_ZONES = [("1" * 32, "hop.example"), ("2" * 32, "myshop.example")]
TIME = "2026-01-01T05:20:00.12345Z"


class ApiError(Exception):
    def __init__(self, status: int, code: int, message: str, **more: Any) -> None:
        errors = [{"code": code, "message": message, **more}]
        body = {"result": None, "success": False, "errors": errors, "messages": []}
        self.reply = Reply(status, {"Content-Type": "application/json"}, json.dumps(body).encode())


def invalid(code: int, message: str) -> ApiError:
    cause = {"code": code, "message": message}
    return ApiError(400, 1004, "DNS Validation Error", error_chain=[cause])


class Cloudflare(StandIn):
    """The plan is the free one. With `is_enterprise`, records may have tags and a TTL of 30 s."""

    def __init__(self, apex: str = APEX, *, is_enterprise: bool = False) -> None:
        super().__init__(apex)
        self.is_enterprise = is_enterprise
        self.ttl_seconds = 30 if is_enterprise else 60
        # Whether the name server gives an address in place of each CNAME.
        self.flattens_cnames = False
        self.secret = secrets.token_urlsafe(30)
        self.zone_id = secrets.token_hex(16)
        self.ignores_name_filter = False
        self.throttled_until = 0.0

    def settings(self, directory: Path) -> str:
        (directory / "cloudflare.token").write_text(f"{self.secret}\n")
        return f"""
kind = "cloudflare"
token_file = "cloudflare.token"
server = "{self.url}/client/v4"
name_servers = ["{self.name_server}"]
"""

    def served(self) -> list[Record]:
        def as_served(record: Record) -> Record:
            if record.type == "CNAME" and self.flattens_cnames:
                record = replace(record, type="A", value=PROXY_ADDRESS)
            return replace(record, ttl=AUTO_TTL_SECONDS) if record.ttl == AUTO_TTL else record

        return list(map(as_served, super().served()))

    def throttle(self, seconds: int) -> None:
        """Every call gets 429 for so long."""
        self.throttled_until = time.monotonic() + seconds

    def handle(self, call: Call) -> Reply:
        if (left := self.throttled_until - time.monotonic()) > 0:
            message = "Please wait and consider throttling your request speed"
            reply = ApiError(429, 971, message).reply
            reply.headers["retry-after"] = str(math.ceil(left))
            return reply
        try:
            body = self.route(call) | {"success": True, "errors": [], "messages": []}
        except ApiError as error:
            return error.reply
        return Reply(200, {"Content-Type": "application/json"}, json.dumps(body).encode())

    def route(self, call: Call) -> dict[str, Any]:
        request = call.request
        if request.headers["Authorization"] != f"Bearer {self.secret}":
            raise ApiError(403, 9109, "Invalid access token")
        match request.method, request.path.split("/")[1:]:
            case "GET", ["client", "v4", "zones"]:
                zones = [*OTHER_ZONES, (self.zone_id, self.apex)]
                found = [it for it in zones if call.query.get("name", it[1]).lower() == it[1]]
                return self.page(call, [describe_zone(*it) for it in found], 50)
            case "GET", ["client", "v4", "zones", self.zone_id]:
                return {"result": describe_zone(self.zone_id, self.apex)}
            case "GET", ["client", "v4", "zones", self.zone_id, "dns_records"]:
                return self.page(call, self.list_records(call.query), 5_000_000)
            case "POST", ["client", "v4", "zones", self.zone_id, "dns_records", "batch"]:
                if request.headers.get_content_type() != "application/json":
                    raise ApiError(400, 9207, "Request body is invalid.")
                return {"result": self.batch(json.loads(request.body))}
        message = f"Could not route to {request.path}, perhaps your object identifier is invalid?"
        raise ApiError(404, 7003, message)

    def list_records(self, query: dict[str, str]) -> list[dict[str, Any]]:
        name = query.get("name.exact", query.get("name"))
        records = sorted(self.zone.listed, key=lambda it: (it.type, it.name, it.id))
        if name and not self.ignores_name_filter:
            records = [it for it in records if it.name == to_ascii(name)]
        if suffix := query.get("name.endswith"):
            records = [it for it in records if it.name.endswith(suffix.lower())]
        return [describe(it) for it in records if query.get("type", it.type) == it.type]

    def page(self, call: Call, items: list[Any], per_page_max: int) -> dict[str, Any]:
        number = int(call.query.get("page", 1))
        requested = int(call.query.get("per_page", 20))
        if number < 1 or not 1 <= requested <= per_page_max:
            raise ApiError(400, 1001, "Invalid page or per_page")
        size = min(requested, self.page_size)
        result = items[(number - 1) * size : number * size]
        info = {
            "page": number,
            "per_page": size,
            "count": len(result),
            "total_count": len(items),
            "total_pages": math.ceil(len(items) / size),
        }
        return {"result": result, "result_info": info}

    def batch(self, body: dict[str, Any]) -> dict[str, Any]:
        """One transaction, which reaches the name server record by record."""
        order = ("deletes", "patches", "puts", "posts")
        changes = [(action, fields) for action in order for fields in body.get(action) or []]
        if not 0 < len(changes) <= BATCH_CHANGES_MAX:
            raise ApiError(400, 9207, "Request body is invalid.")
        records = {record.id: record for record in self.zone.listed}
        states = []
        result: dict[str, Any] = dict.fromkeys(order)
        for action, fields in changes:
            if action != "posts" and fields.get("id") not in records:
                raise ApiError(404, 81044, "Record does not exist.")
            if action == "posts":
                record = self.parse(fields)
            else:
                record = old = records.pop(fields["id"])
            if action in ("patches", "puts"):
                unchanged = describe(old) if action == "patches" else {}
                record = replace(self.parse(unchanged | fields), id=old.id)
                # Since June 2026 (API deprecations, "DNS Record Type Updates via API").
                if record.type != old.type:
                    raise invalid(9000, "The type of a DNS record cannot be changed.")
            if action != "deletes":
                check_conflicts(record, list(records.values()))
                records[record.id] = record
            result[action] = [*(result[action] or []), describe(record)]
            states.append(list(records.values()))
        self.zone.commit(*states)
        return result

    def parse(self, fields: dict[str, Any]) -> Record:
        if not all(isinstance(fields.get(key), str) for key in ("name", "type", "content")):
            raise invalid(9000, "DNS name, type and content are required.")
        name = to_ascii(fields["name"].removesuffix(".").replace("@", self.apex))
        proxied = fields.get("proxied", False)
        ttl = fields.get("ttl", AUTO_TTL)
        if not isinstance(proxied, bool):
            raise invalid(9003, "Invalid 'proxied' value, must be a boolean")
        if ttl != AUTO_TTL and ttl not in range(30 if self.is_enterprise else 60, 86401):
            raise invalid(9021, "TTL must be between 60 and 86400 seconds, or 1 for Automatic.")
        if fields.get("tags") and not self.is_enterprise:
            raise invalid(9300, "DNS record has 1 tags, exceeding the quota of 0.")
        if len(fields.get("comment") or "") > 100:
            raise invalid(9313, "DNS record comment exceeds the maximum length of 100 characters.")
        record = Record(
            name if is_within(name, self.apex) else f"{name}.{self.apex}",
            fields["type"],
            fields["content"].removesuffix("."),
            AUTO_TTL if proxied else ttl,
            proxied,
            fields.get("comment"),
            tuple(fields.get("tags", ())),
            tuple(key for key, is_set in fields.get("settings", {}).items() if is_set),
        )
        try:
            rrset(record)
        except dns.exception.DNSException:
            raise invalid(9005, f"Content for {record.type} record is invalid.") from None
        return record


def describe_zone(zone_id: str, name: str) -> dict[str, Any]:
    return {
        "id": zone_id,
        "name": to_unicode(name),
        "status": "active",
        "paused": False,
        "type": "full",
        "name_servers": [f"ns.{name}"],
        "original_name_servers": None,
    }


def describe(record: Record) -> dict[str, Any]:
    return {
        "id": record.id,
        "name": to_unicode(record.name),
        "type": record.type,
        "content": record.value,
        "proxiable": record.type in ADDRESS_TYPES,
        "proxied": record.proxied,
        "ttl": record.ttl,
        "settings": dict.fromkeys(record.settings, True),
        "meta": {},
        "comment": record.comment,
        "tags": list(record.tags),
        "created_on": TIME,
        "modified_on": TIME,
    }


def check_conflicts(record: Record, records: list[Record]) -> None:
    for other in (it for it in records if it.name == record.name):
        types = {record.type, other.type}
        if (other.type, other.value.strip('"')) == (record.type, record.value.strip('"')):
            raise ApiError(400, 81058, "An identical record already exists.")
        if "CNAME" in types and types <= set(ADDRESS_TYPES):
            message = "An A, AAAA, or CNAME record with that host already exists."
            raise ApiError(400, 81053, message)
        if other.type == "NS" and record.type not in ("NS", "DS"):
            raise ApiError(400, 81056, "NS records with that host already exist.")
        if record.type == "NS" and other.type not in ("NS", "DS"):
            raise ApiError(400, 81055, "Non-NS records with that host already exist.")
    if record.type == "NS":
        servers = [it for it in records if (it.name, it.type) == (record.name, "NS")]
        if len(servers) >= NS_RECORDS_MAX:
            raise invalid(9000, "A delegation has at most 10 NS records.")


def to_unicode(name: str) -> str:
    return name.encode().decode("idna")


def to_ascii(name: str) -> str:
    return name.lower().encode("idna").decode()
