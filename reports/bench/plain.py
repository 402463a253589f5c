"""The usual way, for comparison: plain atheris on one check, ending at its first crash.

`python -m fuzzfarm.reports.bench.plain SPEC` reads the same spec as our worker and uses the same
instrumentation; everything else is what a hand-written atheris script does.
"""

from __future__ import annotations

import pathlib
import resource
import sys
from typing import Any

from fuzzfarm.harness.protocol.channel import Channel
from fuzzfarm.harness.protocol.spec import read
from fuzzfarm.harness.workers.loading import load_job


def main(arguments: list[str]) -> int:
    """Fuzz the check of the spec file that comes first, with the options of libFuzzer's behind it;
    the exit code is libFuzzer's."""
    import atheris

    spec = read(pathlib.Path(arguments[0]))
    loaded = load_job(spec, instrumented=True)
    run, subject = loaded.run, loaded.adapter

    def begin(data: bytes, subject: Any) -> object:
        """The first execution: whoever waits for it is told."""
        nonlocal run
        run = loaded.run
        Channel(spec.event_fd).say_ready()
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
    """The most memory until now, which libFuzzer looks at: it begins with that of our parent."""
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
