"""`python -m fuzzfarm.targets.release`: the suite `build` by itself, in the folder of a project.

It needs neither an engine nor Linux, so a release can be tried on the systems of its users.
"""

from __future__ import annotations

import sys

from fuzzfarm.targets.release.build import SCENARIOS, check
from fuzzfarm.targets.release.project import project
from fuzzfarm.targets.support import output_streams
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.oracles import Violation


def main() -> int:
    """Play each scenario; returns the exit code of the farm: 0, 1 for a broken promise, or that of
    a mistake in the project."""
    worst = 0
    for name in SCENARIOS:
        try:
            told = check(name.encode(), project())
        except Violation as broken:
            told, worst = f"FAILED: {broken}", 1
        except FarmError as mistake:
            sys.stderr.write(f"{mistake}\n")
            return mistake.exit_code
        sys.stdout.write(f"{name:9} {told}\n")
        sys.stdout.flush()
    return worst


if __name__ == "__main__":
    output_streams.install()
    sys.exit(main())
