"""Computes digests of values, strategies and test functions that are the same in every process."""

from __future__ import annotations

import collections
import contextlib
import enum
import functools
import linecache
import re
import sys
import types
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.harness.failures import ownership
from fuzzfarm.harness.failures.meaning import digest
from fuzzfarm.targets.support.unpatched import unpatched

MOST_OBJECTS: Final = 50_000
"""The number of objects after which a digest ignores the rest."""
MAX_DEPTH: Final = 120
SCALARS: Final = (type(None), bool, int, float, complex, str, bytes)
STANDARD: Final = ("datetime", "decimal", "fractions", "ipaddress", "pathlib", "uuid", "zoneinfo")
"""The modules whose objects are immutable and have an exact `repr`."""
_ADDRESS: Final = re.compile(r"0x[0-9a-fA-F]{6,}")
_CACHE: Final = re.compile(r"cache|__wrapped|validate|label|repr|lock|location|thread|counter")
"""The attributes of a strategy that depend on its earlier use, or on its line."""
_ENGINES: Final = ("hypothesis.", "fuzzfarm.harness.", "fuzzfarm.targets.support.libraries.")
_DRAW: Final = re.compile(r"\bdraw\(")


def package_of(kind: object) -> str:
    """Return the top-level module of a class or function."""
    return str(getattr(kind, "__module__", "")).partition(".")[0]


def without_addresses(text: str) -> str:
    """Remove the memory addresses from a `repr`."""
    return _ADDRESS.sub("", text)


@functools.cache
def is_test_code(module: str) -> bool:
    """Return whether a module has tests, helpers of tests or strategies of the user."""
    names = getattr(sys.modules.get(module), "__dict__", {})
    if module.startswith(_ENGINES) and ".tests." not in module:
        return False
    if (ownership.current or ownership.SuiteProject()).is_test(module, names.get("__file__") or ""):
        return True
    for value in list(names.values()):
        if type(value) is types.ModuleType and value.__name__.partition(".")[0] == "hypothesis":
            return True
        if type(value) is types.FunctionType and package_of(value) == "hypothesis":
            return True
    return False


@functools.cache
@unpatched
def lines_of(file: str) -> list[str]:
    """Return the lines of a source file, also while a test fakes the file system."""
    return linecache.getlines(file)


def _body(code: types.CodeType) -> str:
    """Return the source of a function without its decorators, name, comment lines and layout."""
    spans = [
        ((first, start), (last, end))
        for first, last, start, end in code.co_positions()
        if first and last and start is not None and end
    ]
    if not spans or not lines_of(code.co_filename):
        return code.co_code.hex() + without_addresses(repr(code.co_consts))
    (first, start), (last, end) = min(span[0] for span in spans), max(span[1] for span in spans)
    lines = [line.encode() for line in lines_of(code.co_filename)[first - 1 : last]] or [b""]
    lines[-1] = lines[-1][:end]
    lines[0] = lines[0][start:]
    stripped = (line.strip() for line in lines)
    return b"".join(line for line in stripped if line[:1] != b"#").decode(errors="replace")


def _names(code: types.CodeType) -> set[str]:
    inner = (item for item in code.co_consts if isinstance(item, types.CodeType))
    return set(code.co_names).union(*map(_names, inner))


