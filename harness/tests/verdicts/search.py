"""Runs random sessions for some minutes, and prints the steps of each mismatch for `replay`."""

from __future__ import annotations

import argparse
import collections
import pathlib
import shutil
import sys
import tempfile
import time
from collections.abc import Sequence

from fuzzfarm.harness.tests.verdicts.machine import KINDS, explore, start


def search(folder: pathlib.Path, minutes: float, seed: int, kinds: Sequence[str] = KINDS) -> int:
    """Return the number of mismatches. Each session has the next seed, which decides its kind."""
    deadline_s = time.monotonic() + 60 * minutes
    counts: collections.Counter[str] = collections.Counter()
    mismatches = 0
    while time.monotonic() < deadline_s:
        kind = kinds[seed % len(kinds)]
        session = start(kind, folder / str(seed))
        explore(session, seed)
        shutil.rmtree(folder / str(seed))
        heading = f"seed {seed}, {kind}: {dict(session.counts)}"
        print(heading, *session.mismatches, sep="\n", flush=True)
        counts += session.counts
        mismatches += len(session.mismatches)
        seed += 1
    print(f"{mismatches} mismatches in all: {dict(counts)}")
    return mismatches


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=10)
    parser.add_argument("--seed", type=int, default=100)
    parser.add_argument("--kind", action="append", choices=KINDS, help="Run only this kind.")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="verdicts-") as folder:
        kinds = options.kind or KINDS
        return 1 if search(pathlib.Path(folder), options.minutes, options.seed, kinds) else 0


if __name__ == "__main__":
    sys.exit(main())
