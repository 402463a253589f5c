"""Lets the grammar of `--format` take turns with the mutations of a native fuzzer.

The fuzzer stops at the end of each turn, and asks for the next. A job therefore uses one core, and
repeats if its work is counted.
"""

from __future__ import annotations

import contextlib
import os
import pathlib
import random
from collections.abc import Callable, Mapping, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.engines.byte_mutation import scheduler
from fuzzfarm.harness.engines.byte_mutation.scheduler import NEW_BRANCH, NEW_COUNT, Strategy
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.toolkit import formats, mutator_errors
from fuzzfarm.targets.toolkit.binaries import companions

OWN: Final = "native"
"""The strategy that stands for all of the fuzzer's own mutations."""
TURN_S: Final = 0.05
MOST_TURNS_CHARGED: Final = 5
"""The most that one turn costs, so that a hang does not keep its strategy out for minutes."""
FIRST_COUNT: Final = 16
"""The executions in a strategy's first turn. Each later one has at most four times as many."""
MOST_BYTES: Final = 1 << 20
"""The size of the inputs of one turn, with four bytes for the length of each."""
_OWN_S: Final = 25e-6
_GRAMMAR_S: Final = 400e-6
"""The cost of an execution in a run that counts its work, without and with the grammar."""


class Totals(NamedTuple):
    """The work of a worker so far."""

    executions: int
    edges: int
    inputs: int
    """The number of inputs that the fuzzer has kept for new coverage."""
    cpu_s: float
    """The CPU time of the fuzzer and the grammar together."""


class Batch(NamedTuple):
    """One turn: either inputs to run, or a number of the fuzzer's own mutations."""

    inputs: Sequence[bytes] = ()
    own_executions: int = 0


class GrammarTurns:
    """The turns of one worker. The files in `folders` are the parents, which `decode` unwraps."""

    def __init__(
        self,
        spec: Spec,
        format_name: str,
        flags: Mapping[str, int],
        folders: Sequence[pathlib.Path],
        decode: Callable[[bytes], bytes] = bytes,
    ) -> None:
        self._mutate = mutator_errors.forgiving(formats.FORMATS[format_name].mutate)
        self._max_size = min(companions.max_len(flags, ()), MOST_BYTES - 4)
        self._translation = companions.PRINTABLE if flags.get("only_ascii") else None
        self._folders, self._decode = folders, decode
        self._rng = random.Random(spec.seed)
        self._is_counted = spec.deterministic or spec.executions >= 0
        self._names: set[str] = set()
        self._parents: list[bytes] = []
        self._scheduler = scheduler.Scheduler(
            [
                Strategy(OWN, lambda _: self._leave_to_fuzzer(), 6, 0.2),
                Strategy("grammar", lambda _: self._mutate_parents(), 2, 0.03),
                # From nothing, a grammar reaches far more code than any mutation.
                Strategy("generation", lambda _: self._make(bytes), 1, 0.02, head_start_s=0.5),
            ]
        )
        self._counts = {turn.strategy.name: FIRST_COUNT for turn in self._scheduler.turns}
        """The executions in the next turn of each strategy."""
        self._turn = self._scheduler.turns[0]
        self._before: Totals | None = None
        self._batch = Batch()

    @property
    def accounts(self) -> dict[str, dict[str, float]]:
        """The effort and the finds of each strategy."""
        return {turn.strategy.name: turn.account.totals() for turn in self._scheduler.turns}

    def next(self, totals: Totals, length_s: float = TURN_S) -> Batch:
        """Charge the turn that has ended, and return the next one."""
        if self._before is not None:
            # A restarted fuzzer may have loaded only a part of the corpus.
            totals = totals._replace(edges=max(totals.edges, self._before.edges))
            self._charge(self._before, totals, length_s)
        self._before, self._turn = totals, self._scheduler.next()
        self._turn.strategy.step(length_s)
        return self._batch

    def _charge(self, before: Totals, now: Totals, length_s: float) -> None:
        turn = self._turn
        executions = max(now.executions - before.executions, 1)
        inputs = now.inputs - before.inputs
        cost_s = max(now.cpu_s - before.cpu_s, length_s / 100)
        if self._is_counted:
            cost_s = executions * (_GRAMMAR_S if self._batch.inputs else _OWN_S)
        name = turn.strategy.name
        done = min(len(self._batch.inputs) or executions, executions)
        self._counts[name] = min(int(done * length_s / cost_s) + 1, 4 * self._counts[name])
        turn.account.executions += executions
        turn.account.inputs += inputs
        finds = NEW_BRANCH * (now.edges - before.edges) + NEW_COUNT * inputs
        self._scheduler.charge(turn, min(cost_s, MOST_TURNS_CHARGED * length_s), finds)

    def _leave_to_fuzzer(self) -> None:
        self._batch = Batch(own_executions=self._counts[OWN])

    def _mutate_parents(self) -> None:
        self._read_parents()
        self._make(self._parent)

    def _make(self, parent: Callable[[], bytes]) -> None:
        inputs: dict[bytes, None] = {}
        left = MOST_BYTES
        for _ in range(self._counts[self._turn.strategy.name]):
            # libFuzzer rejects an empty mutation.
            data = self._mutate(parent(), self._max_size, self._rng) or b"\n"
            left -= len(data) + 4
            if left < 0:
                break
            inputs[data.translate(self._translation)] = None
        self._batch = Batch([*inputs])

    def _parent(self) -> bytes:
        """Return a kept input. Recent ones are preferred, as they have had the fewest mutations."""
        if not self._parents:
            return b""
        return self._parents[-1 - int(len(self._parents) * self._rng.random() ** 2)]

    def _read_parents(self) -> None:
        for folder in self._folders:
            names = os.listdir(folder)  # noqa: PTH208 - each turn lists thousands of known files
            for name in sorted(set(names) - self._names):
                self._names.add(name)
                # The fuzzer may have replaced the file, and Go ignores one that it cannot read.
                with contextlib.suppress(FileNotFoundError, ValueError):
                    data = self._decode((folder / name).read_bytes())
                    if len(data) <= self._max_size:
                        self._parents.append(data)
