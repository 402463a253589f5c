"""Writes recorded calls into the user's code as Python expressions."""

from __future__ import annotations

import contextlib
import dataclasses
import enum
import inspect
import io
from collections.abc import AsyncIterable, Callable, Iterable, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.spelling import Spelling
from fuzzfarm.targets.toolkit import calls
from fuzzfarm.targets.toolkit.calls import Call
from fuzzfarm.targets.toolkit.literals import literal


async def collected(items: AsyncIterable[object]) -> list[object]:
    """Return the items of an asynchronous iterator, as `list` does for any other."""
    return [item async for item in items]


_READINGS: Final[dict[object, str]] = {list: "list({})", collected: "[item async for item in {}]"}
"""The functions that read the result of the call before them."""
_ITERATION: Final = (iter, next, anext)
_OPERATORS: Final = {
    ("__getitem__", 1): "{0}[{1}]",
    ("__setitem__", 2): "{0}[{1}] = {2}",
    ("__delitem__", 1): "del {0}[{1}]",
    ("__contains__", 1): "{1} in {0}",
    ("__len__", 0): "len({0})",
    ("__iter__", 0): "{0}",
    ("__aiter__", 0): "{0}",
}
"""The syntax for each special method, by its name and its number of arguments."""


class Awaiting(enum.StrEnum):
    """The ways in which a script gets the result of a coroutine."""

    RUN = "asyncio.run({})"
    AWAIT = "await {}"
    IN_LOOP = "loop.run_until_complete({})"


class Written(NamedTuple):
    """An expression or a statement, with the call that gives its outcome."""

    code: str
    call: Call


class UnwritableError(Exception):
    """An argument or a callable has no short form in Python."""


class _Stopped(BaseException):
    """The signal that keeps a planned call from being made."""


class CallWriter:
    """The writer of the calls of one script. A subclass may write further kinds of `value`."""

    def __init__(
        self, code: Code, made: Iterable[Call] = (), awaiting: Awaiting = Awaiting.RUN
    ) -> None:
        """Take the code, and earlier calls that show which of its functions are awaited."""
        self.spelling = Spelling(code)
        self._code = code
        self._awaiting = awaiting
        self._awaited = {call.operation for call in made if call.is_awaited}
        self._names: dict[int, tuple[object, str]] = {}
        """The expression for each object by its ID, with the object, which keeps that ID taken."""

    def name(self, thing: object, source: str) -> None:
        """Write this very object as an expression from now on, such as the name of a variable."""
        self._names[id(thing)] = (thing, source)

    def name_of(self, thing: object) -> str:
        """Return the expression that an object was given, or an empty string."""
        _, source = self._names.get(id(thing), (None, ""))
        return source

    def value(self, value: object) -> str:
        """Return the expression for an argument that has no name."""
        if isinstance(value, io.BytesIO):
            return f"io.BytesIO({self.value(value.getvalue())})"
        return literal(value)

    def planned(self, run: Callable[[], object]) -> str:
        """Return the first call of `run`, which is not made. It may thus be one that hangs."""
        begun: list[Call] = []

        def stop(call: Call) -> None:
            begun.append(call)
            if call.function is not self._code.owner:
                raise _Stopped

        # If the constructor raises, that is the call to show.
        with calls.announcing(stop), contextlib.suppress(_Stopped, Exception):
            run()
        return self.written(begun)[0].code

    def of_code(self, *arguments: object) -> str:
        """Return a call of the code itself, which is not made. An argument may be a `Source`."""
        source = f"{self.spelling.bound()}({', '.join(map(self.value, arguments))})"
        if self._awaited or self._code.is_asynchronous:
            return self._awaiting.format(source)
        return source

    def written(self, made: Sequence[Call], receiver: str = "") -> list[Written]:
        """Return the calls. One that only makes or reads another's object becomes part of that.

        `receiver` is the variable of the one object that all calls go to, if there is one.
        """
        found: list[Written] = []
        creation = ""
        for call in made:
            if call.function in (list, collected):
                reading = _READINGS[call.function].format(found.pop().code)
                found.append(Written(reading, call))
            elif not receiver and self._makes_receiver(call) and call is not made[-1]:
                creation = self.expression(call)
            else:
                found.append(Written(self.expression(call, creation or receiver), call))
                creation = ""
        return found

    def expression(self, call: Call, receiver: str = "") -> str:
        """Return one call. `receiver` is the expression for its object, unless that has a name."""
        instance = getattr(call.function, "__self__", None)
        receiver = receiver or self.name_of(instance)
        words = self.arguments(self._as_named(call))
        if receiver:
            method = _method_name(call, instance)
            if (method, len(words)) in _OPERATORS and not call.keywords:
                return _OPERATORS[method, len(words)].format(receiver, *words)
            function = f"{receiver}.{method}"
        else:
            function = self._function(call)
        source = f"{function}({', '.join(words)})"
        is_awaited = call.is_awaited or call.operation in self._awaited
        if is_awaited or inspect.iscoroutinefunction(call.function):
            return self._awaiting.format(source)
        return source

    def arguments(self, call: Call) -> list[str]:
        """Return the arguments of a call, and then its keywords."""
        words = [self.name_of(value) or self.value(value) for value in call.arguments]
        for keyword, value in call.keywords.items():
            words.append(f"{keyword}={self.name_of(value) or self.value(value)}")
        return words

    def _as_named(self, call: Call) -> Call:
        """Return a call without the arguments that the code adds if it is a `functools.partial`."""
        own = Call.of(self._code.function, (), None)
        if call.function != own.function:
            return call
        keywords = {key: value for key, value in call.keywords.items() if key not in own.keywords}
        arguments = call.arguments[len(own.arguments) :]
        return dataclasses.replace(call, arguments=arguments, keywords=keywords)

    def _makes_receiver(self, call: Call) -> bool:
        return call.function is self._code.owner and not self.name_of(call.value)

    def _function(self, call: Call) -> str:
        """Return the expression for a callable whose object, if any, the script has not made."""
        code = self._code
        if call.function in _ITERATION:
            return call.operation
        if call.function is code.owner:
            owner, _, _ = self.spelling.qualname.rpartition(".")
            return owner
        if call.function == Call.of(code.function, (), None).function:
            return self.spelling.qualname
        if code.is_method and getattr(call.function, "__func__", None) is code.function:
            return self.spelling.bound()
        raise UnwritableError


def _method_name(call: Call, instance: object) -> str:
    """Return the attribute for a method, whose `__name__` an alias or a decorator may change."""
    function = getattr(call.function, "__func__", call.function)
    names = (call.operation, *dir(type(instance)))
    same = (name for name in names if inspect.getattr_static(instance, name, None) is function)
    return next(same, call.operation)
