"""Wraps a package's functions and methods, so that the calls from outside it are recorded."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import enum
import functools
import inspect
import sys
import threading
from collections.abc import Callable, Generator
from types import FunctionType, GeneratorType, ModuleType
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction import rejections
from fuzzfarm.targets.frontends.pyfunction.programs.api import Api
from fuzzfarm.targets.frontends.pyfunction.programs.operators import SPECIAL
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    APPLY,
    CALL,
    GET,
    INHERITED,
    METHOD,
    SET,
    Step,
    tag_of,
    uses_stand_in,
)
from fuzzfarm.targets.frontends.pyfunction.programs.recording import (
    assertions,
    awaiting,
    compiled_classes,
    stored,
    substitutes,
)
from fuzzfarm.targets.frontends.pyfunction.programs.recording.encoding import (
    without_secrets,
)
from fuzzfarm.targets.frontends.pyfunction.programs.recording.histories import MOST_PARTS, Histories

USUAL_CALLS = 120
MOST_CALLS = 400
"""The number of calls of one callable from which on only samples are kept, and none at all."""
_SAMPLED: Final = 4
"""The number of calls between those limits for each one that is kept."""
MOST_BYTES = 12 << 20
MOST_PROGRAM_BYTES = 1 << 18
MOST_SPARE_BYTES: Final = 4 << 20
LOOP: Final = 40
"""The number of calls of one callable in a test from which on they are sampled, as a loop."""
EDITED_LOOP: Final = 1000
"""The value of `LOOP` in an edited test, where the change may be the last row of a long table."""
_CONSTRUCTORS: Final = ("__init__", "__new__")
_INTROSPECTION: Final = frozenset(("_getframe", "currentframe", "f_back"))
_CLASS = "class"
_FUNCTION = "function"


@dataclasses.dataclass(slots=True)
class _Pending:
    """A call of the current test."""

    step: Step
    """The kind and the name of the call, without its arguments."""
    index: int | None
    """The index of its step, or None if no program can repeat it."""
    caller: assertions.Caller
    error: str = ""
    is_own_error: bool = False
    """Whether the package has raised the error, and not a mock or a callback of the test."""


class Recorder:
    """The recorder of one process. `blocks` returns the number of attempts blocked so far."""

    def __init__(self, write: Callable[[bytes], object], blocks: Callable[[], int]) -> None:
        self.write = write
        self._blocks = blocks
        self.is_paused = True
        """Whether no test is running, or the package or the recorder itself is."""
        self.is_in_edited_test = False
        self.unrecorded: set[str] = set()
        """The callables of which an edited test has made a call that no program can repeat."""
        self._pending: list[_Pending] = []
        self._awaitables = awaiting.Awaitables()
        self._in_test: collections.Counter[str] = collections.Counter()
        self._kept: collections.Counter[str] = collections.Counter()
        self._seen: set[object] = set()
        self._bytes = 0
        self._spare_bytes: collections.Counter[str] = collections.Counter()
        self._thread = threading.get_ident()
        self.api: Api | None = None

    def install(self, api: Api) -> None:
        """Replace the public functions, and the methods of all classes, with wrappers."""
        self.api = api
        self._histories = Histories(api, lambda: self.is_in_edited_test)
        modules = [module for name, module in list(sys.modules.items()) if api.is_own_module(name)]
        wrappers: dict[int, Any] = {}
        for module in modules:
            for key, thing in list(getattr(module, "__dict__", {}).items()):
                with contextlib.suppress(Exception):  # a lazy object may raise when it is looked at
                    if id(thing) not in wrappers:
                        wrappers[id(thing)] = self._replacement(thing, api)
                    if wrappers[id(thing)] is not None:
                        setattr(module, key, wrappers[id(thing)])
        # A test script or a conftest.py may have imported functions by their names already.
        for module in filter(_is_in_project, list(sys.modules.values())):
            namespace = vars(module)
            for key, thing in list(namespace.items()):
                if id(thing) in api.names and wrappers.get(id(thing)) is not None:
                    namespace[key] = wrappers[id(thing)]
        sys.setrecursionlimit(2 * sys.getrecursionlimit())  # each wrapper is a frame

    def _replacement(self, thing: Any, api: Api) -> Any:
        """Return the wrapper of a public function. A class is changed in place instead."""
        if issubclass(type(thing), type):
            if api.is_own(thing):
                self._wrap_class(thing)
            return None
        if id(thing) not in api.names:
            return None
        wrapper = self._wrapped(thing, _FUNCTION, api.names[id(thing)])
        api.names[id(wrapper)] = api.names[id(thing)]
        return wrapper

    def end_test(self, origin: str, *, has_passed: bool) -> None:
        """Write the calls of a test. Its errors are expected ones only if it has passed."""
        was_paused = self.is_paused
        self.is_paused = True
        for call in self._pending:
            if call.index is None:
                if has_passed and call.is_own_error:
                    self._expect(call)
                continue
            program = self._histories.program(call.index)
            error = call.error
            if uses_stand_in(program):
                # The test has run other code, so it expects neither this result nor any error.
                if not error:
                    plain_origin = stored.TESTS if origin == stored.EDITED else origin
                    self._keep(stored.Call(program, "", plain_origin))
                continue
            if has_passed and error:
                self._expect(call)
            if origin == stored.EDITED:
                self._keep(stored.Call(program, error, origin, assertions.check_of(call.caller)))
            elif has_passed or not error:
                self._keep(stored.Call(program, error, origin))
            else:
                self._keep_spare(stored.Call(program, "", origin), "failed")
        self._pending.clear()
        self._in_test.clear()
        self._awaitables.forget()
        self.is_paused = was_paused

    def _expect(self, call: _Pending) -> None:
        """Write that a test expects an error, which holds even if its call is not stored."""
        expectation = stored.Expectation(call.step.kind, call.step.name, call.error)
        if expectation not in self._seen:
            self._seen.add(expectation)
            self.write(stored.line(expects=expectation))

    def _keep(self, call: stored.Call) -> None:
        step = call.program.steps[-1]
        line = call.line()
        if hash(line) in self._seen or len(line) > MOST_PROGRAM_BYTES:
            return
        types = [(slot, tag_of(value) or type(value)) for slot, value in step.slots()]
        shape = (step.key, call.error, *types)
        self._seen.add(hash(line))
        self._kept[step.key] += 1
        count = self._kept[step.key]
        is_sample = count <= USUAL_CALLS or (
            count % _SAMPLED == 0 and count < _SAMPLED * MOST_CALLS
        )
        # A call with new types or a new error is kept beyond every limit.
        if (is_sample and self._bytes < MOST_BYTES) or shape not in self._seen:
            self._seen.add(shape)
            self._bytes += len(line)
            self.write(line)
        else:
            self._keep_spare(call, "not sampled")

    def _keep_spare(self, call: stored.Call, cause: str) -> None:
        line = call.spare_line()
        has_room = len(line) <= MOST_PROGRAM_BYTES and self._spare_bytes[cause] < MOST_SPARE_BYTES
        if has_room and hash(line) not in self._seen:
            self._seen.add(hash(line))
            self._spare_bytes[cause] += len(line)
            self.write(line)

    def _wrap_class(self, owner: type) -> None:
        if issubclass(owner, type) and "__new__" in vars(owner):
            self._wrap_metaclass(owner)
        if issubclass(owner, enum.Enum | BaseException | type):
            return
        for name, found in list(vars(owner).items()):
            is_special = name in (*SPECIAL, *_CONSTRUCTORS, *awaiting.METHODS)
            if (name[:1] == "_" and not is_special) or name == "__hash__":
                continue
            # A class with a metaclass of its own may reject the assignment.
            with contextlib.suppress(Exception):
                if (wrapper := self._of_member(name, found)) is not None:
                    with compiled_classes.mutable(owner):
                        setattr(owner, name, wrapper)

    def _wrap_metaclass(self, metaclass: Any) -> None:
        """Note the body of each class, from which a metaclass may remove the declared fields."""
        new = metaclass.__new__
        if not inspect.isfunction(new) or _inspects_caller(new):
            return

        @functools.wraps(new)
        def wrapper(*arguments: Any, **keywords: Any) -> Any:
            bodies = [dict(given) for given in arguments if isinstance(given, dict)]
            made = new(*arguments, **keywords)
            with contextlib.suppress(IndexError, TypeError):  # the class may not be hashable
                self._histories.class_bodies[made] = bodies[0]
            return made

        metaclass.__new__ = staticmethod(wrapper)

    def _of_member(self, name: str, found: Any) -> Any:
        if name in awaiting.METHODS:
            if not inspect.isfunction(found):
                return None
            return self._awaitables.wrapped(found, name)
        if type(found) is classmethod or (type(found) is staticmethod and name == "__new__"):
            return type(found)(self._wrapped(found.__func__, _CLASS, name))
        if type(found) is staticmethod and self.api is not None:
            qualified = self.api.name_of(found.__func__)
            return qualified and staticmethod(self._wrapped(found.__func__, _FUNCTION, qualified))
        if type(found) is property and found.fget:
            setter = found.fset and self._wrapped(found.fset, SET, name)
            return property(self._wrapped(found.fget, GET, name), setter, found.fdel, found.__doc__)
        if inspect.isfunction(found) or compiled_classes.is_method(found):
            return self._wrapped(found, METHOD, name)
        return None

    def _wrapped(self, function: Any, kind: str, name: str) -> Any:
        if _inspects_caller(function):
            return function  # it would take the wrapper for its caller

        @functools.wraps(function)
        def wrapper(*arguments: Any, **keywords: Any) -> Any:
            if self.is_paused or not self._is_from_outside():
                return function(*arguments, **keywords)
            blocks = self._blocks()
            self.is_paused = True  # the package's calls of itself are no examples of its use
            recorded = (wrapper, *arguments) if kind == APPLY else arguments
            step, index = self._step(function, (kind, name), recorded, keywords)
            try:
                result = function(*arguments, **keywords)
            except Exception as error:
                if step.name:
                    self._raised(self._add_pending(step, index), error)
                raise
            else:
                if index is None:
                    return result
                call = self._add_pending(step, index)
                if name == "__init__":
                    self._histories.returned(index, None, arguments[0])
                    return result
                receiver = arguments[0] if kind in (METHOD, GET, SET) else None
                return self._returned(call, index, receiver, result)
            finally:
                if self._blocks() != blocks:
                    self.write(stored.line(effect=step.name))
                self.is_paused = False

        if inspect.iscoroutinefunction(function):
            awaiting.mark_as_coroutine_function(wrapper)
        for extra in ("cache_clear", "cache_info"):
            if hasattr(function, extra):
                setattr(wrapper, extra, getattr(function, extra))
        return wrapper

    def _returned(self, call: _Pending, index: int, receiver: Any, result: Any) -> Any:
        """Record the result of a call, and return what the test gets in its place."""
        if call.step.kind != GET and self._is_decorator(result):
            result = self._wrapped(result, APPLY, f"{call.step.name}()")
        self._histories.returned(index, receiver, result)
        if self.is_in_edited_test and _is_new_generator(result):
            return _watched(result, self._histories.items_of(index))
        if awaiting.is_awaitable(result):
            returned = functools.partial(self._awaited, index, receiver)
            raised = functools.partial(self._raised, call)
            return self._awaitables.watched(result, awaiting.Listener(returned, raised))
        return result

    def _awaited(self, index: int, receiver: Any, value: Any) -> None:
        if threading.get_ident() == self._thread:
            with contextlib.suppress(Exception):  # recording must never change what a test sees
                self._histories.returned(index, receiver, value)

    def _raised(self, call: _Pending, error: Exception) -> None:
        call.error = type(error).__name__
        # The innermost frame of an error from compiled code is that of the wrapper.
        module = str(rejections.innermost(error).tb_frame.f_globals.get("__name__"))
        call.is_own_error = module == __name__ or bool(self.api and self.api.is_own_module(module))

    def _is_decorator(self, result: Any) -> bool:
        """Return whether a result is a plain inner function of the package with one parameter."""
        if type(result) is not FunctionType or vars(result) or self.api is None:
            return False
        code = result.__code__
        is_lazy = inspect.iscoroutinefunction(result) or inspect.isgeneratorfunction(result)
        is_inner = self.api.is_own(result) and "<locals>" in code.co_qualname
        return is_inner and code.co_argcount == 1 and not is_lazy

    def _add_pending(self, step: Step, index: int | None) -> _Pending:
        call = _Pending(step, index, assertions.caller_of(sys._getframe(2)))
        self._pending.append(call)
        return call

    def _is_from_outside(self) -> bool:
        """Return whether the caller of a wrapper is a test, and not a generator of the package."""
        frame = sys._getframe(2)
        is_own = self.api and self.api.is_own_module(str(frame.f_globals.get("__name__")))
        is_example = frame.f_code.co_filename == "<example>"
        return threading.get_ident() == self._thread and (is_example or not is_own)

    def _step(
        self, function: Any, member: tuple[str, str], arguments: Any, keywords: dict[str, Any]
    ) -> tuple[Step, int | None]:
        """Return the kind and the name of a call, and the index of its step if it is recorded."""
        kind, name = member
        try:
            first = 1 if kind == APPLY else 0
            arguments = (*arguments[:first], *_without_secrets(function, arguments[first:]))
            if kind == _FUNCTION:
                kind = CALL
            elif kind != APPLY:
                owner = arguments[0] if kind == _CLASS else type(arguments[0])
                if not (self.api and (class_name := substitutes.base_name(owner, self.api))):
                    return Step(kind, ""), None
                if kind == _CLASS or name in _CONSTRUCTORS:
                    if self.api.name_of(owner):
                        kind = CALL
                        arguments = arguments[1:]
                    else:
                        kind = INHERITED
                        arguments = (owner, *arguments[1:])
                name = class_name if name in _CONSTRUCTORS else f"{class_name}.{name}"
            count = self._in_test[name] = self._in_test[name] + 1
            loop = EDITED_LOOP if self.is_in_edited_test else LOOP
            # The gaps grow with the square of the count, so a long loop adds only a few calls.
            if count > loop and count % (count // loop) ** 2:
                return Step(kind, name), None
            index = self._histories.add(kind, name, arguments, without_secrets(keywords))
            return Step(kind, name), index
        except Exception:  # recording must never change what a test sees
            if self.is_in_edited_test:
                self.unrecorded.add(name.rpartition(":")[2])
            return Step(kind, name), None


def _is_in_project(module: object) -> bool:
    """Return whether a module is neither installed nor part of Python."""
    if type(module) is not ModuleType:
        return False
    file = str(vars(module).get("__file__") or "")
    top = str(vars(module).get("__name__")).partition(".")[0]
    is_foreign = "-packages/" in file or top in sys.stdlib_module_names or top == "fuzzfarm"
    return bool(file) and not is_foreign


def _is_new_generator(result: Any) -> bool:
    if type(result) is not GeneratorType or result.gi_code.co_flags & inspect.CO_ITERABLE_COROUTINE:
        return False
    return inspect.getgeneratorstate(result) == inspect.GEN_CREATED


def _watched(generator: Generator[Any, Any, Any], items: list[Any]) -> Generator[Any, Any, Any]:
    """Act like `yield from`, and add the first items to a list."""
    resume: Callable[[], Any] = generator.__next__
    while True:
        try:
            item = resume()
        except StopIteration as end:
            return end.value
        if len(items) < MOST_PARTS:
            items.append(item)
        try:
            resume = functools.partial(generator.send, (yield item))
        except BaseException as error:  # the generator decides what becomes of it
            resume = functools.partial(generator.throw, error)


def _inspects_caller(function: Any) -> bool:
    code = getattr(function, "__code__", None)
    return not _INTROSPECTION.isdisjoint(getattr(code, "co_names", ()))


def _without_secrets(function: Any, arguments: tuple[Any, ...]) -> tuple[Any, ...]:
    code = getattr(inspect.unwrap(function), "__code__", None)
    if code is None:
        return arguments
    names = code.co_varnames[: code.co_argcount]
    named = without_secrets(dict(zip(names, arguments, strict=False)))
    return (*named.values(), *arguments[len(named) :])
