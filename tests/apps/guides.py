"""Runs the commands and requests in docs/guides, and checks the files and the commands in the text.

Each guide has a new node with the site `shop`, in a network namespace without a way out.
"""

import ast
import hashlib
import json
import os
import re
import shlex
import subprocess
import sys
import tomllib
from pathlib import Path

import kit
import serve_kit

ROOT = Path(__file__).parents[2]
SHOP = '[[site]]\nname = "shop"\ndomains = ["shop.example"]\norigin = "127.0.0.1:3000"\n'
BASE = SHOP + f'purging.viewer_token_sha256 = "{hashlib.sha256(b"token").hexdigest()}"\n'
AWS_CREDENTIALS = (
    f"[default]\naws_access_key_id = AKIA{'A' * 16}\naws_secret_access_key = {'a' * 40}\n"
)
# What the guides expect their readers to have.
FILES = {
    "site.toml": BASE,
    "sites/shop.toml": BASE,
    "dist/index.html": "Hello",
    "_redirects": "/old /new\n",
    "paths.txt": "/a.css\n",
    "urls.txt": "https://shop.example/a.css\n",
    "countries.csv": "192.0.2.0/24,CH\n",
    "drop.txt": "192.0.2.0/24\n",
    "googlebot.json": '{"prefixes": [{"ipv4Prefix": "192.0.2.0/24"}]}',
    ".aws/credentials": AWS_CREDENTIALS,
    "cloudflare.token": "a" * 40,
    "route53.credentials": AWS_CREDENTIALS,
    "tsig.key": f'key "shoal" {{ algorithm hmac-sha256; secret "{"a" * 44}"; }};',
    ".curlrc": "insecure\nresolve = shop.example:443:127.0.0.1\n"
    'write-out = "%{stderr}status %{http_code}\\n"',
}
# Values that are the reader's own, and times that a test cannot wait for.
REPLACED = {
    "htpasswd -B -c": "echo secret | htpasswd -i -B -c",
    "\naws ": f"\n{ROOT}/target/access-tools/bin/python -m awscli ",
    "countries.mmdb": "countries.csv",
    "--region ap": "--region home",
    "https://shield-1:7480 SHOAL_ADMIN_CA=ca.pem": "http://127.0.0.1:7480",
    "invalidations 5bde7c58": "invalidations deploy-42",
    "e2qwruhapomqzl": "shop",
    "--site app": "--site shop",
    "--rehearse 10s": "--rehearse 3s --min-requests 1",
    "--rehearse 5m": "--rehearse 3s --min-requests 1",
}
# What is run first in a guide.
PREPARED = {
    "deploys.md": "echo 'versioned_files = true' >> site.toml; shoal apply site.toml",
    "purging.md": "echo 'versioned_files = true' >> site.toml; shoal apply site.toml",
    "site-files.md": """printf '[[cache_policy]]\\nname = "pages"' > a.toml; shoal apply a.toml""",
    "rules.md": """echo '[[site.rules]]' >> site.toml
        echo 'rate_limit = { requests = 10, per = "1m" }' >> site.toml
        shoal apply site.toml""",
    "safe-changes.md": """echo 'default_cache_behavior.compress = true' >> site.toml
        while curl https://shop.example/; do sleep 0.2; done &> /dev/null &""",
    "video.md": "sed -i s/shop.example/video.shop.example/ site.toml; shoal apply site.toml",
}
# These need other machines or do not end, so only their syntax and Shoal's flags are checked.
NOT_RUN = re.compile(r"shoal serve|shoal service|shoal tail|docker run|systemctl|nsupdate|^dig ")
NODE_TABLES = {"http", "https", "dns", "routing", "anycast", "local_origins", "local_origins_allow"}
# Output, and the recipes that clients::proxies runs.
NOT_CHECKED = {"http", "nginx", "caddy", "haproxy"}


def bash(script):
    done = subprocess.run(
        ["timeout", str(kit.TIMEOUT), "bash", "-eo", "pipefail", "-c", script],
        text=True,
        capture_output=True,
        stdin=subprocess.DEVNULL,
        check=False,
    )
    assert done.returncode == 0, f"exit code {done.returncode}: {done.stdout}{done.stderr}"
    return done.stderr


def check_flags(text):
    for line in re.findall(r"\bshoal ([a-z][^#|>\n]*)", text):
        words = shlex.split(line)
        done = subprocess.run(
            ["shoal", *words, "--help"], text=True, capture_output=True, check=False
        )
        # The text may name a flag without its value, or with a placeholder.
        assert not done.returncode or re.search(
            "value is required|invalid value '[A-Z]+'", done.stderr
        ), done.stderr


