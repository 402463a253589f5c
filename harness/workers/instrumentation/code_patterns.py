"""Finds the regular expressions and the small numbers in the code of the subject's modules."""

from __future__ import annotations

import contextlib
import dis
import re
import sys
import types
from collections.abc import Iterable, Iterator
from typing import Any, Final

from fuzzfarm.harness.workers.instrumentation import code_words

Pattern = tuple[str | bytes, int]
"""The text and the flags of a regular expression."""

MOST_PATTERNS: Final = 400
_SPECIAL: Final = re.compile(r"\\[bdswBDSW]|\(\?|\[\^|[^\\][)\]][*+?{]|\[\w-\w|\(\w+\|\w+[|)]")
_LOADS, _COMPARES = dis.opmap["LOAD_CONST"], dis.opmap["COMPARE_OP"]
_LOADS_SMALL: Final = dis.opmap.get("LOAD_SMALL_INT")


def patterns_in(modules: Iterable[str]) -> list[Pattern]:
    """Return the compiled patterns of these modules, and their strings that look like patterns."""
    found: dict[Pattern, None] = {}
    for name in modules:
        for value in _values(name):
            if type(value) is re.Pattern:
                found[value.pattern, value.flags] = None
            elif type(value) is str and len(value) < 2000 and _is_pattern(value):
                found[value, 0] = None
    return [*found][:MOST_PATTERNS]


def cached_patterns() -> list[Pattern]:
    """Return the patterns that `re` has compiled lately, including those built at run time."""
    cache: dict[Any, Any] = getattr(re, "_cache", {})
    return [(it.pattern, it.flags) for it in [*cache.values()] if type(it) is re.Pattern]


def compared_numbers(code: types.CodeType) -> Iterator[int]:
    """Yield the positive integers that plain code compares with, such as 77 in `x[0] == 77`."""
    operations, arguments = code.co_code[::2], code.co_code[1::2]
    at = 0
    while (at := operations.find(_COMPARES, at + 1)) > 0:
        if operations[at - 1] == _LOADS_SMALL:
            yield arguments[at - 1]
        elif operations[at - 1] == _LOADS and arguments[at - 1] < len(code.co_consts):
            value = code.co_consts[arguments[at - 1]]
            if type(value) is int and 0 < value < 1 << 64:
                yield value
    for constant in code.co_consts:
        if type(constant) is types.CodeType:
            yield from compared_numbers(constant)


def integers(code: types.CodeType) -> Iterator[int]:
    """Yield the integer constants of plain code, including defaults but not long tables."""
    if _LOADS_SMALL is not None:
        pairs = zip(code.co_code[::2], code.co_code[1::2], strict=True)
        yield from (argument for operation, argument in pairs if operation == _LOADS_SMALL)
    for constant in code.co_consts:
        if type(constant) is types.CodeType:
            yield from integers(constant)
        elif type(constant) is int:
            yield constant
        elif type(constant) is tuple and len(constant) <= 8:
            yield from (item for item in constant if type(item) is int)


def _is_pattern(text: str) -> bool:
    return _SPECIAL.search(text) is not None and text.count(" ") < 4


def _values(module: str) -> Iterator[object]:
    """Yield the values in a module, in its classes, in their tables and in their functions."""
    waiting: list[Any] = [*code_words.namespace_of(sys.modules.get(module)).values()]
    seen: set[int] = set()
    for value in waiting:  # it grows by what each value contains
        kind = type(value)
        if kind is str or kind is re.Pattern:
            yield value
        elif id(value) not in seen:
            seen.add(id(value))
            with contextlib.suppress(RuntimeError):  # a thread has changed a table
                waiting += _contents(value, module)


def _contents(value: Any, module: str) -> Iterable[object]:
    kind = type(value)
    if kind in (dict, list, tuple) and len(value) < code_words.MAX_TABLE // 10:
        return [*(value.values() if kind is dict else value)]
    if kind is types.FunctionType:
        return [value.__code__] if value.__module__ == module else []
    if kind is types.CodeType:
        return [it for it in value.co_consts if type(it) in (str, types.CodeType)]
    if kind in (staticmethod, classmethod):
        return [value.__func__]
    if issubclass(kind, type):
        return [it for namespace in code_words.of_class(value, module) for it in namespace.values()]
    return []
