"""Finds out with samples how the user's scheduler is opened, and how it takes and runs jobs."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import inspect
import itertools
import sys
import threading
import traceback
from collections.abc import Callable, Iterator, Mapping, Sequence
from types import FrameType
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.kit import life_cycle
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.life_cycle import Instance, LifeCycle
from fuzzfarm.targets.kit.sampling import MisfitError, Sampler
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.scheduler.checks.actions import Action
from fuzzfarm.targets.scheduler.checks.operation_table import TABLE
from fuzzfarm.targets.scheduler.interface import ADDING, Features
from fuzzfarm.targets.scheduler.subjects import program
from fuzzfarm.targets.scheduler.subjects.code_methods import Method, constructor_of, methods_of
from fuzzfarm.targets.scheduler.subjects.code_scheduler import OwnScheduler, Shape
from fuzzfarm.targets.scheduler.subjects.code_times import Form, Span, forms_for, spans_for
from fuzzfarm.targets.toolkit import calls as recorded
from fuzzfarm.targets.toolkit.calls import Call
from fuzzfarm.targets.toolkit.world.surroundings import namespace_of

SAMPLE: Final = "* * * * *"
SAMPLE_S: Final = 1_709_294_430  # 2024-03-01 12:00:30
FURTHER_SAMPLES: Final = {"5 4 * * *": 57_870, "7 * * * *": 390}
"""Expressions with the seconds until they are due. Any code that counts minutes fits `SAMPLE`."""
_MOST_CALLS: Final = 200
SAMPLE_DELAY_S: Final = 120
"""The interval of a sample job, and the time until a sample job with one due time is due."""
_THREAD_LOCK: Final = type(threading.Lock())
_OF_A_LIVE_THREAD: Final = "_tstate_lock"


class Story(NamedTuple):
    """The calls of a further sample."""

    made: Sequence[Call]
    delays_s: Sequence[float] | None
    """The seconds until each run of the job, or None if a call has raised an exception."""


class Fit(NamedTuple):
    """A shape in which one operation adds a job that runs."""

    trial: Trial
    shape: Shape
    operation: str


class _Runs(NamedTuple):
    """The outcome of a sample job."""

    shape: Shape
    """The shape, with all that the sample has shown."""
    delays_s: Sequence[float]
    """The seconds from adding the job to each of its runs."""

    def __repr__(self) -> str:
        return f"{len(self.delays_s)} runs" if self.delays_s else "no run"

    def is_right(self, operation: str) -> bool:
        """Return whether the runs are those of this kind of job."""
        early = sum(delay_s < SAMPLE_DELAY_S / 2 + 1 for delay_s in self.delays_s)
        later = len(self.delays_s) - early
        if operation == "add_once":
            return (early, later) == (0, 1)
        if operation == "add_interval":
            return early <= 1 and 2 <= later <= 3
        return bool(self.delays_s)


class _Watched(OwnScheduler):
    """A scheduler whose callbacks also look for locks, which is too slow for a search."""

    forbids_reentry = False

    def _run(self, name: str) -> Any:
        self.forbids_reentry |= _forbids_reentry(self._code)
        return super()._run(name)


def _forbids_reentry(code: Code) -> bool:
    """Return whether the current job runs under a plain lock, or in an event loop's executor."""
    frames = [frame for frame, _ in traceback.walk_stack(sys._getframe())]
    # The simulated loop calls such a job at once, whereas a real one gives it another thread.
    if any(frame.f_code.co_name == "run_in_executor" for frame in frames):
        return True
    own = (frame for frame in frames if code.is_own(frame.f_globals.get("__name__")))
    return any(_is_held(value) for frame in own for value in _values_in(frame))


def _values_in(frame: FrameType) -> Iterator[object]:
    yield from [*frame.f_globals.values()]
    for variable in [*frame.f_locals.values()]:
        yield variable
        attributes = {**namespace_of(type(variable)), **namespace_of(variable)}
        yield from (value for name, value in attributes.items() if name != _OF_A_LIVE_THREAD)


def _is_held(value: Any) -> bool:
    kind = type(value)
    if kind is threading.Condition:
        return _is_held(value._lock)
    is_of_tasks = kind.__module__ == "asyncio.locks" and hasattr(kind, "locked")
    return (kind is _THREAD_LOCK or is_of_tasks) and bool(value.locked())


