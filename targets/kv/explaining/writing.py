"""Writes a reduced story as calls to the user's store, which end with the failure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.story_scripts import raising_line
from fuzzfarm.targets.kv.checks.machine.in_process_data import is_usual
from fuzzfarm.targets.kv.checks.machine.in_process_judging import REFUSALS, is_filling
from fuzzfarm.targets.kv.checks.operation_table import duration_of
from fuzzfarm.targets.kv.explaining.assertions import Translation
from fuzzfarm.targets.kv.explaining.loops import NUMBERED, Loop, is_unusual, unfolded
from fuzzfarm.targets.kv.explaining.observing import written_keys
from fuzzfarm.targets.kv.explaining.scripting import COPY, StoreScript, numbers
from fuzzfarm.targets.kv.interface import REOPENINGS
from fuzzfarm.targets.kv.subjects.shape import NO_NUMBER, OwnStore
from fuzzfarm.targets.toolkit.calls import Call, Ending
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Answers, Owed
from fuzzfarm.targets.toolkit.same_failure import can_repeat
from fuzzfarm.targets.toolkit.scripts import Script, Step, block


class Writer:
    """The writer of one story, which ends with `error`."""

    def __init__(self, subject: OwnStore, story: Sequence[Loop], error: BaseException) -> None:
        self._shape = subject.shape
        self._story = story
        self._error = error
        self._operations = [*unfolded(story)]
        self._last = self._operations[-1]
        self._script = StoreScript(subject, self._operations, can_repeat=can_repeat(error))
        self._seen = self._script.seen
        self._missing = self._script.call(Operation("get", ("missing",)))

    def write(self) -> tuple[str, Script | None]:
        """Return the right outcome in words, and the script."""
        error = self._error
        *before, call = self._last_lines()
        calls: writing.Calls = call
        if not isinstance(error, Violation) or error.owed is None:
            owed = self._instead_of_error()
            outcome = writing.failure_of(error)
        elif self._last.name == "count":
            owed = error.owed
            outcome = str(self._seen.kept)
        else:
            made = self._seen.calls[-1][-1]
            translation = Translation(self._shape, self._last.name, call, made.value, self._missing)
            missing_raises = bool(self._errors_for_missing(self._last.name))
            calls, owed = translation.of(error.owed, missing_raises=missing_raises)
            outcome = writing.outcome_of(made)
        # The test must fail on the error itself, even if the replay excuses others of its class.
        excused = (kind for kind in self._excused(self._last) if not isinstance(error, kind))
        check = writing.check(self._script.setting(excused), calls, owed)
        line = raising_line(error, self._shape.code.modules)
        if line is None and can_repeat(error):
            line = self._seen.line
        steps = [*self._script.steps(self._story[:-1]), *map(Step, before)]
        return owed.words, self._script.script(steps, Step(call, outcome), check, line)

    def _instead_of_error(self) -> Owed:
        """Return the outcome that a call owes which has raised an exception, or has hung."""
        error = self._error
        is_doubtful = is_unusual(self._last)
        may_reject = is_doubtful or self._last.name == "incr"
        if can_repeat(error):  # a deliberate error is a failure only where nothing may be rejected
            may_reject &= all(call.ending is not Ending.REJECTION for call in self._seen.calls[-1])
        wording = "an answer"
        if isinstance(error, Exception):
            wording = "" if may_reject and is_doubtful else "no exception, as the call is valid"
        return Answers(error, may_reject=may_reject, wording=wording)

    def _excused(self, operation: Operation) -> Iterator[type]:
        """Yield the errors that a replay takes for a rejection, even if they are not deliberate."""
        for call in self._errors_for_missing(operation.name):
            if call.ending is Ending.EXCEPTION and isinstance(call.value, KeyError):
                yield KeyError
        if operation.name == "incr":
            yield from NO_NUMBER
        if not is_usual(duration_of(operation)):
            yield from REFUSALS

    def _errors_for_missing(self, name: str) -> list[Call]:
        made = self._seen.for_missing.get(name, ())
        return [call for call in made if call.ending is not Ending.RESULT]

    def _last_lines(self) -> list[str]:
        """Return the statements of the last operation, up to the one that fails."""
        if self._last.name == "count":
            return [self._count()]
        lines = self._script.lines(self._last) or ["pass"]
        if self._last.name in REOPENINGS and can_repeat(self._error):
            # A reopening has several calls, of which only those up to the failure were made.
            of_calls = [index for index, line in enumerate(lines) if line != COPY]
            made_count = len(self._seen.calls[-1])
            failed_index = of_calls[:made_count][-1]
            return lines[: failed_index + 1]
        return lines

    def _count(self) -> str:
        """Return the expression for the number of keys that the store has kept."""
        written = written_keys(self._operations)
        filled = [int(key[1:]) for key in written if is_filling(key)]
        keys = [self._script.key(key) for key in written if not is_filling(key)]
        if filled:
            span = numbers(min(filled), max(filled) - min(filled) + 1)
            keys.append(f"*({self._script.key(NUMBERED)} for number in {span})")
        get = Operation("get", ("",))
        read = self._script.call(get, "key")
        if self._errors_for_missing("get"):
            is_awaited = self._seen.is_awaited(self._shape.methods["get"])
            head = "async def find(store, key):" if is_awaited else "def find(store, key):"
            body = writing.unless_rejected(
                self._script.setting(self._excused(get)), f"return {read}"
            )
            self._script.definitions.append(block(head, body))
            read = "await find(store, key)" if is_awaited else "find(store, key)"
        is_found = "is not None" if self._shape.marker is None else f"!= {self._missing}"
        return f"sum([{read} {is_found} for key in [{', '.join(keys)}]])"
