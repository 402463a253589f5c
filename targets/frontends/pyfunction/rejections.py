"""Distinguishes the errors with which a function rejects input on purpose from its bugs.

A verdict depends only on the error and on the code, never on earlier executions.
"""

from __future__ import annotations

import builtins
import dis
import functools
import importlib
import inspect
import linecache
import pathlib
import re
import sys
from collections.abc import Iterator, Sequence
from types import CodeType, FrameType, TracebackType
from typing import Any, Final, TypeGuard

from fuzzfarm.targets.frontends.pyfunction.callee import Callee
from fuzzfarm.targets.frontends.pyfunction.names import did_you_mean
from fuzzfarm.targets.frontends.pyfunction.option_errors import blaming
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.oracles import Violation

ALLOWED, OWN, DOCUMENTED, RAISED = "allowed", "own", "documented", "raised"
NATIVE, DEPENDENCY = "native", "dependency"
MAX_MESSAGE: Final = 60
_RAISE: Final = dis.opmap["RAISE_VARARGS"]
_DEFECTS: Final = (AssertionError, SystemError)
"""The errors that show a defect even if the code raises them itself."""
_LIMITS: Final = (MemoryError, RecursionError, NameError)
"""The errors that any statement can cause, even a `raise` of something else."""
_OF_COMPILED_CODE: Final = (ValueError, OverflowError, EOFError)
"""The errors that count as rejections in Cython code, whose statements cannot be inspected."""
_CLASS_NAME: Final = re.compile(r"\b(?:\w+\.)?(?:[A-Z]\w+|error)\b")
_DENIAL: Final = re.compile(
    r"(?i)\b(never|not|n't)\s+(raise|throw)\w*[^.;,\n]*|instead of\s+\S+\s*\S*"
)
_RAISED_CLASS: Final = re.compile(r"^\s*raise\s+(?:\w+\.)*(\w+)", re.MULTILINE)
_TOO_GENERAL: Final = frozenset(("Exception", "BaseException", "Error", "error", "object"))


class Rejections:
    """The rules for one function. Verdicts are cached by the error's class and location."""

    def __init__(
        self, callee: Callee, own: Sequence[str], allow: Sequence[str], only_allow: Sequence[str]
    ) -> None:
        """Raise FarmError if a name in `allow` or `only_allow` is not an exception class."""
        home = str(getattr(callee.function, "__module__", None) or "builtins")
        is_inside = f"{home}.".startswith(tuple(f"{name}." for name in own))
        packages = {*own, *([] if is_inside else [home.partition(".")[0]])}
        packages -= {"builtins", "functools"}
        self.packages = tuple(sorted(packages | {f"_{name}" for name in packages}))
        """The modules whose code counts as the package's, including their C accelerators."""
        self._prefixes = tuple(f"{name}." for name in self.packages)
        allowed = []
        for key, texts in (("allow", allow), ("only-allow", only_allow)):
            for text in texts:
                with blaming(key, text, callee.name.qualname):
                    allowed.append(self._class_named(text, callee))
        self.allowed = tuple(allowed)
        self.is_exclusive = bool(only_allow)
        self.documented = _documented(callee)
        """The words in the docstrings that may be names of exception classes."""
        self._verdicts: dict[object, remarks.Rejection | None] = {}

    def verdict(self, error: BaseException) -> remarks.Rejection | None:
        """Return the rejection that an error amounts to, or None if it is a bug."""
        if isinstance(error, BaseExceptionGroup) and not self._rule_of_class(type(error)):
            members = [self.verdict(member) for member in error.exceptions]
            return members[0] if all(members) else None
        entry = innermost(error)
        frame = entry.tb_frame
        # Hashing a code object is slow. A file, a line and an offset identify the statement, too.
        key: object = (type(error), frame.f_code.co_filename, entry.tb_lineno, entry.tb_lasti)
        if not self._is_own(frame):  # the verdict also depends on the callers
            key = (key, *(it.f_code.co_qualname for it in _frames(error) if self._is_own(it)))
        try:
            return self._verdicts[key]
        except KeyError:
            rule = self._rule(error, entry)
            found = self._verdicts[key] = rejection_of(error, rule) if rule else None
            return found

    def named_classes(self) -> list[type[BaseException]]:
        """Return the allowed classes, and the built-in classes that are documented."""
        names = () if self.is_exclusive else sorted(self.documented)
        documented = (getattr(builtins, name, None) for name in names)
        return [*self.allowed, *(kind for kind in documented if _is_exception(kind))]

    def _rule(self, error: BaseException, entry: TracebackType) -> str:
        if isinstance(error, Violation | FarmError):
            return ""
        if rule := self._rule_of_class(type(error)):
            return rule
        if self.is_exclusive or isinstance(error, _DEFECTS):
            return ""
        frame = entry.tb_frame
        if isinstance(error, _LIMITS):
            is_named = _source_line(entry).startswith(f"raise {type(error).__name__}")
            return RAISED if is_named and self._is_own(frame) else ""
        if frame.f_globals.get("__name__") == Callee.__module__:  # the function is written in C
            return NATIVE
        if not self._is_own(frame):
            return DEPENDENCY if self._is_passed_on(error, entry) else ""
        if _is_raise(entry):
            return RAISED
        is_cython = frame.f_code.co_filename.endswith((".pyx", ".pxd", ".pxi"))
        return NATIVE if is_cython and isinstance(error, _OF_COMPILED_CODE) else ""

    def _rule_of_class(self, kind: type[BaseException]) -> str:
        if issubclass(kind, self.allowed):
            return ALLOWED
        if self.is_exclusive:
            return ""
        if f"{kind.__module__}.".startswith(self._prefixes):
            return OWN
        return "" if self.documented.isdisjoint(_names_of(kind)) else DOCUMENTED

    def _is_own(self, frame: FrameType) -> bool:
        return f"{frame.f_globals.get('__name__')}.".startswith(self._prefixes)

    def _is_passed_on(self, error: BaseException, entry: TracebackType) -> bool:
        """Return whether an error from outside the package is of a class that it raises itself.

        Forgetting to handle an error of the standard library is a common bug, so there the `raise`
        statement must be in a calling function. Otherwise it may be anywhere in a calling module.
        """
        top = str(entry.tb_frame.f_globals.get("__name__")).partition(".")[0]
        is_standard = top in sys.stdlib_module_names
        if not _is_raise(entry) and (is_standard or not isinstance(error, ValueError)):
            return False
        names = set(_names_of(type(error)))
        callers = (frame.f_code for frame in _frames(error) if self._is_own(frame))
        return any(names & _raised_in(code, in_whole_file=not is_standard) for code in callers)

    def _class_named(self, name: str, callee: Callee) -> type[BaseException]:
        module_name, _, attribute = name.rpartition(".")
        modules: list[Any] = [builtins, sys.modules.get(callee.name.module)]
        modules += [
            it for key, it in sorted(sys.modules.items()) if f"{key}.".startswith(self._prefixes)
        ]
        if module_name:
            modules = [_imported(module_name)]
        for module in modules:
            if _is_exception(found := getattr(module, attribute, None)):
                return found
        spaces = (getattr(module, "__dict__", {}) for module in modules)
        known = [key for space in spaces for key, it in space.items() if _is_exception(it)]
        hint = did_you_mean(attribute, known) or "write it with its module, such as struct.error"
        raise FarmError(f"there is no exception class {name!r} to allow: {hint}")


