"""One instance of the user's scheduler, which records the calls of its jobs' callbacks."""

from __future__ import annotations

import contextlib
import dataclasses
import datetime
import functools
import inspect
from collections.abc import Callable, Coroutine, Generator, Iterable, Mapping
from typing import Any, Final

from fuzzfarm.targets.kit.binding import Binding
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.life_cycle import Instance, LifeCycle
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.scheduler.checks.actions import Action
from fuzzfarm.targets.scheduler.inputs.portable_expressions import moment_of
from fuzzfarm.targets.scheduler.interface import ADDING, Behavior, JobError, Run, is_job_error
from fuzzfarm.targets.scheduler.subjects.code_methods import Method
from fuzzfarm.targets.scheduler.subjects.code_times import Form, bound, in_form
from fuzzfarm.targets.toolkit import calls
from fuzzfarm.targets.toolkit.oracles import shown
from fuzzfarm.targets.toolkit.program.stand_ins import RemoteObject
from fuzzfarm.targets.toolkit.results import RejectionError

MOST_TIMERS: Final = 150
"""The number of timers after which a wait ends early, because some schedulers poll each second."""
_FIRST_STRETCH_S: Final = 64
"""The seconds that a wait always passes, so that any scheduler reaches the next minute."""
LONGEST_PROGRAM_WAIT_S: Final = 3720
"""The most seconds that a wait passes in a program, whose timers cannot be counted."""
_SETTLING_ROUNDS: Final = 10
"""The rounds of the event loop that a run may take from its timer to its callback."""


@dataclasses.dataclass(frozen=True, slots=True)
class Shape:
    """The way in which the user's class is used."""

    code: Code
    methods: Mapping[str, Method]
    constructor: Binding
    form: Form
    life: LifeCycle
    is_asynchronous: bool
    has_threads: bool = False
    has_timers: bool = False
    reports_runs: bool = False
    """Whether it is a program with timers, which is asked for its runs after each wait."""
    has_callbacks: bool = False
    """Whether it reports runs by calling back, rather than in the result of a tick."""
    ignores_callbacks: bool = False
    """Whether only some kinds of job have a callback, so that a tick's result counts for all."""
    awaits_callbacks: bool = False
    needs_coroutine_functions: bool = False
    """Whether it rejects, or never calls, a plain function as a callback."""
    forbids_reentry: bool = False
    """Whether a job cannot safely call the scheduler."""
    waits_one_interval: bool = False
    announced: object = ""
    """An example of the name or the job that the callback for all jobs gets."""

    asked: tuple[str, ...] = ()
    """The methods that are left out, and that a question is about."""
    unproven: tuple[str, ...] = ()
    """The guessed operations that are kept only for an accident, and so are no traits."""

    @property
    def is_program(self) -> bool:
        """Whether the class stands for a program in another language."""
        return issubclass(self.code.function, RemoteObject)

    @property
    def tick_name(self) -> str:
        """The name of the method for `run_due`, which is empty if the class has none."""
        method = self.methods.get("run_due")
        return "" if method is None else method.name


