"""Where the recorded releases are."""

from pathlib import Path

HERE = Path(__file__).parent
