"""Compares two versions of the user's scheduler or function on any expression, in any zone."""

from __future__ import annotations

import contextlib
import datetime
import random
import re
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit.clock_use import ClockUse
from fuzzfarm.targets.kit.comparing import Comparison, Step
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.scheduler.checks import expressions
from fuzzfarm.targets.scheduler.checks.actions import Action
from fuzzfarm.targets.scheduler.checks.due.matches import chosen_times
from fuzzfarm.targets.scheduler.explaining.calls import StepWriter
from fuzzfarm.targets.scheduler.explaining.clocks import VariableClock
from fuzzfarm.targets.scheduler.inputs import examples, probes
from fuzzfarm.targets.scheduler.inputs.portable_expressions import moment_of, text_of
from fuzzfarm.targets.scheduler.inputs.probes import Demand, Probe, decode
from fuzzfarm.targets.scheduler.subjects.code import OwnParts, with_zones
from fuzzfarm.targets.scheduler.subjects.code_scheduler import OwnScheduler
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.calls import Ending
from fuzzfarm.targets.toolkit.claims import Claim
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.toolkit.scripts import ALIAS

_CHECK: Final = "expressions"
_FIXED_QUESTIONS: Final = 2
"""The chosen times of a fixed input: a due one, and the next minute. More would use up the time."""
_UNUSUAL: Final = re.compile(r"[^\d ,*/-]")
_unanswered: Final[dict[str, Probe | None]] = {}
"""The first input with each kind of syntax, or None once the code has answered one."""


def _examples(parts: OwnParts) -> Iterator[bytes]:
    """Yield the fixed inputs. Those of a function are the shortest, and so are shown first."""
    for probe in examples.fixed():
        if parts.matches is not None:
            yield from map(Probe.encode, _questions(parts, probe)[:_FIXED_QUESTIONS])
        else:
            yield (probe if parts.scheduler else probe._replace(ticks=())).encode()


def _questions(parts: OwnParts, probe: Probe) -> list[Probe]:
    """Return an input of a matcher for each chosen time, so that no answer hides another."""
    times_s = chosen_times(probe.expression, probe.zone, probe.start_s, parts.features)
    return [probe._replace(start_s=at_s, ticks=()) for at_s in times_s]


def _aimed(parts: OwnParts, data: bytes, rng: random.Random) -> bytes:
    """Return an input. That of a matcher moves to a due time or to a near miss."""
    probe = None if parts.matches is None else decode(data)
    return data if probe is None else rng.choice(_questions(parts, probe)).encode()


def _draw(parts: OwnParts, rng: random.Random) -> bytes:
    data = examples.build(drawing.from_random(rng))
    probe = decode(data)
    # Code that validates nothing may search for years if it does not know a term.
    if probe is None or parts.rejections is not None or rng.random() < 0.5:
        return _aimed(parts, data, rng)
    plain = expressions.shared_syntax(probe.expression, parts.features)
    return _aimed(parts, probe._replace(expression=plain).encode(), rng)


def _opened(parts: OwnParts, data: bytes) -> tuple[Probe | None, OwnParts]:
    """Return the probe in an input, and the subject in a form that takes its zone."""
    probe = decode(data)
    if probe is None or probe.zone == "UTC":
        return probe, parts
    zoned = with_zones(parts)
    return (probe, zoned) if zoned else (probe._replace(zone="UTC"), parts)


def _send(parts: OwnParts, data: bytes) -> Sequence[Step]:
    """Return the steps of an input, or none if the first input with its syntax got no answer.

    Code that does not know a term may search for years, which would use up the comparison.
    """
    probe, parts = _opened(parts, data)
    if probe is None or (parts.matcher and not parts.matcher.can_take(probe.expression)):
        return []
    syntax = _unusual_syntax(probe)
    if any(_unanswered.get(kind) not in (None, probe) for kind in syntax):
        return []
    _unanswered.update(dict.fromkeys(syntax - _unanswered.keys(), probe))
    steps = _steps(probe, parts)
    if parts.scheduler or parts.rejections is not None or steps[-1].value is not None:
        _unanswered.update(dict.fromkeys(syntax))
    return [step._replace(line=step.line.replace(ALIAS, "")) for step in steps]


def _unusual_syntax(probe: Probe) -> set[str]:
    """Return the letters and signs, with `n` for a name and `s` for an open step."""
    text = re.sub("[a-z]{3}", "n", probe.expression.lower())
    others, _, weekday = re.sub(r"(?<![-\d])\d+/", "s", text).rpartition(" ")
    found = {*_UNUSUAL.findall(others), *(f"weekday {sign}" for sign in _UNUSUAL.findall(weekday))}
    return found if probes.is_well_formed(probe) else {"invalid"}


def _steps(probe: Probe, parts: OwnParts) -> list[Step]:
    writer = StepWriter(parts, VariableClock(parts, ClockUse(), probe.start_s))
    after = moment_of(probe.start_s, probe.zone)
    steps = []
    if not any(call.takes("now") for call in parts.calls.values()):
        steps.append(_clock_step(probe.start_s))
    if parts.scheduler is None:
        (name,) = parts.names
        question = Action(name, probe.start_s, expression=probe.expression, zone=probe.zone)
        with _last_step(steps, writer.call(question)) as results:
            answer = parts.raw_answer(probe.expression, after)
            is_time = isinstance(answer, datetime.datetime | datetime.timedelta)
            results.append(str(answer) if is_time else answer)
        return steps
    outside = "scheduler  # while it is created, waits or is closed"
    with _last_step(steps, outside), parts.timeline(probe.start_s) as timeline:
        _play(probe, parts, timeline, writer, steps)
    return steps


