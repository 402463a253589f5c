"""`python -m fuzzfarm.targets.release` runs the suite `build` alone, in a project's folder.

It needs neither a fuzzing engine nor Linux, so a release can be tested on its users' systems.
"""

from __future__ import annotations

import sys

from fuzzfarm.targets.release.build import SCENARIOS, check
from fuzzfarm.targets.release.project import project
from fuzzfarm.targets.support import output_streams
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.oracles import Violation


def main() -> int:
    """Run each scenario and return the exit code.

    The code is 0 on success, 1 for a violation, or the code of the FarmError for a setup error.
    """
    worst = 0
    for name in SCENARIOS:
        try:
            text = check(name.encode(), project())
        except Violation as broken:
            text, worst = f"FAILED: {broken}", 1
        except FarmError as mistake:
            sys.stderr.write(f"{mistake}\n")
            return mistake.exit_code
        sys.stdout.write(f"{name:9} {text}\n")
        sys.stdout.flush()
    return worst


if __name__ == "__main__":
    output_streams.install()
    sys.exit(main())
