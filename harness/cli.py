"""The entry point of `fuzz`: the steps that come before its command line is read."""

from __future__ import annotations

import sys

from fuzzfarm.harness.planning.project_python import entry
from fuzzfarm.harness.support import entry_points
from fuzzfarm.targets.support import descriptors, status_line

SUMMARIZED = ("run", "diff", "gate", "nightly")
"""Commands that print a summary no matter how early they are interrupted."""
WITH_PROGRESS = ("run", "diff", "gate", "suggest", "coverage", "doctor", "list")


def main() -> int:
    """Run `fuzz` and return its exit code."""
    return entry_points.run("fuzz", _main, held=any(verb in SUMMARIZED for verb in sys.argv[1:2]))


def _main() -> int:
    if any(verb in WITH_PROGRESS for verb in sys.argv[1:2]):
        descriptors.open_closed_streams()
        status_line.start(is_eager="--json" not in sys.argv)
    try:
        return _run_command()
    finally:
        status_line.stop()


def _run_command() -> int:
    entry.enter("fuzz", "fuzzfarm.harness")
    from fuzzfarm.harness.support import early_start

    verb = "".join(sys.argv[1:2])
    early_start.use_template(at_once=verb == "run", has_many_children=verb in ("gate", "diff"))
    from fuzzfarm.harness.workers import startup

    startup.begin()
    from fuzzfarm.harness.commands import fuzz
    from fuzzfarm.harness.support import exit_status

    return exit_status.run(fuzz)
