"""A function, method or class with its parameters, which can be called to completion."""

from __future__ import annotations

import copy
import dataclasses
import functools
import inspect
import io
import itertools
import sys
import types
from collections.abc import AsyncIterator, Callable, Iterator
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction import hints, names
from fuzzfarm.targets.frontends.pyfunction.contents import Content
from fuzzfarm.targets.frontends.pyfunction.names import Name
from fuzzfarm.targets.support import signatures
from fuzzfarm.targets.support.call_labels import labelled, of_callable

MAX_ITEMS: Final = 10_000
"""The number of items that are taken from an iterator, which may be endless."""
FEW_ITEMS: Final = 50
"""The number that replaces `MAX_ITEMS` in a sequence of calls."""
AWAITED = "awaitable"
ITERATED = "iterator"
STREAMED = "asynchronous iterator"
_PLAIN: Final = frozenset((types.NoneType, bool, int, float, str, bytes, tuple, list, dict))
_EMPTY: Final = inspect.Parameter.empty
_UNBOUND: Final = (types.FunctionType, types.MethodDescriptorType, types.WrapperDescriptorType)


@dataclasses.dataclass(frozen=True, slots=True, eq=False)
class Parameter:
    """A parameter of the function, or of the constructor that makes the instance for a method."""

    name: str
    hint: Any = Any
    default: Any = _EMPTY
    is_positional: bool = True
    """Whether its value is passed by position."""
    of_constructor: bool = False

    @property
    def key(self) -> str:
        """A name that distinguishes the parameters of a method from those of its constructor."""
        return f"__init__{self.name}" if self.of_constructor else self.name

    @property
    def is_required(self) -> bool:
        """Whether the parameter has no default."""
        return self.default is _EMPTY


Arguments = dict[Parameter, Any]
"""The values for a call, in the order of the parameters. A `Content` stands for its value."""


class Callee:
    """The code that a name refers to. An instance method gets a new instance for each call."""

    def __init__(self, name: Name, *, makes_instance: bool = True) -> None:
        """Import the function. Raise FarmError if that fails."""
        self.name = name
        owner, self.function = names.resolve(name)
        self.attribute = name.qualname.rpartition(".")[2]
        is_method = makes_instance and needs_instance(owner, self.attribute)
        self.owner: Any = owner if is_method else None
        """The class whose instance the method needs, or None."""
        self._label = of_callable(self.function)
        self._apply = labelled(_apply, self._label)
        self._construct = labelled(_apply, of_callable(owner) if is_method else "")
        self.is_property = False
        self.parameters = _parameters(self.function, skip=int(is_method))
        if is_method:
            made = _parameters(owner, skip=0, is_needed=not self.parameters)
            self.parameters[:0] = [dataclasses.replace(it, of_constructor=True) for it in made]
        self.laziness = _laziness(self.function)
        """How the result is completed, as far as that is known: `AWAITED`, `ITERATED` and so on."""
        if self.laziness in (AWAITED, STREAMED):
            _event_loop()

    def call(self, arguments: Arguments) -> Any:
        """Call the function. Await its result, and return the items of an iterator as a list."""
        function = self.function
        if self.owner is not None:
            instance = self._construct(self.owner, arguments, of_constructor=True)
            function = getattr(instance, self.attribute)
        result = self._apply(function, arguments, of_constructor=False)
        return result if type(result) in _PLAIN else self._completed(result)

    def make(self, arguments: Arguments) -> Any:
        """Call a class, and return the instance even if it is an iterator."""
        return self._apply(self.function, arguments, of_constructor=False)

    def call_on(self, instance: object, arguments: Arguments) -> Any:
        """Call the method or read the property of an instance, and complete the result."""
        result = getattr(instance, self.attribute)
        if not self.is_property:
            result = self._apply(result, arguments, of_constructor=False)
        return result if result is instance else self._completed(result, FEW_ITEMS)

    def of_property(self, name: str, getter: object) -> Callee:
        """Return a property of this class as a method without parameters."""
        found = copy.copy(self)
        found.owner = self.function
        found.function = getter
        found.attribute = name
        found.is_property = True
        found.parameters = []
        found.laziness = ""
        return found

    def _completed(self, result: Any, most: int = MAX_ITEMS) -> Any:
        laziness, result = labelled(completed, self._label)(result, most)
        self.laziness = laziness or self.laziness
        return result


