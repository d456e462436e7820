"""Makes `harness` the package in tests/harness, for the scripts of this directory."""

from pathlib import Path

__path__ = [str(Path(__file__).resolve().parents[3] / "tests/harness")]
