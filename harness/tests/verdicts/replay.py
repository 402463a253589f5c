"""Repeats the steps of a mismatch, one on each line of stdin, and leaves the project to inspect."""

from __future__ import annotations

import pathlib
import sys
import tempfile

from fuzzfarm.harness.tests.verdicts.machine import start


def main() -> int:
    kind, *steps = filter(None, map(str.strip, sys.stdin))
    session = start(kind, pathlib.Path(tempfile.mkdtemp(prefix="verdicts-")))
    for step in steps:
        session.take(step)
    print(*session.mismatches, sep="\n")
    print(f"The project is in {session.farm.project}, and its state in {session.farm.home}.")
    return 1 if session.mismatches else 0


if __name__ == "__main__":
    sys.exit(main())
