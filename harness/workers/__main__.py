"""Starts a child: `python -m fuzzfarm.harness.workers [NAME=VALUE...] MODULE ARGUMENT...`."""

from __future__ import annotations

import os
import sys


def main(arguments: list[str]) -> int:
    """Call the `main` of the named module with the remaining arguments."""
    from fuzzfarm.harness.workers import startup

    startup.begin()
    import importlib

    if arguments[:1] == ["--template"]:  # `template_server.OPTION`, without its imports
        from fuzzfarm.targets.support.processes import template_server

        arguments = template_server.serve(arguments[1:])
    while "=" in arguments[0]:  # see `early_start.with_variables`
        name, _, value = arguments.pop(0).partition("=")
        os.environ[name] = value
    if "FUZZ_UNSANITIZED_VARIABLES" in os.environ:  # `sanitizer.ORIGINAL`, without its imports
        importlib.import_module("fuzzfarm.harness.workers.sanitizer").begin()
    try:
        code: int = importlib.import_module(arguments[0]).main(arguments[1:])
    finally:
        _stop_timers()
    return code


def _stop_timers() -> None:
    """Stop all timers. Python removes their handlers when it exits, so a tick would be fatal."""
    import signal

    for timer in (signal.ITIMER_REAL, signal.ITIMER_VIRTUAL, signal.ITIMER_PROF):
        signal.setitimer(timer, 0)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
