"""The entry point of `triage`, which handles signals before it imports the commands."""

from __future__ import annotations

import sys

from fuzzfarm.harness.planning.project_python import entry
from fuzzfarm.harness.support import entry_points
from fuzzfarm.targets.support import descriptors, status_line


def main() -> int:
    """Run `triage` and return its exit code."""
    return entry_points.run("triage", _main)


def _main() -> int:
    if sys.argv[1:2] == ["verify"]:
        descriptors.open_closed_streams()
        status_line.start(is_eager="--json" not in sys.argv)
    try:
        return _run_command()
    finally:
        status_line.stop()


def _run_command() -> int:
    entry.enter("triage", "fuzzfarm.triage")
    from fuzzfarm.harness.workers import startup

    startup.begin()
    from fuzzfarm.harness.support import early_start, exit_status
    from fuzzfarm.triage.command_group import triage

    early_start.use_template(has_many_children=sys.argv[1:2] == ["verify"])
    return exit_status.run(triage)


def __getattr__(name: str) -> object:
    """Import the click group `triage` on first use."""
    if name != "triage":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from fuzzfarm.triage.command_group import triage

    return triage
