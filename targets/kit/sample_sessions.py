"""Writes the recorded calls of a sample with their answers, for a question to the user."""

from __future__ import annotations

import dataclasses
import datetime
import inspect
import time
from collections.abc import Iterable, Sequence
from typing import Final

from fuzzfarm.targets.kit.call_writer import Awaiting, CallWriter
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.life_cycle import LifeCycle
from fuzzfarm.targets.toolkit import scripts
from fuzzfarm.targets.toolkit.calls import BRIEF_VALUE, Call, Ending, without_addresses
from fuzzfarm.targets.toolkit.oracles import shown
from fuzzfarm.targets.toolkit.owed import Source

_NEW_FOLDER: Final = "pathlib.Path(tempfile.mkdtemp())"


class _SampleWriter(CallWriter):
    """A writer for the callbacks and clocks that samples pass."""

    def value(self, value: object) -> str:
        """Return the expression for an argument."""
        if value is time.time:
            return "time.time"
        if not callable(value):
            return super().value(value)
        if inspect.iscoroutinefunction(value):
            return 'lambda *_: asyncio.to_thread(print, "the job runs")'
        if inspect.signature(value).parameters:
            return 'lambda *_: print("the job runs")'
        now = value()  # only a clock takes no argument
        if isinstance(now, datetime.datetime):
            return f"lambda: datetime.datetime.now({now.tzinfo!r})"
        return "time.time"


def written(life: LifeCycle, variable: str, made: Sequence[Call]) -> list[str]:
    """Return the lines of a doctest. The first call makes the instance `variable`, if any."""
    writer = _SampleWriter(life.code, awaiting=Awaiting.AWAIT)
    first, *others = made
    creation = writer.expression(_in_new_folder(first, life))
    steps = [(creation, _answer(first))]
    if variable and first.ending is Ending.RESULT:
        steps = [(f"{variable} = {creation}", "")]
    now_s = None
    for code, call in writer.written(others, receiver=variable):
        if now_s is not None and call.time_s is not None and call.time_s > now_s:
            is_async = inspect.iscoroutinefunction(call.function)
            sleep = "await asyncio.sleep" if is_async else "time.sleep"
            steps.append((f"{sleep}({call.time_s - now_s:g})", ""))
        now_s = call.time_s
        steps.append((code, _answer(call)))
    codes = scripts.without_aliases([*writer.spelling.imports, *(code for code, _ in steps)])
    if modules := scripts.standard_modules(codes):
        codes[0] = f"import {', '.join(modules)}; {codes[0]}"
    return _lines(zip(codes, ["", *(answer for _, answer in steps)], strict=True))


def on_existing(code: Code, variable: str, made: Sequence[Call]) -> list[str]:
    """Return the lines for calls to an instance that only a simulated cluster can make."""
    found = _SampleWriter(code, awaiting=Awaiting.AWAIT).written(made, receiver=variable)
    return _lines((source, _answer(call)) for source, call in found)


def _in_new_folder(creation: Call, life: LifeCycle) -> Call:
    """Return the call of a constructor with a new folder in place of the sample's."""
    if life.parameter is None:
        return creation
    path = Source(life.spelled_path(_NEW_FOLDER))
    if life.parameter.name in creation.keywords:
        keywords = {**creation.keywords, life.parameter.name: path}
        return dataclasses.replace(creation, keywords=keywords)
    return dataclasses.replace(creation, arguments=(*creation.arguments[:-1], path))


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