def innermost(error: BaseException) -> TracebackType:
    """Return the traceback entry at which a caught error was first raised.

    Raising an error again adds entries further out, so it does not make the error deliberate.
    """
    entry = error.__traceback__
    if entry is None:  # a member of a group may never have been raised
        return TracebackType(None, sys._getframe(), 0, 0)
    while entry.tb_next is not None:
        entry = entry.tb_next
    return entry


def _frames(error: BaseException) -> Iterator[FrameType]:
    entry = error.__traceback__
    while entry is not None:
        yield entry.tb_frame
        entry = entry.tb_next


def _is_raise(entry: TracebackType) -> bool:
    code, offset = entry.tb_frame.f_code, entry.tb_lasti
    if code.co_flags & inspect.CO_OPTIMIZED or offset > 0:
        return offset >= 0 and code.co_code[offset] == _RAISE
    # Code that mypyc or Cython has compiled has no bytecode, but its source may be installed.
    return _source_line(entry).startswith("raise ")


def _source_line(entry: TracebackType) -> str:
    file = pathlib.Path(entry.tb_frame.f_code.co_filename)
    if not file.is_absolute():  # compiled code names the file from which it was built
        file = pathlib.Path(entry.tb_frame.f_globals.get("__file__") or "").parent / file.name
    return linecache.getline(str(file), entry.tb_lineno).strip()


@functools.cache
def _raised_in(code: CodeType, *, in_whole_file: bool) -> frozenset[str]:
    """Return the names of the classes in the `raise` statements of a function or its file."""
    lines = linecache.getlines(code.co_filename)
    if not in_whole_file:
        last = max((line for _, _, line in code.co_lines() if line), default=0)
        lines = lines[code.co_firstlineno - 1 : last]
    return frozenset(_RAISED_CLASS.findall("".join(lines)))


def _names_of(kind: type) -> Iterator[str]:
    """Yield the names by which a text can refer to a class or to one of its bases."""
    for base in kind.__mro__:
        yield f"{base.__module__.rpartition('.')[2].lstrip('_')}.{base.__name__}"
        if base.__name__ not in _TOO_GENERAL:
            yield base.__name__


def _documented(callee: Callee) -> frozenset[str]:
    function = callee.function
    things = [function, callee.owner]
    if isinstance(function, type):
        things += [inspect.getattr_static(function, name) for name in ("__init__", "__new__")]
    text = _DENIAL.sub("", "\n".join(inspect.getdoc(it) or "" for it in things if it is not None))
    found = _CLASS_NAME.findall(text)
    return frozenset((*found, *(name.rpartition(".")[2] for name in found))) - _TOO_GENERAL


def _imported(dotted: str) -> object:
    """Return the module or class with this name, or None."""
    try:
        return importlib.import_module(dotted)
    except ImportError:
        parent, _, attribute = dotted.rpartition(".")
        return getattr(_imported(parent), attribute, None) if parent else None


def _is_exception(thing: object) -> TypeGuard[type[BaseException]]:
    return isinstance(thing, type) and issubclass(thing, BaseException)


def rejection_of(error: BaseException, rule: str) -> remarks.Rejection:
    """Return the record of an error that a rule accepts as deliberate."""
    entry, kind = innermost(error), type(error)
    module = str(entry.tb_frame.f_globals.get("__name__"))
    file = entry.tb_frame.f_code.co_filename.split("/")
    depth = module.count(".") + 1 + (file[-1] == "__init__.py")
    location = "" if module == Callee.__module__ else f"{'/'.join(file[-depth:])}:{entry.tb_lineno}"
    try:
        message = str(error).strip().partition("\n")[0]
    except Exception:  # the package's `__str__` may raise
        message = ""
    message = "".join(it if it.isprintable() else "?" for it in message[: MAX_MESSAGE + 1])
    message = message if len(message) <= MAX_MESSAGE else f"{message[: MAX_MESSAGE - 1]}…"
    name = f"{kind.__module__}.{kind.__qualname__}".removeprefix("builtins.")
    return remarks.Rejection(name, location, rule, message)
