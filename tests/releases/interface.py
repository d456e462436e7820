"""Lists what a build of the program offers to scripts, one name on each line."""

import json
import re
import time
from collections.abc import Iterator
from typing import Any

from harness.mesh import Mesh, Node

# Schemas that many routes use are listed once, under their name.
SHARED = ("Distribution", "Problem", "Receipt")
# Commands in the order in which they run, with their output as JSON. A release may lack some.
COMMANDS = [
    "apply -f sites.toml --check --json",
    "apply -f sites.toml --dry-run --json",
    "apply -f sites.toml --json",
    "get distributions -o json",
    "get distributions --json",
    "get keys --json",
    "get certificates --json",
    "get functions --json",
    "status --json",
    "cache stat --json",
    "cache ls --json",
    "cache verify --json",
    "explain http://demo.example/page --json",
    "warm http://demo.example/page --region eu --json",
    "kv put moved /old /new --json",
    "kv get --json",
    "purge /page --distribution demo --plan --json",
    "purge /page --distribution demo --wait fenced --json",
    "invalidations --json",
    "get resources --json",
    "history distribution demo --json",
    "diff distribution demo --json",
    "rollback distribution demo --dry-run --json",
    "rollout status --json",
    "token create deploy --can purge --aws --json",
    "token list --json",
    "token revoke deploy --json",
    "tunnel create home --site demo --json",
    "tunnel list --json",
    "tunnel revoke home --json",
    "get sites --json",
    "status origins --json",
    "block 203.0.113.7 --json",
    "addresses get --json",
    "addresses get blocked --json",
    "unblock 203.0.113.7 --json",
    "audit --json",
    "delete distribution demo --json",
    "ca init other --json",
    "ca issue other --region eu --dir other --json",
    "man --dir pages --json",
]


def of(program: str) -> set[str]:
    with Mesh(program) as mesh:
        node = mesh.add("node", "--bootstrap").start()
        found = {*commands(mesh, []), *configuration(mesh, "")}
        node.leased().apply(mesh.origin.distribution())
        node.get("/page")
        return {*found, *routes(node.api("/openapi.json")), *metrics(node), *outputs(node)}


def commands(mesh: Mesh, words: list[str]) -> Iterator[str]:
    """Commands, flags, their values and variables, from the help."""
    ended, command = mesh.run(*words, "--help"), " ".join(["shoal", *words])
    if ended.returncode != 0:
        return
    text = ended.stdout
    yield f"command {command}"
    for variable in re.findall(r"\bSHOAL_[A-Z_]+", text):
        if words:
            yield f"variable {command} {variable}"
    flags = list(re.finditer(r"^ {2,6}(?:(-\w), )?(--[\w-]+)", text, re.MULTILINE))
    for flag, end in zip(flags, [*(flag.start() for flag in flags[1:]), len(text)], strict=False):
        yield from (f"flag {command} {name}" for name in flag.groups() if name)
        about = text[flag.end() : end]
        for aliases in re.findall(r"\[alias(?:es)?:([^]]*)]", about):
            yield from (f"flag {command} {name}" for name in re.findall(r"--[\w-]+", aliases))
        short = re.findall(r"\[possible\s+values:([^]]*)]", about)
        long = re.findall(r"^ +- ([\w-]+)(?::|$)", about, re.MULTILINE)
        for value in re.findall(r"[\w-]+", " ".join(short + long)):
            yield f"value {command} {flag[2]} {value}"
    if "<COMMAND>" in text or "[COMMAND]" in text:
        names = re.findall(r"^  ([a-z][a-z-]*)  ", text, re.MULTILINE)
        names += re.findall(r"\[alias(?:es)?:\s+([a-z][a-z-]*)]", text)
        for name in sorted(set(names) - {"help"}):
            yield from commands(mesh, [*words, name])
            # The help does not show singulars.
            if name.endswith("s") and mesh.run(*words, name[:-1], "--help").returncode == 0:
                yield f"command {command} {name[:-1]}"


