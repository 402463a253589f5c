"""Writes a reduced story as calls to the user's store, which end with the failure."""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence

from fuzzfarm.targets.kit import story_scripts
from fuzzfarm.targets.kit.operations import Operation, can_replay
from fuzzfarm.targets.kv.checks.machine.in_process_judging import is_filling
from fuzzfarm.targets.kv.explaining import assertions
from fuzzfarm.targets.kv.explaining.assertions import Absence, Demand, Marker
from fuzzfarm.targets.kv.explaining.loops import NUMBERED, Loop, is_unusual, unfolded
from fuzzfarm.targets.kv.explaining.observing import observe, written_keys
from fuzzfarm.targets.kv.explaining.scripting import StoreScript, numbers
from fuzzfarm.targets.kv.interface import REOPENINGS
from fuzzfarm.targets.kv.subjects.shape import OwnStore
from fuzzfarm.targets.toolkit.calls import Ending
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.scripts import Script, Step
from fuzzfarm.targets.toolkit.source_lines import SourceLine


class Writer:
    """The writer of one story, which ends with `error`."""

    def __init__(self, subject: OwnStore, story: Sequence[Loop], error: BaseException) -> None:
        self._subject = subject
        self._shape = subject.shape
        self._story = story
        self._error = error
        self._operations = [*unfolded(story)]
        # A call that has hung or exhausted the memory cannot be made again.
        repeatable = self._operations if can_replay(error) else self._operations[:-1]
        self._seen = observe(subject, repeatable)
        self._script = StoreScript(subject, self._operations, self._seen)

    def write(self) -> tuple[str, Script | None]:
        """Return the right outcome in words, and the script."""
        last = self._operations[-1]
        imports: list[str] = []
        *before, call = self._last_lines()
        if not isinstance(self._error, Violation):
            may_reject = last.name == "incr" or is_unusual(last)
            raising = story_scripts.surviving(call, self._error, may_reject=may_reject)
            imports += raising.imports
            words = story_scripts.instead_of(self._error)
            if is_unusual(last) and isinstance(self._error, Exception):
                words = "an answer, or a deliberate rejection"
            demand = Demand(words, raising.test)
            _, outcome = raising.session[-1]
        elif last.name == "count":
            demand = assertions.within_capacity(call, self._subject.features.capacity)
            outcome = str(self._seen.kept)
        else:
            made = self._seen.calls[-1][-1]
            absence = Absence(self._raises_for_missing(last.name), self._marker())
            demand = assertions.of(self._shape, call, last, self._error, made.value, absence)
            outcome = story_scripts.outcome_of(made)
        if not self._script.is_possible:
            return demand.words, None
        story = self._script.story(
            [*self._script.steps(self._story[:-1]), *map(Step, before)],
            Step(call, outcome),
            demand.statements,
            line=self._line(),
            imports=imports,
            definitions=[self._finder()],
        )
        if not can_replay(self._error):  # a store that hangs may also hang in `close`
            story = dataclasses.replace(story, closing=())
        return demand.words, story.script()

    def _last_lines(self) -> list[str]:
        """Return the statements of the last operation, up to the one that fails."""
        last = self._operations[-1]
        if last.name == "count":
            return [self._count()]
        lines = self._script.lines(last) or ["pass"]
        if last.name in REOPENINGS and can_replay(self._error):
            # A reopening has several calls, of which only those up to the failure were made.
            of_calls = [index for index, line in enumerate(lines) if not line.startswith("folder")]
            made_count = len(self._seen.calls[-1])
            failed_index = of_calls[:made_count][-1]
            return lines[: failed_index + 1]
        return lines

    def _line(self) -> SourceLine | None:
        raised = story_scripts.raising_line(self._error, self._shape.code.modules)
        if raised or not can_replay(self._error):
            return raised
        return self._seen.line

    def _count(self) -> str:
        """Return the expression for the number of keys that the store has kept."""
        written = written_keys(self._operations)
        filled = [int(key[1:]) for key in written if is_filling(key)]
        keys = [self._script.key(key) for key in written if not is_filling(key)]
        if filled:
            span = numbers(min(filled), max(filled) - min(filled) + 1)
            keys.append(f"*({self._script.key(NUMBERED)} for number in {span})")
        read = self._read()
        if self._raises_for_missing("get"):
            prefix = "await " if read.startswith("await") else ""
            read = f"{prefix}find(store, key)"
        marker = self._marker()
        is_found = "is not None" if marker is None else f"!= {marker!r}"
        return f"sum([{read} {is_found} for key in [{', '.join(keys)}]])"

    def _marker(self) -> Marker | None:
        if self._shape.marker is None:
            return None
        return Marker(self._script.call(Operation("get", ("missing",))))

    def _read(self) -> str:
        return self._script.call(Operation("get", ("",)), "key")

    def _finder(self) -> str:
        """Return the definition of a function that reads a key which may be missing."""
        read = self._read()
        keyword = "async def" if read.startswith("await") else "def"
        head = f"{keyword} find(store, key):"
        return f"{head}\n    with contextlib.suppress(Exception):\n        return {read}"

    def _raises_for_missing(self, name: str) -> bool:
        return any(
            call.ending is not Ending.RESULT for call in self._seen.for_missing.get(name, ())
        )
