"""Runs a case with plain Hypothesis, in repeated rounds with a new random seed each."""

from __future__ import annotations

import itertools
import sys
from typing import Any

from fuzzfarm.harness.workers import limits
from fuzzfarm.reports.bench import rivals
from fuzzfarm.reports.bench.choices import referee
from fuzzfarm.reports.bench.hypothesis_loop import ROUND


def main(arguments: list[str]) -> int:
    """Run the test repeatedly until the referee exits the process."""
    from hypothesis import HealthCheck, Phase, seed

    limits.die_with_parent()
    run_spec = referee.read(arguments[0])
    watcher = referee.Referee(run_spec)
    test = watcher.test(
        max_examples=ROUND,
        database=None,
        phases=(Phase.generate, Phase.target),
        suppress_health_check=list(HealthCheck),
    )
    watcher.start()
    for number in itertools.count(rivals.SEEDS_APART * run_spec.seed):
        seeded: Any = seed(number)
        seeded(test)()
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
