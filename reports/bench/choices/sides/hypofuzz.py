"""Runs a case with HypoFuzz, which collects `test_case` from this file through pytest.

HypoFuzz accepts no random seed. The measured time is that of its worker process, from the first
test case on.
"""

from __future__ import annotations

import os
import sys
from typing import Any, Final

from fuzzfarm.reports.bench import rivals
from fuzzfarm.reports.bench.choices import referee

SPEC: Final = "FUZZ_BENCH_CHOICES_SPEC"
"""The environment variable that passes the spec's path to the HypoFuzz worker."""


def main(arguments: list[str]) -> int:
    """Run HypoFuzz until the parent process kills it."""
    rivals.hand_to_hypofuzz(__file__, SPEC, arguments[0])
    return 0


def _made() -> Any:
    from hypothesis import HealthCheck

    checks = [item for item in HealthCheck if item is not HealthCheck.nested_given]
    watcher = referee.Referee(referee.read(os.environ[SPEC]))
    return watcher.test(suppress_health_check=checks)


if SPEC in os.environ and __name__ != "__main__":
    test_case = _made()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
