"""Runs one of the three programs, and reports an error that comes before its command starts.

This module runs before all others, so it imports only modules that load at once.
"""

from __future__ import annotations

import sys

from fuzzfarm.harness.support import signals

TYPE_CHECKING = False  # importing `typing` would delay the signal handlers
if TYPE_CHECKING:
    from collections.abc import Callable


def run(name: str, main: Callable[[], int], *, held: bool = False) -> int:
    """Call a program's `main` as `signals.run` does, and return its exit code."""

    def reporting() -> int:
        try:
            return main()
        except (Exception, KeyboardInterrupt) as error:
            signals.hold()
            from fuzzfarm.harness.support import exit_status

            return exit_status.report_early(name, sys.argv[1:], error)

    return signals.run(reporting, held=held)
