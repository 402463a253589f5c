"""The check `calls`, which mixes the methods of one croniter iterator.

An iterator's only documented state is its current time. Each answer must therefore equal the first
answer of a new iterator that starts at that time, whichever calls came before. Whether that answer
is right is left to the checks `next` and `prev`.
"""

from __future__ import annotations

import contextlib
import datetime
import functools
from collections.abc import Sequence
from typing import Any, Final, NamedTuple

from hypothesis import strategies as st
from hypothesis.strategies import SearchStrategy

from fuzzfarm.targets.scheduler.inputs import queries
from fuzzfarm.targets.scheduler.interface import Cron, Question, Refused, supported_query
from fuzzfarm.targets.scheduler.subjects.croniter import Adapter
from fuzzfarm.targets.scheduler.subjects.releases import known_to, parameters_of
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

METHODS: Final = (
    "get_next",
    "get_prev",
    "get_current",
    "set_current",
    "all_next",
    "all_prev",
    "__next__",
)
OPTIONS: Final = ("", "", "update_current", "start_time")
_SECONDS: Final = st.sampled_from((0, 1, -1, 60, -60, 3600, -86_400, 86_400 * 31, -86_400 * 366))


class MethodCall(NamedTuple):
    """One call of a method."""

    method: str
    option: str = ""
    """The optional parameter to pass, if the method has it."""
    floats: bool = False
    """Whether the result is requested as a timestamp."""
    seconds: int = 0
    """The distance from the start to the time that the call passes, if it passes one."""

    @property
    def name(self) -> str:
        """The call without its values, for crash keys."""
        return f"{self.method}({self.option})" if self.option else self.method


# Stored test cases import the class by its former name, and their digests contain that name.
Call = MethodCall
MethodCall.__qualname__ = "Call"


def strategy() -> SearchStrategy[tuple[Question, list[MethodCall]]]:
    """Return the strategy for an iterator's arguments and the calls on it."""
    call = st.builds(
        MethodCall, st.sampled_from(METHODS), st.sampled_from(OPTIONS), st.booleans(), _SECONDS
    )
    return st.tuples(queries.strategy(), st.lists(call, min_size=2, max_size=8))


def check(case: tuple[Question, list[MethodCall]], subject: Cron) -> None:
    """Raise Violation if an answer depends on earlier calls other than through the current time."""
    question, calls = supported_query(case[0], subject, ("from_start",)), case[1]
    if not 100 < question.start.year < 9900:
        return
    adapter = _adapter(subject.package)
    with contextlib.suppress(Refused):
        if _first_wrong(adapter, question, calls) is None:
            return
        calls = _simplest(adapter, question, _simplest(adapter, question, calls))
        if (wrong := _first_wrong(adapter, question, calls)) is None:
            return
        note("calls", calls)
        # Only the wrong call and its option, or else the call before it, name the crash.
        *earlier, last = calls[: wrong[0] + 1]
        after = f" after {earlier[-1].name}" if earlier and not last.option else ""
        raise Violation(
            f"calls: {last.name}{after} differs from a new iterator",
            f"{question.text!r} from {question.start!r}, {question.options!r}",
            expected=wrong[1],
            actual=wrong[2],
        )


@functools.cache
def _adapter(package: Any) -> Adapter:
    return Adapter(package)


def _simplest(adapter: Adapter, question: Question, calls: list[MethodCall]) -> list[MethodCall]:
    """Return the calls without those calls and options that the wrong answer does not need."""
    for at in reversed(range(len(calls))):
        plain = [calls[at]._replace(option="")]
        for other in ([], plain):
            fewer = [*calls[:at], *other, *calls[at + 1 :]]
            if _first_wrong(adapter, question, fewer) is not None:
                calls = fewer
                break
    return calls


def _first_wrong(
    adapter: Adapter, question: Question, calls: Sequence[MethodCall]
) -> tuple[int, object, object] | None:
    """Return the index of the first call with a wrong answer, and the expected and actual one."""
    start = now = _later(adapter.start(question), 0)
    used = adapter.build(question.text, start, question.options, ret_type=datetime.datetime)
    for index, call in enumerate(calls):
        method = getattr(used, call.method, None)
        # The direction of `__next__` after a step backwards is not documented.
        has_turned = any("prev" in earlier.method for earlier in calls[:index])
        if method is None or (call.method == "__next__" and has_turned):
            continue
        given = _later(start, call.seconds)
        if call.method == "set_current":
            method(given, **known_to(method, {"force": True}))
            now = given
            continue
        has_option = call.method != "__next__" and call.option in parameters_of(method)
        option = call.option if has_option else ""
        origin = given if option == "start_time" else now
        if call.method == "get_current":
            expected = now
        else:
            new = adapter.build(question.text, origin, question.options)
            try:
                expected = getattr(new, f"get_{'prev' if 'prev' in call.method else 'next'}")(
                    datetime.datetime
                )
            except Exception:  # the checks `next` and `prev` judge the errors of a new iterator
                return None
        named = {option: given if option == "start_time" else False} if option else {}
        try:
            answer = _answer(method, call, named)
        except (adapter.given_up, StopIteration) as error:
            return index, expected, error
        if _instant(adapter.result(answer, start)) != _instant(expected):
            return index, expected, adapter.result(answer, start)
        now = now if option == "update_current" else expected
    return None


def _answer(method: Any, call: MethodCall, named: dict[str, Any]) -> Any:
    if call.method == "__next__":
        return method()
    result = method(float if call.floats else datetime.datetime, **named)
    return next(result) if call.method.startswith("all_") else result


def _later(start: datetime.datetime, seconds: int) -> datetime.datetime:
    moved = _instant(start) + datetime.timedelta(seconds=seconds)
    return moved.astimezone(start.tzinfo) if start.tzinfo else moved


def _instant(moment: datetime.datetime) -> datetime.datetime:
    """Return a time in UTC if it has a zone, in whole seconds, which a timestamp keeps exactly."""
    moment = moment.replace(microsecond=0)
    return moment.astimezone(datetime.UTC) if moment.tzinfo else moment
