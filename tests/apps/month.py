"""What an operator needs in the first month: see serve_nodes.rs."""

import base64
import csv
import gzip
import hmac
import json
import re
import sqlite3
import subprocess
import sys
import time
from contextlib import closing
from pathlib import Path

import kit
import requests
from console_kit import Browser
from serve_kit import get, mesh, server, settle

seen = []
origin_down = []


def respond(request):
    status = 503 if origin_down else int((re.findall(r"^/(\d{3})/", request.target) or [200])[0])
    body = b"x" * 100 * len(request.target)
    seen.append((request.target, request.headers, len(body)))
    return status, {"Cache-Control": "max-age=600"}, body


ORIGIN = server(respond)
SHOP = f'[[site]]\nname = "shop"\ndomains = ["shop.example"]\norigin = "{ORIGIN}"\n'


def history():
    nodes = first, second, third = mesh(3, ORIGIN)
    first.apply(SHOP + 'logging.format = "combined"')

    def visit(name):
        for number in range(90):
            status = [200, 200, 404, 200, 301][number % 5]
            get(nodes[number % 3], f"/{status}/{name}-{number % 7}", Host="shop.example")

    def report(*more):
        return first.json("top", "--site=shop", "--last=30d", *more)

    def stored(node):
        # A query through the node would write what it has counted.
        with closing(sqlite3.connect(node.data / "history/traffic.sqlite")) as db:
            return "killed-last" in str(
                db.execute("SELECT value FROM traffic WHERE kind = 1").fetchall()
            )

    visit("stopped")
    second.stop()
    assert report()["silent"] == [second.name]
    second.start().ready()
    settle(nodes)
    visit("killed")
    get(third, "/killed-last")
    kit.until("the node writes by itself", lambda: stored(third))
    third.kill()
    third.start().ready()
    settle(nodes)
    first.shoal("retire", third.name)
    assert report()["total"]["requests"] == 180
    visit("retired")
    third.stop()
    first.shoal("delete", "node", third.name, "--force")
    kit.until("all are counted", lambda: report()["total"]["requests"] == 270)
    found = report("--by=agent")
    assert not found["silent"]
    assert [(it["name"], it["requests"]) for it in found["ranking"]["values"]] == [
        ("python-requests", 270)
    ]
    first.stop()
    second.stop()

    logs = [
        gzip.decompress(it.read_bytes()) if it.suffix == ".gz" else it.read_bytes()
        for it in Path().glob("node-*/logs/shop*")
    ]
    Path("all.log").write_bytes(b"".join(logs))
    subprocess.run(["goaccess", "all.log", "--log-format=COMBINED", "-o", "all.json"], check=True)
    counted = json.loads(Path("all.json").read_text())
    total = found["total"]
    assert [total["requests"], total["bytes"]] == [
        counted["general"][key] for key in ["valid_requests", "bandwidth"]
    ]
    assert total["statuses"] == {
        it["data"][:3]: it["hits"]["count"] for it in counted["status_codes"]["data"]
    }
    fetched = [size for path, _, size in seen if re.match(r"/\d{3}/", path)]
    assert [total["origin_requests"], total["origin_bytes"]] == [len(fetched), sum(fetched)]


