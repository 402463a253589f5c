"""Runs code inside libFuzzer without its signal handlers and time limit."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.harness.instrumentation import sys_monitoring
from fuzzfarm.harness.instrumentation.traced_counts import TracedCounters
from fuzzfarm.harness.instrumentation.variants import sources
from fuzzfarm.harness.protocol.spec import Spec

NEVER: Final = 1_000_000
"""A time limit that is never reached: libFuzzer's `-timeout=0` does not switch the limit off."""
_SIGNALS: Final = ("segv", "bus", "abrt", "ill", "fpe", "int", "term", "xfsz", "usr1", "usr2")
NO_HANDLERS: Final = tuple(f"-handle_{name}=0" for name in _SIGNALS)
"""The options that stop libFuzzer from handling these signals, so that the worker can."""


def run_with_hooks(spec: Spec, execute: Callable[[], object]) -> None:
    """Call `execute`, which must end the process, with libFuzzer's comparison hook active."""
    if not sys_monitoring.has_atheris():
        from fuzzfarm.harness.engines.atheris.python_loop import Comparing

        # A worker alternates between tracing and comparing, and either may break the subject.
        TracedCounters()
        with Comparing(tuple(sources), is_traced=True)():
            execute()
        return
    import atheris

    # Comparisons go through libFuzzer's hook only while it is fuzzing.
    options = (f"-timeout={NEVER}", "-rss_limit_mb=0", f"-artifact_prefix={spec.folder}/")
    library: Any = atheris
    library.Setup(["fuzzfarm", *options, *NO_HANDLERS], lambda _data: execute())
    library.Fuzz()
