"""The adapter of the user's own code, which is selected as `scheduler@MODULE:NAME`.

Signatures show which arguments the code takes, and samples show how it represents a time.
"""

from __future__ import annotations

import contextlib
import dataclasses
import datetime
import functools
import inspect
import itertools
from collections.abc import Callable, Iterator, Mapping
from typing import Final

from fuzzfarm.targets.kit import (
    accidents,
    guesses,
    life_cycle,
    sample_sessions,
    uncalled_methods,
)
from fuzzfarm.targets.kit.binding import Binding
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.guesses import Basis, Question
from fuzzfarm.targets.kit.sampling import MisfitError, Sampler, adapter
from fuzzfarm.targets.kit.timeline import Timeline, imported
from fuzzfarm.targets.scheduler.checks.operation_table import TABLE
from fuzzfarm.targets.scheduler.inputs.portable_expressions import moment_of
from fuzzfarm.targets.scheduler.interface import Behavior, Features, NextTime, Parts, Trait
from fuzzfarm.targets.scheduler.subjects import code_guesses, code_matchers
from fuzzfarm.targets.scheduler.subjects.code_matchers import Matcher
from fuzzfarm.targets.scheduler.subjects.code_methods import roles_of
from fuzzfarm.targets.scheduler.subjects.code_samples import (
    FURTHER_SAMPLES,
    SAMPLE,
    SAMPLE_S,
    name_of,
    sample_job,
    shapes_of,
)
from fuzzfarm.targets.scheduler.subjects.code_scheduler import OwnScheduler, Shape
from fuzzfarm.targets.scheduler.subjects.code_times import Form, bound, forms_for, in_form
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import calls as recorded
from fuzzfarm.targets.toolkit import cpu_time, remarks
from fuzzfarm.targets.toolkit.oracles import Violation, shown
from fuzzfarm.targets.toolkit.results import RejectionError

_INVALID: Final = ("* * *", "x * * * *", "*/0 * * * *", "61 * * * *")
"""The samples that show whether the code validates an expression at all."""
_INVALID_CPU_S: Final = 0.3
LONGEST_DELAY_S: Final = 10**9
"""The number above which a result is a timestamp, rather than the seconds to wait."""


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class OwnParts(Parts):
    """The user's code, with all that a finding needs to write its calls."""

    code: Code
    form: Form
    calls: Mapping[str, Binding]
    """The parameters of each method in `names`, and those of the constructor as `create`."""
    shape: Shape | None = None
    """The way in which the code is used, if it is a scheduler."""
    matcher: Matcher | None = None

    def raw_answer(self, expression: str, after: datetime.datetime) -> object:
        """Return the result of the user's function in its own form."""
        with self.timeline(after.timestamp()) as timeline:
            if self.matches is not None:
                return self.matches(timeline, expression, after)
            bindings = [self.calls["create"], self.calls["next_time"]]
            return _answer(self.code, bindings, self.form, timeline, expression, after)


@adapter("scheduler", load=imported)
def adapt(sampler: Sampler) -> Parts:
    """Return the user's code as a subject."""
    features = sampler.code.features(Features)
    # Only the first counts, because samples may pass with a form that the hints no longer name.
    parts = sampler.choose(itertools.islice(_shapes(sampler, features), 1))
    shown_operations = set(parts.names)
    if isinstance(parts, OwnParts) and parts.shape is not None:
        shown_operations.difference_update(parts.shape.unproven)
    for row in TABLE.values():
        if row.is_trait:
            evidence = f"it has no suitable method {row.name}"
            sampler.require(row.trait, is_observed=row.name in shown_operations, evidence=evidence)
    return dataclasses.replace(parts, rejections=_rejections(sampler, parts))


def _shapes(sampler: Sampler, features: Features) -> Iterator[tuple[str, Parts]]:
    """Yield the shapes that fit. If none does, raise the most telling objection."""
    code = sampler.code
    kinds = [_schedulers if inspect.isclass(code.function) else _functions, _matchers]
    if code.contract.shape.startswith(code_matchers.SHAPE):
        kinds.reverse()
    objection: Exception | None = None
    for kind in kinds:
        try:
            yield from kind(sampler, features)
        except (MisfitError, FarmError) as error:
            if not isinstance(objection, FarmError):  # a question has more evidence
                objection = error
    if objection is not None:
        raise objection


def with_zones(parts: OwnParts) -> OwnParts | None:
    """Return the subject as if it declared `zones`, or None if it cannot take a zone."""
    zoned = parts if parts.features.zones else _zoned(parts.code, parts.features)
    return zoned and dataclasses.replace(zoned, rejections=parts.rejections)


@functools.cache
def _zoned(code: Code, features: Features) -> OwnParts | None:
    with contextlib.suppress(MisfitError, FarmError), recorded.recording():
        for _, parts in _shapes(Sampler(code), dataclasses.replace(features, zones=True)):
            assert isinstance(parts, OwnParts)
            return parts
    return None