def search():
    first, second = mesh(2, ORIGIN)
    rule = '[[site.rules]]\nwhen.path = "/%s"\nblock = true\n'
    first.apply(SHOP + 'logging.format = "json"\n' + rule % "admin")
    # That rule guards the origin, so the first site now needs a domain.
    first.apply(
        SHOP.replace('"shop"', '"site"').replace('"shop.example"', '"localhost", "127.0.0.1"')
    )
    secrets = {"Cookie": "a=SECRET", "Referer": "https://news.example/SECRET", "User-Agent": "=1+1"}
    blocked = get(second, "/admin?key=SECRET", Host="shop.example", **secrets)
    refused = blocked.headers["Shoal-Request-Id"]
    assert refused in blocked.text
    for number, node in enumerate([first, second] * 4):
        failed = get(node, f"/500/{number}", **{"Shoal-Request-Id": "forged"})
        assert seen[-1][1].get_all("Shoal-Request-Id") == [failed.headers["Shoal-Request-Id"]]
        for other in range(4):
            get(node, f"/fine/{number}/{other}")

    def find(*filters, **options):
        return [
            json.loads(line)
            for line in first.shoal("tail", "--json", *filters, **options).splitlines()
        ]

    kit.until(
        "the access log has the id",
        lambda: any(refused in it.read_text() for it in second.data.glob("logs/*.log")),
    )
    second.stop()
    second.start().ready()
    settle([first, second])
    first.apply(SHOP + rule % "new" + rule % "admin")
    [record] = find("--id", refused)
    assert record["rules"] == ["block if path /admin"]
    assert find("--last=2d", "--site=shop", "--status=403", "--rule=rule-2") == [record]
    assert not find("--last=2d", "--rule=rule-1")
    assert len(find("--last=1h", "--address=127.0.0.1")) == 9
    assert all(b"SECRET" not in it.read_bytes() for it in Path().glob("node-*/history/*"))

    made = first.shoal("token", "create", "ci", "--can=read,write", "--site=shop", "--expires=5d")
    token = re.search(r"shoal_\S+", made)[0]
    assert "token ci" not in first.shoal("top")
    assert find("--last=1h", token=token) == [record]
    sites = first.json("top", "--by=site", token=token)["ranking"]["values"]
    assert [it["name"] for it in sites] == ["shop"]
    first.apply(
        '[[notification]]\nname = "a"\nurl = "http://127.0.0.1:1/"', token=token, succeeds=False
    )
    make = "req -x509 -newkey rsa:2048 -nodes -days 90 -subj /CN=a -keyout k.pem -out c.pem"
    subprocess.run(
        [
            *["faketime", "-f", "-81d", "openssl"],
            *make.split(),
            "-addext",
            "subjectAltName=DNS:shop.example",
            "-addext",
            "basicConstraints=CA:FALSE",
        ],
        check=True,
    )
    first.shoal("import", "certificate", "old", "--chain=c.pem", "--key=k.pem")
    # The token has most of its five days left.
    problems = [it["id"] for it in second.json("top")["troubles"]]
    assert [it for it in problems if "expiry" in it] == ["expiry/certificate/old"]
    metrics = requests.get(f"http://{first.admin}/metrics").text
    assert 'shoal_expiry_timestamp_seconds{kind="certificate",name="old"}' in metrics
    assert 'shoal_expiry_timestamp_seconds{kind="token",name="ci"}' in metrics
    assert 'shoal_site_responses_total{distribution="site",class="5xx"} 4' in metrics

    console(first, refused)
    first.apply(SHOP + "request_log_seconds = 0")
    kit.until("the site's records are deleted", lambda: not find("--id", refused))


def console(node, request_id):
    browser = Browser(*sys.argv[3:])
    browser.driver.execute_cdp_cmd(
        "Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(Path.cwd())}
    )
    browser.open(node.admin)
    browser.go("/?range=43200", "=1+1", "Estimated", "certificate old expires")

    def export(button, name):
        browser.press(button)
        kit.until(name, Path(name).exists)
        return list(csv.DictReader(Path(name).read_text("utf-8-sig").splitlines()))

    assert "'=1+1" in [row["agent"] for row in export("Export Bots", "mesh-agent.csv")]
    assert sum(int(row["5xx"]) for row in export("Export traffic", "mesh-traffic.csv")) == 8
    browser.check("month")
    browser.press("Notifications")
    browser.type("Notification name", "ops")
    browser.type("Webhook URL", f"http://{ORIGIN}/hook")
    browser.press("Add and test")
    browser.sees("has delivered a test to ops")
    assert "/hook" in [path for path, *_ in seen]
    browser.check("notifications")
    browser.go(f"/tail?id={request_id}", "block if path /admin")
    browser.check("request-log")
    browser.go("/mesh")
    browser.press("Invite a node…")
    browser.type("Name", "invited")
    browser.confirm("Invite")
    browser.sees("becomes invited", "shoal serve --join ")
    browser.check("invitation")
    browser.driver.quit()


