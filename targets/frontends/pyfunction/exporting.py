"""Writes what a check does with an input as plain Python, for a test that needs no fuzzfarm."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final

from fuzzfarm.targets.frontends.pyfunction.callee import Arguments, Callee
from fuzzfarm.targets.frontends.pyfunction.calling import Prepared
from fuzzfarm.targets.frontends.pyfunction.contents import Content
from fuzzfarm.targets.frontends.pyfunction.oracles.agreement import Agreement
from fuzzfarm.targets.frontends.pyfunction.oracles.round_trip import RoundTrip
from fuzzfarm.targets.frontends.pyfunction.oracles.scaling import HARMFUL_S
from fuzzfarm.targets.frontends.pyfunction.rejections import Rejections
from fuzzfarm.targets.frontends.pyfunction.source_code import Code, Writer
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.large_growth import STEPS

if TYPE_CHECKING:
    from fuzzfarm.targets.frontends.pyfunction.methods import Method

_OUTCOME: Final = '''\
REJECTED = "the input was rejected"


def outcome(call):
    """Return the result of a call, or REJECTED if it rejects its input on purpose."""
    try:
        return call()
    except (Exception, SystemExit) as error:
{rules}
        raise'''
_ALLOWED: Final = """\
        if isinstance(error, ({classes},)):
            return REJECTED"""
_USUAL: Final = """\
        packages = {packages!r}
        if f"{{type(error).__module__}}.".startswith(packages):
            return REJECTED
        *_, (frame, _) = {walk}(error.__traceback__)
        statement = {extract}(error.__traceback__)[-1].line or ""
        is_own = f"{{frame.f_globals['__name__']}}.".startswith(packages)
        if is_own and statement.startswith("raise ") and not isinstance(error, AssertionError):
            return REJECTED"""


@dataclasses.dataclass(frozen=True, slots=True)
class Script:
    """The parts of a test. It fails like the check, and passes once the bug is fixed."""

    imports: tuple[str, ...]
    helpers: str
    """The definitions that `body` needs, for the top level of a module."""
    body: tuple[str, ...]
    """The statements of the test, one on each line and not indented."""

    def text(self) -> str:
        """Return a program that runs the statements."""
        return "\n\n\n".join(("\n".join(self.imports), self.helpers, "\n".join(self.body))) + "\n"


def script_of(run: Callable[[bytes, Any], object], data: bytes, subject: Prepared) -> Script:
    """Return the script for a stored input, without calling the function on that input.

    `run` and `subject` are the loaded check and the adapter's result, so this needs a worker. Raise
    FarmError if the input encodes no call.
    """
    if subject.is_class:
        return _of_sequence(run, data, subject)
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
    call = writer.call(function.callee, arguments)
    body = [f"result = outcome(lambda: {call})"]
    packages = list(function.rejections.packages)
    if is_timed and len(calls) > 1:
        body = _comparison(writer, function.callee, [arguments for arguments, _ in calls])
    elif is_timed:
        clock = writer.name("time", "process_time")
        body = [f"started = {clock}()", *body, f"assert {clock}() - started < {HARMFUL_S}"]
    if subject.agreement is not None and not is_timed:
        body += _agreement(writer, subject.agreement, arguments)
        packages.append(subject.agreement.name.module.partition(".")[0])
    if subject.round_trip is not None and not is_timed:
        lines = _round_trip(writer, subject.round_trip, arguments, call)
        body += ["if result is not REJECTED:", *(f"    {line}" for line in lines)]
    helpers = _helpers(writer, [function.rejections], packages)
    return Script(tuple(sorted(writer.imports)), helpers, (*writer.setup, *body))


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


def _of_sequence(run: Callable[[bytes, Any], object], data: bytes, subject: Prepared) -> Script:
    """Return the script for a sequence of method calls."""
    steps: list[tuple[Method, Arguments]] = []
    subject.intercept_step = lambda method, arguments: steps.append((method, arguments))
    try:
        run(data, subject)
    finally:
        subject.intercept_step = None
    if not steps:
        raise FarmError(f"the input encodes no calls for {subject.name}")
    writer = Writer()
    made, *calls = (writer.step(method.callee, arguments) for method, arguments in steps)
    body = [f"obj = outcome(lambda: {made.removeprefix('obj = ')})"]
    body += ["if obj is not REJECTED:"] * bool(calls)
    for call, (method, _) in zip(calls, steps[1:], strict=True):
        if usual := ", ".join(kind.__name__ for kind in method.conventional):
            body.append(f"    with {writer.name('contextlib', 'suppress')}({usual}):")
        body.append(f"{'    ' * (1 + bool(usual))}outcome(lambda: {call})")
    rules = [method.rejections for method, _ in steps]
    helpers = _helpers(writer, rules, list(rules[0].packages))
    return Script(tuple(sorted(writer.imports)), helpers, (*writer.setup, *body))


def _helpers(writer: Writer, of_calls: list[Rejections], packages: list[str]) -> str:
    rejections = of_calls[-1]
    classes = [*dict.fromkeys(writer.value(kind) for it in of_calls for kind in it.named_classes())]
    rules = [_ALLOWED.format(classes=", ".join(classes))] if classes else []
    if not rejections.is_exclusive:
        prefixes = tuple(f"{name}." for name in dict.fromkeys(packages))
        walk, extract = (writer.name("traceback", name) for name in ("walk_tb", "extract_tb"))
        rules.append(_USUAL.format(packages=prefixes, walk=walk, extract=extract))
    return _OUTCOME.format(rules="\n".join(rules))


def _agreement(writer: Writer, agreement: Agreement, arguments: Arguments) -> list[str]:
    given, counterpart = list(arguments.values()), agreement.counterpart
    if counterpart is None:
        answer = agreement.ask(given)
        if answer.failure:
            return []
        expected = "result is REJECTED" if answer.rejection else f"repr(result) == {answer.text!r}"
        return [f"assert {expected}  # as with {agreement.name}"]
    theirs = counterpart.arguments(given)
    if theirs is None:
        return []
    return [
        f"expected = outcome(lambda: {writer.call(counterpart.function.callee, theirs)})",
        "assert result == expected or repr(result) == repr(expected)",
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