class Digester:
    """A walk through objects, which reads their attributes instead of trusting their `repr`.

    With `is_code`, it follows the functions of tests, and ignores the content of other objects.
    `owner` is the class in which such functions find further names.
    """

    def __init__(self, *, is_code: bool = False, owner: type = object) -> None:
        self._is_code, self._owner = is_code, owner
        self._known: dict[int, tuple[object, str]] = {}
        self._depth = 0
        self.draw_sites = 0
        self.is_partial = False
        """Whether objects with different content could have this digest."""

    def of(self, value: Any) -> str:
        """Return the digest of a value."""
        if type(value) in SCALARS:
            return digest(hex(value) if type(value) is int else ascii(value))
        if id(value) in self._known:
            return self._known[id(value)][1]
        if len(self._known) > MOST_OBJECTS or self._depth > MAX_DEPTH:
            self.is_partial = True
            return "more"
        self._known[id(value)] = (value, "cycle")
        self._depth += 1
        try:
            parts = [*self._parts(value)]
        except Exception:  # a compiled object may have no readable content
            self.is_partial, parts = True, []
            with contextlib.suppress(Exception):
                parts = [without_addresses(repr(value))]
        finally:
            self._depth -= 1
        result = digest(" ".join([type(value).__qualname__, *parts]))
        self._known[id(value)] = (value, result)
        return result

    def _parts(self, value: Any) -> Iterator[str]:
        kind = type(value)
        if kind is types.FunctionType:
            yield from self._function(value)
        elif kind is types.MethodType:
            yield from map(self.of, (value.__func__, value.__self__))
        elif kind in (staticmethod, classmethod, property):
            yield self.of(value.fget if kind is property else value.__func__)
        elif issubclass(kind, type | types.ModuleType):
            yield from (package_of(value), getattr(value, "__qualname__", value.__name__))
        elif issubclass(kind, enum.Enum):
            yield str(value._name_ or value._value_)
        elif _is_strategy(kind):
            names = sorted(name for name in vars(value) if not _CACHE.search(name))
            yield from (self.of(vars(value)[name]) for name in names)
        elif package_of(kind) in STANDARD or kind.__name__ == "IntervalSet":
            yield without_addresses(repr(value))
        elif package_of(kind) in ("hypothesis", "logging", "_thread", "_pytest") or (
            self._is_code and ownership.is_under_test(kind.__module__, _file_of(kind))
        ):
            self.is_partial = True
        else:
            yield from self._content(value)

    def _content(self, value: Any) -> Iterator[str]:
        native: Any = next(
            base
            for base in type(value).__mro__
            if isinstance(vars(base).get("__new__"), types.BuiltinFunctionType)
        )
        if native in (set, frozenset):
            yield from sorted(map(self.of, native.__iter__(value)))
        elif native in (list, tuple, collections.deque):
            yield from map(self.of, native.__iter__(value))
        elif native is dict:
            yield from (self.of(key) + self.of(item) for key, item in dict.items(value))
        elif native in SCALARS:
            yield native.__repr__(value)
        elif native is memoryview:
            yield value.hex()
        elif native is not object:
            yield self.of(value.__reduce_ex__(4))
        if type(value) is not native:
            yield self.of(object.__getstate__(value))

    def _function(self, function: types.FunctionType) -> Iterator[str]:
        code, names = function.__code__, function.__globals__
        is_local = "<" in code.co_qualname or hasattr(function, "__wrapped__")
        if is_test_code(str(names.get("__name__"))) and (self._is_code or is_local):
            yield (body := _body(code))
            self.draw_sites += len(_DRAW.findall(body))
            yield self.of((function.__defaults__, function.__kwdefaults__))
            if self._is_code:
                yield from map(self.of, self._used(sorted(_names(code)), names))
        else:
            yield from (package_of(function), code.co_qualname)
        if is_local:
            for cell in function.__closure__ or ():
                with contextlib.suppress(ValueError):  # the variable has no value yet
                    yield self.of(cell.cell_contents)

    def _used(self, used: list[str], names: dict[str, Any]) -> Iterator[object]:
        """Yield the globals of a function, and the attributes of modules and classes it names."""
        owners = [*self._owner.__mro__[:-1]]
        for name in used:
            if name in names and name.isidentifier():  # pytest adds names such as `@py_builtins`
                yield names[name]
                if issubclass(type(names[name]), type | types.ModuleType):
                    owners.append(names[name])
        for owner in owners:
            package = package_of(owner) or owner.__name__.partition(".")[0]
            if package != "hypothesis" and package not in sys.stdlib_module_names:
                yield from (vars(owner)[name] for name in used if name in vars(owner))


def _is_strategy(kind: type) -> bool:
    # The replay of a fuzzed function need not import Hypothesis, and may lack it.
    return issubclass(kind, getattr(sys.modules.get("hypothesis.strategies"), "SearchStrategy", ()))


def _file_of(kind: type) -> str:
    return getattr(sys.modules.get(kind.__module__), "__file__", None) or ""


@functools.cache
def of_test_files(module: str) -> str:
    """Return a digest of a test's module and of the loaded helpers of tests."""
    texts = []
    for name, loaded in sorted(sys.modules.items()):
        file = getattr(loaded, "__dict__", {}).get("__file__") or ""
        is_foreign = ownership.INSTALLED_FILE.search(file) or ownership.is_standard(name, file)
        is_other_test = ownership.TEST_FILE.search(file) and not name.endswith("conftest")
        is_helper = not (is_foreign or is_other_test or name.startswith("fuzzfarm."))
        if name == module or (is_helper and is_test_code(name)):
            texts += lines_of(file)
    return digest("".join(texts))
