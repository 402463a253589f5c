"""The plain atheris baseline, which fuzzes one check and stops at the first crash.

`python -m fuzzfarm.reports.bench.plain SPEC` reads the same spec and uses the same instrumentation
as fuzzfarm's worker. Otherwise it behaves like a hand-written atheris script.
"""

from __future__ import annotations

import pathlib
import resource
import sys
from typing import Any

from fuzzfarm.harness.workers.loading import load_job
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.spec import read


def main(arguments: list[str]) -> int:
    """Fuzz a check. The first argument is the spec file, and the rest are libFuzzer options.

    The process exits with libFuzzer's exit code.
    """
    import atheris

    spec = read(pathlib.Path(arguments[0]))
    loaded = load_job(spec, instrumented=True)
    run, subject = loaded.run, loaded.adapter

    def begin(data: bytes, subject: Any) -> object:
        """Report the first execution on the event channel, then run it."""
        nonlocal run
        run = loaded.run
        Channel(spec.event_fd).send_ready()
        return run(data, subject)

    if spec.event_fd >= 0:
        run = begin

    def test_one_input(data: bytes) -> None:
        run(data, subject)

    flags = [
        "plain",
        f"-seed={spec.seed}",
        f"-max_len={loaded.check.max_size_bytes}",
        f"-runs={spec.executions}",
        "-reload=0",
        f"-timeout={max(int(loaded.check.timeout_s), 1)}",
        f"-rss_limit_mb={max(256, _peak_mib()) + loaded.check.memory_mib}",
        f"-artifact_prefix={spec.folder}/",
        *arguments[1:],
    ]
    atheris.Setup([*flags, spec.corpus, *spec.seeds], test_one_input)
    atheris.Fuzz()
    return 0


def _peak_mib() -> int:
    """Return the peak memory use in MiB, which libFuzzer checks. It starts at the parent's peak."""
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
