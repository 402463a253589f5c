"""The adapter of the user's own code, which is selected as `scheduler@MODULE:NAME`.

Signatures show which arguments the code takes, and samples show how it represents a time.
"""

from __future__ import annotations

import dataclasses
import datetime
import functools
import inspect
import itertools
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.as_subject import binding
from fuzzfarm.targets.frontends.pyfunction.as_subject.binding import Binding, Role
from fuzzfarm.targets.frontends.pyfunction.as_subject.code import Code
from fuzzfarm.targets.frontends.pyfunction.as_subject.sampling import MisfitError, Sampler, adapter
from fuzzfarm.targets.frontends.pyfunction.as_subject.timeline import Timeline, imported
from fuzzfarm.targets.scheduler.inputs.portable_expressions import moment_of
from fuzzfarm.targets.scheduler.interface import Features, NextTime, Parts, Trait
from fuzzfarm.targets.scheduler.subjects.code_times import Form, converted, in_form
from fuzzfarm.targets.toolkit.oracles import Violation, shown

SHAPES: Final = (
    "next_time(expression, after), which returns a time",
    "a method like Cron(expression).next_time(after), named as MODULE:Cron.next_time",
    "a class with add(name, expression), remove(name) and run_due(), which returns the names of "
    "the jobs that run or calls their callbacks; each method may also take `now`",
)
_METHODS: Final = {
    "add": ("add", "add_job", "schedule", "register", "add_task"),
    "remove": ("remove", "remove_job", "unschedule", "cancel", "unregister", "remove_task"),
    "run_due": ("run_due", "run_pending", "tick", "due_jobs", "pop_due", "due", "poll"),
    "pause": ("pause", "pause_job", "disable", "disable_job"),
    "resume": ("resume", "resume_job", "enable", "enable_job"),
    "restart": ("restart",),
}
"""The usual names of each method of the interface."""
_ROLES: Final = {"add": ("name", "expression", "now"), "run_due": ("now",), "restart": ("now",)}
"""The roles of a method's required parameters in order, unless they are `name` and `now`."""
_PARAMETERS: Final = (
    Role("name", r"(job_?|task_?)?(name|id|key)"),
    Role("expression", r"(cron_?)?(expr|expression|spec|pattern|schedule|string)|cron|crontab"),
    Role(
        "now",
        r"now|after|at|when|since|start|base|moment|dt|ts|time|timestamp|(now|after)_\w+"
        r"|(current|start|base|from)_(time|date|dt)",
    ),
    Role("zone", r"zone|tz|tzinfo|time_?zone"),
    Role("callback", r"callback|func|function|fn|action|handler|target"),
    Role("clock", r"clock|(time|now)_?(fn|func)", keeps_default=True),  # a default is virtual too
)
SAMPLE: Final = "* * * * *"
SAMPLE_S: Final = 1_709_294_430  # 2024-03-01 12:00:30
LONGEST_DELAY_S: Final = 10**9
"""The number above which a result is a timestamp, rather than the seconds to wait."""


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class OwnParts(Parts):
    """The user's code, with all that a finding needs to write its calls."""

    code: Code
    form: Form
    calls: Mapping[str, Binding]
    """The parameters of each method in `names`, and those of the constructor as `create`."""


@adapter("scheduler", SHAPES, imported)
def adapt(sampler: Sampler) -> Parts:
    """Return the user's code as a subject."""
    features = sampler.code.features(Features)
    shapes = _schedulers if inspect.isclass(sampler.code.function) else _functions
    # Only the first counts, because samples may pass with a form that the hints no longer name.
    parts = sampler.choose(itertools.islice(shapes(sampler, features), 1))
    for trait in Trait:
        evidence = f"it has no suitable method {trait}"
        sampler.require(trait, is_observed=trait in parts.names, evidence=evidence)
    return parts


def _roles_of(
    function: Any, order: Sequence[str], named: Sequence[str], *, skip: int = 0
) -> Binding:
    """Match a function's parameters. `skip` is 1 for a method that is taken from its class."""
    roles = [role for role in _PARAMETERS if role.name in (*order, *named)]
    return binding.match(function, roles, order, skip)


def _bound(roles: Binding, function: Any, form: Form, values: Mapping[str, Any]) -> Any:
    return roles.bind(function, converted(values, roles, form))


