"""What only benches need."""

import resource
import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from string import Template

from .mesh import Mesh
from .processes import SERVER_TIMEOUT_SECONDS

ROOT = Path(__file__).resolve().parents[2]
# Beside the script of the bench that runs.
CONFIGS = Path(sys.argv[0]).resolve().with_name("configs")
OPEN_FILES = 16_384


def supervise(main: Callable[[], None]) -> None:
    """Runs a bench, so that Ctrl-C and SIGTERM also stop the servers that it has started."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    # Children inherit the limit. A server under valgrind cannot raise its own.
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(OPEN_FILES, hard), hard))
    try:
        main()
    except KeyboardInterrupt:
        raise SystemExit(130) from None


def build() -> str:
    command = ["cargo", "build", "--profile=measure", "--package=shoal"]
    subprocess.run(command, cwd=ROOT, check=True)
    return str(ROOT / "target/measure/shoal")


def create_mesh(shoal: str, home: Path, origin_port: int) -> Mesh:
    """Its nodes end with SIGTERM: only then does a build for PGO write its profile."""
    return Mesh(
        shoal,
        home,
        site_origin=f"127.0.0.1:{origin_port}",
        timeout=SERVER_TIMEOUT_SECONDS,
        command_timeout=None,
        stops_gracefully=True,
    )


def run(command: list[str]) -> str:
    """Returns all that it prints, on standard error too."""
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if done.returncode:
        raise SystemExit(f"{command[0]} has failed:\n{done.stdout[-4000:]}")
    return done.stdout


def configure(file: str, home: Path, **values: object) -> str:
    """Writes one of configs/ with its `${names}` replaced. nginx's own variables stay."""
    text = Template((CONFIGS / file).read_text()).safe_substitute(values, home=home)
    (home / file).write_text(text)
    return str(home / file)
