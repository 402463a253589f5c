"""Writes the recorded calls of a sample with their answers, for a question to the user."""

from __future__ import annotations

import datetime
import inspect
import re
import time
from collections.abc import AsyncIterable, Iterable, Sequence
from typing import Final

from fuzzfarm.targets.kit.life_cycle import LifeCycle
from fuzzfarm.targets.kit.spelling import Spelling
from fuzzfarm.targets.toolkit.calls import BRIEF_VALUE, Call, Ending, without_addresses
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.oracles import shown


async def collected(items: AsyncIterable[object]) -> list[object]:
    """Return the items of an asynchronous iterator, as `list` does for any other."""
    return [item async for item in items]


_READINGS: Final[dict[object, str]] = {list: "list({})", collected: "[item async for item in {}]"}
_MODULES: Final = ("asyncio", "datetime", "pathlib", "tempfile", "time", "zoneinfo")
_NEW_FOLDER: Final = "pathlib.Path(tempfile.mkdtemp())"


def written(life: LifeCycle, variable: str, made: Sequence[Call]) -> list[str]:
    """Return the lines of a doctest. The first call makes the instance `variable`, if any."""
    code = life.code
    spelling = Spelling.of(code)
    first, *others = made
    name = spelling.qualname
    if first.function is code.owner:
        name, _, _ = name.rpartition(".")
    elif code.is_method:  # the method is a factory, and its own instance needs no arguments
        name = spelling.bound()
    creation = _awaited(first, f"{name}({_arguments(first, life)})")
    steps = [(creation, _answer(first))]
    if variable and first.ending is Ending.RESULT:
        steps = [(f"{variable} = {creation}", "")]
    now_s = None
    for call in others:
        if call.function in (list, collected):
            iterator, _ = steps.pop()
            steps.append((_READINGS[call.function].format(iterator), _answer(call)))
            continue
        if now_s is not None and call.time_s is not None and call.time_s > now_s:
            sleep = "asyncio.sleep" if inspect.iscoroutinefunction(call.function) else "time.sleep"
            steps.append((_awaited(call, f"{sleep}({call.time_s - now_s:g})"), ""))
        now_s = call.time_s
        method = f"{variable}.{_method_name(call, first.value)}"
        steps.append((_awaited(call, f"{method}({_arguments(call)})"), _answer(call)))
    statements = " ".join(statement for statement, _ in steps)
    modules = [name for name in _MODULES if re.search(rf"(?<![\w.]){name}\.", statements)]
    imports = [f"import {', '.join(modules)}"] if modules else []
    return _lines([("; ".join([*imports, spelling.imports[-1]]), ""), *steps])


def on_existing(variable: str, made: Sequence[Call]) -> list[str]:
    """Return the lines for calls to an instance that only a simulated cluster can make."""
    return _lines(
        (f"{variable}.{call.operation}({_arguments(call)})", _answer(call)) for call in made
    )


def _awaited(call: Call, expression: str) -> str:
    return f"await {expression}" if inspect.iscoroutinefunction(call.function) else expression


def _method_name(call: Call, instance: object) -> str:
    """Return the attribute for a method, whose `__name__` an alias or a decorator may change."""
    function = getattr(call.function, "__func__", call.function)
    names = (call.operation, *dir(type(instance)))
    same = (name for name in names if inspect.getattr_static(instance, name, None) is function)
    return next(same, call.operation)


def _arguments(call: Call, life: LifeCycle | None = None) -> str:
    """Return the arguments of a call. With `life`, the path among them is a new folder."""
    arguments = [*map(_value, call.arguments)]
    keywords = {name: _value(value) for name, value in call.keywords.items()}
    path: list[str] = []
    if life is not None and life.parameter is not None:
        path = life.spelled_arguments(_NEW_FOLDER)
        if keywords.pop(life.parameter.name, None) is None:
            arguments = arguments[:-1]
    return ", ".join([*arguments, *path, *(f"{name}={text}" for name, text in keywords.items())])


def _value(value: object) -> str:
    if value is time.time:
        return "time.time"
    if not callable(value):
        return literal(value)
    if inspect.iscoroutinefunction(value):
        return 'lambda *_: asyncio.to_thread(print, "the job runs")'
    if inspect.signature(value).parameters:
        return 'lambda *_: print("the job runs")'
    now = value()  # only a clock takes no argument
    if isinstance(now, datetime.datetime):
        return f"lambda: datetime.datetime.now({now.tzinfo!r})"
    return "time.time"


def _answer(call: Call) -> str:
    if call.value is None:
        return ""
    text = shown(call.value)
    if call.ending is not Ending.RESULT:
        text = f"{type(call.value).__name__}: {call.value}"
    return without_addresses(" ".join(text.split()))[:BRIEF_VALUE]


def _lines(steps: Iterable[tuple[str, str]]) -> list[str]:
    lines = []
    for statement, answer in steps:
        lines.append(f">>> {statement}")
        if answer:
            lines.append(answer)
    if lines[-1].startswith(">>> "):  # Python prints nothing for the result that matters most
        lines[-1] += "  # returns None"
    return lines
