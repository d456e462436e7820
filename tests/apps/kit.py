"""What the applications share. Each is run as `serve PORT`, then as `visit URL ORIGIN_URL`.

Those that purge are also given the URLs of the other edges (`edges.py`).
Both run in one temporary directory. The test ends everything that they have started.
"""

import os
import re
import shutil
import socket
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


def free_port():
    """Leaves the port in TIME_WAIT, so that only a server with SO_REUSEADDR gets it meanwhile."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        address = listener.getsockname()
        with socket.create_connection(address):
            listener.accept()[0].close()
        return address[1]


def is_listening(port, address="127.0.0.1"):
    with socket.socket() as probe:
        return probe.connect_ex((address, port)) == 0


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