class OwnScheduler:
    """An instance of the user's class as a `JobScheduler`."""

    def __init__(
        self,
        shape: Shape,
        timeline: Timeline,
        open_instance: Callable[[Callable[..., object], Timeline], Instance] | None = None,
    ) -> None:
        """Create and open the user's object. `open_instance` replaces the shape's life cycle."""
        self._code = shape.code
        self._shape = shape
        self._timeline = timeline
        self._runs: list[Run] = []
        self._behaviors: dict[str, Behavior | None] = {}
        self._errors: list[Exception] = []
        """The exceptions of the calls that callbacks have made, which the scheduler may swallow."""
        self.has_failed_removal = False
        """Whether there has been such an exception."""
        self._has_failed_job = False
        self.announced: object = ""
        """The last argument of the callback for all jobs."""
        self.has_called = self.has_awaited = False
        """Whether a callback has been called, and whether its result has been awaited."""
        if open_instance is not None:
            self.instance = open_instance(self._creation(), timeline)
        elif shape.constructor.takes("now") and shape.life.parameter is not None:
            self.instance = shape.life.open(self._create, timeline)
        else:
            self.instance = shape.life.open(self._creation(), timeline)
        timeline.before_exit(self.close)

    def _creation(self) -> functools.partial[Any]:
        """Return the call of the class, without its path."""
        shape = self._shape
        values = {
            "now": self._now(),
            "clock": lambda: in_form(self._now(), shape.form),
            "listener": self._listen,
        }
        return bound(shape.code.function, shape.constructor, values, shape.form)

    def _listen(self, job: object, *_: object, **__: object) -> _Result:
        self.announced = job
        return self._run(_name_in(job))

    def _create(self, *arguments: object, **keywords: object) -> object:
        """Call the class with the current time, which differs when it is reopened."""
        return self._creation()(*arguments, **keywords)

    def bound(self, step: Action) -> functools.partial[Any]:
        """Return the call of the user's method."""
        method = self._shape.methods[step.name]

        def callback(*_: object, **__: object) -> _Result:
            return self._run(step.job)

        async def awaited(*_: object, **__: object) -> None:
            await self._run(step.job)

        job = awaited if self._shape.needs_coroutine_functions else callback
        function = getattr(self.instance.value, method.name)
        values = step.values | {"callback": job}
        return bound(function, method.roles, values, self._shape.form, method.unit)

    def names_in(self, result: object) -> list[str]:
        """Return the jobs that a result of `run_due` names."""
        if not isinstance(result, Iterable):
            return []
        return [_name_in(item) for item in result]

    def make(self, step: Action) -> list[str]:
        """Make a step. Return the job of each run that a tick reports in its result."""
        match step.name:
            case "run_due":
                return self._tick(step)
            case "behave":
                self._behaviors[step.job] = step.behavior
            case "reopen":
                self._reopen(is_closed=step.is_closed)
            case "close":
                self.close()
            case name if name in self._shape.methods:
                self._call(step)
        return []

    def _call(self, step: Action) -> None:
        if step.name in ADDING:
            self._behaviors.pop(step.job, None)
        with _ignoring_job_errors():
            result = self._code.call(self.bound(step), time=self._timeline)
            if step.name == "restart" and isinstance(result, self._code.function):
                self.instance.value = result

    def _tick(self, step: Action) -> list[str]:
        with self._passing_on_failures():
            result = self._code.call(self.bound(step), time=self._timeline)
            if isinstance(result, Iterable):  # a generator runs its jobs only when it is read
                result = self._code.call(list, result)
        self.wait(0)  # a callback may run in a task of its own
        return [] if self.has_called else self.names_in(result)

    def _reopen(self, *, is_closed: bool) -> None:
        """Replace the instance with a new one on the same files."""
        with _ignoring_job_errors():
            if is_closed:
                self.instance.reopen()
            else:
                self.instance.reopen_unclosed()
        if not self.instance.is_open:
            self.instance.start()

    def take_runs(self) -> list[Run]:
        """Return the calls of callbacks that have not been taken yet."""
        runs = self._runs
        self._runs = []
        return runs

    def wait(self, seconds: float) -> None:
        """Let time pass, but less of it if the scheduler sets many timers.

        Raise the first exception of a task or a thread, unless a job has raised it on purpose.
        """
        timeline = self._timeline
        if self._shape.reports_runs:
            timeline.wait(min(seconds, LONGEST_PROGRAM_WAIT_S))
            self._ask_for_runs()
        elif not self._shape.is_asynchronous and not timeline.has_started_threads:
            timeline.wait(seconds)
        else:
            most_timers = timeline.timer_count + MOST_TIMERS
            stretch_s = _FIRST_STRETCH_S
            while seconds > 0 and timeline.timer_count < most_timers:
                self._pass(min(stretch_s, seconds))
                seconds -= stretch_s
                stretch_s *= 2
            if self._shape.is_asynchronous:
                timeline.run(_settle)
            self._pass(0)
        if self._errors:
            raise self._errors.pop(0)

    def _ask_for_runs(self) -> None:
        if self.instance.is_open:
            self._runs += self._code.call(self.instance.value.runs, time=self._timeline)

    def _pass(self, seconds: float) -> None:
        while True:
            try:
                # Waiting is no call to the user's code.
                with calls.recording(), self._passing_on_failures():
                    self._code.call(self._timeline.wait, seconds)
            except Exception as error:  # all but those of failing jobs are raised again
                if not is_job_error(error):
                    raise
                seconds = 0  # the time has passed, but there may be further errors
            else:
                return

    @contextlib.contextmanager
    def _passing_on_failures(self) -> Generator[None]:
        """Return a context in which the scheduler may report a failed job with its own error."""
        try:
            yield
        except RejectionError as rejection:
            if self._has_failed_job:
                raise JobError("the scheduler reports a failed job") from rejection
            raise

    def close(self) -> None:
        """Close the user's object, unless it is closed."""
        with _ignoring_job_errors():
            self.instance.close()

    def _now(self) -> datetime.datetime:
        return moment_of(self._timeline.time())

    def _run(self, name: str) -> _Result:
        """Record a run. A job that is awaited acts only then, like a coroutine function."""
        if self._shape.ignores_callbacks:
            return _Result(functools.partial(self._act_awaited, name, None))
        behavior = self._behaviors.get(name)
        if behavior is Behavior.REMOVES_ITSELF:
            del self._behaviors[name]
        self.has_called = True
        self._runs.append(Run(name, self._timeline.time(), behavior))
        if self._shape.awaits_callbacks:
            return _Result(functools.partial(self._act_awaited, name, behavior))
        self._act(name, behavior)
        return _Result(functools.partial(self._act_awaited, name, None))

    def _act(self, name: str, behavior: Behavior | None) -> object:
        if behavior is Behavior.FAILS:
            self._has_failed_job = True
            raise JobError(f"the job {name!r} fails")
        if behavior is Behavior.REMOVES_ITSELF:
            with self._removing(name):
                return self.bound(Action("remove", self._timeline.time(), name))()
        return None

    async def _act_awaited(self, name: str, behavior: Behavior | None) -> None:
        self.has_awaited = True
        result = self._act(name, behavior)
        if inspect.iscoroutine(result):
            with self._removing(name):
                await result

    @contextlib.contextmanager
    def _removing(self, name: str) -> Generator[None]:
        """Return a context for a job's call of `remove`. A rejection makes the job fail."""
        try:
            yield
        except Exception as error:  # `wait` raises an accident
            if self._code.rejection(error) is not None:
                for index, run in enumerate(self._runs):
                    if run.name == name:
                        self._runs[index] = run._replace(behavior=Behavior.FAILS)
            else:
                self.has_failed_removal = True
                self._errors.append(error)


