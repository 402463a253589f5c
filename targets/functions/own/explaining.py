"""Explains a failure of the user's runtime with the fewest calls that show it."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.functions.own import playing
from fuzzfarm.targets.functions.own.guests import Guest
from fuzzfarm.targets.functions.own.histories import WORDS
from fuzzfarm.targets.functions.subjects.code import OwnRuntime
from fuzzfarm.targets.kit import reduction, writing
from fuzzfarm.targets.kit.call_writer import CallWriter
from fuzzfarm.targets.kit.operations import Log, Operation
from fuzzfarm.targets.toolkit import calls, same_failure
from fuzzfarm.targets.toolkit.calls import Call
from fuzzfarm.targets.toolkit.explanations import Explanation, FailedCase
from fuzzfarm.targets.toolkit.owed import Answers, Owed
from fuzzfarm.targets.toolkit.scripts import Script
from fuzzfarm.targets.wasm.explaining import layout

_BUDGET: Final = 40
"""The number of replays. Each may compile several modules, or wait for a time limit."""


def explain(failed: FailedCase, subject: OwnRuntime) -> Explanation | None:
    """Return the calls of the shortest story with the same failure."""
    if not isinstance(failed.attempt, Log):
        return None
    story = tuple(failed.attempt.operations)
    error, made = failed.error, failed.calls

    def fails(candidate: tuple[Operation, ...]) -> bool:
        nonlocal error, made
        with calls.recording() as recorded:
            found = same_failure.error_of(playing.play, candidate, subject)
        if found is None or not same_failure.is_same(found, failed.error):
            return False
        error, made = found, recorded
        return True

    if same_failure.is_cheap(failed.error) and fails(story):
        search = reduction.Reduction(story, reduction.if_failing(fails), _BUDGET)
        story = reduction.shortest_story(search, simpler)
    owed = getattr(error, "owed", None) or Answers(error, may_reject=True)
    phrase = failed.facts
    return Explanation(
        function=CallWriter(subject.code).spelling.function,
        expected=owed.words,
        needs=(phrase,) if isinstance(phrase, str) else (),
        script=_script(subject, made, owed),
        replay=functools.partial(same_failure.error_of, playing.play, story, subject),
    )


def simpler(story: Sequence[Operation]) -> Iterator[list[Operation]]:
    """Yield the story with a shorter payload, a plainer guest or a shorter module."""
    for index, (name, arguments) in enumerate(story):
        plainer: list[tuple[object, ...]] = []
        if name == "invoke":
            plainer = [(*arguments[:2], 1)]
        elif name == "deploy":
            plainer = [(arguments[0], Guest.EMPTY.value)]
        elif name == playing.UPLOAD:
            plainer = [(module,) for module in (arguments[0][:9], *reduction.shorter(arguments[0]))]
        elif name == "status":
            yield reduction.replaced(story, index, Operation("invoke", (*arguments, WORDS[0], 1)))
        for other in plainer:
            if other != arguments:
                yield reduction.replaced(story, index, Operation(name, other))


def _script(subject: OwnRuntime, made: Sequence[Call], owed: Owed) -> Script | None:
    """Return the script of the calls on the last runtime, without its `close`."""
    begins = [at for at, call in enumerate(made) if call.function is subject.code.function]
    if not begins:
        return None
    creation, *rest = [*made][begins[-1] :]
    if len(rest) > 1 and rest[-1].operation == "close":
        rest.pop()
    if not rest:
        return None
    writer = CallWriter(subject.code, made)
    statements = []
    for call in rest:
        module = call.arguments[1] if call.operation.startswith("deploy") else None
        if isinstance(module, bytes) and not writer.name_of(module):
            name = _name_of(module, subject)
            writer.name(module, name)
            statements.append(layout.assignment(name, module))
    statements.append(f"runtime = {writer.expression(creation)}")
    setting = writer.spelling.setting(statements=statements)
    *earlier, last = writer.written(rest, "runtime")
    steps = [writing.earlier_step(setting, code, call).code for code, call in earlier]
    return writing.script(setting.extended(statements=steps), {"result": last.code}, owed)


def _name_of(module: bytes, subject: OwnRuntime) -> str:
    for guest in Guest:
        with contextlib.suppress(KeyError):
            if subject.modules[guest] is module:
                return f"{guest.name.lower()}_module"
    return "module"
