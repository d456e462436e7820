"""What the applications share. Each is run as `serve PORT`, then as `visit URL ORIGIN_URL`.

Both run in one temporary directory. The test ends everything that they have started.
"""

import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

# Seconds that one step may take on a busy machine.
TIMEOUT = 60


def main(serve, visit):
    if sys.argv[1] == "serve":
        serve(int(sys.argv[2]))
    else:
        visit(*sys.argv[2:])


def until(what, look):
    """Returns the first true value of `look`."""
    deadline = time.monotonic() + TIMEOUT
    while not (seen := look()):
        assert time.monotonic() < deadline, f"not within {TIMEOUT} s: {what}"
        time.sleep(0.05)
    return seen


def expect(response, status=200):
    request = response.request
    seen = f"{response.status_code} {response.headers} {response.text[:2000]}"
    assert response.status_code == status, f"{request.method} {request.url}: {seen}"
    return response


def program(name):
    """Debian has servers in /usr/sbin, which only root has in PATH."""
    return shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin")


def nginx(port, server):
    """Runs nginx with these directives in its only `server` block."""
    here = Path.cwd()
    kinds = ["client_body", "fastcgi", "proxy", "scgi", "uwsgi"]
    temporary = "".join(f"{kind}_temp_path {here}/nginx-{kind};" for kind in kinds)
    Path("nginx.conf").write_text(f"""
        daemon off;
        master_process off;
        pid {here}/nginx.pid;
        events {{}}
        http {{
            include /etc/nginx/mime.types;
            {temporary}
            log_format sent '$body_bytes_sent $status $request_method $request_uri $http_range';
            access_log {here}/access.log sent;
            server {{
                listen 127.0.0.1:{port};
                {server}
            }}
        }}
    """)
    subprocess.run([program("nginx"), "-e", "stderr", "-c", here / "nginx.conf"], check=True)
