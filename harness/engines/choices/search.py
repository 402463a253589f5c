"""The search for one test within a worker: explored, and made smaller where it fails."""

from __future__ import annotations

import dataclasses
import mmap
import os
import random
import time
import traceback
from collections.abc import Callable, Sequence
from typing import Any, Final

from fuzzfarm.harness.engines.choices import cases
from fuzzfarm.harness.engines.choices.cases import Case
from fuzzfarm.harness.engines.choices.explore import Explorer
from fuzzfarm.harness.engines.choices.feedback import Feedback
from fuzzfarm.harness.engines.choices.internals import ConjectureData
from fuzzfarm.harness.engines.choices.provider import Recorder, pass_over_own_modules
from fuzzfarm.harness.engines.choices.shrink import shrink
from fuzzfarm.harness.engines.choices.trees import Value
from fuzzfarm.harness.protocol.channel import Channel
from fuzzfarm.harness.protocol.messages import Broke
from fuzzfarm.harness.workers.failure_recorder import Keeper, let_go
from fuzzfarm.harness.workers.lifecycle import BROKE, refuse
from fuzzfarm.targets.toolkit import vocabulary

SHRINK_S: Final = 3.0
"""CPU seconds for making the first example of a failure smaller."""
FIRST_SHRINK_S: Final = 0.4
"""CPU seconds of the first try at that in a hunt; each further try has twice as many."""
HEAD_START_S: Final = 1.0
"""CPU seconds that a hunt explores before its first try."""
SHRINK_SHARE: Final = 0.15
"""Part of the time of a test that this may take."""


@dataclasses.dataclass(slots=True)
class Surroundings:
    """What all searches of a worker share. `memory` holds the choices of the current test case;
    None where the test itself writes down what it is given."""

    channel: Channel
    keeper: Keeper
    feedback: Feedback
    memory: mmap.mmap | None
    words: Sequence[Value] = ()
    executions: int = 0
    """Number of executions of all searches of the worker."""
    stopping: bool = False
    """The worker was told to end: nothing that takes long goes on."""
    steady: bool = False
    """Time is told by counting."""
    hunts: bool = False
    """The check may have many bugs, and only seconds for all: to find goes before to shrink."""

    def clock(self, usual: Callable[[], float]) -> Callable[[], float]:
        """What tells seconds: the usual clock, or executions, as if each took as long."""
        return (lambda: self.executions / STEADY_PER_S) if self.steady else usual


STEADY_PER_S: Final = 1000
"""Executions that stand for a second where no clock may tell it."""
MANY: Final = 200
"""Test cases of which one at least should be valid, and run each rule."""
Form = Callable[[bytes], bytes]
"""Function from the choices of the latest execution, as Hypothesis stores them, to what is kept."""


