"""Observes the calls with which strategies create objects, and describes generated values.

Such a call rebuilds its object also after a fix has changed the object's attributes or `repr`.
"""

from __future__ import annotations

import collections
import contextlib
import functools
import inspect
import itertools
import sys
import types
from collections.abc import Callable, Sequence
from typing import Any, Final

from fuzzfarm.harness.engines.choices.meaning import digests
from fuzzfarm.harness.engines.choices.meaning.digests import Digester
from fuzzfarm.harness.engines.choices.meaning.sources import (
    Expression,
    is_mutable,
    source_of,
    source_of_call,
)
from fuzzfarm.harness.failures.meaning import Value, digest
from fuzzfarm.targets.support.libraries.hypothesis_internals import inspection

MOST_EVENTS: Final = 100_000
"""The number of calls and returns after which a replay stops observing, to keep its time limit."""
MOST_ELEMENTS: Final = 1000
"""The number of elements of one strategy among which a stored value is looked for."""
_UNOBSERVED: Final = frozenset(("hypothesis", "fuzzfarm", *sys.stdlib_module_names))
_SUSPENDING: Final = inspect.CO_GENERATOR | inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR


class Origins:
    """The origins of the objects in the test cases of one replay."""

    def __init__(self) -> None:
        self.module = ""
        """The module of the test."""
        self.depth = 0
        """The number of draws that have begun but not ended."""
        self.variables: dict[int, tuple[object, Expression]] = {}
        """The values in the bundles of a state machine."""
        self._made: dict[int, tuple[object, Expression]] = {}
        self._known = collections.ChainMap(self.variables, self._made)
        self._states: dict[int, str] = {}
        self._recipes: dict[int, tuple[object, object, Sequence[object]]] = {}
        self._strategies: dict[int, tuple[object, str]] = {}
        self._used: dict[int, object] = {}
        self._picked: dict[int, object] = {}
        self._samplers: dict[int, object] = {}
        self._call: tuple[types.FrameType, Expression, object] | None = None
        self._events = 0

    def draw(self, data: Any, strategy: Any, usual: Callable[[], Any]) -> Any:
        """Make a draw, and observe the functions that its strategy calls."""
        start = inspection.count_choices(data)
        inner = inspection.without_lazy_wrappers(strategy)
        value = self.observe(usual, is_wanted=inspection.calls_functions(inner))
        if type(value) not in digests.SCALARS:
            self._recipes[id(value)] = (value, strategy, inspection.choices_since(data, start))
            if inspection.picks_existing_value(inner):
                self._picked[id(value)] = value
                self._samplers[id(inner)] = inner
        return value

    def sampled_like(self, stored: Value) -> object:
        """Return the only object with a stored content among those that strategies have offered.

        Raise LookupError if there is none, or if several are alike.
        """
        found = {}
        for strategy in self._samplers.values():
            for element in itertools.islice(inspection.elements_of(strategy), MOST_ELEMENTS):
                digester = Digester()
                if digester.of(element) == stored.state and not digester.is_partial:
                    found[id(element)] = element
        if len(found) != 1:
            raise LookupError(stored.name)
        return found.popitem()[1]

    def observe(self, make: Callable[[], Any], *, is_wanted: bool = True) -> Any:
        """Return the result of a function, and if that is wanted, observe its calls."""
        before = sys.getprofile()
        is_free = before in (None, self._observe)
        self.depth += 1
        try:
            if is_free:
                sys.setprofile(self._observe if is_wanted else None)
            value = make()
        finally:
            self.depth -= 1
            if is_free:
                sys.setprofile(before)
        if not self.depth:
            self._forget_changed([*self._states])
            self._states.clear()
        return value

    def describe(self, name: str, value: object, *, is_drawn: bool = False) -> Value:
        """Return the record of an argument, or of a value that the running test has drawn."""
        source = source_of(value, self._known)
        # A copy cannot stand in for an object that the test also reaches in another way.
        for part in source.mutables:
            is_borrowed = is_drawn and id(part) in self._picked and id(part) not in self._made
            if id(part) in self._used or is_borrowed or (is_drawn and source.is_guess):
                source = Expression()
            self._used[id(part)] = part
        state = digest(source.text)
        recipe = ""
        if id(value) not in self.variables:
            state = Digester().of(value)
        if source.is_guess or not source.text:
            recipe = self._recipe(value)
        modules = tuple(sorted(source.modules))
        return Value(name, source.text, modules, state, recipe, source.is_guess)

    def begin_test_case(self) -> None:
        """Forget the values that the previous test case has received."""
        self._used.clear()
        self.variables.clear()

    def _recipe(self, value: object) -> str:
        if id(value) not in self._recipes:
            return ""
        _, strategy, choices = self._recipes[id(value)]
        if id(strategy) not in self._strategies:
            digester = Digester(is_code=True)
            text = digester.of(strategy)
            if digester.is_partial:
                text += digests.of_test_files(self.module)
            self._strategies[id(strategy)] = (strategy, text)
        return Digester().of((self._strategies[id(strategy)][1], choices))

    def _forget_changed(self, keys: Sequence[int]) -> bool:
        """Forget the calls whose results have been changed, and return whether there are any."""
        changed = [
            key
            for key in {*keys} & self._states.keys()
            if Digester().of(self._made[key][0]) != self._states[key]
        ]
        for key in changed:
            del self._made[key], self._states[key]
        return bool(changed)

    def _observe(self, frame: types.FrameType, event: str, result: object) -> None:
        self._events += 1
        if self._events > MOST_EVENTS:
            sys.setprofile(None)
        elif event == "call" and self._call is None:
            module = str(frame.f_globals.get("__name__"))
            if module.partition(".")[0] not in _UNOBSERVED:
                with contextlib.suppress(AttributeError, LookupError, TypeError, ValueError):
                    self._begin_call(frame, module)
        elif event == "return" and self._call is not None and frame is self._call[0]:
            (_, source, instance), self._call = self._call, None
            self._end_call(source, result if instance is None else instance)

    def _begin_call(self, frame: types.FrameType, module: str) -> None:
        """Write the arguments of a call before it can change them. Unusual calls raise errors."""
        code = frame.f_code
        values = frame.f_locals
        instance = None
        if code.co_name == "__init__":
            instance = values[code.co_varnames[0]]
            function: Any = type(instance)
            running: Any = instance.__init__
        elif digests.is_test_code(module) or code.co_flags & _SUSPENDING:
            return  # the helpers of a test may be edited along with its strategies
        else:
            function = functools.reduce(getattr, code.co_qualname.split("."), sys.modules[module])
            if inspect.ismethod(function):
                function = getattr(values[code.co_varnames[0]], code.co_name)
            running = function
        if running.__code__ is not code:
            return
        signature = inspect.signature(running, follow_wrapped=False)
        bound = signature.bind_partial()
        is_positional = code.co_flags & inspect.CO_VARARGS or code.co_posonlyargcount
        for name, parameter in signature.parameters.items():
            if is_positional or values[name] is not parameter.default:
                bound.arguments[name] = values[name]
        arguments = bound.args
        named = bound.kwargs
        has_own_new = inspect.isfunction(getattr(function, "__new__", None))
        if len(arguments) > 1 and not (is_positional or has_own_new):
            # Keywords still give the same object after the parameters have been reordered.
            arguments, named = (), dict(zip(signature.parameters, arguments, strict=False)) | named
        source = source_of_call(function, arguments, named, self._known)
        if self._forget_changed([*map(id, source.mutables)]):
            source = source_of_call(function, arguments, named, self._known)
        if source.text:
            self._call = (frame, source, instance)

    def _end_call(self, source: Expression, value: object) -> None:
        if digests.package_of(type(value)) in sys.stdlib_module_names:
            plain = source_of(value, {})
            if plain.text and plain.modules <= sys.stdlib_module_names:
                return
        if is_mutable(value) and not any(part is value for part in source.mutables):
            source = source._replace(mutables=(*source.mutables, value))
        self._made[id(value)] = (value, source)
        self._states[id(value)] = Digester().of(value)