def _forms(calls: Iterable[Binding]) -> list[Form]:
    """Return the representations of a time to try. A type hint decides which comes first."""
    hints = " ".join(call.hint("now") for call in calls)
    if hints.strip() and "datetime" not in hints:
        return sorted(Form, key=lambda form: not form.is_number)
    return list(Form)


def _functions(sampler: Sampler, features: Features) -> Iterator[tuple[str, Parts]]:
    code = sampler.code
    name = code.name.qualname
    calls = _calls_of_function(code, features)
    takes_zone = any(call.takes("zone") for call in calls)
    call = "Cron(expression).next_time(after)" if code.is_method else "next_time(expression, after)"
    wrong: dict[str, Parts] = {}
    for form in _forms(calls):
        if features.zones and form is not Form.AWARE and not (form.is_number and takes_zone):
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
        if (found := _time_in(answer, after)) is None:
            continue
        parts = OwnParts(
            features,
            next_time=functools.partial(_next_time, ask),
            names={"next_time": name},
            is_asynchronous=code.is_asynchronous,
            code=code,
            form=form,
            calls={"create": calls[0], "next_time": calls[-1]},
        )
        if found == moment_of(SAMPLE_S + 30):
            yield shape, parts
        else:
            wrong[shape] = parts
    # A wrong time is for the check to report, because a bug must not look like a wrong shape.
    yield from sorted(wrong.items(), key=lambda item: item[0] != code.contract.shape)


def _calls_of_function(code: Code, features: Features) -> list[Binding]:
    """Return the call of the function, after that of its class if it is a method."""
    zone = ("zone",) if features.zones else ()
    if not code.is_method:
        return [_roles_of(code.function, ("expression", "now", *zone), ())]
    method = _roles_of(code.function, ("now",), ("expression", *zone), skip=1)
    left = [role for role in ("expression", "now", *zone) if not method.takes(role)]
    return [_roles_of(code.owner, left, ()), method]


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
        instance = code.call(_bound(calls[0], code.owner, form, values), time=timeline)
        function = getattr(instance, code.name.qualname.rpartition(".")[2])
    answer = code.call(_bound(calls[-1], function, form, values), time=timeline)
    if form is Form.MILLISECONDS and type(answer) in (int, float):
        return answer / 1000
    return answer


def _next_time(ask: Callable[..., object], timeline: Timeline) -> NextTime:
    def next_time(expression: str, after: datetime.datetime) -> datetime.datetime | None:
        answer = ask(timeline, expression, after)
        found = _time_in(answer, after)
        if found is None and answer is not None:
            raise Violation("due: the result is not a time", shown(answer))
        return found

    return next_time


def _time_in(answer: object, after: datetime.datetime) -> datetime.datetime | None:
    """Return a time, a timestamp or a delay as a time in the zone of `after`, or else None."""
    if isinstance(answer, datetime.timedelta):
        answer = answer.total_seconds()
    if isinstance(answer, datetime.datetime):
        answer = (answer if answer.tzinfo else answer.replace(tzinfo=after.tzinfo)).timestamp()
    elif isinstance(answer, bool) or not isinstance(answer, int | float):
        return None
    elif answer < LONGEST_DELAY_S:
        answer += after.timestamp()
    try:
        return datetime.datetime.fromtimestamp(answer, after.tzinfo)
    except (ValueError, OverflowError, OSError):
        return None


def _schedulers(sampler: Sampler, features: Features) -> Iterator[tuple[str, Parts]]:
    code = sampler.code
    shape = _Shape(code.function, features)
    if missing := [name for name in ("add", "remove", "run_due") if name not in shape.names]:
        raise MisfitError(f"{code.name.qualname} has no suitable method {' or '.join(missing)}")
    if features.zones and not shape.calls["add"].takes("zone"):
        raise MisfitError(
            f"it declares zones, but {shape.names['add']} has no parameter `zone`, `tz` or "
            "`timezone`"
        )
    for form in _forms(shape.calls.values()):
        make = functools.partial(_Scheduler, code, shape, form)
        parts = OwnParts(
            features,
            make,
            None,
            shape.names,
            shape.is_asynchronous,
            code=code,
            form=form,
            calls={"create": shape.constructor, **shape.calls},
        )
        calls = f"{shape.names['add']}('a', {SAMPLE!r}) and then {shape.names['run_due']}()"
        name = f"{shape.names['add']}, {shape.names['run_due']} with {form.value}"
        sample = functools.partial(_sample_runs, parts)
        runs = sampler.attempt(sample, shape=name, description=calls)
        if isinstance(runs, list) and "a" in runs:
            yield name, parts