def completed(result: Any, most: int) -> tuple[str, Any]:
    """Await a result or take up to `most` of its items, and return the way and the outcome."""
    if inspect.isawaitable(result):
        return AWAITED, _event_loop().run_check(result)
    if isinstance(result, AsyncIterator):
        return STREAMED, _event_loop().run_check(_collected(result))
    if isinstance(result, Iterator) and not isinstance(result, io.IOBase):
        return ITERATED, list(itertools.islice(result, most))
    return "", result


def applied(function: Callable[..., Any], arguments: tuple[object, ...]) -> Any:
    """Call a function. An error that is raised in this module's frame comes from native code."""
    return function(*arguments)


def _apply(function: Callable[..., Any], arguments: Arguments, *, of_constructor: bool) -> Any:
    positional = []
    named = {}
    for parameter, given in arguments.items():
        if parameter.of_constructor is of_constructor:
            value = given.value() if type(given) is Content else given
            if parameter.is_positional:
                positional.append(value)
            else:
                named[parameter.name] = value
    return function(*positional, **named)


async def _collected(stream: AsyncIterator[Any]) -> list[Any]:
    items = []
    async for item in stream:
        items.append(item)
        if len(items) >= MAX_ITEMS:
            break
    if inspect.isasyncgen(stream):
        await stream.aclose()
    return items


@functools.cache
def _event_loop() -> Any:
    from fuzzfarm.targets.toolkit import event_loop  # asyncio is slow to import

    return event_loop


def needs_instance(owner: object, attribute: str) -> bool:
    """Return whether an attribute is a method that cannot be called through its class."""
    if not isinstance(owner, type):
        return False
    found = inspect.getattr_static(owner, attribute, None)
    if isinstance(found, staticmethod | classmethod | type | types.ClassMethodDescriptorType):
        return False
    is_bound = inspect.ismethod(getattr(owner, attribute))
    return isinstance(found, _UNBOUND) or (hasattr(found, "__get__") and not is_bound)


def _laziness(function: object) -> str:
    if inspect.iscoroutinefunction(function):
        return AWAITED
    if inspect.isasyncgenfunction(function):
        return STREAMED
    return ITERATED if inspect.isgeneratorfunction(function) else ""


def _parameters(function: Any, skip: int, *, is_needed: bool = True) -> list[Parameter]:
    """Return the parameters that can be given a value, without the first `skip`.

    With `is_needed`, a function that hides its parameters is assumed to take one argument.
    """
    try:
        declared = list(signatures.signature(function).parameters.values())
    except (TypeError, ValueError):  # a function in C may have no signature
        return [Parameter("input")] if is_needed else []
    if skip and declared and declared[0].kind is not declared[0].VAR_POSITIONAL:
        del declared[0]
    namespace = namespace_of(function)
    found = []
    for index, it in enumerate(declared):
        is_first = index == 0 and is_needed
        is_positional = it.kind is not it.KEYWORD_ONLY and (is_first or it.default is _EMPTY)
        is_variable = it.kind is it.VAR_KEYWORD or (it.kind is it.VAR_POSITIONAL and not is_first)
        if not is_variable and (is_positional or it.kind is not it.POSITIONAL_ONLY):
            hint = hints.evaluated(it.annotation, namespace)
            found.append(Parameter(it.name, hint, it.default, is_positional))
    return found


def namespace_of(function: Any) -> dict[str, Any]:
    """Return the global names that the function's annotations may use."""
    module = sys.modules.get(getattr(function, "__module__", None) or "")
    inner = inspect.getattr_static(function, "__init__") if isinstance(function, type) else function
    return {**getattr(module, "__dict__", {}), **getattr(inspect.unwrap(inner), "__globals__", {})}
