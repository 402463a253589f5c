"""Finds the methods of the user's scheduler, and the meaning of their parameters, by name."""

from __future__ import annotations

import dataclasses
import inspect
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.kit import binding
from fuzzfarm.targets.kit.binding import Binding, Role
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.sampling import MisfitError
from fuzzfarm.targets.scheduler.checks.operation_table import TABLE, SchedulerRow
from fuzzfarm.targets.scheduler.interface import ADDING, Features
from fuzzfarm.targets.scheduler.subjects.code_times import Form, Span
from fuzzfarm.targets.support import signatures

ANY_JOB: Final = ("add", "add_job", "schedule", "register", "add_task")
"""The names that leave open which kind of job a method adds."""
_CALLBACK: Final = r"callback|func|function|fn|action|handler|target"
ROLES: Final = (
    Role("name", r"(job_?|task_?)?(name|id|key)"),
    Role("expression", r"(cron_?)?(expr|expression|spec|pattern|schedule|string)|cron|crontab"),
    Role("interval", r"(interval|period|every)(_\w+)?|seconds|secs|minutes"),
    Role(
        "due",
        r"(due|delay|deadline)(_\w+)?|(run|fire)_(at|date|time)|at|when|eta|after|seconds"
        r"|time|timestamp|moment|date|dt|ts",
    ),
    Role(
        "now",
        r"now|after|at|when|since|start|base|moment|dt|ts|time|timestamp|(now|after)_\w+"
        r"|(current|start|base|from)_(time|date|dt)",
    ),
    Role("zone", r"zone|tz|tzinfo|time_?zone"),
    Role("callback", _CALLBACK),
    Role("clock", r"clock|(time|now)_?(fn|func)", keeps_default=True),  # a default is virtual too
    Role("listener", rf"{_CALLBACK}|on_(run|fire|due|job)|runner|execute|dispatch"),
)
_ONLY_NOW: Final = Role("now", r"now(_\w+)?|current_time")
"""The current time, where a name such as `start` or `at` may be about the job instead."""


@dataclasses.dataclass(frozen=True, slots=True)
class Method:
    """A method of the user's class, with the way to call it."""

    name: str
    roles: Binding
    is_certain: bool = True
    """Whether a name shows the kind of job that it adds. Otherwise only a sample can."""
    unit: Form | Span | None = None
    """The representation of its interval or its due time."""


def roles_of(
    function: Any, order: Sequence[str], named: Sequence[str], *, skip: int = 0
) -> Binding:
    """Match a function's parameters. `skip` is 1 for a method that is taken from its class."""
    roles = [role for role in ROLES if role.name in (*order, *named)]
    return binding.match(function, roles, order, skip)


def methods_of(code: Code, features: Features) -> dict[str, Method]:
    """Return the method for each operation that may have one. Raise MisfitError for too few."""
    found = {}
    for operation, row in TABLE.items():
        if method := next(_candidates(code, row, features), None):
            found[operation] = method
        elif declared := code.methods.get(operation):
            raise MisfitError(
                f"methods.{operation} names {declared!r}, but {code.name.qualname} has no such "
                "method with suitable parameters"
            )
    found = with_partners(found)
    missing = [row.name for row in TABLE.values() if row.is_required and row.name not in found]
    if found.keys().isdisjoint(ADDING):
        missing.insert(0, "add")
    if missing:
        raise MisfitError(
            f"{code.name.qualname} has no suitable method {' or '.join(missing)} (if it has "
            f'another name, set methods = {{ {missing[0]} = "NAME" }})'
        )
    if features.zones and "add" in found and not found["add"].roles.takes("zone"):
        raise MisfitError(
            f"the promise `zones` needs a parameter `zone`, `tz` or `timezone` of "
            f"{found['add'].name}"
        )
    return found


def with_partners(methods: Mapping[str, Method]) -> dict[str, Method]:
    """Return the methods without those that cannot be tested alone."""
    available = ("", *methods)
    return {name: method for name, method in methods.items() if TABLE[name].partner in available}