def configuration(mesh: Mesh, table: str) -> Iterator[str]:
    """The keys of a node's file, from the error about an unknown one."""
    for header in (f"[{table}]", f"[[{table}]]") if table else ("",):
        (mesh.directory / "probe.toml").write_text(f"{header}\nzzz = 1\n")
        # Without a name, no node starts even if the file is accepted.
        error = mesh.run("node", "--config=probe.toml").stderr
        if expected := re.search(r"unknown field `zzz`, expected (.*)", error):
            for key in re.findall(r"`(\w+)`", expected[1]):
                path = f"{table}.{key}".lstrip(".")
                yield f"configuration {path}"
                yield from configuration(mesh, path)
            return


def routes(document: Any) -> Iterator[str]:
    """Routes with their parameters and JSON keys, from the OpenAPI document."""
    schemas = document["components"]["schemas"]
    for name in SHARED:
        yield from schema_keys(schemas, schemas[name], f"schema {name} ", SHARED)
    for path, operations in document["paths"].items():
        for method, operation in operations.items():
            route = f"route {method.upper()} {path}"
            yield route
            yield from (f"{route} ?{one['name']}" for one in operation.get("parameters", []))
            messages = {"request": operation.get("requestBody", {}), **operation["responses"]}
            for name, message in messages.items():
                for body in message.get("content", {}).values():
                    yield from schema_keys(schemas, body.get("schema", {}), f"{route} {name} ", ())


def schema_keys(schemas: Any, schema: Any, at: str, within: tuple[str, ...]) -> Iterator[str]:
    if name := schema.get("$ref", "").rpartition("/")[2]:
        if name in SHARED:
            yield f"{at.rstrip()} is {name}"
        elif name not in within:
            yield from schema_keys(schemas, schemas[name], at, (*within, name))
        return
    yield from (f"{at} = {value}" for value in schema.get("enum", []))
    for part in [*schema.get("oneOf", []), *schema.get("allOf", []), *schema.get("anyOf", [])]:
        yield from schema_keys(schemas, part, at, within)
    for keyword, step in (("items", "[]"), ("additionalProperties", ".*")):
        if isinstance(schema.get(keyword), dict):
            yield from schema_keys(schemas, schema[keyword], at + step, within)
    for key, value in schema.get("properties", {}).items():
        yield f"{at}.{key}"
        yield from schema_keys(schemas, value, f"{at}.{key}", within)


def metrics(node: Node) -> Iterator[str]:
    """Metrics with their types, and the names of their labels."""
    # A request reaches the series of its site a moment after its end.
    for _ in range(100):
        page = node.metrics()
        if "shoal_site_requests_total{" in page:
            break
        time.sleep(0.05)
    for name, kind in re.findall(r"^# TYPE (\w+) (\w+)", page, re.MULTILINE):
        yield f"metric {name} {kind}"
    for name, labels in re.findall(r"^(\w+){(.*)}", page, re.MULTILINE):
        yield from (f"label {name} {label}" for label in re.findall(r'(\w+)="', labels))


def outputs(node: Node) -> Iterator[str]:
    """The keys that commands print. Deeper ones can depend on timing, and are those of routes."""
    for command in COMMANDS:
        admin = [] if command.startswith(("ca ", "man ")) else [f"--admin=http://{node.admin}"]
        ended = node.mesh.run(*command.split(), *admin)
        if ended.returncode == 0:
            depth = 3 if command.startswith("apply") else 1
            yield from value_keys(json.loads(ended.stdout), f"output {command}: ", depth)


def value_keys(value: Any, at: str, depth: int) -> Iterator[str]:
    if isinstance(value, list):
        for element in value:
            yield from value_keys(element, f"{at}[]", depth)
    elif isinstance(value, dict) and depth > 0:
        for key, inner in value.items():
            yield f"{at}.{key}"
            yield from value_keys(inner, f"{at}.{key}", depth - 1)
