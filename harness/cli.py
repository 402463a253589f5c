"""The program `fuzz`: what begins before its command line is read."""

from __future__ import annotations

import sys

from fuzzfarm.harness import early


def main() -> int:
    """Entry point of `fuzz`: returns the exit code."""
    if sys.argv[1:2] == ["run"]:
        early.begin()
    from fuzzfarm.harness.children import start

    start.begin()
    from fuzzfarm.harness import outcome
    from fuzzfarm.harness.commands import fuzz

    return outcome.run(fuzz)
