"""Explains a race as its two calls and the line of the switch, and writes a test for it."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterable, Sequence
from typing import Final, NamedTuple, Protocol

from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.races import check, oracle, playing, snippets
from fuzzfarm.targets.kit.races.oracle import Race
from fuzzfarm.targets.kit.races.plans import REOPEN, WAIT, Operations
from fuzzfarm.targets.kit.races.playing import UNCOMPARED, Raised
from fuzzfarm.targets.kit.spelling import Spelling
from fuzzfarm.targets.kit.value_code import class_name
from fuzzfarm.targets.kit.writing import is_expression
from fuzzfarm.targets.toolkit.explanations import Explanation
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.outcomes import of_exception, of_value
from fuzzfarm.targets.toolkit.scripts import Script, Step, block, indented
from fuzzfarm.targets.toolkit.source_lines import SourceLine

_MOST_STEPS: Final = 5000
"""The places for the switch that a test tries, if the first call has that many."""
_RACING: Final = 2
"""The number of calls that race in a script. They come first among the outcomes."""


class Scripting(Protocol):
    """A target's writer of statements for one plan."""

    def lines(self, operation: Operation) -> list[str]:
        """Return the statements for an operation, of which the last one is its call."""

    def closing(self) -> list[str]:
        """Return the statements that close the instance."""

    def script(
        self, steps: Sequence[Step], last: Step, check: Sequence[str], line: SourceLine | None
    ) -> Script | None:
        """Return the script that makes the instance and goes on with these steps, if it is short.

        The session ends with `last`, and the test with `check`.
        """


def explain(race: Race, scripting_for: Callable[[Operations], Scripting | None]) -> Explanation:
    """Return the explanation. Only two calls with one switch between them have a script."""
    plan = race.plan
    spelled = race.contest.spelled
    calls = plan.concurrent_and_after
    method = ""
    if race.interrupted:
        method = spelled(race.interrupted).partition("(")[0]
    script = None
    is_short = len(plan.first) == len(plan.second) == 1 and len(race.played.course.switches) <= 1
    shown = _as_scripted(race) if is_short else None
    if shown is not None:
        race = shown
        scripting = scripting_for((*plan.before, *calls))
        script = None if scripting is None else _Writer(race, scripting).script()
    return Explanation(
        function=Spelling(race.contest.code).function,
        summary=check.summary(race),
        expected=_expected(race),
        needs=(f"a switch within {method}",) if method else (),
        script=script,
    )


def _as_scripted(race: Race) -> Race | None:
    """Return the race as a script shows it, or None if no script can."""
    course = race.played.course
    if not race.contest.is_asynchronous:
        # A script's trace function can stop only at the first visit of a place.
        has_spot = bool(course.switches) and course.switches[0].spot is not None
        return race if has_spot else None
    # A script only gathers the tasks, which usually switch at the same place by themselves.
    played = playing.freely(race.contest, race.plan)
    is_stuck = not played.outcomes
    if is_stuck != bool(course.stuck) or played.outcomes in race.allowed:
        return None
    played.course = course
    return dataclasses.replace(race, played=played)


def _evidence(race: Race) -> tuple[int, ...]:
    """Return the positions of the fewest calls whose outcomes no serial order has together."""
    if race.raised_by is not None:
        return (race.raised_by,)
    return oracle.evidence(race.played.outcomes, race.allowed)


def _expected(race: Race) -> str:
    if race.played.course.stuck:
        return "both calls end"
    if race.raised_by is not None:
        return "no such exception, which neither order of the calls raises"
    positions = _evidence(race)
    calls = race.plan.concurrent_and_after
    names = " and ".join(race.contest.spelled(calls[position]) for position in positions)
    orders = (" and ".join(_word(order[at]) for at in positions) for order in race.allowed)
    return f"{', or '.join(dict.fromkeys(orders))} from {names}"


def _word(outcome: object) -> str:
    if isinstance(outcome, Raised):
        return outcome.name
    return "a result" if outcome is UNCOMPARED else repr(outcome)


class _Callers(NamedTuple):
    """The source code of the two racing calls."""

    statements: list[str]
    """The statements that both calls need."""
    expressions: list[str]
    """A function or an awaitable for each call."""


