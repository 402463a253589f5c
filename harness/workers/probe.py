"""Makes a replay process a probe: one that instruments the subject exactly as a worker does.

The supervisor compares probes with different exclusions to find code that instrumentation breaks.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.harness.instrumentation import sys_monitoring
from fuzzfarm.harness.protocol.channel import Channel
from fuzzfarm.harness.protocol.spec import Spec
from fuzzfarm.harness.workers import lifecycle
from fuzzfarm.harness.workers.engines import module_of
from fuzzfarm.harness.workers.loading import Loaded

_SIGNALS: Final = ("segv", "bus", "abrt", "ill", "fpe", "int", "term", "xfsz", "usr1", "usr2")


def load(spec: Spec, channel: Channel) -> Loaded | None:
    """Load the job as a worker of its engine does; None if it was refused, which is reported."""
    loaded = lifecycle.load(module_of(spec.probe).DRIVE, spec, channel)
    if loaded is not None and loaded.suite is not None:
        _fail_without_setup(loaded.suite)
    return loaded


def _fail_without_setup(suite: Any) -> None:
    """Make it a failure that a test cannot be set up, which a replay would pass over."""
    usual = suite.turn

    def turn(*arguments: Any, **keywords: Any) -> Any:
        ended = usual(*arguments, **keywords)
        if ended.reason and not ended.meant:
            raise RuntimeError(ended.reason)
        return ended

    suite.turn = turn


def run(spec: Spec, execute: Callable[[], object]) -> None:
    """Call `execute`, which must end the process, with the hooks of the engine in place."""
    lifecycle.expect_imports(spec)
    if spec.probe.startswith("choices"):
        from fuzzfarm.harness.engines.choices.feedback import Feedback

        Feedback().install()
    elif spec.probe == "atheris" and sys_monitoring.has_atheris():
        import atheris

        from fuzzfarm.harness.engines.atheris.worker import NEVER

        # Comparisons go through libFuzzer's hook only while it is fuzzing.
        options = (f"-timeout={NEVER}", "-rss_limit_mb=0", f"-artifact_prefix={spec.folder}/")
        handlers = (f"-handle_{name}=0" for name in _SIGNALS)
        library: Any = atheris
        library.Setup(["fuzzfarm", *options, *handlers], lambda _data: execute())
        library.Fuzz()
    execute()
