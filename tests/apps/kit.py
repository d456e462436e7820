"""What the applications share. Each is run as `serve PORT`, then as `visit URL ORIGIN_URL`.

Those that purge are also given the URLs of the other edges (`edges.py`).
Both run in one temporary directory. The test ends everything that they have started.
"""

import os
import re
import subprocess
import sys
from pathlib import Path

from harness.ports import free_port, is_listening
from harness.processes import program
from harness.waiting import TIMEOUT_SECONDS as TIMEOUT
from harness.waiting import until

__all__ = ["TIMEOUT", "free_port", "is_listening", "program", "until"]
__all__ += ["expect", "main", "nginx", "php"]


def main(serve, visit):
    if sys.argv[1] == "serve":
        serve(int(sys.argv[2]))
    else:
        visit(*sys.argv[2:])


def expect(response, status=200):
    request = response.request
    seen = f"{response.status_code} {response.headers} {response.text[:2000]}"
    assert response.status_code == status, f"{request.method} {request.url}: {seen}"
    return response


def php(port, root, address="127.0.0.1"):
    """Runs PHP behind nginx. Paths that are no files in `root` go to its `index.php`."""
    here = Path.cwd()
    workers = os.environ | {"PHP_FCGI_CHILDREN": "4", "PHP_FCGI_MAX_REQUESTS": "0"}
    # PHP leaves our process group, so it has to be told when this process has ended.
    command = ["setpriv", "--pdeathsig", "TERM", "php-cgi", "-b", here / "php.sock"]
    subprocess.Popen(command, env=workers)
    until("php.sock", Path("php.sock").exists)
    # Debian's parameters give PHP a `Host` without its port.
    parameters = Path("/etc/nginx/fastcgi_params").read_text()
    Path("fastcgi_params").write_text(re.sub(r"fastcgi_param +HTTP_HOST .*", "", parameters))
    nginx(
        port,
        f"""
        root {root};
        index index.php;
        location / {{ try_files $uri $uri/ /index.php?$args; }}
        location ~ \\.php$ {{
            include {here}/fastcgi_params;
            fastcgi_param SCRIPT_FILENAME $document_root$fastcgi_script_name;
            fastcgi_pass unix:{here}/php.sock;
        }}
    """,
        address=address,
    )


def nginx(port, server, main="", http="", address="127.0.0.1"):
    """Runs nginx with these directives in its first `server` block, at the top, and in `http`."""
    here = Path.cwd()
    kinds = ["client_body", "fastcgi", "proxy", "scgi", "uwsgi"]
    temporary = "".join(f"{kind}_temp_path {here}/nginx-{kind};" for kind in kinds)
    Path("nginx.conf").write_text(f"""
        {main}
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
                listen {address}:{port};
                {server}
            }}
            {http}
        }}
    """)
    subprocess.run([program("nginx"), "-e", "stderr", "-c", here / "nginx.conf"], check=True)
