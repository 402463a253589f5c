"""Runs a case with atheris through `fuzz_one_input`, as atheris and Hypothesis document it.

It uses fuzzfarm's instrumentation so that both tools cover the same modules. The instrumentation of
atheris would cover whole top-level packages.
"""

from __future__ import annotations

import sys

from fuzzfarm.harness.workers import limits
from fuzzfarm.harness.workers.instrumentation import import_hook
from fuzzfarm.reports.bench.choices import referee


def main(arguments: list[str]) -> int:
    """Fuzz the case until the referee exits the process."""
    import atheris
    from hypothesis import HealthCheck

    limits.die_with_parent()
    run_spec = referee.read(arguments[0])
    watcher = referee.Referee(run_spec)
    import_hook.install(watcher.case.instrument)
    test = watcher.test(database=None, suppress_health_check=list(HealthCheck))
    watcher.start()
    atheris.Setup(["atheris", f"-seed={run_spec.seed}"], test.hypothesis.fuzz_one_input)
    atheris.Fuzz()
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
