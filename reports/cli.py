"""The entry point of `reports`, which handles signals before it imports the commands."""

from __future__ import annotations

from fuzzfarm.harness.planning.project_python import entry
from fuzzfarm.harness.support import entry_points


def main() -> int:
    """Run `reports` and return its exit code."""
    return entry_points.run("reports", _main)


def _main() -> int:
    entry.enter("reports", "fuzzfarm.reports")
    from fuzzfarm.harness.workers import startup

    startup.begin()
    from fuzzfarm.harness.support import exit_status
    from fuzzfarm.reports.command_group import reports

    return exit_status.run(reports)


def __getattr__(name: str) -> object:
    """Import the click group `reports` on first use."""
    if name != "reports":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from fuzzfarm.reports.command_group import reports

    return reports
