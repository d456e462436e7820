"""A provider that nodes reach through a program of the operator."""

from pathlib import Path

from harness.origin import Reply
from stand_in import Call, StandIn
from zone import Record

SCRIPT = """#!/bin/sh
case $1 in
  get) exec curl -fsS --noproxy '*' -H "Arguments: $*" {url} ;;
  set) exec curl -fsS --noproxy '*' -H "Arguments: $*" --data-binary @- {url} ;;
  *) echo "unknown command $1" >&2 && exit 1 ;;
esac
"""


class Program(StandIn):
    def install(self, directory: Path) -> Path:
        path = directory / "dns-program"
        path.write_text(SCRIPT.format(url=self.url))
        path.chmod(0o755)
        return path

    def settings(self, directory: Path) -> str:
        return f'kind = "program"\nname_servers = ["{self.name_server}"]\n'

    def handle(self, call: Call) -> Reply:
        command, name, *types = call.request.headers["Arguments"].split()
        listed = self.zone.listed
        if command == "get":
            lines = (f"{it.type} {it.ttl} {it.value}\n" for it in listed if it.name == name)
            return Reply(body="".join(lines).encode())
        records = [it for it in listed if it.name != name or it.type not in types]
        for line in call.request.body.decode().splitlines():
            kind, ttl, value = line.split(maxsplit=2)
            if kind not in types:
                return Reply(400, body=b"this type is not among the arguments")
            records.append(Record(name, kind, value, int(ttl)))
        self.zone.commit(records)
        return Reply()
