"""The state machine for a matcher, which answers whether a time is due."""

from __future__ import annotations

import contextlib
import datetime
import itertools
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.scheduler.checks import rules
from fuzzfarm.targets.scheduler.checks.actions import Action
from fuzzfarm.targets.scheduler.checks.cron.bounds import Bounds, bounds_of
from fuzzfarm.targets.scheduler.checks.due.crash_keys import blamed, rejected
from fuzzfarm.targets.scheduler.checks.due.model import slots_within
from fuzzfarm.targets.scheduler.checks.due.next_times import NextTimes
from fuzzfarm.targets.scheduler.inputs import portable_expressions
from fuzzfarm.targets.scheduler.inputs.invalid_expressions import is_impossible
from fuzzfarm.targets.scheduler.inputs.portable_expressions import moment_of, text_of
from fuzzfarm.targets.scheduler.interface import Features
from fuzzfarm.targets.toolkit import stories
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Holds
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.toolkit.rules import depends_on

_MOST_DUE: Final = 3
"""The number of consecutive due times that a matcher is asked about."""
_NEAR_S: Final = (60, -0.25, 59.75, 3600, -3600)
_NEAR_DAYS: Final = range(1, 8)
_OWED: Final = {True: Holds("answer", wording="True"), False: Holds("not answer", wording="False")}
_NEVER: Final = Holds("not answer", may_reject=True, wording="a rejection, or False")


def chosen_times(expression: str, zone: str, start_s: float, features: Features) -> list[float]:
    """Return the next due times, times that differ from the first in one field, and the start.

    An invalid expression gets those of its valid fields, as code may stop at the first mismatch.
    """
    if is_impossible(expression):
        minute, hour, _, month, _ = expression.split(" ")
        expression = f"{minute} {hour} 1 {month} *"  # the end of that month is then a near miss
    meanings = bounds_of(expression, features.weekday_zero)
    bounds, *_ = meanings or bounds_of(portable_expressions.portable_part(expression, features))
    coming = itertools.islice(slots_within(bounds, zone, start_s), _MOST_DUE)
    due = [slot.at_s for slot in coming] or [start_s]
    near = [due[0] + seconds for seconds in _NEAR_S]
    near += (wall.timestamp() for wall in _near_misses(moment_of(due[0], zone), bounds))
    return [*dict.fromkeys((due[0], *near, *due[1:], start_s))]


def _near_misses(due: datetime.datetime, bounds: Bounds) -> Iterator[datetime.datetime]:
    """Yield times at and next to the ends of each field's values, and at the end of the month."""
    schedule = bounds.possibly
    fields = {
        "minute": schedule.minutes,
        "hour": schedule.hours,
        "day": schedule.days,
        "month": schedule.months,
    }
    for field, values in fields.items():
        low, high = min(values, default=1), max(values, default=1)
        for value in (low - 1, high, high + 1):
            with contextlib.suppress(ValueError):  # there is no such time
                yield due.replace(**{field: value})  # type: ignore[arg-type]  # not `tzinfo`
    yield from (due + datetime.timedelta(days=days) for days in _NEAR_DAYS)
    next_month = (due.replace(day=1) + datetime.timedelta(days=31)).replace(day=1)
    yield from (next_month + datetime.timedelta(days=days) for days in (-1, 0, 1))


class Matches(NextTimes):
    """A machine with the same steps, each of which asks about the times near one start."""

    def check(self, after_s: float) -> None:
        """Raise a violation unless the matcher is right at all chosen times."""
        times_s = chosen_times(self.expression, self.zone, after_s, self.parts.features)
        for at_s in times_s:
            self.check_at(at_s)
        self.answer_s = times_s[0]

    def check_invalid(self, after_s: float, expression: str) -> None:
        """Raise the error of an accident, or a violation if an impossible expression is due."""
        self.expression, self.zone, self.answer_s = expression, "UTC", 0.0
        for at_s in chosen_times(expression, self.zone, after_s, self.parts.features):
            self.check_invalid_at(at_s)

    def check_at(self, at_s: float) -> None:
        """Ask about one time, for an expression that has one meaning."""
        portable_expressions.note_features(self.expression, self.zone)
        rules.MATCHES.count()
        try:
            answer = self._logged_answer(at_s, is_valid=True)
        except RejectionError as rejection:
            call = repr(self.expression)
            raise rejected("a valid expression is rejected", call, rejection) from rejection
        schedule = portable_expressions.schedule_of(self.expression, self.parts.features)
        if not self.allows(answer, at_s, [Bounds(schedule, schedule)]):
            violation = blamed(self.parts, self.expression, self.wrong_answer(answer, at_s))
            raise rules.MATCHES.broken(violation)

    def check_invalid_at(self, at_s: float) -> bool | None:
        """Return the answer for an expression that the code may reject, or None if it does."""
        if self.parts.features.validates:
            depends_on("validates")
        rules.IMPOSSIBLE.count()
        rejections: tuple[type[Exception], ...] = (RejectionError,)
        rejections += self.parts.rejections or (ValueError,)
        try:
            answer = self._logged_answer(at_s, is_valid=False)
        except rejections:
            return None
        if answer and is_impossible(self.expression):
            detail = f"{self.expression!r} at {text_of(at_s)}"
            summary = "an impossible expression matches a time"
            raise rules.IMPOSSIBLE.broken(Violation(summary, detail, check="due", owed=_NEVER))
        return answer

    def _logged_answer(self, at_s: float, *, is_valid: bool) -> bool:
        expression, zone = self.expression, self.zone
        self.log.append(Action("matches", at_s, "", expression, zone, is_valid))
        try:
            return self.is_due(expression, at_s)
        except Exception:
            stories.add(text_of(at_s, zone), f"{self.parts.names['matches']}({expression!r})")
            raise

    def is_due(self, expression: str, at_s: float) -> bool:
        """Return the subject's answer, which it gives while the clock shows that time."""
        assert self.parts.matches is not None
        with self.parts.timeline(at_s) as timeline:
            return self.parts.matches(timeline, expression, moment_of(at_s, self.zone))

    def allows(self, answer: bool, at_s: float, meanings: Sequence[Bounds]) -> bool:
        """Return whether an answer is right in some dialect. Near a clock change, both may be."""
        minute_s = at_s // 60 * 60
        for bounds in meanings:
            slot = next(slots_within(bounds, self.zone, minute_s - 1), None)
            if slot is None or slot.at_s >= minute_s + 60:
                is_right = not answer
            else:
                lasts = self.parts.ignores_seconds and self.expression.count(" ") < 5
                is_right = answer or not (slot.is_required and (lasts or slot.at_s == at_s))
            if is_right:
                return True
        return False

    def wrong_answer(self, answer: bool, at_s: float) -> Violation:
        """Return the violation for an answer. One cause often gives wrong ones of both kinds."""
        when = text_of(at_s, self.zone)
        stories.add(when, f"{self.parts.names['matches']}({self.expression!r}) returns {answer}")
        return Violation(
            "the answer for a time is wrong",
            f"{self.expression!r} at {when}",
            expected=not answer,
            actual=answer,
            check="due",
            owed=_OWED[not answer],
        )