@contextlib.contextmanager
def _last_step(steps: list[Step], line: str) -> Iterator[list[object]]:
    """Add the step for the exception of a call, or for the result that is put into the list."""
    results: list[object] = []
    try:
        yield results
    except RejectionError as rejection:
        steps.append(Step(line, Ending.REJECTION, rejection.error))
    except Exception as error:  # any failure is the answer
        steps.append(Step(line, Ending.EXCEPTION, error))
    else:
        steps += (Step(line, Ending.RESULT, result) for result in results)


def _play(
    probe: Probe, parts: OwnParts, timeline: Timeline, writer: StepWriter, steps: list[Step]
) -> None:
    """Add the steps of a probe's history, up to the first exception."""
    assert parts.shape is not None, "the subject is a scheduler"
    addition = expressions.addition_of(probe, parts)
    seconds = addition.seconds
    steps.append(Step(f"scheduler = {writer.creation(addition)}"))
    scheduler = OwnScheduler(parts.shape, timeline)
    with _last_step(steps, writer.call(addition)) as results:
        scheduler.make(addition)
        results.append(None)  # a new job has no value that two processes share
    job = expressions.job_of(probe, parts.features)
    has_counter = parts.has_timers or parts.shape.has_callbacks
    count = 0
    for anchor, delay_s in probe.ticks:
        if steps[-1].ending is not Ending.RESULT:
            return
        now_s = timeline.time()
        due_s = now_s + seconds if seconds else job.next_due(now_s) or now_s
        wanted_s = (now_s if anchor == "now" else due_s) + delay_s
        scheduler.wait(max((wanted_s if seconds else job.reachable(wanted_s)) - now_s, 0))
        job.advance(timeline.time())
        tick = Action("run_due", timeline.time())
        if parts.has_timers or not parts.calls["run_due"].takes("now"):
            steps.append(_clock_step(timeline.time()))
        if not parts.has_timers:
            with _last_step(steps, writer.call(tick)) as results:
                results.append(scheduler.make(tick))
        if steps[-1].ending in (None, Ending.RESULT) and has_counter:
            count += len(scheduler.take_runs())
            steps.append(Step("job_a.call_count", Ending.RESULT, count))


def _clock_step(at_s: float) -> Step:
    return Step(f"clock.move_to({text_of(at_s)!r})")


def _claims(parts: OwnParts, data: bytes) -> Iterator[Claim]:
    probe = decode(data)
    if probe is None:
        return
    declarations: tuple[str, ...] = ("zones = true",) if probe.zone != "UTC" else ()
    if parts.rejections is None and not expressions.is_portable(probe, parts.features):
        if not _is_well_formed(data) and expressions.takes_cron(parts):
            return
        declarations += ("validates = true",)
    demands = [Demand.MATCHES, Demand.SURVIVES]
    histories = [probe.ticks[:count] for count in range(1, len(probe.ticks) + 1)]
    if parts.next_time is not None:
        demands.insert(1, Demand.ADVANCES)
        if probe.zone != "UTC":
            demands.insert(1, Demand.KEEPS_ZONE)
    if parts.scheduler is None:
        histories = []
    for ticks in histories or [()]:
        for demand in demands:
            yield Claim(_CHECK, probe._replace(ticks=ticks, only=demand).encode(), declarations)


def _smaller(data: bytes) -> Iterator[bytes]:
    if (probe := decode(data)) is not None:
        yield from map(Probe.encode, probes.simpler(probe))


def _smaller_claims(claim: Claim) -> Iterator[Claim]:
    for data in _smaller(claim.data):
        declarations = claim.declarations
        probe = decode(data)
        if probe is not None and probe.zone == "UTC" and probe.only is not Demand.KEEPS_ZONE:
            declarations = tuple(line for line in declarations if line != "zones = true")
        yield Claim(claim.check, data, declarations)


def _at_other_seconds(claim: Claim) -> Iterator[Claim]:
    """Yield a claim for other seconds of its minute, all of which have the same right answer."""
    if (probe := decode(claim.data)) is not None:
        for second in range(0, 60, 8):
            start_s = probe.start_s // 60 * 60 + second
            yield claim._replace(data=probe._replace(start_s=start_s).encode())


def _is_well_formed(data: bytes) -> bool:
    probe = decode(data)
    return probe is not None and probes.is_well_formed(probe)


COMPARISON: Final = Comparison(
    examples=_examples,
    draw=_draw,
    mutate=lambda parts, data, words, rng: _aimed(parts, examples.mutated(data, words, rng), rng),
    of_stored=lambda _parts, data: data if decode(data) else None,
    send=_send,
    claims=_claims,
    smaller_claims=_smaller_claims,
    equivalent_claims=_at_other_seconds,
    smaller=_smaller,
    is_well_formed=_is_well_formed,
    cost=5,
)
