"""Writes the calls that a program has received as statements of its own language."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.toolkit.literals import repetitions
from fuzzfarm.targets.toolkit.program.languages import Language
from fuzzfarm.targets.toolkit.program.operations import CONSTRUCTORS, Interface, Kind
from fuzzfarm.targets.toolkit.program.outcomes import Exchange
from fuzzfarm.targets.toolkit.program.wire import ErrorValue, Reply, Request, Status
from fuzzfarm.targets.toolkit.scripts import Step

COMMENT: Final = "// "
MOST_OUTCOME: Final = 400
"""The number of characters after which a result is cut."""
MOST_DEPTH: Final = 20


def steps(language: Language, interface: Interface, exchanges: Sequence[Exchange]) -> list[Step]:
    """Return a statement for each call, with its outcome as a comment.

    For an object with a clock, a further statement sets the time whenever that changes.
    """
    found: list[Step] = []
    variables: dict[int | None, str] = {}
    made, time_ms = 0, None
    for index, (request, reply) in enumerate(exchanges, 1):
        if interface.is_object and interface.has_clock and request.time_ms != time_ms:
            change = "" if time_ms is None else f" {COMMENT}{_passed(request.time_ms - time_ms)}"
            setter = f"{language.function('set_time_ms')}({request.time_ms})"
            found.append(Step(f"{setter}{language.terminator}{change}"))
            time_ms = request.time_ms
        if request.operation.rpartition(".")[2] in CONSTRUCTORS:
            made += 1
            variables[request.number] = interface.name + (str(made) if made > 1 else "")
        code = statement(language, interface, request, variables.get(request.number, ""))
        is_silent = reply == Reply(Status.OK, None) and index < len(exchanges)
        found.append(Step(code, "" if is_silent else outcome(language, reply)))
    return found


def statement(language: Language, interface: Interface, request: Request, variable: str) -> str:
    """Return the statement for a request. `variable` names its object, if it has one."""
    operation = interface.operation(request.operation)
    words = [language.argument(argument) for argument in request.arguments]
    if Kind.TEXTS in operation.parameters.values():
        first = len(operation.parameters) - 1
        words[first:] = [language.texts(words[first:])]
    arguments, variable = ", ".join(words), variable or interface.name
    if not operation.owner:
        return f"{language.function(operation.name)}({arguments}){language.terminator}"
    if operation.method in CONSTRUCTORS:
        return language.creation(operation.owner, operation.method, variable, arguments)
    call = language.method_call(operation.owner, operation.method, variable, arguments)
    return call + language.terminator


def outcome(language: Language, reply: Reply | None) -> str:
    """Return the comment about a reply, which is empty for a call that has crashed."""
    if reply is None:
        return ""
    text = ""
    for piece in _pieces(language, reply.value, MOST_DEPTH):
        text += piece
        if len(text) > MOST_OUTCOME:
            text = f"{text[:MOST_OUTCOME]}…"
            break
    return f"{COMMENT}{'returns' if reply.status is Status.OK else 'rejects it with'} {text}"


def _pieces(language: Language, value: object, depth: int) -> Iterator[str]:
    if isinstance(value, list):
        yield "["
        for index, item in enumerate(value):
            yield ", " if index else ""
            yield from _pieces(language, item, depth - 1) if depth else "…"
        yield "]"
    elif isinstance(value, ErrorValue):
        yield f"error({language.quoted(str(value))})"
    elif isinstance(value, str | bytes):
        for index, (piece, count) in enumerate(repetitions(value)):
            yield " + " if index else ""
            yield language.quoted(piece[:MOST_OUTCOME]) + (f" * {count}" if count > 1 else "")
    elif value is None:
        yield language.null
    else:
        yield str(value).lower()


def _passed(milliseconds: int) -> str:
    return f"{abs(milliseconds) / 1000:.15g} s {'later' if milliseconds > 0 else 'earlier'}"
