"""Writes the calls of a test case with their set-up, and outcomes that another process compares."""

from __future__ import annotations

import dataclasses
import datetime
import functools
import inspect
import io
import os
import pathlib
import tempfile
import urllib.parse
from collections.abc import Iterator, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.frontends.pyfunction.oracles.snapshots import exact_snapshot
from fuzzfarm.targets.frontends.pyfunction.programs import outcomes
from fuzzfarm.targets.frontends.pyfunction.programs.outcomes import ProgramOutcome
from fuzzfarm.targets.kit.call_writer import Awaiting, CallWriter, UnwritableError
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.comparing import Step
from fuzzfarm.targets.kit.program_code import ProgramCode
from fuzzfarm.targets.toolkit import scripts
from fuzzfarm.targets.toolkit.calls import Call, Ending
from fuzzfarm.targets.toolkit.program import errors, sessions
from fuzzfarm.targets.toolkit.program.operations import CONSTRUCTORS
from fuzzfarm.targets.toolkit.program.outcomes import UNNAMED, Exchange, ProgramCrash

MOST_LENGTH: Final = 4096
"""The length of the longest argument that is written."""
_ROOT: Final = "<root>"
_ITERATION: Final = (iter, next, anext)
_PLAIN_ZONES: Final = (type(None), datetime.timezone)
_LOOP: Final = ("import asyncio", "loop = asyncio.new_event_loop()")
_real_path: Final = functools.cache(os.path.realpath)


class WrittenCall(NamedTuple):
    """One call whose result the caller sees."""

    code: Sequence[str]
    """The imports, the earlier calls that it depends on, and the call as an expression."""
    data: str
    """The values that it has received, which stay the same if the code is renamed."""
    outcome: ProgramOutcome


@dataclasses.dataclass(slots=True)
class _Script:
    """The lines that have made an object, and have changed its state since."""

    lines: list[str] = dataclasses.field(default_factory=list)
    data: list[str] = dataclasses.field(default_factory=list)
    root: str = ""
    """The temporary folder that was passed, if any."""

    def add_once(self, *lines: str) -> None:
        self.lines += [line for line in lines if line not in self.lines]


def written(code: Code, made: Sequence[Call]) -> Iterator[WrittenCall]:
    """Yield the calls of one test case, as far as they can be written."""
    # Stepping through a list that the code has returned runs none of that code.
    own = [call for call in made if not _is_plain_iteration(call)]
    used = {id(thing) for call in own for thing in _objects_of(call)}
    writers: list[_Writer] = []
    for call in own:
        known = (writer for writer in writers if any(map(writer.name_of, _objects_of(call))))
        writer = next(known, None) or _Writer(code)
        writers = [writer, *(other for other in writers if other is not writer)]
        script = writer.script
        try:
            expression = writer.prepared(call)
        except UnwritableError:
            return
        if call.function is iter and call.value is call.arguments[0]:
            continue
        if call.ending is Ending.RESULT and id(call.value) in used:
            name = "instance" if inspect.isclass(call.function) else "values"
            writer.name(call.value, name)
            script.lines.append(f"{name} = {expression}")
            continue
        if script.root:  # the folder has another path in each process
            expression = f"str({expression}).replace(str(root), {_ROOT!r})"
        lines = sorted(script.lines, key=lambda line: not line.startswith(("import ", "from ")))
        outcome = _outcome(code, call, script.root)
        yield WrittenCall([*lines, expression], ", ".join(script.data), outcome)
        if call.ending is Ending.RESULT:
            script.lines.append(expression)
        else:
            script.add_once("import contextlib")
            script.lines.append(scripts.block("with contextlib.suppress(Exception):", expression))


def lines_of(code: Code, call: WrittenCall) -> list[str]:
    """Return the lines that show a call."""
    if isinstance(code, ProgramCode):  # it has no import
        statements = [statement.replace(scripts.ALIAS, "") for statement in call.code]
    else:
        statements = scripts.without_aliases(call.code)
    return [line for statement in statements for line in statement.splitlines()]


def of_steps(code: Code, steps: Sequence[Step]) -> Iterator[WrittenCall]:
    """Yield the calls of a history, each with the lines before it."""
    lines = [step.line for step in steps]
    for number, (line, ending, value) in enumerate(steps, 1):
        if ending is not None:
            outcome = _outcome(code, Call("", (), {}, ending=ending, value=value), "")
            yield WrittenCall(lines[:number], line, outcome)


def of_program(code: Code, made: Sequence[Exchange]) -> Iterator[tuple[list[str], str]]:
    """Yield each call to a program in its language, after those on its object, and its outcome.

    Code with a state and a clock has none, because its target writes shorter histories.
    """
    if not isinstance(code, ProgramCode) or (code.interface.is_object and code.interface.has_clock):
        return
    history: list[Exchange] = []
    for exchange in made:
        operation = code.interface.operation(exchange.request.operation)
        if not operation.owner or operation.method in CONSTRUCTORS:
            history = []
        history.append(exchange)
        found = sessions.steps(
            code.language, code.interface, history, code.program.greeting.awaited
        )
        texts = [*(step.code for step in found), found[-1].outcome.removeprefix(sessions.COMMENT)]
        for root in filter(_is_site, exchange.request.arguments[:1]):
            texts = [text.replace(os.path.split(str(root))[0], sessions.SITE) for text in texts]
        yield texts[:-1], texts[-1]