@functools.cache
def honours_zone(code: Code, features: Features) -> bool:
    """Return whether a function has a parameter for the zone, and a sample shows its effect."""
    parts = None if inspect.isclass(code.function) else _zoned(code, features)
    if parts is None or not any(call.takes("zone") for call in parts.calls.values()):
        return False
    after = moment_of(SAMPLE_S, "Asia/Kolkata")
    with contextlib.suppress(Exception), recorded.recording():  # it may know only UTC
        found = _time_in(parts.raw_answer("45 * * * *", after), after)
        return found == after.replace(minute=45, second=0)
    return False


def _rejections(sampler: Sampler, parts: Parts) -> tuple[type[Exception], ...] | None:
    """Return the errors that reject an expression even if no `raise` of the code has made them.

    Return None for code that validates nothing, and so trusts its callers.
    """
    if parts.scheduler is not None and "add" not in parts.names:
        return None
    errors: list[BaseException] = []

    def send(expression: bytes) -> None:
        try:
            with recorded.recording(), parts.timeline(SAMPLE_S) as timeline:
                if parts.next_time is not None:
                    parts.next_time(timeline)(expression.decode(), moment_of(SAMPLE_S))
                elif parts.matches is not None:
                    parts.matches(timeline, expression.decode(), moment_of(SAMPLE_S))
                elif parts.scheduler is not None:
                    parts.scheduler(timeline).make(sample_job("add", expression.decode()))
        except RejectionError as rejection:
            errors.append(rejection.error)
        except Exception:  # an accident is no sign of validation
            return

    for expression in _INVALID:
        if not errors:
            cpu_time.timed(send, expression.encode(), _INVALID_CPU_S)
    validates = sampler.owes(Trait.VALIDATION, is_observed=bool(errors))
    if not (validates or parts.features.validates):
        return None
    # A caller that catches ValueError cannot tell the one of `int("x")` from a deliberate one.
    if not errors or isinstance(errors[0], ValueError):
        return (ValueError,)
    return ()


def _functions(sampler: Sampler, features: Features) -> Iterator[tuple[str, Parts]]:
    code = sampler.code
    name = code.name.qualname
    calls = _calls_of_function(code, features)
    takes_zone = any(call.takes("zone") for call in calls)
    call = "next_time(expression, after)"
    if code.is_method:
        call = "Cron(expression).next_time(after)"
    wrong: dict[str, Parts] = {}
    questions = []
    for form in forms_for(calls):
        conveys_zone = form is Form.AWARE or (form.is_number and takes_zone)
        if features.zones and not conveys_zone:
            continue
        shape = f"{call} with {form.value}"
        ask = functools.partial(_answer, code, calls, form)
        with Timeline(begin_s=SAMPLE_S, is_asynchronous=code.is_asynchronous) as timeline:
            after = moment_of(SAMPLE_S)
            answer = sampler.attempt(
                functools.partial(ask, timeline, SAMPLE, after),
                shape=shape,
                description=f"{name}({SAMPLE!r}, {in_form(after, form)!r})",
            )
        found = _time_in(answer, after)
        if found is None:
            continue
        parts = OwnParts(
            features,
            next_time=functools.partial(_next_time, ask),
            names={"next_time": name},
            is_asynchronous=code.is_asynchronous,
            known_matches={},
            code=code,
            form=form,
            calls={"create": calls[0], "next_time": calls[-1]},
        )
        if question := _doubt_about(code, ask, shape):
            questions.append(question)
        elif found == moment_of(SAMPLE_S + 30):
            yield shape, parts
        else:
            wrong[shape] = parts
    # A wrong time is for the check to report, because a bug must not look like a wrong shape.
    yield from sorted(wrong.items(), key=lambda item: item[0] != code.contract.shape)
    if questions:
        raise questions[0].as_error()


def _doubt_about(code: Code, ask: Callable[..., object], shape: str) -> Question | None:
    """Return a question unless a further sample shows that a function reads cron expressions."""
    if guesses.basis_of(code, "next_time") is not Basis.GUESSED:
        return None
    after = moment_of(SAMPLE_S)
    sessions = []
    for expression, delay_s in FURTHER_SAMPLES.items():
        found = None
        with (
            Timeline(begin_s=SAMPLE_S, is_asynchronous=code.is_asynchronous) as timeline,
            recorded.recording() as made,
            contextlib.suppress(Exception),  # the record has the error
        ):
            found = _time_in(ask(timeline, expression, after), after)
        # A time that is wrong by a minute, or by whole hours, is for the check to report.
        if found is not None and (found.timestamp() - SAMPLE_S - delay_s + 60) % 3600 <= 120:
            return None
        if any(accidents.is_accident_of_guess(code, call) for call in made):
            return None
        variable = "cron" if code.is_method else ""
        sessions.append(sample_sessions.written(life_cycle.LifeCycle(code), variable, [*made]))
    return Question(
        "is it meant to return the next time of a cron expression?",
        sessions[0][1:],  # the import would make the error longer than that of any misfit
        f'shape = "{shape}"',
        f"write an adapter with `{code.adapter_command('scheduler')}`",
    )


