"""Distinguishes the errors with which a function rejects input on purpose from its bugs.

A verdict depends only on the error and on the code, never on earlier executions. An error is a
rejection if the user allows its class (`allowed`), or if the package defines the class (`own`),
names it in the docstring (`documented`) or creates the error in a `raise` statement (`raised`).
So is a dependency's deliberate error (`dependency`), and that of compiled code, whose `raise`
statements cannot be seen (`native`).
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
from typing import Any, Final, Protocol, TypeGuard

from fuzzfarm.targets.frontends.pyfunction.callee import applied
from fuzzfarm.targets.frontends.pyfunction.names import Name
from fuzzfarm.targets.frontends.pyfunction.option_errors import blaming
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.spelling import did_you_mean
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.oracles import Violation

ALLOWED = "allowed"
OWN = "own"
DOCUMENTED = "documented"
RAISED = "raised"
NATIVE = "native"
DEPENDENCY = "dependency"
MAX_MESSAGE: Final = 60
_CALLERS: Final = ("fuzzfarm.targets.frontends.pyfunction.", "fuzzfarm.targets.kit.")
"""The packages that call the code under test."""
_RAISE: Final = dis.opmap["RAISE_VARARGS"]
_DEFECTS: Final = (AssertionError, SystemError)
"""The errors that show a defect even if the code raises them itself."""
_LIMITS: Final = (MemoryError, RecursionError, NameError)
"""The errors that any statement can cause, even a `raise` of something else."""
_OF_COMPILED_CODE: Final = (ValueError, OverflowError, EOFError)
"""The errors that count as rejections in Cython code, whose statements cannot be inspected."""
TYPE_CHECKERS: Final = ("typeguard", "beartype")
_CLASS_NAME: Final = re.compile(r"\b(?:\w+\.)?(?:[A-Z]\w+|error)\b")
_DENIAL: Final = re.compile(
    r"(?i)\b(never|not|n't)\s+(raise|throw)\w*[^.;,\n]*|instead of\s+\S+\s*\S*"
)
_RAISED_CLASS: Final = re.compile(r"^\s*raise\s+(?:\w+\.)*(\w+)", re.MULTILINE)
_TOO_GENERAL: Final = frozenset(("Exception", "BaseException", "Error", "error", "object"))
_CONVENTIONS: Final[dict[str, tuple[type[Exception], ...]]] = {
    **dict.fromkeys(("__getitem__", "__setitem__", "__delitem__"), (LookupError,)),
    **dict.fromkeys(("pop", "popitem", "popleft"), (LookupError,)),
    **dict.fromkeys(("remove", "index"), (KeyError, ValueError)),
    **dict.fromkeys(("__next__", "next"), (StopIteration,)),
}


class Described(Protocol):
    """A callable with its name, and with its class if it is a method."""

    @property
    def name(self) -> Name:
        """The name by which it is imported."""

    @property
    def function(self) -> Any:
        """The function, class or property."""

    @property
    def owner(self) -> Any:
        """The class, or None."""


class Rejections:
    """The rules for one function. Verdicts are cached by the error's class and location."""

    def __init__(
        self, callee: Described, own: Sequence[str], allow: Sequence[str], only_allow: Sequence[str]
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
        is_method = callee.owner is not None and not only_allow
        attribute = getattr(callee, "attribute", callee.name.qualname.rpartition(".")[2])
        self.conventional = _CONVENTIONS.get(attribute, ()) if is_method else ()
        """The errors with which methods of this name report a missing item in built-in types."""
        self.documented = _documented(callee)
        """The words in the docstrings that may be names of exception classes."""
        self._function = callee.function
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
            key = (key, *(it.f_code.co_qualname for it in frames_of(error) if self._is_own(it)))
        try:
            return self._verdicts[key]
        except KeyError:
            rule = self._rule(error, entry)
            found = self._verdicts[key] = rejection_of(error, rule) if rule else None
            return found

    def usual_classes(self, *, is_wide: bool) -> list[type[BaseException]]:
        """Return the classes with which the function may reject input, for an exported test.

        With `is_wide`, they include all that its package defines, and all that its file raises.
        """
        if self.is_exclusive:
            return [*self.allowed]
        code = getattr(inspect.unwrap(self._function), "__code__", None)
        raised = _raised_in(code, in_whole_file=True) if code and is_wide else frozenset()
        named = (
            getattr(builtins, it, None) for it in sorted((self.documented | raised) - _TOO_GENERAL)
        )
        modules = (
            it for key, it in sorted(sys.modules.items()) if f"{key}.".startswith(self._prefixes)
        )
        things = (thing for it in modules for thing in getattr(it, "__dict__", {}).values())
        own = [it for it in things if is_exception(it) and self._rule_of_class(it) == OWN]
        roots = [
            it
            for it in dict.fromkeys(own)
            if it.__base__ not in own and not issubclass(it, ValueError | Warning)
        ]
        roots.sort(key=lambda it: -len(it.__subclasses__()))
        kinds = (*self.conventional, *named, ValueError, *roots[: None if is_wide else 2])
        return [*self.allowed, *(it for it in kinds if is_exception(it) and it not in _DEFECTS)]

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
        if frame.f_globals.get("__name__") == applied.__module__:  # the function is written in C
            return NATIVE
        if not self._is_own(frame):
            return DEPENDENCY if self._is_passed_on(error, entry) else ""
        if is_raise(entry):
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
        if _is_dependencys_own(type(error), top, is_standard=is_standard):
            return True
        if not is_raise(entry) and (is_standard or not isinstance(error, ValueError)):
            return False
        names = set(_names_of(type(error)))
        callers = (frame.f_code for frame in frames_of(error) if self._is_own(frame))
        return any(names & _raised_in(code, in_whole_file=not is_standard) for code in callers)

    def _class_named(self, name: str, callee: Described) -> type[BaseException]:
        module_name, _, attribute = name.rpartition(".")
        modules: list[Any] = [builtins, sys.modules.get(callee.name.module)]
        modules += [
            it for key, it in sorted(sys.modules.items()) if f"{key}.".startswith(self._prefixes)
        ]
        if module_name:
            modules = [_imported(module_name)]
        for module in modules:
            if is_exception(found := getattr(module, attribute, None)):
                return found
        spaces = (getattr(module, "__dict__", {}) for module in modules)
        known = [key for space in spaces for key, it in space.items() if is_exception(it)]
        hint = did_you_mean(attribute, known) or "write it with its module, such as struct.error"
        raise FarmError(f"there is no exception class {name!r} to allow: {hint}")


def _is_dependencys_own(kind: type, package: str, *, is_standard: bool) -> bool:
    """Return whether a class is the one with which another package rejects input.

    The error of a run-time type checker shows a defect, and so may `re.error`.
    """
    is_defined_there = kind.__module__.partition(".")[0] == package and package not in TYPE_CHECKERS
    return is_defined_there and (issubclass(kind, ValueError) or not is_standard)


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


def frames_of(error: BaseException) -> Iterator[FrameType]:
    """Yield the frames that an error has passed, outermost first."""
    entry = error.__traceback__
    while entry is not None:
        yield entry.tb_frame
        entry = entry.tb_next


def is_raise(entry: TracebackType) -> bool:
    """Return whether a traceback entry is at a `raise` statement."""
    code = entry.tb_frame.f_code
    offset = entry.tb_lasti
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


def _documented(callee: Described) -> frozenset[str]:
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


def is_exception(thing: object) -> TypeGuard[type[BaseException]]:
    """Return whether something is an exception class."""
    return isinstance(thing, type) and issubclass(thing, BaseException)


def rejection_of(error: BaseException, rule: str) -> remarks.Rejection:
    """Return the record of an error that a rule accepts as deliberate."""
    entry = innermost(error)
    kind = type(error)
    module = str(entry.tb_frame.f_globals.get("__name__"))
    file = entry.tb_frame.f_code.co_filename.split("/")
    depth = module.count(".") + 1 + (file[-1] == "__init__.py")
    location = (
        ""
        if module.startswith(_CALLERS) and ".tests." not in module
        else f"{'/'.join(file[-depth:])}:{entry.tb_lineno}"
    )
    name = f"{kind.__module__}.{kind.__qualname__}".removeprefix("builtins.")
    return remarks.Rejection(name, location, rule, brief_message(error))


def brief_message(error: BaseException) -> str:
    """Return the beginning of an error's message as one printable line."""
    try:
        message = str(error).strip().partition("\n")[0][: MAX_MESSAGE + 1]
    except Exception:  # the package's `__str__` may raise
        return ""
    if not message.isprintable():
        message = "".join(character if character.isprintable() else "?" for character in message)
    if len(message) > MAX_MESSAGE:
        return f"{message[: MAX_MESSAGE - 1]}…"
    return message