def _is_plain_iteration(call: Call) -> bool:
    if call.function not in _ITERATION:
        return False
    source = call.arguments[0]
    is_lazy = inspect.isgenerator(source) or inspect.isasyncgen(source)
    return type(source).__module__ in ("builtins", "collections", "_collections") and not is_lazy


def _objects_of(call: Call) -> list[object]:
    """Return the receiver and the arguments of a call that have an identity."""
    things = (getattr(call.function, "__self__", None), *call.arguments)
    plain = (type(None), int, str, bytes, bytearray, pathlib.PurePath)
    return [
        thing
        for thing in things
        if not issubclass(type(thing), plain) and type(thing) is not object
    ]


def _outcome(code: Code, call: Call, root: str) -> ProgramOutcome:
    if call.ending is not Ending.RESULT:
        is_rejected = call.ending is Ending.REJECTION
        status = outcomes.REJECTED if is_rejected else outcomes.FAILED
        assert isinstance(call.value, Exception), "a call that does not return raises"
        message = outcomes.message_of(call.value)
        names = [kind.__name__ for kind in type(call.value).__mro__]
        if isinstance(call.value, ProgramCrash) and (report := call.value.report):
            names, message = [errors.name_of(report) or UNNAMED], report.message.partition("\n")[0]
        if root:
            message = message.replace(root, _ROOT).replace(os.path.split(root)[0], f"{_ROOT}/..")
        return ProgramOutcome(status, 0, names, message)
    own = tuple(f"{name}." for name in code.modules)
    try:
        value = str(call.value).replace(root, _ROOT) if root else call.value
        return ProgramOutcome(outcomes.RETURNED, result=exact_snapshot(value, own, ()))
    except Exception:  # an object of the code under test may be in any state
        return ProgramOutcome(outcomes.UNFIT)


class _Writer(CallWriter):
    """The writer of one script's calls, which adds the set-up of their arguments to it."""

    def __init__(self, code: Code) -> None:
        super().__init__(code, awaiting=Awaiting.IN_LOOP)
        self.script = _Script()

    def prepared(self, call: Call) -> str:
        """Return the expression for a call, after adding what it needs to the script."""
        given = (*call.arguments, *call.keywords.values())
        self.script.root = next(map(str, filter(_is_site, given)), self.script.root)
        if self.script.root:
            setup = "root = pathlib.Path(tempfile.mkdtemp()).resolve()"
            self.script.add_once("import pathlib", "import tempfile", setup)
        if not isinstance(self.spelling.code, ProgramCode):
            self.script.add_once(*self.spelling.imports)
        expression = self.expression(call)
        if call.is_awaited:
            self.script.add_once(*_LOOP)
        return expression

    def value(self, value: Any) -> str:
        """Return the expression for an argument."""
        if value is None or isinstance(value, int | float):
            return repr(value)
        if type(value) is list:
            return f"[{', '.join(map(self.value, value))}]"
        if type(value) is datetime.datetime and type(value.tzinfo) in _PLAIN_ZONES:
            self.script.add_once("import datetime")
            return repr(value)
        if type(value) is object:  # the mark for the end of an iterator
            return "object()"
        if _is_site(value):
            return "str(root)" if isinstance(value, str) else "root"
        if isinstance(value, str | bytes | bytearray):
            if self.script.root and isinstance(value, str):
                self._copy_file(value)
            return self._literal(value)
        if not hasattr(value, "getvalue"):
            raise UnwritableError
        self._open_stream(value)
        self.name(value, "stream")
        return "stream"

    def _literal(self, value: str | bytes | bytearray) -> str:
        if len(value) > MOST_LENGTH:
            raise UnwritableError
        self.script.data.append(repr(value))
        return repr(value)

    def _open_stream(self, stream: Any) -> None:
        if getattr(stream, "closed", False):
            raise UnwritableError
        data = self._literal(stream.getvalue())
        if isinstance(stream, io.BytesIO):
            self.script.add_once("import io", f"stream = io.BytesIO({data})")
            if hasattr(stream, "recv"):
                self.script.add_once("stream.recv = stream.read")
        else:
            self.script.add_once(*_LOOP, "stream = asyncio.StreamReader(loop=loop)")
            self.script.add_once(f"stream.feed_data({data})", "stream.feed_eof()")

    def _copy_file(self, url: str) -> None:
        """Add the lines that create the file or the folder of the site that a URL names."""
        for spelling in (url, urllib.parse.unquote(url)):
            path = pathlib.PurePath(os.path.normpath(f"/{spelling}").lstrip("/"))
            for file in (path, path / "index.html"):
                # Unlike pathlib, these functions take a name of any length.
                if file.parent.name and os.path.isdir(self.script.root / file.parent):  # noqa: PTH112
                    self.script.add_once(
                        f"(root / {str(file.parent)!r}).mkdir(parents=True, exist_ok=True)"
                    )
                if os.path.isfile(self.script.root / file):  # noqa: PTH113
                    self.script.add_once(f"(root / {str(file)!r}).touch()")


def _is_site(value: object) -> bool:
    """Return whether a value is a temporary folder, which has another path in each process."""
    if not isinstance(value, str | pathlib.Path):
        return False
    is_temporary = str(value).startswith(f"{_real_path(tempfile.gettempdir())}/")
    return is_temporary and os.path.isdir(value)  # noqa: PTH112 - the name may be too long
