"""Entry point for the steps of `action.yml`: `python -m fuzzfarm.reports.action [STEP]`."""

from __future__ import annotations

import sys

from fuzzfarm.targets.support import farm_packages, output_streams

if __name__ == "__main__":
    # In the project's interpreter, this must precede the first import of a library such as click.
    farm_packages.prefer_own_libraries()
    # The code under test can write to the code cache, and this step has a token that may comment.
    if sys.argv[1:] != ["comment"]:
        from fuzzfarm.harness.workers import startup

        startup.begin()
    from fuzzfarm.harness.support import signals
    from fuzzfarm.reports.action.dispatch import SWITCHED, main

    output_streams.install()
    if SWITCHED not in sys.argv:
        sys.exit(main(sys.argv[1:]))
    # A cancelled job must still save its results, so a signal only stops the running command.
    sys.exit(signals.run(lambda: main(sys.argv[1:]), held=True))
