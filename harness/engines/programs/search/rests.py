"""Rests the callables in which earlier workers of a job have hung until they were killed.

A hang in native code cannot be interrupted, and costs about ten seconds. A new worker would soon
repeat it, and the other callables would hardly run.
"""

from __future__ import annotations

import collections
from collections.abc import Callable, Iterable
from typing import Final

from fuzzfarm.harness.engines.byte_mutation.loop import Execute, ExecutionOutcome
from fuzzfarm.targets.frontends.pyfunction.programs.program import encoded, loads

SKIPPED: Final = 20_000
"""The number of new programs with a callable that are skipped for each of its hangs."""


class Rests:
    """The resting callables of one worker. `on_skip` is called in place of an execution."""

    def __init__(self, hung_inputs: Iterable[bytes], on_skip: Callable[[], None]) -> None:
        self._on_skip = on_skip
        self._left = collections.Counter[bytes]()
        for program in map(loads, hung_inputs):
            if program is not None and program.steps:
                self._left[encoded(program.steps[-1].name)] += SKIPPED

    def __bool__(self) -> bool:
        return bool(self._left)

    def guarded(self, execute: Execute) -> Execute:
        """Return a function that executes a program unless it names a resting callable."""

        def execute_others(data: bytes) -> ExecutionOutcome | None:
            name = next((name for name in self._left if name in data), None)
            if name is None:
                return execute(data)
            self._left[name] -= 1
            if not self._left[name]:
                del self._left[name]
            self._on_skip()
            return ExecutionOutcome.IGNORED

        return execute_others
