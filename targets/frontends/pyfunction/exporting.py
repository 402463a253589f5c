"""Writes what a check does with an input as plain Python, for a test that needs no fuzzfarm."""

from __future__ import annotations

import dataclasses
import re
import sys
from collections.abc import Callable
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.frontends.pyfunction.callee import Arguments, Callee
from fuzzfarm.targets.frontends.pyfunction.calling import Prepared
from fuzzfarm.targets.frontends.pyfunction.contents import Content
from fuzzfarm.targets.frontends.pyfunction.oracles.agreement import Agreement, mutable
from fuzzfarm.targets.frontends.pyfunction.oracles.round_trip import RoundTrip
from fuzzfarm.targets.frontends.pyfunction.oracles.scaling import HARMFUL_S
from fuzzfarm.targets.frontends.pyfunction.programs.program import loads
from fuzzfarm.targets.frontends.pyfunction.programs.properties import MISFITS
from fuzzfarm.targets.frontends.pyfunction.programs.source import source_of
from fuzzfarm.targets.frontends.pyfunction.rejections import Rejections
from fuzzfarm.targets.frontends.pyfunction.source_code import Code, Writer
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.doubts import HEAD
from fuzzfarm.targets.toolkit.large_growth import STEPS

_OUTCOME: Final = '''\
REJECTED = "the input was rejected"


def outcome(call):
    """Return the result of a call, or REJECTED if it rejects its input."""
    try:
        return call()
{handler}
        return REJECTED'''
_COMMENT: Final = "  # rejecting the input is a fix, too"
_CONSTANT_PART: Final = re.compile(r"[^\d\n]{4,50}")


class Failed(NamedTuple):
    """The class and the message of the error that the test must not accept."""

    type: str = ""
    message: str = ""


@dataclasses.dataclass(frozen=True, slots=True)
class Script:
    """The parts of a test. It fails like the check, and passes once the bug is fixed."""

    imports: tuple[str, ...]
    helpers: str
    """The definitions that `body` needs, for the top level of a module."""
    body: tuple[str, ...]
    """The statements of the test, one on each line and not indented."""


def script_of(
    run: Callable[[bytes, Any], object], data: bytes, subject: Prepared, failed: Failed
) -> Script:
    """Return the script for a stored input, without calling the function on that input.

    `run` and `subject` are the loaded check and the adapter's result, so this needs a worker. Raise
    FarmError if the input encodes no call.
    """
    has_oracle = subject.agreement is not None or subject.round_trip is not None
    if data.startswith(HEAD) and not has_oracle:
        return _of_program(data, subject, failed)
    if subject.is_class:
        return _of_sequence(run, data, subject, failed)
    calls: list[tuple[Arguments, bool]] = []
    subject.intercept = lambda arguments, is_timed: calls.append((arguments, is_timed))
    try:
        run(data, subject)
    finally:
        subject.intercept = None
    if not calls:
        raise FarmError(f"the input encodes no arguments for {subject.function.callee.name}")
    arguments, is_timed = calls[-1]
    writer, function = Writer(), subject.function
    is_compared = subject.agreement is not None and not is_timed
    passed = _named(writer, arguments, "given") if is_compared else arguments
    call, rules = writer.call(function.callee, passed), [function.rejections]
    if not (is_timed or has_oracle):
        return _script(writer, _tolerant(writer, [call], rules, failed))
    body = [f"result = outcome(lambda: {call})"]
    if is_timed and len(calls) > 1:
        body = _comparison(writer, function.callee, [arguments for arguments, _ in calls])
    elif is_timed:
        clock = writer.name("time", "process_time")
        body = [f"started = {clock}()", *body, f"assert {clock}() - started < {HARMFUL_S}"]
    if subject.agreement is not None and not is_timed:
        body += _agreement(writer, subject.agreement, arguments)
        other = subject.agreement.counterpart
        rules += [other.function.rejections] if other else []
    if subject.round_trip is not None and not is_timed:
        lines = _round_trip(writer, subject.round_trip, arguments, call)
        body += ["if result is not REJECTED:", *(f"    {line}" for line in lines)]
    return _script(writer, body, _helper(writer, rules, failed))


def _script(writer: Writer, body: list[str], helpers: str = "") -> Script:
    imports = sorted(set(writer.imports), key=lambda it: (it.startswith("from"), it))
    return Script(tuple(imports), helpers, (*writer.setup, *body))


def _of_program(data: bytes, subject: Prepared, failed: Failed) -> Script:
    program, writer = loads(data), Writer()
    if program is None:
        raise FarmError("the input is not a complete program")
    try:
        *earlier, last = lines = source_of(program, writer)
    except MISFITS:
        raise FarmError("the input's property does not fit its steps") from None
    if program.prop is None:
        rules = [subject.calls.runner.rules(program.steps[-1].name)]
        lines = [*earlier, *_tolerant(writer, [last], rules, failed)]
    return _script(writer, lines)


def _accepted(
    writer: Writer, rules: list[Rejections], failed: Failed, *, is_wide: bool
) -> tuple[str, str]:
    """Return the classes that count as rejections, and an `if` that singles out the bug."""
    classes = [*dict.fromkeys(kind for it in rules for kind in it.usual_classes(is_wide=is_wide))]
    classes = [
        it for it in classes if not any(it is not base and issubclass(it, base) for base in classes)
    ]
    names = ", ".join(writer.value(it) for it in classes)
    module, _, name = failed.type.rpartition(".")
    kind = getattr(sys.modules.get(module or "builtins"), name, None)
    if not (isinstance(kind, type) and issubclass(kind, tuple(classes))):
        return names, ""
    part = _CONSTANT_PART.match(re.split(": ['\"]", failed.message)[0])
    is_bug = f"{part[0].strip()!r} in str(error)" if part else f"str(error) == {failed.message!r}"
    return names, f"if {is_bug}:"


