"""The check `expressions`, which demands of any expression what holds in every dialect.

An expression that the check `due` could have drawn gets the exact verdict of that check.
"""

from __future__ import annotations

import dataclasses
import datetime
import itertools
import re
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.kit.operations import StepLog
from fuzzfarm.targets.kit.reduction import replaced
from fuzzfarm.targets.scheduler.checks import rules
from fuzzfarm.targets.scheduler.checks.actions import Action
from fuzzfarm.targets.scheduler.checks.cron.answers import is_match, skips_match
from fuzzfarm.targets.scheduler.checks.cron.bounds import Bounds, bounds_of
from fuzzfarm.targets.scheduler.checks.due.crash_keys import blamed, rejected
from fuzzfarm.targets.scheduler.checks.due.matches import Matches, chosen_times
from fuzzfarm.targets.scheduler.checks.due.model import (
    AnyCronJob,
    InvalidJob,
    Job,
    next_candidates,
    slots_within,
)
from fuzzfarm.targets.scheduler.checks.due.next_times import FAR, NextTimes, OwedTime
from fuzzfarm.targets.scheduler.checks.due.steps import Steps
from fuzzfarm.targets.scheduler.inputs.invalid_expressions import is_impossible
from fuzzfarm.targets.scheduler.inputs.portable_expressions import (
    moment_of,
    portable_part,
    schedule_of,
    text_of,
)
from fuzzfarm.targets.scheduler.inputs.probes import PLAIN_START_S, Demand, Probe, decode
from fuzzfarm.targets.scheduler.interface import Features
from fuzzfarm.targets.scheduler.subjects.code import OwnParts, honours_zone, with_zones
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Holds
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.toolkit.rules import depends_on

_SOON_S: Final = 300 * 86_400
"""The time within which every search must find a match. Some end after a year."""
_MOST_LISTED: Final = 4
_MIDNIGHT: Final = ("0", "0", "*", "*", "*")


def check(data: bytes, parts: OwnParts) -> None:
    """Judge the answers to one input."""
    if (probe := decode(data)) is not None:
        judge(*fitted(probe, parts), StepLog())


def fitted(probe: Probe, parts: OwnParts) -> tuple[Probe, OwnParts]:
    """Return a probe without the syntax and the zone that are not the subject's business."""
    features = parts.features
    if parts.rejections is None:  # code that validates nothing relies on its callers
        plain = shared_syntax(probe.expression, features)
        probe = probe._replace(expression=plain) if takes_cron(parts) else probe
    if parts.scheduler is not None and not probe.only:
        # `due` tests exact times. At an optional run, lateness would look like an extra run.
        ticks = tuple((anchor, delay_s or 1) for anchor, delay_s in probe.ticks)
        probe = probe._replace(ticks=ticks, start_s=probe.start_s + (probe.start_s % 60 == 0))
    if probe.zone == "UTC" or features.zones:
        return probe, parts
    if honours_zone(parts.code, features) and (zoned := with_zones(parts)):
        return probe._replace(only=Demand.ADVANCES), zoned
    return probe._replace(zone="UTC"), parts


def shared_syntax(expression: str, features: Features) -> str:
    """Return the portable part of an expression, which may restrict both day fields."""
    return portable_part(expression, dataclasses.replace(features, days="either"))


def takes_cron(parts: OwnParts) -> bool:
    """Return whether a subject reads cron expressions at all."""
    return parts.scheduler is None or "add" in parts.names


def is_portable(probe: Probe, features: Features) -> bool:
    """Return whether the declared features give an expression one meaning."""
    return portable_part(probe.expression, features) == probe.expression


def judge(probe: Probe, parts: OwnParts, log: StepLog[Action]) -> None:
    """Raise the failure of a fitted probe, if it has one. `log` gets the operations."""
    is_plain = is_portable(probe, parts.features)
    if probe.zone != "UTC" and not probe.only:
        depends_on("zones")
    if parts.features.validates and not is_plain:
        depends_on("validates")
    if parts.scheduler is not None:
        _play(probe, parts, log)
        return
    if parts.matcher is not None:
        if parts.matcher.can_take(probe.expression):
            _match(probe, Matches(parts, log))
        return
    state = NextTimes(parts, log)
    state.expression, state.zone = probe.expression, probe.zone
    if is_plain and not probe.only:
        state.check(probe.start_s)
    elif meanings := meanings_of(probe, parts.features):
        _ask(state, probe, parts, meanings)
    else:
        state.check_invalid(probe.start_s, probe.expression)


def meanings_of(probe: Probe, features: Features) -> Sequence[Bounds]:
    """Return the bounds for each order of fields. An invalid or impossible expression has none."""
    if is_portable(probe, features):
        schedule = schedule_of(probe.expression, features)
        return [Bounds(schedule, schedule)]
    if is_impossible(probe.expression):
        return []
    return bounds_of(probe.expression, features.weekday_zero)


