"""Observes the arcs and the optional parameters of the code that a Hypothesis suite calls.

coverage.py sees no arguments, and must know the library before it is imported. A suite reveals its
library only by importing it, so this tracer keeps what it sees until `narrow` is called.
"""

from __future__ import annotations

import contextlib
import functools
import gc
import inspect
import sys
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from types import CodeType, FrameType, FunctionType
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.workers.analysis import arc_log
from fuzzfarm.harness.workers.analysis.suite_log import SuiteEvent, Writer

_SCALARS: Final = (int, float, complex, str, bytes)
_EMPTY: Final = (dict, set, frozenset)
Filter = Callable[[str, str], bool]
"""A function that takes a module's name and file, and returns whether to observe it."""


class _Function(NamedTuple):
    arcs: arc_log.Follower
    unvaried: dict[str, object]
    """The defaults of the parameters that have had no other value yet."""


class LibraryTracer:
    """The trace function of a process, which writes to the log of the suite."""

    def __init__(self, log: Writer, wants: Filter) -> None:
        self.modules: dict[str, str] = {}
        """The name of the module in each observed file."""
        self.test = ""
        """The test whose test cases are running, if any."""
        self._log, self._wants = log, wants
        self._ignored: set[str | None] = {None}
        self._functions: dict[int, _Function] = {}
        self._reached: set[tuple[str, str]] = set()
        self._is_loading = True
        self._held: list[tuple[SuiteEvent, str, tuple[object, ...]]] = []

    def start(self) -> None:
        """Start or resume tracing. Python stops it when a timeout or deep recursion hits it."""
        threading.settrace(self._on_call)
        sys.settrace(self._on_call)

    def narrow(self, wants: Filter) -> None:
        """End the loading. Log what the wanted modules have done, and observe only those."""
        self._wants, self._is_loading = wants, False
        self.modules = {file: name for file, name in [*self.modules.items()] if wants(name, file)}
        for kind, file, values in self._held:
            if file in self.modules:
                self._log.add(
                    SuiteEvent.LOADING_ARC if kind is SuiteEvent.ARC else kind, file, *values
                )
        self._held.clear()
        self._functions.clear()  # so that an arc is logged again when a test takes it

    def _note(self, kind: SuiteEvent, file: str, *values: object) -> None:
        if self._is_loading:
            self._held.append((kind, file, values))
        else:
            self._log.add(kind, file, *values)

    def _on_call(self, frame: FrameType, _event: str, _argument: object) -> arc_log.Tracer | None:
        # Most calls are Hypothesis's own, and reading `f_code` would run the audit hooks.
        file = frame.f_globals.get("__file__")
        if file in self._ignored:
            return None
        if file not in self.modules:
            name = str(frame.f_globals.get("__name__"))
            if not isinstance(file, str) or not self._wants(name, file):
                self._ignored.add(file)
                return None
            self.modules[file] = name
        return self._enter(frame, file)

    def _enter(self, frame: FrameType, file: str) -> arc_log.Tracer | None:
        if self.test and (self.test, file) not in self._reached:
            self._log.add(SuiteEvent.REACHED, self.test, file)
            self._reached.add((self.test, file))
        code = frame.f_code
        function = self._functions.get(id(code))
        if function is None:
            if code.co_filename.rpartition("/")[2] != file.rpartition("/")[2]:
                return None  # the module has generated this code, as for a dataclass
            function = self._functions[id(code)] = self._first_call(frame, code, file)
        if function.unvaried and not function.arcs.is_resumed(frame):
            arguments = frame.f_locals
            for name, default in [*function.unvaried.items()]:
                if not is_default(arguments.get(name), default):
                    self._note(SuiteEvent.VARIED, file, code.co_firstlineno, name)
                    function.unvaried.pop(name, None)
        return function.arcs.follow(frame)

    def _first_call(self, frame: FrameType, code: CodeType, file: str) -> _Function:
        optional = defaults_of(code, frame.f_globals)
        for name in optional:
            self._note(SuiteEvent.OPTIONAL, file, code.co_firstlineno, name)
        on_arc = functools.partial(self._note, SuiteEvent.ARC, file)
        return _Function(arc_log.Follower(code, on_arc), optional)


class CallerTracer:
    """A tracer for known packages, whose log shows which test or call first took each arc."""

    def __init__(self, log: Writer, packages: Sequence[str]) -> None:
        prefixes = tuple(f"{name}." for name in packages)

        def wants(module: str, _file: str) -> bool:
            return f"{module}.".startswith(prefixes)

        self._log, self._tracer = log, LibraryTracer(log, wants)
        self._tracer.narrow(wants)

    @contextlib.contextmanager
    def tracing(self, caller: str) -> Iterator[None]:
        """Log the new arcs of the block under this name."""
        self._log.add(SuiteEvent.STARTED, caller)
        self._tracer.start()
        try:
            yield
        finally:
            sys.settrace(None)


def defaults_of(code: CodeType, namespace: Mapping[str, Any]) -> dict[str, object]:
    """Return the default of each optional parameter, or nothing if the function is not found.

    `namespace` is that of the function's module. The default of `**options` is an empty dictionary.
    """
    has_options = code.co_flags & inspect.CO_VARKEYWORDS
    count = code.co_argcount + code.co_kwonlyargcount
    if "<" in code.co_qualname or not (count or has_options):
        return {}
    function = _function_of(code, namespace)
    if function is None:
        return {}
    names = reversed(code.co_varnames[: code.co_argcount])
    defaults = dict(zip(names, reversed(function.__defaults__ or ()), strict=False))
    defaults.update(function.__kwdefaults__ or {})
    if has_options:
        if code.co_flags & inspect.CO_VARARGS:
            count += 1
        defaults[code.co_varnames[count]] = {}
    return defaults


def _function_of(code: CodeType, namespace: Mapping[str, Any]) -> FunctionType | None:
    """Return the function that has this code, without running any code of its library."""
    first, *others = code.co_qualname.split(".")
    found = namespace.get(first)
    for name in others:
        found = inspect.getattr_static(found, name, None)
    # A property or a class method refers to its function.
    nearby = [found, inspect.getattr_static(found, "__wrapped__", None), *gc.get_referents(found)]
    function = _with_code(code, nearby)
    if function is None and (code.co_name.endswith("__") or not code.co_name.startswith("_")):
        return _with_code(code, gc.get_referrers(code))  # this searches the whole heap
    return function


def _with_code(code: CodeType, values: list[Any]) -> FunctionType | None:
    functions = (value for value in values if type(value) is FunctionType)
    return next((function for function in functions if function.__code__ is code), None)


def is_default(value: Any, default: Any) -> bool:
    """Return whether a value is certainly the default. No `__eq__` of the library is called.

    >>> is_default([1.5, "a"], [1.5, "a"]), is_default(0, False), is_default({"a": 1}, {})
    (True, False, False)
    """
    if value is default:
        return True
    kind = type(value)
    if kind is not type(default):
        return False
    if kind in (tuple, list):
        return len(value) == len(default) and all(map(is_default, value, default))
    if kind in _EMPTY:
        return not value and not default
    return kind in _SCALARS and bool(value == default)