class Search:
    """Explores one test. `form` says what is kept of a test case, `name` goes before its choices
    while it runs."""

    def __init__(
        self,
        case: Case,
        around: Surroundings,
        rng: random.Random,
        name: bytes = b"",
        form: Form = bytes,
        smaller: Callable[[bytes], None] = lambda _: None,
    ) -> None:
        """`smaller` is told of each failing test case, and when it became smaller."""
        pass_over_own_modules()
        self._around = around
        self._name = name
        self._form = form
        self._smaller = smaller
        self._failing: list[tuple[str, bytes, float]] = []
        """Fingerprints and test cases that are to be made smaller, with the seconds for a try."""
        self._first_s = FIRST_SHRINK_S if around.hunts else SHRINK_S
        self._shrinking_s = SHRINK_SHARE * HEAD_START_S if around.hunts else -SHRINK_S
        """Seconds that count against its share for shrinking."""
        self.marks: set[str] = set()
        """Fingerprints of its failures."""
        self.explorer = Explorer(
            case, around.feedback, rng, self._keep, words=around.words, recorder=self._record
        )

    @property
    def warning(self) -> str:
        """Warning for a person about the test, after enough test cases; empty: none."""
        explorer = self.explorer
        if explorer.executions < MANY:
            return ""
        if not explorer.valid:
            return "tests nothing: assume() or filter() refuse every test case"
        seen = explorer.pool.has_seen
        idle = sorted(rule for rule in explorer.case.rules if not seen(("step", rule)))
        return f"rules that never ran: {', '.join(idle)}" if idle else ""

    def step(self) -> bytes | None:
        """Test case to be stored, when one more execution showed something new; else None."""
        found = self.explorer.step()
        return None if found is None else self._form(cases.stored(found))

    def replay(self, choices: Sequence[Any]) -> bool:
        """Run a stored test case as it is; whether it is one worth mutating."""
        entries = self.explorer.pool.entries
        latest = entries[-1] if entries else None
        self.explorer.replay(choices)
        entries = self.explorer.pool.entries
        return bool(entries) and entries[-1] is not latest

    def shrink(self, spent_s: float, clock: Callable[[], float]) -> None:
        """Make the first example of a failure smaller, if that took little of the time so far."""
        if not self._failing or self._shrinking_s > SHRINK_SHARE * spent_s:
            return
        mark, data, try_s = self._failing.pop(0)
        waiting, before_s = len(self._failing), clock()
        used_s = self._around.clock(time.process_time)
        end_s = used_s() + try_s
        keeper = _Smallest(self._around.keeper, self._form)
        best = shrink(
            self.explorer, keeper, mark, data, lambda: self._around.stopping or used_s() > end_s
        )
        keeper.hand_over()
        self._smaller(best)
        del self._failing[waiting:]  # what came up on the way was kept, and is small already
        if used_s() > end_s and try_s < SHRINK_S:
            self._failing.append((mark, best, 2 * try_s))
        self._shrinking_s += clock() - before_s

    def _record(self) -> Recorder | None:
        around = self._around
        around.executions += 1
        if around.memory is None:
            return None
        return Recorder(around.memory, around.executions, self._name)

    def _keep(self, error: BaseException, data: ConjectureData) -> None:
        if not self._name:  # a test with a name is one of a user's suite, and any error its failure
            refuse(error, self._around.channel)
        if self._around.keeper.is_blocked(error):
            return
        try:
            told = cases.stored(data)
            self._around.keeper.keep(error, self._form(told))
            mark = self._around.keeper.mark_of(error)
            if mark not in self.marks:  # new to this test, if not to the worker
                self.marks.add(mark)
                self._failing.append((mark, told, self._first_s))
                self._smaller(told)
        except BaseException:  # our own bug: it must not look like one of the subject
            self._around.channel.say(Broke(traceback.format_exc()))
            os._exit(BROKE)


class _Smallest:
    """A keeper of the smallest failing test case alone: a run tries only a few of one crash."""

    def __init__(self, keeper: Keeper, form: Form) -> None:
        self._keeper, self._form = keeper, form
        self._best: tuple[BaseException, bytes] | None = None
        self.mark_of = keeper.mark_of

    def keep(self, error: BaseException, data: bytes) -> None:
        """Note a failure; of equal sizes the shrinker's later one is the simpler."""
        let_go(error)
        formed = self._form(data)
        if self._best is None or len(formed) <= len(self._best[1]):
            self._best = error, formed

    def hand_over(self) -> None:
        """Have the worker's keeper report it."""
        if self._best is not None:
            self._keeper.keep(*self._best)


def words() -> list[Value]:
    """Return the code's words as bytes and as text, in a list that grows with later imports."""
    found: list[Value] = []
    known: set[bytes] = set()

    def update() -> None:
        new = [word for word in vocabulary.words() if word not in known]
        known.update(new)
        found.extend([*new, *(word.decode() for word in new if _is_text(word))])

    update()
    vocabulary.listen(update)
    return found


def _is_text(word: bytes) -> bool:
    try:
        word.decode()
    except UnicodeDecodeError:
        return False
    return True
