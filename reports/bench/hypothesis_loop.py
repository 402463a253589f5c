"""The plain Hypothesis baseline, which tests one check with the target's strategy.

Run this module with a spec file. It continues after failures until it is killed. It saves one
failing input for each distinct error and line as `failed-<sha256>` in the spec's folder. An input
that kills the process remains in `last-input`.
"""

from __future__ import annotations

import hashlib
import itertools
import pathlib
import sys
import traceback
from collections.abc import Callable
from typing import Any

from fuzzfarm.harness.workers import limits
from fuzzfarm.harness.workers.loading import Loaded, load_job
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.harness.workers.timing.time_limit import TooLongError, cpu_limit
from fuzzfarm.targets.toolkit.references import load

ROUND = 5000
"""The number of examples in one round. Each round uses a new random seed."""


def main(arguments: list[str]) -> int:
    """Run the spec's check with its strategy until the process is killed."""
    from hypothesis import HealthCheck, Phase, given, seed, settings

    limits.die_with_parent()
    spec = read(pathlib.Path(arguments[0]))
    loaded = load_job(spec, instrumented=False)
    if loaded.inputs.strategy is None:
        print(f"{spec.job} has no Hypothesis strategy", file=sys.stderr)
        return 2
    strategy = load(loaded.inputs.strategy)()
    check = recording(spec, loaded)
    for number in itertools.count(spec.seed):
        running = settings(
            max_examples=ROUND,
            deadline=None,
            database=None,
            phases=(Phase.generate, Phase.target),
            suppress_health_check=list(HealthCheck),
        )
        over: Any = given(strategy)
        seeded: Any = seed(number)
        seeded(running(over(check)))()
    return 0


def recording(spec: Spec, loaded: Loaded) -> Callable[[bytes], None]:
    """Wrap the check in a function that saves failing inputs in the spec's folder and never
    raises."""
    folder = pathlib.Path(spec.folder)
    max_size_bytes, timeout_s = loaded.check.max_size_bytes, loaded.check.timeout_s
    memory = last_input.create(folder, max_size_bytes)
    seen: set[str] = set()

    def check(data: bytes) -> None:
        data = data[:max_size_bytes]
        start = last_input.HEADER_BYTES
        memory[start : start + len(data)] = data
        memory[: last_input.COUNT_AT] = (len(data) + 1).to_bytes(8, "little")
        try:
            with cpu_limit(timeout_s):
                loaded.run(data, loaded.adapter)
        except (Exception, TooLongError) as error:  # the benchmark records every kind of failure
            where = traceback.extract_tb(error.__traceback__)[-1]
            name = f"{type(error).__name__}:{where.filename}:{where.lineno}:{str(error)[:60]}"
            if name not in seen and len(seen) < 500:
                seen.add(name)
                digest = hashlib.sha256(data).hexdigest()
                (folder / f"failed-{digest}").write_bytes(data)

    return check


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