def _tolerant(
    writer: Writer, lines: list[str], rules: list[Rejections], failed: Failed
) -> list[str]:
    """Return statements that pass if the lines either run or reject their input."""
    names, guard = _accepted(writer, rules, failed, is_wide=False)
    inside = [f"    {it}" for it in lines]
    if not guard:
        return [f"with {writer.name('contextlib', 'suppress')}({names}):{_COMMENT}", *inside]
    caught = f"({names})" if "," in names else names
    return [
        "try:",
        *inside,
        f"except {caught} as error:{_COMMENT}",
        f"    {guard}",
        "        raise",
    ]


def _helper(writer: Writer, rules: list[Rejections], failed: Failed) -> str:
    names, guard = _accepted(writer, rules, failed, is_wide=True)
    handler = (
        f"    except ({names},) as error:\n        {guard}\n            raise"
        if guard
        else f"    except ({names},):"
    )
    return _OUTCOME.format(handler=handler)


def _comparison(writer: Writer, callee: Callee, growing: list[Arguments]) -> list[str]:
    """Return statements that fail if a call takes too long compared with the previous, smaller one.

    Linear code may need more than `HARMFUL_S` for the largest, so no fixed limit would do.
    """
    clock = writer.name("time", "process_time")
    lines = ["before = 1.0"]
    for arguments in growing:
        lines += [
            f"started = {clock}()",
            f"outcome(lambda: {writer.call(callee, arguments)})",
            f"took = {clock}() - started",
            f"assert took < max({STEPS[-1]:g} * before, {HARMFUL_S / 2})",
            "before = took",
        ]
    return lines


def _of_sequence(
    run: Callable[[bytes, Any], object], data: bytes, subject: Prepared, failed: Failed
) -> Script:
    """Return the script for a sequence of method calls that an earlier version has stored."""
    steps: list[tuple[Callee, Arguments, Rejections]] = []
    subject.intercept_step = lambda *step: steps.append(step)
    try:
        run(data, subject)
    finally:
        subject.intercept_step = None
    if not steps:
        raise FarmError(f"the input encodes no calls for {subject.name}")
    writer = Writer()
    made, *calls = (writer.step(callee, arguments) for callee, arguments, _ in steps)
    body = [f"obj = outcome(lambda: {made.removeprefix('obj = ')})"]
    body += ["if obj is not REJECTED:"] * bool(calls)
    body += [f"    outcome(lambda: {call})" for call in calls]
    return _script(writer, body, _helper(writer, [rules for _, _, rules in steps], failed))


def _named(writer: Writer, arguments: Arguments, stem: str) -> Arguments:
    """Return the arguments with variables in place of those that a call may change."""
    parameters, named = [*arguments], dict(arguments)
    for at, value in mutable(arguments):
        writer.setup.append(f"{stem}{at + 1} = {writer.value(value)}")
        named[parameters[at]] = Code(f"{stem}{at + 1}")
    return named


def _agreement(writer: Writer, agreement: Agreement, arguments: Arguments) -> list[str]:
    given, counterpart = list(arguments.values()), agreement.counterpart
    if counterpart is None:
        answer = agreement.ask(given)
        if answer.failure:
            return []
        expected = "result is REJECTED" if answer.rejection else f"repr(result) == {answer.text!r}"
        left = (it for it in answer.left if not answer.rejection and " at 0x" not in it[2])
        states = (f"assert repr(given{at + 1}) == {text!r}" for at, _, text in left)
        return [f"assert {expected}  # as with {agreement.name}", *states]
    theirs = counterpart.arguments(given)
    if theirs is None:
        return []
    call = writer.call(counterpart.function.callee, _named(writer, theirs, "copy"))
    comparable = (at for at, it in mutable(theirs) if " at 0x" not in repr(it))
    return [
        f"expected = outcome(lambda: {call})",
        "assert result == expected or repr(result) == repr(expected)",
        *(
            f"assert result is REJECTED or repr(given{at + 1}) == repr(copy{at + 1})"
            for at in comparable
        ),
    ]


def _round_trip(writer: Writer, trip: RoundTrip, arguments: Arguments, call: str) -> list[str]:
    given = arguments[trip.subject]

    def inverted(value: str) -> str:
        text = writer.call(
            trip.inverse, trip.inverse_arguments(arguments, Code(value), Code("file"))
        )
        if trip.file is None:
            return text
        maker = writer.name("io", trip.file_class.__name__)
        return f"(lambda file: ({text}, file.getvalue())[1])({maker}())"

    if trip.is_encoder:
        original = writer.value(given.plain() if type(given) is Content else given)
        return [
            f"original, restored = {original}, {inverted('result')}",
            "assert restored == original or repr(restored) == repr(original)",
        ]
    convert = (
        "written.decode() if isinstance(written, bytes) else written"
        if given.form.is_text
        else "written.encode() if isinstance(written, str) else written"
    )
    content = Content(given.form, Code("data"))
    return [
        f"written = {inverted('result')}",
        f"data = {convert}",
        f"again = {writer.call(trip.function.callee, arguments | {trip.subject: content})}",
        f"if result == {call}:",
        "    assert again == result",
        "else:  # equal inputs give unequal results, as with NaN",
        f"    assert {inverted('again')} == written",
    ]