@contextlib.contextmanager
def _ignoring_job_errors() -> Generator[None]:
    """Return a context for a call that may await the task of a job that has failed."""
    try:
        yield
    except Exception as error:  # all but those of failing jobs are raised again
        if not is_job_error(error):
            raise


async def _settle() -> None:
    import asyncio  # it is slow to import

    for _ in range(_SETTLING_ROUNDS):
        await asyncio.sleep(0)


class _Result(Coroutine[Any, Any, None]):
    """The result of a callback: a coroutine that the scheduler may also ignore."""

    def __init__(self, begin: Callable[[], Coroutine[Any, Any, None]]) -> None:
        self._begin = begin

    @functools.cached_property
    def _coroutine(self) -> Coroutine[Any, Any, None]:
        return self._begin()

    def __await__(self) -> Generator[Any, None, None]:
        return self._coroutine.__await__()

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *error: Any) -> Any:
        return self._coroutine.throw(*error)

    def close(self) -> None:
        self._coroutine.close()


def _name_in(run: object) -> str:
    """Return the name in a job, or in a tuple such as `(time, name)`."""
    if isinstance(run, str):
        return run
    if isinstance(run, tuple):
        fields = run
    else:
        fields = (getattr(run, "name", None), getattr(run, "id", None))
    return next((field for field in fields if isinstance(field, str)), shown(run))