def _sample_runs(parts: Parts) -> list[str]:
    """Return the runs of a job at several ticks, so that one bug cannot hide the shape."""
    assert parts.scheduler is not None
    with Timeline(begin_s=SAMPLE_S, is_asynchronous=parts.is_asynchronous) as timeline:
        scheduler = parts.scheduler(timeline)
        scheduler.add("a", SAMPLE, moment_of(timeline.time()), "UTC")
        for seconds in (30, 1, 29, 30, 1, 600):
            timeline.wait(seconds)
            if runs := list(scheduler.run_due(moment_of(timeline.time()))):
                return runs
    return []


class _Shape:
    """The methods of the user's class that correspond to those of the interface."""

    def __init__(self, kind: Any, features: Features) -> None:
        self.names: dict[str, str] = {}
        self.calls: dict[str, Binding] = {}
        for method, candidates in _METHODS.items():
            for name in (it for it in candidates if callable(getattr(kind, it, None))):
                roles = _ROLES.get(method, ("name", "now"))
                more = ("callback", *["zone"] * features.zones) if method == "add" else ()
                call = _roles_of(getattr(kind, name), roles, more, skip=1)
                # A `pause()` without a name stops the whole scheduler.
                if all(call.takes(role) for role in roles if role != "now"):
                    self.names[method], self.calls[method] = name, call
                    break
        if "resume" not in self.names:
            self.names.pop("pause", None)
        self.constructor = _roles_of(kind, (), ("now", "clock"))
        methods = (getattr(kind, name) for name in self.names.values())
        self.is_asynchronous = any(map(inspect.iscoroutinefunction, methods))


class _Scheduler:
    """An instance of the user's class as a `JobScheduler` that is `Pausing` and `Restarting`."""

    def __init__(self, code: Code, shape: _Shape, form: Form, timeline: Timeline) -> None:
        self._code, self._shape, self._form, self._timeline = code, shape, form, timeline
        self._called: list[str] = []
        self.has_called = False
        """Whether the last tick has reported its runs through their callbacks."""
        values = {"now": self._now(), "clock": lambda: in_form(self._now(), form)}
        make = _bound(shape.constructor, code.function, form, values)
        self._instance = code.call(make, time=timeline, may_reject=False)

    def add(self, name: str, expression: str, now: datetime.datetime, zone: str) -> None:
        def callback(*_: object, **__: object) -> _Done:
            self._called.append(name)
            return _Done()

        self._call("add", name=name, expression=expression, now=now, zone=zone, callback=callback)

    def remove(self, name: str) -> None:
        self._call("remove", name=name, now=self._now())

    def run_due(self, now: datetime.datetime) -> list[str]:
        result = self._call("run_due", now=now)
        returned = self._code.call(list, result) if isinstance(result, Iterable) else []
        self._timeline.wait(0)  # a callback may run in a task of its own
        called, self._called = self._called, []
        self.has_called = bool(called)
        return called or [_name_in(item) for item in returned]

    def pause(self, name: str) -> None:
        self._call("pause", name=name, now=self._now())

    def resume(self, name: str, now: datetime.datetime) -> None:
        self._call("resume", name=name, now=now)

    def restart(self, now: datetime.datetime) -> None:
        result = self._call("restart", now=now)
        if isinstance(result, self._code.function):
            self._instance = result

    def _now(self) -> datetime.datetime:
        return moment_of(self._timeline.time())

    def _call(self, method: str, **values: object) -> Any:
        function = getattr(self._instance, self._shape.names[method])
        call = _bound(self._shape.calls[method], function, self._form, values)
        return self._code.call(call, time=self._timeline)


class _Done:
    """The result of a callback, which the scheduler may await or ignore."""

    def __await__(self) -> Generator[None, None, None]:
        yield from ()


def _name_in(run: object) -> str:
    """Return the name in a job, or in a tuple such as `(time, name)`."""
    fields = run if isinstance(run, tuple) else (getattr(run, it, None) for it in ("name", "id"))
    return next((it for it in (run, *fields) if isinstance(it, str)), shown(run))