def _ask(state: NextTimes, probe: Probe, parts: OwnParts, meanings: Sequence[Bounds]) -> None:
    after = moment_of(probe.start_s, probe.zone)
    is_plain = is_portable(probe, parts.features)
    # Code may take further fields for a command. The gate knows better, because it has a base.
    demands_match = probe.only == Demand.MATCHES or not (
        probe.only or probe.expression.count(" ") > 4
    )
    rejections: tuple[type[Exception], ...] = (RejectionError,)
    if not is_plain:
        rejections += (Violation, *(parts.rejections or (ValueError,)))
    rules.NEXT_TIME.count()
    step = Action("next_time", probe.start_s, expression=probe.expression, zone=probe.zone)
    state.log.append(step._replace(is_valid=False))
    try:
        if probe.only == Demand.KEEPS_ZONE:
            _require_zone(probe, parts.raw_answer(probe.expression, after))
            return
        answer = state.answer(after)
    except rejections as error:
        if isinstance(error, Violation) and error.rule:
            raise
        if not demands_match or not (is_plain or _answers_later(state, probe, meanings)):
            return
        if isinstance(error, RejectionError):
            raise rejected(
                "a valid expression is rejected", repr(probe.expression), error
            ) from error
        if isinstance(error, Violation):
            error.owed = _owed_time(probe, None, meanings)
        raise
    if answer is None or abs(answer - after) > FAR:
        is_wrong = demands_match and (is_plain or _answers_later(state, probe, meanings))
    elif answer.timestamp() <= probe.start_s:
        is_wrong = demands_match or probe.only in (Demand.ALL, Demand.ADVANCES)
    else:
        is_wrong = demands_match and not _is_right(after, answer, meanings)
    if is_wrong and (probe.only == Demand.MATCHES or _knows_terms(state, probe)):
        raise rules.NEXT_TIME.broken(_wrong_time(state, probe, answer, meanings))


def _match(probe: Probe, state: Matches) -> None:
    """Ask a matcher about the start of a probe, or about the chosen times if that has ticks."""
    features = state.parts.features
    state.expression, state.zone = probe.expression, probe.zone
    times_s = [probe.start_s]
    if probe.ticks:
        times_s = chosen_times(probe.expression, probe.zone, probe.start_s, features)
    is_exact = is_portable(probe, features) and probe.only is not Demand.SURVIVES
    meanings = meanings_of(probe, features)
    # Code may take further fields for a command. The gate knows better, because it has a base.
    is_judged = probe.only is Demand.MATCHES or not (probe.only or probe.expression.count(" ") > 4)
    for at_s in times_s:
        if is_exact:
            state.check_at(at_s)
            continue
        answer = state.check_invalid_at(at_s)
        if answer is None or not (is_judged and meanings) or state.allows(answer, at_s, meanings):
            continue
        if probe.only or _matches_terms(state, probe, at_s):
            violation = state.wrong_answer(answer, at_s)
            raise rules.MATCHES.broken(blamed(state.parts, _suspected(probe, features), violation))


def _matches_terms(state: Matches, probe: Probe, at_s: float) -> bool:
    """Return whether a matcher reads each unusual term rightly by itself, at and near a time."""
    features = state.parts.features
    for expression in _lone_terms(probe, ("*",) * len(_MIDNIGHT)):
        alone = Probe(expression)
        meanings = meanings_of(alone, features)
        if is_portable(alone, features):
            continue
        for near_s in chosen_times(expression, probe.zone, at_s, features):
            try:
                answer = state.is_due(expression, near_s)
            except Exception:  # it does not know the term
                return False
            if not state.allows(answer, near_s, meanings):
                return False
    return True


def _lone_terms(probe: Probe, others: Sequence[str]) -> list[str]:
    """Return an expression for each term of a probe, with `others` in the remaining fields."""
    fields = probe.expression.split(" ")
    if len(fields) != len(others):
        return [probe.expression]
    terms = ((at, term) for at, text in enumerate(fields) for term in text.split(","))
    return [" ".join(replaced(others, at, term)) for at, term in terms]


def _require_zone(probe: Probe, answer: object) -> None:
    if isinstance(answer, datetime.datetime) and answer.tzinfo is None:
        summary = "the next time has lost its zone"
        detail = f"{probe.expression!r} in {probe.zone} gives the naive time {answer}"
        owed = Holds("answer.tzinfo", wording="a time with a zone")
        raise rules.NEXT_TIME.broken(Violation(summary, detail, check="due", owed=owed))


def _knows_terms(state: NextTimes, probe: Probe) -> bool:
    """Return whether the code reads each unusual term rightly by itself, at three dates.

    Otherwise the term is invalid in the code's dialect, and an invalid expression may be accepted.
    """
    features = state.parts.features
    for expression, days in itertools.product(_lone_terms(probe, _MIDNIGHT), (0, 75, 146)):
        alone = Probe(expression, start_s=PLAIN_START_S + days * 86_400)
        if not is_portable(alone, features):
            after = moment_of(alone.start_s)
            try:
                answer = state.answer(after, expression)
            except Exception:  # it does not know the term
                return False
            if answer is None or not _is_right(after, answer, meanings_of(alone, features)):
                return False
    return True


