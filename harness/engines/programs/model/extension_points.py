"""Finds the parameters that take a user's function, and the members that a subclass defines."""

from __future__ import annotations

import collections.abc
import enum
import functools
import inspect
import linecache
import re
import types
import typing
from collections.abc import Iterable, Iterator
from typing import Any, Final

from fuzzfarm.harness.engines.programs.model.sites import ValueSite
from fuzzfarm.targets.frontends.pyfunction.programs.program import is_overridable

_CALLBACK_NAME: Final = re.compile(
    r"(\w+_)?(callback|cb|fn|func|function|callable|handler|hook|listener|predicate|pred|factory)s?"
    r"|on_\w+|wrapped"
)
LONGEST_STUB: Final = 3
"""The number of names in a method that does no more than to raise NotImplementedError."""


def mark_callbacks(function: Any, parameters: Iterable[ValueSite]) -> None:
    """Set `ValueSite.is_called` for the parameters without a hint that seem to take a function."""
    unhinted = [site for site in parameters if not site.has_type_hint]
    if not unhinted:
        return
    body, rest = _source_of(function)
    for site in unhinted:
        if inspect.isroutine(site.default):
            site.is_called = True
        elif site.default is None or callable(site.default):  # the mark for no default is a class
            is_named = bool(_CALLBACK_NAME.fullmatch(site.name))
            site.is_called = is_named or _is_called(site.name, body, rest)


def _source_of(function: Any) -> tuple[str, list[str]]:
    """Return the body of a function or constructor without docstrings, and its file's lines."""
    if isinstance(function, functools.partial):
        function = function.func
    if isinstance(function, type):
        function = inspect.getattr_static(function, "__init__")
    code = getattr(inspect.unwrap(function), "__code__", None)
    if not isinstance(code, types.CodeType):
        return "", []
    lines = linecache.getlines(code.co_filename)
    last = max((end for _, end, _, _ in code.co_positions() if end), default=0)
    body = "".join(lines[code.co_firstlineno - 1 : last])
    return re.sub(r'(?s)""".*?"""|def \w+|#[^\n]*', "", body), lines


def _is_called(name: str, body: str, file_lines: list[str]) -> bool:
    # Most parameters are spared the compiling of patterns with their names.
    if not any(f"{before}{name}" in body for before in ("(", "=", "= ")) and f"{name}(" not in body:
        return False
    if re.search(rf"(?<![\w.]){name}\(", body):
        return True
    if re.search(rf"\b(wraps|callable|map|filter|reduce|partial)\({name}[,)]", body):
        return True
    if re.search(rf"\b(sorted|sort|min|max|groupby)\(.*key={name}[,)]", body):
        return True
    stored = re.search(rf"(self\.\w+) = {name}\b(?![.\[])", body)
    return stored is not None and f"{stored[1]}(" in "".join(file_lines)


def is_callback_hint(hint: Any) -> bool:
    """Return whether a hint or a recorded type stands for functions."""
    base = typing.get_origin(hint) or hint
    if base in (collections.abc.Callable, types.FunctionType, types.BuiltinFunctionType):
        return True
    return bool(getattr(base, "_is_protocol", False)) and "__call__" in vars(base)


def takes_callback(site: ValueSite) -> bool:
    """Return whether anything suggests that a site takes a function."""
    return site.is_called or any(map(is_callback_hint, (*site.members, *site.kinds)))


def is_extensible(kind: Any) -> bool:
    """Return whether users may derive a class from another."""
    if not isinstance(kind, type) or issubclass(kind, enum.Enum | type):
        return False
    return not (kind.__name__.startswith("_") or vars(kind).get("__final__"))


def members_of_class(kind: type) -> dict[str, Any]:
    """Return the attributes of a class and its bases that a subclass may define."""
    found: dict[str, Any] = {}
    for base in reversed(kind.__mro__[:-1]):
        found.update(vars(base))
    return {name: found[name] for name in found if is_overridable(name) and name != "__init__"}


def required_members(kind: type) -> list[str]:
    """Return the names of the methods and properties that a class leaves to its subclasses."""
    is_protocol = vars(kind).get("_is_protocol", False)
    names = []
    for name, member in members_of_class(kind).items():
        function = function_of(member)
        if function is None:
            continue
        used = function.__code__.co_names
        is_stub = used[:1] == ("NotImplementedError",) and len(used) <= LONGEST_STUB
        if is_protocol or is_stub or name in getattr(kind, "__abstractmethods__", ()):
            names.append(name)
    return names


def functions_in(kind: type) -> Iterator[types.FunctionType]:
    """Yield the functions in a class's own body that take an object or a class, undecorated."""
    for member in [*vars(kind).values()]:
        parts: list[Any] = [member]
        if isinstance(member, property):
            parts = [member.fget, member.fset]
        elif isinstance(member, functools.cached_property):
            parts = [member.func]
        for part in parts:
            if isinstance(part, types.FunctionType | classmethod):
                function = inspect.unwrap(part.__func__ if isinstance(part, classmethod) else part)
                if isinstance(function, types.FunctionType):
                    yield function


def function_of(member: Any) -> types.FunctionType | None:
    """Return the Python function behind a method or a property, or None for other attributes."""
    if isinstance(member, property):
        member = member.fget
    elif isinstance(member, staticmethod | classmethod):
        member = member.__func__
    return member if isinstance(member, types.FunctionType) else None