def constructor_of(code: Code, methods: Mapping[str, Method]) -> Binding:
    """Return the parameters of the class. One may take the callback for all jobs."""
    found = roles_of(code.function, (), ("now", "clock", "listener"))
    listener = found.parameter("listener")
    reports_runs = "run_due" in methods or any(
        method.roles.takes("callback") for method in methods.values()
    )
    if listener is not None and listener.default is not listener.empty and reports_runs:
        return roles_of(code.function, (), ("now", "clock"))
    return found


def _usual_names(row: SchedulerRow) -> tuple[str, ...]:
    """Return the names to try in order. A name for any job most likely adds a cron job."""
    if row.timing == "expression":
        return (*ANY_JOB, *row.names)
    return (*row.names, *ANY_JOB) if row.timing else row.names


def _candidates(code: Code, row: SchedulerRow, features: Features) -> Iterator[Method]:
    declared = code.methods.get(row.name)
    if declared is None:
        names = [name for name in _usual_names(row) if name not in code.methods.values()]
    else:
        names = [declared] if declared else []
    for name in names:
        if not inspect.getattr_static(code.function, name, None):
            continue
        function = getattr(code.function, name)
        if not callable(function):
            continue
        if row.timing:
            is_specific = bool(declared) or name not in ANY_JOB
            method = _adding(name, function, row.timing, features, is_specific=is_specific)
        else:
            method = _changing(name, function, row)
        if method is not None:
            yield method


def _changing(name: str, function: Any, row: SchedulerRow) -> Method | None:
    if not row.takes_job:
        return Method(name, roles_of(function, ("now",), (), skip=1))
    roles = roles_of(function, ("name", "now"), (), skip=1)
    # A `pause()` without a name stops the whole scheduler.
    return Method(name, roles) if roles.takes("name") else None


def _adding(
    name: str, function: Any, timing: str, features: Features, *, is_specific: bool
) -> Method | None:
    roles = _adding_roles(function, timing, features)
    parameter = roles.parameter(timing)
    if parameter is None or not roles.takes("name"):
        return None
    if is_specific:
        return Method(name, roles)
    meanings = {role.name for role in ROLES if role.fits(parameter)}
    meanings &= {row.timing for row in TABLE.values()}
    is_required = parameter.default is parameter.empty
    means_other_timing = bool(meanings) and timing not in meanings
    # A parameter such as `when` or `interval` may take an expression too.
    if timing != "expression" and (roles.unknown or means_other_timing):
        return None
    return Method(name, roles, is_certain=meanings == {timing} and is_required)


def _adding_roles(function: Any, timing: str, features: Features) -> Binding:
    wanted = ["name", timing, "callback"]
    if timing == "expression":
        wanted.append("zone")
    # A callback cannot be saved, and a zone that has no default gets UTC.
    keeps_default = {"callback": features.persistent, "zone": not features.zones}
    roles = [
        role._replace(keeps_default=keeps_default.get(role.name, False))
        for role in ROLES
        if role.name in wanted
    ]
    found = binding.match(function, [*roles, _ONLY_NOW], ("name", timing), 1)
    expression = found.parameter("expression")
    if expression is not None and expression.default is not None:
        now = next(role for role in ROLES if role.name == "now")
        wide = binding.match(function, [*roles, now], ("name", timing, "now"), 1)
        if wide.takes(timing):
            found = wide
    return _with_other_callback(function, found)


def _with_other_callback(function: Any, roles: Binding) -> Binding:
    """Give the callback to a parameter such as `job`, or to the only one that has no role."""
    if roles.takes("callback"):
        return roles
    for parameter in signatures.signature(function).parameters.values():
        is_free = parameter.name in roles.unknown or roles.parameter("now") == parameter
        is_likely = (
            re.fullmatch(r"job|task|work|f|cb|callable|coro|\w+_(func|fn)|on_\w+", parameter.name)
            or "Callable" in str(parameter.annotation)
            or roles.unknown == (parameter.name,)
        )
        if is_free and is_likely:
            assigned = [(role, other) for role, other in roles.assigned if other != parameter]
            return dataclasses.replace(
                roles,
                assigned=(*assigned, ("callback", parameter)),
                unknown=tuple(name for name in roles.unknown if name != parameter.name),
            )
    return roles
