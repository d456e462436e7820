"""Runs the checks of CloudFront's API in turn, on one mesh. Each makes its own resources.

The first argument of `visit` has the beginnings of their names, separated by commas. A name is
`SCENARIO.FUNCTION`, and the function is in `cloudfront_SCENARIO.py`.
"""

import importlib
import os
import sys
import time
import traceback
from pathlib import Path

import cloudfront_origin
import kit
import rules_kit


def visit(selection, *arguments):
    # Not at the top, since the origin needs no boto3.
    from cloudfront_kit import CHECKS

    prefixes = selection.split(",")
    for prefix in prefixes:
        importlib.import_module(f"cloudfront_{prefix.partition('.')[0]}")
        assert any(name.startswith(prefix) for name in CHECKS), f"no check begins with {prefix}"
    mesh = rules_kit.attach(*arguments)
    # The checks put guards before its origin, and then it answers only for its own domains.
    rules_kit.apply_site(mesh, "aliases = ['127.0.0.1']")
    os.environ.update(
        AWS_EC2_METADATA_DISABLED="true",
        # A client that is given no endpoint stays on loopback.
        AWS_ENDPOINT_URL=f"http://{rules_kit.unused()}",
    )
    failures = []
    for name, check in CHECKS.items():
        if name.startswith(tuple(prefixes)):
            start = time.monotonic()
            try:
                check(mesh)
            except Exception as error:
                failures.append(f"FAILED {name} ({places(error)}): {str(error)[:1500]}")
            print(f"{time.monotonic() - start:5.1f} s {name}")
    sys.exit("\n".join(failures) or None)


def places(error):
    """A traceback on one line, since a failed test shows only the end of the output."""
    frames = [(Path(it.filename), it.lineno) for it in traceback.extract_tb(error.__traceback__)]
    ours = [f"{file.name}:{line}" for file, line in frames if file.name.startswith("cloudfront_")]
    return " > ".join([*ours, type(error).__name__])


if __name__ == "__main__":
    kit.main(cloudfront_origin.serve, visit)