def _calls_of_function(code: Code, features: Features) -> list[Binding]:
    """Return the call of the function, after that of its class if it is a method."""
    zone = ("zone",) if features.zones else ()
    if not code.is_method:
        return [roles_of(code.function, ("expression", "now", *zone), ())]
    method = roles_of(code.function, ("now",), ("expression", *zone), skip=1)
    left = [role for role in ("expression", "now", *zone) if not method.takes(role)]
    return [roles_of(code.owner, left, ()), method]


def _answer(
    code: Code,
    calls: list[Binding],
    form: Form,
    timeline: Timeline,
    expression: str,
    after: datetime.datetime,
) -> object:
    values = {"expression": expression, "now": after, "zone": str(after.tzinfo)}
    function = code.function
    if code.is_method:
        instance = code.call(bound(code.owner, calls[0], values, form), time=timeline)
        function = getattr(instance, code.name.qualname.rpartition(".")[2])
    answer = code.call(bound(function, calls[-1], values, form), time=timeline)
    if form is Form.MILLISECONDS and type(answer) in (int, float):
        return answer / 1000
    return answer


def _next_time(ask: Callable[..., object], timeline: Timeline) -> NextTime:
    def next_time(expression: str, after: datetime.datetime) -> datetime.datetime | None:
        answer = ask(timeline, expression, after)
        found = _time_in(answer, after)
        if found is None and answer is not None:
            raise Violation("the result is not a time", shown(answer), check="due")
        return found

    return next_time


def _time_in(answer: object, after: datetime.datetime) -> datetime.datetime | None:
    """Return a time, a timestamp or a delay as a time in the zone of `after`, or else None."""
    if isinstance(answer, datetime.timedelta):
        answer = answer.total_seconds()
    if isinstance(answer, datetime.datetime):
        aware = answer if answer.tzinfo else answer.replace(tzinfo=after.tzinfo)
        answer = aware.timestamp()
    elif isinstance(answer, bool) or not isinstance(answer, int | float):
        return None
    elif answer < LONGEST_DELAY_S:
        answer += after.timestamp()
    try:
        return datetime.datetime.fromtimestamp(answer, after.tzinfo)
    except (ValueError, OverflowError, OSError):
        return None


def _matchers(sampler: Sampler, features: Features) -> Iterator[tuple[str, Parts]]:
    for matcher in code_matchers.fitting(sampler, features):
        parts = OwnParts(
            features,
            matches=matcher.is_due,
            ignores_seconds=matcher.ignores_seconds,
            names={"matches": sampler.code.name.qualname},
            is_asynchronous=matcher.is_asynchronous,
            known_matches={},
            code=sampler.code,
            form=matcher.form,
            calls={"create": matcher.first, "matches": matcher.second},
            matcher=matcher,
        )
        yield matcher.name, parts


def _schedulers(sampler: Sampler, features: Features) -> Iterator[tuple[str, Parts]]:
    for fit in shapes_of(sampler, features):
        shape = code_guesses.confirmed(fit)
        called = [*(method.name for method in shape.methods.values()), *shape.asked]
        if shape.reports_runs:
            called.append("runs")
        uncalled_methods.report(
            shape.code.function, [*called, shape.life.opening, shape.life.closing]
        )
        calls = {operation: method.roles for operation, method in shape.methods.items()}
        parts = OwnParts(
            features,
            scheduler=functools.partial(OwnScheduler, shape),
            names={operation: method.name for operation, method in shape.methods.items()},
            is_asynchronous=shape.is_asynchronous,
            has_threads=shape.has_threads,
            has_timers=shape.has_timers,
            waits_one_interval=shape.waits_one_interval,
            behaviors=tuple(_behaviors(sampler, shape)),
            known_matches={} if shape.is_program else None,
            code=sampler.code,
            form=shape.form,
            calls={"create": shape.constructor, **calls},
            shape=shape,
        )
        yield name_of(fit.shape, fit.operation), parts


def _behaviors(sampler: Sampler, shape: Shape) -> Iterator[Behavior]:
    """Yield the things that the callback of a job can do, unless the contract gives them up."""
    if not shape.has_callbacks:
        return
    if sampler.owes(Trait.FAILING_JOBS, is_observed=True):
        yield Behavior.FAILS
    remove = getattr(shape.code.function, shape.methods["remove"].name)
    can_remove = shape.awaits_callbacks or not inspect.iscoroutinefunction(remove)
    # Calling jobs under a lock is a design, whose jobs must leave their scheduler alone.
    if can_remove and sampler.owes(Trait.SELF_REMOVAL, is_observed=not shape.forbids_reentry):
        yield Behavior.REMOVES_ITSELF
    elif can_remove and Trait.SELF_REMOVAL not in shape.code.contract.lacks:
        remarks.unchecked(
            "jobs that remove themselves, as they run under a lock or in an executor",
            f'provides = ["{Trait.SELF_REMOVAL}"]',
        )