def notifications():
    messages = []
    heartbeats = []
    failures = []

    def receive(request):
        if request.target == "/alive":
            heartbeats.append(request.method)
        elif failures:
            return failures.pop(), {}, b""
        else:
            signed = "{webhook-id}.{webhook-timestamp}.".format_map(request.headers).encode()
            signature = base64.b64encode(hmac.digest(b"key", signed + request.body, "sha256"))
            assert request.headers["webhook-signature"] == f"v1,{signature.decode()}"
            sent = json.loads(request.body)
            messages.append(
                " ".join([sent["type"], *(it["id"] for it in sent["data"]["problems"])])
            )
        return 204, {}, b""

    def expect(message, meanwhile=lambda: None):
        # A busy machine may add a problem of its own.
        def news():
            return [
                it for it in (re.sub(r" (cpu|slow)\S*", "", it) for it in messages) if " " in it
            ]

        deadline = time.monotonic() + 150
        while not news() and time.monotonic() < deadline:
            meanwhile()
            time.sleep(0.3)
        assert news() == [message], messages
        messages.clear()

    nodes = first, second, third = mesh(3, ORIGIN)
    receiver = server(receive)
    Path("ops.url").write_text(f"http://{receiver}/SECRET?a=1\r\n")
    file = f'{SHOP}[[notification]]\nname = "ops"\nurl_file = "ops.url"\nsecret = "whsec_a2V5"\n'
    file += f'heartbeat_url = "http://{receiver}/alive"'
    shown = [
        first.apply(file),
        first.apply(file),
        second.shoal("get", "notifications"),
        second.shoal("audit"),
    ]
    assert "SECRET" not in "".join(shown)
    assert "unchanged" in shown[1], shown
    third.shoal("test", "notification", "ops")
    assert messages == ["test"]

    def visit():
        get(second, f"/{time.time()}", Host="shop.example")

    failures.append(500)
    origin_down.append(True)
    expect("problem.began origin/shop/origin", visit)
    origin_down.clear()
    expect("problem.ended origin/shop/origin", visit)

    [leader] = [node for node in nodes if node.name == second.json("status")["leader"]]
    leader.kill()
    expect(f"problem.began down/{leader.name}")
    leader.start().ready()
    expect(f"problem.ended down/{leader.name}")

    first.kill()
    second.kill()
    expect("problem.began quorum")
    first.start().ready()
    second.start().ready()
    expect("problem.ended quorum")
    assert len(heartbeats) > 3


def alarms():
    messages = []

    def receive(request):
        messages.extend(json.loads(request.body)["data"]["problems"])
        return 204, {}, b""

    def site(name, origin=ORIGIN):
        return f'[[site]]\nname = "{name}"\ndomains = ["{name}.example"]\norigin = "{origin}"\n'

    def of_sites(problems):
        # A busy machine may add a problem of its own.
        return [it for it in problems if not re.match("cpu|slow", it["id"])]

    def metric():
        text = requests.get(f"http://{second.admin}/metrics").text
        return re.findall(r'shoal_problem\{distribution="(\w+)",kind="errors"', text)

    first, second = mesh(2, ORIGIN)
    first.apply(
        site("shop")
        + site("busy")
        + site("quiet", f"127.0.0.1:{kit.free_port()}")
        + site("closed")
        + "rules = [{ respond.status = 503 }]\n"
        + f'[[notification]]\nname = "ops"\nurl = "http://{server(receive)}/"'
    )
    assert re.search(r"Last change, .*: site", second.shoal("top"))
    assert get(second, "/", Host="quiet.example").status_code == 502
    deadline = time.monotonic() + 150
    while not (of_sites(messages) and metric()) and time.monotonic() < deadline:
        for at in range(6):
            node = [first, second][at % 2]
            get(node, f"/{200 if at else 500}/cart;a?SECRET={time.time()}", Host="shop.example")
            get(node, "/", Host="closed.example")
            for _ in range(5):
                get(node, "/", Host="busy.example")
        time.sleep(0.5)
    [message] = of_sites(messages)
    expected = r"viewers of shop get errors\. \d+ of \d+ requests failed, most often with 500 at "
    expected += r"/500/cart\. Last change, \d+ \w+ ago: site shop, version 1"
    assert re.fullmatch(expected, message["what"]), message
    assert metric() == ["shop"]
    for options, ids in [([], ["errors/shop"]), (["--site=busy"], []), (["--site=closed"], [])]:
        shown = of_sites(second.json("top", "--last=1h", *options)["troubles"])
        assert [it["id"] for it in shown] == ids
    assert "Viewers of shop get errors" in first.shoal("status")


SCENARIOS = {"history": history, "search": search, "notifications": notifications, "alarms": alarms}
SCENARIOS[sys.argv[1]]()
