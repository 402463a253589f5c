"""The HypoFuzz baseline, which fuzzes one check with the target's Hypothesis strategy.

Run this module with a spec file. HypoFuzz collects `test_check` from this file through pytest and
runs until it is killed. Failing inputs are saved as in `hypothesis_loop`.
"""

from __future__ import annotations

import os
import pathlib
import sys
from typing import Any

from fuzzfarm.harness.workers.loading import load_job
from fuzzfarm.harness.workers.protocol.spec import read
from fuzzfarm.reports.bench import rivals
from fuzzfarm.reports.bench.hypothesis_loop import recording
from fuzzfarm.targets.toolkit.references import load

SPEC = "FUZZ_BENCH_SPEC"
"""The environment variable that passes the spec's path to the HypoFuzz workers."""


def main(arguments: list[str]) -> int:
    """Run HypoFuzz on this file."""
    rivals.hand_to_hypofuzz(__file__, SPEC, arguments[0])
    return 0


def _made() -> Any:
    """Return a Hypothesis test that runs the spec's check."""
    from hypothesis import HealthCheck, given, settings

    spec = read(pathlib.Path(os.environ[SPEC]))
    loaded = load_job(spec, instrumented=False)
    record = recording(spec, loaded)

    def test_check(data: bytes) -> None:
        record(data)

    over: Any = given(data=load(loaded.inputs.strategy or "")())
    checks = [item for item in HealthCheck if item is not HealthCheck.nested_given]
    return settings(deadline=None, suppress_health_check=checks)(over(test_check))


if SPEC in os.environ and __name__ != "__main__":
    test_check = _made()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
