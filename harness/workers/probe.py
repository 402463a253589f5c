"""Turns a replay process into a probe, which instruments the subject exactly as a worker does.

The supervisor compares probes with different exclusions to find code that instrumentation breaks.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from fuzzfarm.harness.workers import lifecycle
from fuzzfarm.harness.workers.loading import Loaded
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.spec import Spec


def load(spec: Spec, channel: Channel) -> Loaded | None:
    """Load the job as a worker of its engine does.

    If the job is rejected, report that and return None.
    """
    loaded = lifecycle.load(lifecycle.drive_of(spec.probe), spec, channel)
    if loaded is not None and loaded.suite is not None:
        _fail_without_setup(loaded.suite)
    return loaded


def _fail_without_setup(suite: Any) -> None:
    """Make a test whose setup fails raise an error. An ordinary replay would skip such a test."""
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
    probe = lifecycle.drive_of(spec.probe).probe
    if probe is not None:
        probe(spec, execute)
    execute()