def shapes_of(sampler: Sampler, features: Features) -> Iterator[Fit]:
    """Yield the ways to use a class in which it runs a job."""
    code = sampler.code
    methods = methods_of(code, features)
    constructor = constructor_of(code, methods)
    adding = [operation for operation in ADDING if operation in methods]
    takes_callbacks = any(methods[operation].roles.takes("callback") for operation in adding)
    if features.persistent and takes_callbacks:
        raise MisfitError(
            "the promise `persistent` needs jobs without callbacks: let run_due return "
            "the names of the jobs, or let the class take one `callback(name)` for all jobs"
        )
    reports_runs = program.reports_runs(code.function)
    calls_back = takes_callbacks or constructor.takes("listener")
    if not ("run_due" in methods or calls_back or reports_runs):
        raise MisfitError(f"{code.name.qualname} has no method run_due, and takes no callback")
    # A method that surely adds a job must work, or a bug in it would go unnoticed.
    certain = [operation for operation in adding if methods[operation].is_certain]
    first = certain[:1] or adding
    calls = [constructor, *(method.roles for method in methods.values())]
    forms = forms_for(calls)
    if not any(call.takes(role) for call in calls for role in ("now", "clock")):
        forms = forms[:1]
    awaits = any(
        inspect.iscoroutinefunction(getattr(code.function, method.name))
        for method in methods.values()
    )
    plain = Shape(
        code,
        methods,
        constructor,
        forms[0],
        LifeCycle(code),
        is_asynchronous=False,
        reports_runs=reports_runs,
    )
    on_loop = dataclasses.replace(plain, is_asynchronous=True)
    styles = [on_loop] if awaits else [plain, on_loop]
    if takes_callbacks:
        styles.append(dataclasses.replace(on_loop, needs_coroutine_functions=True))
    for style in styles:
        for opening, form in itertools.product(_openings(sampler, methods, features), forms):
            with _declaring(sampler, opening):
                if life_cycle.is_awaited(code) and not style.is_asynchronous:
                    continue
            draft = dataclasses.replace(style, form=form)
            trial = Trial(sampler, features, opening)
            for operation in first:
                if (shape := trial.fitted(draft, operation)) is not None:
                    yield Fit(trial, shape, operation)


def name_of(shape: Shape, operation: str) -> str:
    """Return the name of a shape in a contract."""
    calls = f"{shape.methods[operation].name}, {shape.tick_name or 'timers'}"
    if shape.is_program:  # the protocol has only one form of time
        return calls
    return f"{calls} with {shape.form.value}"


def _openings(
    sampler: Sampler, methods: Mapping[str, Method], features: Features
) -> Iterator[Mapping[str, str]]:
    """Yield the methods of the life cycle to try, as values of the setting `methods`."""
    if "open" in sampler.code.methods or not hasattr(sampler.code.function, "start"):
        yield {}
        return
    if "run_due" in methods and not features.persistent:
        # `start` may be a loop around the tick that never returns, and `stop` may depend on it.
        yield {"open": ""}
        yield {"open": "", "close": ""}
    yield {}
    yield {"open": "start"}