class _Writer:
    """The writer of a race between two calls."""

    def __init__(self, race: Race, scripting: Scripting) -> None:
        self._race = race
        self._scripting = scripting
        self._course = race.played.course
        self._imports = [snippets.IMPORT]
        self._is_asynchronous = race.contest.is_asynchronous
        self._positions = () if self._course.stuck else _evidence(race)
        self._earlier = [
            step
            for operation, result in zip(race.plan.before, race.played.earlier, strict=True)
            for step in self._steps(scripting.lines(operation), result, is_suppressed=True)
        ]
        last = max([*self._positions, _RACING - 1])
        self._operations = race.plan.concurrent_and_after[: last + 1]
        self._lines = [scripting.lines(operation) for operation in self._operations]

    def script(self) -> Script | None:
        """Return the script, unless it is too long."""
        pauses = (*self._course.stuck, *self._course.switches)
        line = next((pause.line for pause in pauses if pause.line), None)
        *steps, last = self._session()
        session = self._scripting.script([*self._earlier, *steps], last, (), line)
        test = self._scripting.script(self._earlier, last, self._check(), line)
        if session is None or test is None:
            return None
        if self._is_asynchronous:
            helpers = snippets.for_tasks()
            body = test.test
        else:
            helpers = snippets.for_threads()
            body = self._for_each_step(test.test)
        return dataclasses.replace(
            session,
            imports=(*session.imports, *self._imports),
            definitions=(*session.definitions, *helpers),
            test=body,
        )

    def _steps(
        self, lines: Sequence[str], result: object, *, is_suppressed: bool = False
    ) -> list[Step]:
        """Return statements, the last of which has this result or exception."""
        if not lines:
            return []
        *before, call = lines
        if isinstance(result, Exception) and is_suppressed:
            last = Step(_suppressing(self._names([type(result)]), call))
        elif isinstance(result, Exception):
            last = Step(call, of_exception(result))
        else:
            is_shown = is_expression(call) and (result is not None or not is_suppressed)
            last = Step(call, of_value(result) if is_shown else "")
        return [*map(Step, before), last]

    def _names(self, kinds: Iterable[type]) -> str:
        return ", ".join(dict.fromkeys(class_name(kind, self._imports) for kind in kinds))

    def _serial_errors(self, position: int) -> str:
        """Return the exceptions that a call raises in some serial order. Any other fails a test."""
        outcomes = (order[position] for order in self._race.allowed)
        return self._names(outcome.kind for outcome in outcomes if isinstance(outcome, Raised))

    def _callers(self) -> _Callers:
        statements = []
        callers = []
        for name, (*before, call) in zip(("first", "second"), self._lines, strict=False):
            statements += before
            if self._is_asynchronous and call.startswith("await "):
                callers.append(call.removeprefix("await "))
            elif is_expression(call) and not self._is_asynchronous:
                callers.append(f"lambda: {call}")
            else:
                keyword = "async def" if self._is_asynchronous else "def"
                body = f"return {call}" if is_expression(call) else call
                statements.append(f"{keyword} {name}():\n    {body}")
                callers.append(f"{name}()" if self._is_asynchronous else name)
        return _Callers(statements, callers)

    def _racing(self) -> str:
        """Return the call of both callers. One that may raise returns the name of its exception."""
        callers = []
        for position, caller in enumerate(self._callers().expressions):
            errors = self._serial_errors(position)
            if not errors:
                callers.append(caller)
            elif self._is_asynchronous:
                callers.append(f"outcome({caller}, {errors})")
            else:
                callers.append(f"lambda: outcome({caller}, {errors})")
        if self._is_asynchronous:
            return f"asyncio.gather({', '.join(callers)})"
        return f"race({', '.join(callers)}, step)"

    def _session(self) -> list[Step]:
        results = self._race.played.results
        statements, functions = self._callers()
        if self._is_asynchronous:
            return [*map(Step, statements), *self._session_of_tasks()]
        switch = self._course.switches[0]
        assert switch.spot is not None, "only such a race is written"
        if functions[0] == "first":  # the first call is shown by itself
            statements = [line for line in statements if not line.startswith("def first")]
        preparation = snippets.switching(switch.spot, functions[1])
        steps = [*map(Step, (*statements, *preparation))]
        if self._course.stuck:
            return [*steps, Step(self._lines[0][-1], "(no answer)")]
        steps += self._steps(self._lines[0][-1:], results[0])
        if len(self._operations) > _RACING or 1 in self._positions:
            steps += self._steps([snippets.SECOND_RESULT], results[1])
        for position, lines in enumerate(self._lines[_RACING:], _RACING):
            is_silent = position not in self._positions
            steps += self._steps(lines, results[position], is_suppressed=is_silent)
        return steps

    def _session_of_tasks(self) -> list[Step]:
        """Return the steps of a coroutine, whose result is that of the last one."""
        gathering = f"await {self._racing()}"
        if self._course.stuck:
            return [Step(gathering, "(no answer)")]
        if self._race.raised_by in (0, 1):
            return self._steps([gathering], self._race.played.results[self._race.raised_by])
        outcomes = self._race.played.outcomes
        if len(self._operations) == _RACING and UNCOMPARED not in outcomes[:_RACING]:
            results = of_value([*map(_value, outcomes[:_RACING])])
            return [Step(gathering, results)]
        if (position := self._race.raised_by) is not None:
            lines = [*self._collecting(position), *self._lines[position]]
            return self._steps(lines, self._race.played.results[position])
        shown = [_value(outcomes[position]) for position in self._positions]
        names = ", ".join(f"results[{self._index(position)}]" for position in self._positions)
        result = of_value(shown[0] if len(shown) == 1 else tuple(shown))
        return [*map(Step, self._collecting()), Step(names, result)]

    def _index(self, position: int) -> int:
        """Return the place of a call's outcome in the list `results`."""
        if position < _RACING:
            return position
        # Of the later calls, only those that show the race add their outcomes.
        return _RACING + sum(_RACING <= earlier < position for earlier in self._positions)

    def _collecting(self, end: int | None = None) -> list[str]:
        """Return the statements that make the calls, and put their outcomes into `results`."""
        awaiting = "await " if self._is_asynchronous else ""
        statements = [f"results = {awaiting}{self._racing()}"]
        for position, lines in enumerate(self._lines[_RACING:end], _RACING):
            if self._operations[position].name in (WAIT, REOPEN) or not lines:
                statements += lines
                continue
            *before, call = lines
            is_evidence = position in self._positions
            errors = self._serial_errors(position)
            if is_evidence and is_expression(call):
                call = f"results.append({call})"
            if errors and is_evidence:
                handler = block(
                    f"except ({errors},) as error:", "results.append(type(error).__name__)"
                )
                call = f"{block('try:', call)}\n{handler}"
            elif errors:
                call = _suppressing(errors, call)
            statements += (*before, call)
        return statements

    def _check(self) -> list[str]:
        statements = self._callers().statements
        if self._course.stuck and self._is_asynchronous:
            return [*statements, f"await asyncio.wait_for({self._racing()}, {snippets.PATIENCE_S})"]
        if self._course.stuck:
            return [*statements, *self._collecting(), f'assert "{snippets.STUCK}" not in results']
        is_closed = any(operation.name == "close" for operation in self._operations)
        closing = [] if is_closed else self._scripting.closing()
        statements += (*self._collecting(), *closing)
        if self._race.raised_by is not None:  # that exception fails the test by itself
            return statements
        return [*statements, f"assert {self._demand()}"]

    def _demand(self) -> str:
        race = self._race
        terms = []
        columns = []
        for position in self._positions:
            term = f"results[{self._index(position)}]"
            column = [order[position] for order in race.allowed]
            seen = [*column, race.played.outcomes[position]]
            if UNCOMPARED in seen:  # only whether it raises an exception can be compared
                error = next((outcome for outcome in seen if isinstance(outcome, Raised)), None)
                term += f" == {literal(_value(error))}"
                column = [outcome == error for outcome in column]
            terms.append(term)
            columns.append(map(_value, column))
        orders = [*dict.fromkeys(zip(*columns, strict=True))]
        if len(terms) == 1:
            term = f"({terms[0]})" if " " in terms[0] else terms[0]
            return f"{term} in {literal([order[0] for order in orders])}"
        return f"({', '.join(terms)}) in {literal(orders)}"

    def _for_each_step(self, body: Sequence[str]) -> list[str]:
        """Return a test that tries every place for the switch, so that an edit cannot hide it."""
        parameters = arguments = "step"
        if any("tmp_path" in statement for statement in body):  # each attempt needs empty files
            parameters += ", tmp_path"
            arguments += ", pathlib.Path(tempfile.mkdtemp(dir=tmp_path))"
        attempt = block(f"def attempt({parameters}):", *body)
        loop = [f"attempt({arguments})", "if step >= race.steps:", "    break"]
        return [attempt, "", f"for step in range({_MOST_STEPS}):", *indented(loop)]


def _suppressing(errors: str, statement: str) -> str:
    return block(f"with contextlib.suppress({errors}):", statement)


def _value(outcome: object) -> object:
    """Return an outcome as the scripts' function `outcome` returns it."""
    if isinstance(outcome, Raised):
        return outcome.name
    return None if outcome is UNCOMPARED else outcome