def run_commands(script):
    if NOT_RUN.search(script):
        subprocess.run(["bash", "-n", "-c", script], check=True)
        return check_flags(script)
    for written, own in REPLACED.items():
        script = script.replace(written, own)
    statuses = re.findall(r"status (\d+)$", bash(script), re.MULTILINE)
    assert len(statuses) == script.count("curl ")
    assert all(int(it) < 400 or f"# {it}" in script for it in statuses), statuses


def check_toml(text):
    if tomllib.loads(text).keys() <= NODE_TABLES:
        text = re.sub(r"/etc/letsencrypt/live/[^/]+/", "", text)
        text = re.sub(r"/usr/local/bin/dns-\w+", "/bin/true", text)
        Path("node.toml").write_text(text)
        bash(
            "shoal node --check --config node.toml --name n1 --bootstrap "
            "--data-dir checked --join-secret-file secret"
        )
        return
    if "[[site]]" not in text:
        text = (SHOP.partition("origin")[0] if "[[site.origins]]" in text else SHOP) + text
    # Only the guide to functions goes on with its file.
    file = Path("site.toml" if "functions =" in text else "example.toml")
    file.write_text(text)
    bash(f"shoal apply {file} --check")


def check(language, text):
    if language == "sh":
        run_commands(text)
    elif text.startswith("$ "):
        joined = text.replace("\\\n", "")
        run_commands("\n".join(re.findall(r"^\$ (.*)", joined, re.MULTILINE)))
    elif language == "toml":
        check_toml(text)
    elif language == "js":
        Path("rewrite.js").write_text(text)
    elif text.startswith("from,to"):
        Path("moved.csv").write_text(text)
    elif language == "python":
        ast.parse(text)
    elif language == "json":
        json.loads(text)
    elif language == "php":
        subprocess.run(["php", "-l"], input=f"<?php {text}", text=True, check=True)
    elif language == "hcl":
        tested = (ROOT / "tests/apps/cloudfront.tf").read_text()
        assert all(key in tested for key in re.findall(r"^ *(\w+)", text, re.MULTILINE))
    elif language in ("ini", "inline"):
        check_flags(text)
    else:
        assert language in NOT_CHECKED | {"text"}, f"no check for {language}"


def problems_of(guide):
    os.environ["HOME"] = str(Path.cwd())
    for name, content in FILES.items():
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).write_text(content)
    bash("""umask 077; openssl rand -hex 32 > secret
        new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
        $new -subj /CN=ca -keyout ca.key -out staff-ca.pem
        $new -subj /CN=shop -addext subjectAltName=DNS:shop.example \
            -keyout privkey.pem -out fullchain.pem""")
    node = subprocess.Popen(
        ["shoal", "serve", "--origin=127.0.0.1:3000", "--https=127.0.0.1:443"],
        stdout=subprocess.DEVNULL,
    )
    try:
        kit.until("a site", lambda: "[[site]]" in subprocess.getoutput("shoal get sites"))
        bash("shoal apply site.toml --prune")
        bash("shoal import certificate own --chain fullchain.pem --key privkey.pem")
        bash(PREPARED.get(guide.name, ""))
        page = guide.read_text()
        examples = re.findall(r"^```(\w*)\n(.*?)^```", page, re.MULTILINE | re.DOTALL)
        examples += [("inline", it) for it in set(re.findall(r"`(shoal [^`]+)`", page))]
        for language, text in examples:
            try:
                check(language, text)
            except AssertionError as error:
                yield f"{guide.name}:\n{text}\n{error}"
    finally:
        node.kill()
        node.wait()


def respond(request):
    body = b"#EXTM3U\n#EXT-X-ENDLIST\n" if request.path.endswith(".m3u8") else b"Hello"
    return 200, {"Cache-Control": "max-age=60"}, body


def visit():
    tools = [Path(serve_kit.SHOAL).parent, os.environ["PATH"], "/usr/sbin"]
    os.environ.update(PATH=":".join(map(str, tools)), TOKEN="token", BUILD_ID="7", SECRET="none")
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    bash("ip link set lo up")
    serve_kit.server(respond, 3000)
    home = Path.cwd()
    problems = []
    for guide in sorted((ROOT / "docs/guides").glob("*.md")):
        (home / guide.stem).mkdir()
        os.chdir(home / guide.stem)
        problems += problems_of(guide)
    assert not problems, "\n\n".join(problems)


if sys.argv[1] == "visit":
    os.execvp(
        "unshare",
        [
            "unshare",
            "--map-root-user",
            "--net",
            sys.executable,
            __file__,
            "isolated",
            *sys.argv[2:],
        ],
    )
visit()