@dataclasses.dataclass(frozen=True, slots=True)
class Trial:
    """The samples with one way to open the scheduler."""

    sampler: Sampler
    features: Features
    opening: Mapping[str, str]

    def fitted(self, shape: Shape, operation: str) -> Shape | None:
        """Return the shape in which an operation adds a job that runs, or None."""
        method = shape.methods[operation]
        wrong = None
        for unit in units_of(method, operation, shape.form):
            methods = {**shape.methods, operation: dataclasses.replace(method, unit=unit)}
            candidate = dataclasses.replace(shape, methods=methods)
            runs = self.sampler.attempt(
                functools.partial(self._sample, candidate, operation),
                shape=name_of(shape, operation),
                description=_description(shape, operation),
            )
            if isinstance(runs, MisfitError) and str(runs):
                raise runs
            if not isinstance(runs, _Runs):
                continue
            if runs.is_right(operation):
                return runs.shape
            # A wrong time is for the check to report. A time in a wrong unit is long past, though.
            if method.is_certain and any(delay_s > SAMPLE_DELAY_S / 2 for delay_s in runs.delays_s):
                wrong = wrong or runs.shape
        return wrong

    def _sample(self, shape: Shape, operation: str) -> _Runs:
        try:
            return self._runs(shape, operation)
        except RuntimeError as error:
            if shape.is_asynchronous or "event loop" not in str(error):
                raise
            return _Runs(shape, ())  # this is no bug, and a later sample has an event loop

    def _runs(self, shape: Shape, operation: str) -> _Runs:
        runs = _Runs(shape, ())
        takes_callback = shape.methods[operation].roles.takes("callback")
        if takes_callback or shape.constructor.takes("listener") or shape.reports_runs:
            runs = self._observe(dataclasses.replace(shape, has_timers=True), operation)
        if not runs.delays_s and "run_due" in shape.methods and not shape.has_timers:
            runs = self._observe(shape, operation)
        return runs

    def story(self, shape: Shape, *steps: Action) -> Story:
        """Return the outcome of a further sample, whose first step adds the job."""
        delays_s = None
        # A wrong guess can fail in any way, and the record has the error.
        with recorded.recording(_MOST_CALLS) as made, contextlib.suppress(Exception):
            delays_s = self._observe(shape, steps[0].name, steps).delays_s
        return Story([*made], delays_s)

    def _observe(self, shape: Shape, operation: str, steps: Sequence[Action] = ()) -> _Runs:
        """Add a job, and let time pass. Only a scheduler without timers gets ticks."""
        delays_s: list[float] = []
        with Timeline(
            begin_s=SAMPLE_S, is_asynchronous=shape.is_asynchronous, has_threads=True
        ) as timeline:
            threaded = dataclasses.replace(shape, has_threads=True)
            # A further sample knows the life cycle, and a new attempt would hide its calls.
            scheduler = _Watched(threaded, timeline, None if steps else self._open)
            for step in steps or [sample_job(operation)]:
                scheduler.make(step._replace(at_s=timeline.time()))
            for tick_s in TABLE[operation].ticks_s:
                _wait_until(tick_s, scheduler, timeline)
                if not shape.has_timers:
                    names = scheduler.make(Action("run_due", timeline.time()))
                    delays_s += [timeline.elapsed_s] * names.count("a")
                called = scheduler.take_runs()
                delays_s += (run.at_s - SAMPLE_S for run in called if run.name == "a")
                if delays_s and operation == "add" and not steps:
                    break
            has_threads = timeline.has_started_threads
        if shape.has_timers and "run_due" in shape.methods and not any(delays_s):
            delays_s = []  # a scheduler with ticks may still run a new job at once
        observed = dataclasses.replace(
            shape,
            life=scheduler.instance.life,
            has_threads=has_threads or shape.has_threads,
            has_callbacks=scheduler.has_called,
            announced=scheduler.announced,
            awaits_callbacks=scheduler.has_awaited,
            forbids_reentry=scheduler.forbids_reentry or shape.forbids_reentry,
        )
        if operation == "add_interval" and delays_s:
            waits = abs(delays_s[0] - SAMPLE_DELAY_S) <= 1
            observed = dataclasses.replace(observed, waits_one_interval=waits)
        return _Runs(observed, delays_s)

    def _open(self, make: Callable[..., object], timeline: Timeline) -> Instance:
        with _declaring(self.sampler, self.opening):
            return life_cycle.learn(
                self.sampler, make, timeline, is_persistent=self.features.persistent
            )


def _wait_until(elapsed_s: float, scheduler: OwnScheduler, timeline: Timeline) -> None:
    while timeline.elapsed_s < elapsed_s:
        try:
            scheduler.wait(elapsed_s - timeline.elapsed_s)
        except Exception:  # once a job has run, the shape fits, and the check reports the error
            if not scheduler.has_called:
                raise


@contextlib.contextmanager
def _declaring(sampler: Sampler, methods: Mapping[str, str]) -> Iterator[None]:
    """Within this context, let the setting `methods` have further entries."""
    declared = sampler.code.methods
    sampler.code.methods = {**methods, **declared}
    try:
        yield
    finally:
        sampler.code.methods = declared


def sample_job(operation: str, expression: str = SAMPLE) -> Action:
    """Return the step that adds the job `a` at the time of the samples."""
    return Action(operation, SAMPLE_S, "a", expression, seconds=SAMPLE_DELAY_S)


def units_of(method: Method, operation: str, form: Form) -> Sequence[Form | Span | None]:
    """Return the representations of a job's interval or due time, beginning with the likeliest."""
    if operation == "add":
        return [None]
    if operation == "add_interval":
        return spans_for(method.roles, "interval")
    forms = [form] if method.roles.takes("now") else []
    forms += forms_for([method.roles], "due")
    return [*dict.fromkeys(forms), *spans_for(method.roles, "due")]


def _description(shape: Shape, operation: str) -> str:
    timing = {"add": repr(SAMPLE), "add_interval": SAMPLE_DELAY_S}.get(operation, "a near time")
    tick = f"{shape.tick_name}()" if shape.tick_name else "waiting"
    return f"{shape.methods[operation].name}('a', {timing}) and then {tick}"