def _answers_later(state: NextTimes, probe: Probe, meanings: Sequence[Bounds]) -> bool:
    """Return whether the code finds a near match just before it, and so knows the syntax."""
    if len(meanings) > 1:
        return False
    surely = meanings[0].surely
    coming = slots_within(Bounds(surely, surely), probe.zone, probe.start_s)
    due_s = next((slot.at_s for slot in coming if slot.is_required), None)
    if due_s is None or due_s > probe.start_s + _SOON_S:
        return False
    try:
        answer = state.answer(moment_of(due_s - 1, probe.zone))
    except Exception:  # it rejects the expression itself
        return False
    return answer is not None and answer.timestamp() == due_s


def _is_right(
    after: datetime.datetime, answer: datetime.datetime, meanings: Sequence[Bounds]
) -> bool:
    """Return whether an answer is a match in some dialect, and skips no match of all of them."""
    return any(
        is_match(possibly, answer) and not skips_match(surely, after, answer)
        for surely, possibly in meanings
    )


def _right_times(probe: Probe, meanings: Sequence[Bounds]) -> list[datetime.datetime]:
    """Return the first few candidates of all meanings, each of them once."""
    found: dict[float, datetime.datetime] = {}
    for bounds in meanings:
        for moment in next_candidates(slots_within(bounds, probe.zone, probe.start_s), probe.zone):
            found[moment.timestamp()] = moment
            if len(found) > _MOST_LISTED:
                return [*found.values()]
    return [*found.values()]


def _owed_time(
    probe: Probe, answer: datetime.datetime | None, meanings: Sequence[Bounds]
) -> OwedTime:
    after = moment_of(probe.start_s, probe.zone)
    coming = _right_times(probe, meanings)
    right = [moment for moment in coming if _is_right(after, moment, meanings)]
    if right and len(coming) <= _MOST_LISTED:
        return OwedTime(right)
    is_past = answer is not None and answer.timestamp() <= probe.start_s
    wording = "a later time" if is_past else "the next match in some dialect"
    if right:
        wording += f", such as {OwedTime(right[:1]).words}"
    return OwedTime((), answer, wording=wording)


def _wrong_time(
    state: NextTimes, probe: Probe, answer: datetime.datetime | None, meanings: Sequence[Bounds]
) -> Violation:
    """Return the violation, with the key that the check `due` gives to the same bug."""
    after = moment_of(probe.start_s, probe.zone)
    owed = _owed_time(probe, answer, meanings)
    summary = "the next time is wrong"
    if state.needs_zone(after, lambda start, found: _is_right(start, found, meanings)):
        summary += ", but not in UTC"
    violation = Violation(
        summary,
        f"{probe.expression!r} after {text_of(probe.start_s, probe.zone)}",
        expected=owed.words,
        actual=answer and text_of(answer.timestamp(), probe.zone),
        check="due",
        owed=owed,
    )
    return blamed(state.parts, _suspected(probe, state.parts.features), violation)


def _suspected(probe: Probe, features: Features) -> str:
    """Return the fields to test one by one after a failure. A claim has no work to spare."""
    return "* * * * *" if probe.only else shared_syntax(probe.expression, features)


def addition_of(probe: Probe, parts: OwnParts) -> Action:
    """Return the step that adds the job of a probe, which may stand for another kind of job."""
    kinds = [kind for kind in ("add_interval", "add_once") if kind in parts.names]
    found = re.fullmatch(r"@every ([1-9][0-9]*)s", probe.expression)
    if not kinds or (found is None and takes_cron(parts)):
        is_valid = is_portable(probe, parts.features)
        return Action("add", probe.start_s, "a", probe.expression, probe.zone, is_valid)
    seconds = int(found[1]) if found else 60 * len(probe.expression)
    kind = kinds[seconds % len(kinds)]
    zone = probe.zone if kind == "add_once" else "UTC"
    return Action(kind, probe.start_s, "a", zone=zone, seconds=seconds)


def job_of(probe: Probe, features: Features) -> Job:
    """Return the model of a probe's cron job."""
    meanings = meanings_of(probe, features)
    if not meanings or probe.expression.count(" ") > 4:
        return InvalidJob(features, probe.start_s, is_impossible=is_impossible(probe.expression))
    (bounds,) = meanings
    job = AnyCronJob(bounds, _suspected(probe, features), probe.zone, features, probe.start_s)
    # Without a base, nothing shows that the scheduler knows the other syntax.
    is_known = shared_syntax(probe.expression, features) == probe.expression
    job.is_judged = probe.only == Demand.MATCHES or (is_known and not probe.only)
    return job


def _play(probe: Probe, parts: OwnParts, log: StepLog[Action]) -> None:
    state = Steps(parts, log)
    step = addition_of(probe, parts)
    has_own_model = step.name == "add" and (probe.only or not step.is_valid)
    try:
        state.create(probe.start_s)
        state.make(step, job_of(probe, parts.features) if has_own_model else None)
        for when in probe.ticks:
            state.wait(when)
            state.run_due()
    finally:
        state.teardown()
