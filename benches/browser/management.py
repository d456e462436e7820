"""The commands and the console, by the clock, on a small and a large mesh."""

import secrets
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial

import chromium
import http1
import servers
from harness.mesh import Mesh
from rows import HOST, KIB, image
from servers import Cache, NodeSettings, Setup
from upstream import Origin


@dataclass(frozen=True)
class MeshSize:
    nodes: int
    sites: int
    objects: int

    def __str__(self) -> str:
        return f"nodes {self.nodes}, sites {self.sites:,}, cached URLs {self.objects:,}"


SMALL = MeshSize(1, 1, 100)
LARGE = MeshSize(3, 1_000, 20_000)
URL = f"http://{HOST}{image(1, 7)}"
# Has one site, which changes before each command.
EDITED = "edited.toml"
# Each with a text that its output must have. NEW stands for a new word.
COMMANDS = {
    "--version": "shoal",
    "status": "node-0",
    "get sites": HOST,
    "apply sites.toml": "unchanged",
    f"apply {EDITED}": "site edited changed",
    "explain URL": image(1, 7),
    "trace URL": "200",
    "purge --site site /NEW": "fenced",
    "purge --site site --dry-run /img/*": "copies",
    "cache ls": "/img/1/",
    "cache stat": "node-0",
    "top": "/img/1/",
    "advise": "were replayed",
}
# Each with a text that it shows when it has its data.
VIEWS = {
    "/": "Requests per",
    "/mesh": "node-0",
    "/sites": "Origins",
    "/sites/site": "/img/1/",
    "/sites/site/cache": "/img/1/",
    "/sites/site/settings": "No rules yet",
    "/audit": "site",
}
ROWS = {"commands": COMMANDS, "console": VIEWS}
SHOWN = """
    const main = document.querySelector("main");
    const has = (text) => main.textContent.includes(text);
    while (!main.querySelector("h1") || has("Loading…") || !has(arguments[0])) {
        if (performance.now() > 60000) return [null, main.innerText];
        await new Promise((done) => setTimeout(done, 5));
    }
    return [performance.now(), main.querySelector(".banner").innerText];
"""

# Milliseconds of each round, by build and size.
Times = dict[str, dict[str, list[float]]]
# Runs a command or opens a view, and returns its milliseconds.
Timer = Callable[[Mesh, str], float]


def measure(
    rows: list[str], builds: list[Cache], origin: Origin, rounds: int
) -> Iterator[tuple[str, str, Times]]:
    """Yields each row's name with each of its actions."""
    sizes = {"small": SMALL, "large": LARGE}
    with ExitStack() as stack:
        meshes = {
            (build.name, name): stack.enter_context(filled(build, size, origin))
            for build in builds
            for name, size in sizes.items()
        }
        for row in rows:
            timer: Timer = partial(time_command, origin)
            if row == "console":
                timer = stack.enter_context(browsing(origin))
            for action in ROWS[row]:
                times: Times = {it.name: {name: [] for name in sizes} for it in builds}
                for _ in range(rounds):
                    for (build, name), mesh in meshes.items():
                        times[build][name].append(timer(mesh, action))
                yield row, action, times


@contextmanager
def filled(build: Cache, size: MeshSize, origin: Origin) -> Iterator[Mesh]:
    setup = Setup(nodes=(NodeSettings(memory_mib=256),) * size.nodes)
    with servers.start(build, setup, origin) as server:
        mesh = server.mesh
        assert mesh
        others = "".join(site(f"site-{at}", origin.port) for at in range(1, size.sites))
        own = (mesh.directory / "site.toml").read_text()
        (mesh.directory / "sites.toml").write_text(own + others)
        mesh.shoal("apply", "sites.toml")
        (mesh.directory / EDITED).write_text(site("edited", origin.port))
        mesh.shoal("apply", EDITED)
        mesh.wait_until_current()
        http1.fetch(server.ports.http, [image(1, at) for at in range(size.objects)], KIB, 16)
        yield mesh


def site(name: str, port: int) -> str:
    """No two calls return the same rule."""
    return f"""
[[site]]
name = "{name}"
domains = ["{name}.example", "www.{name}.example"]
origin = "127.0.0.1:{port}"
rules = [{{ when = {{ path = "/{secrets.token_hex(4)}/*" }}, block = true }}]
"""


def time_command(origin: Origin, mesh: Mesh, command: str) -> float:
    (mesh.directory / EDITED).write_text(site("edited", origin.port))
    words = command.replace("URL", URL).replace("NEW", secrets.token_hex(8)).split()
    began = time.monotonic()
    output = mesh.shoal(*words)
    seconds = time.monotonic() - began
    if COMMANDS[command] not in output:
        raise SystemExit(f"`shoal {command}` has not printed {COMMANDS[command]}:\n{output[:2000]}")
    return 1e3 * seconds


@contextmanager
def browsing(origin: Origin) -> Iterator[Timer]:
    flags = ["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
    with chromium.start(origin.home) as driver, driver.browser(flags) as session:
        yield partial(time_view, driver, session)


def time_view(driver: chromium.Driver, session: str, mesh: Mesh, view: str) -> float:
    """From the start of the navigation, in a browser that has its cache."""
    url = f"http://{mesh.admins[0]}/#{view}"
    milliseconds, error = driver.load(session, url, SHOWN, VIEWS[view])
    # Ends the view's polling, and makes the next one a new page.
    driver.load(session, "about:blank", "")
    if milliseconds is None or error:
        raise SystemExit(f"the console's {view} does not show {VIEWS[view]!r}:\n{error[:2000]}")
    return float(milliseconds)
