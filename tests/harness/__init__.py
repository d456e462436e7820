"""What Python tests and benches share. It needs only the standard library.

Each directory of scripts has a `harness.py` whose `__path__` is this directory, so a script imports
`harness.mesh` with any interpreter, working directory and environment.
"""
