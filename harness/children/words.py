"""Words of the subject's own code: what it compares with, looks up and matches.

Read from the modules that were instrumented: constants of their code objects, literals of their
regular expressions, keys and items of their tables. Nobody has to write a dictionary by hand.
"""

from __future__ import annotations

import functools
import importlib
import inspect
import os
import re
import sys
import types
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

_parser: Any = importlib.import_module("re._parser")
"""The only reader of patterns there is."""
MAX_WORDS = 1500
"""libFuzzer picks an entry at random: with many more the good ones are rare."""
MAX_BYTES = 40
"""Longer constants are messages."""
MAX_TABLE = 5000
"""Items of the largest table that is read; longer ones are data."""
_MESSAGE = re.compile(r"\s\S+\s")
_LIKE_A_PATTERN = re.compile(r"\\[bdswBDSW]|\(\?|\[\^|[^\\]\)[*+?]")
"""What looks like a regular expression that is compiled elsewhere, as in a lexer's table."""


def words_of(prefixes: Iterable[str]) -> tuple[bytes, ...]:
    """Words of the modules with these prefixes that are imported, the shorter first."""
    found: dict[bytes, None] = {}
    for name, module in sorted(sys.modules.items()):
        if any(name == prefix or name.startswith(f"{prefix}.") for prefix in prefixes):
            for value in _of_namespace(vars(module), name, set()):
                word = _word(value)
                if word:
                    found[word] = None
    return tuple(sorted(found, key=lambda word: (len(word), word))[:MAX_WORDS])


def without_secrets(words: tuple[bytes, ...], variables: tuple[str, ...]) -> tuple[bytes, ...]:
    """Return the words that contain no secret of these environment variables.

    A module that reads a secret when it is imported would otherwise teach it to the fuzzer.
    """
    if not variables:
        return words
    from fuzzfarm.targets import credentials, masking

    values = {name: os.environ.get(name, "") for name in variables}
    masker = masking.Masker(credentials.find(values, credentials.Settings(mask=variables)))
    if not masker.in_input(b"\n".join(words)):
        return words
    return tuple(word for word in words if not masker.in_input(word))


def to_dictionary(words: Iterable[bytes]) -> str:
    """The words in libFuzzer's format."""
    return "".join(f'"{"".join(map(_escaped, word))}"\n' for word in words)


def _escaped(byte: int) -> str:
    char = chr(byte)
    return f"\\x{byte:02x}" if not " " <= char <= "~" or char in '"\\' else char


def _word(value: object) -> bytes:
    """The value as bytes if it may be a word of the language, or nothing."""
    if isinstance(value, str):
        if _MESSAGE.search(value) or (value.startswith("__") and value.endswith("__")):
            return b""
        value = value.encode("utf-8", "surrogatepass")
    if isinstance(value, bytes) and 0 < len(value) <= MAX_BYTES:
        return value
    return b""


def _of_namespace(names: Mapping[str, Any], module: str, seen: set[int]) -> Iterator[object]:
    """Yield the words of a module or class. Each class is read once, as they may form cycles."""
    for name, value in list(names.items()):
        if name.startswith("__"):
            continue
        if not isinstance(value, type):
            yield from _of_value(value, module)
        elif value.__module__ == module and id(value) not in seen:
            seen.add(id(value))
            yield from _of_namespace(vars(value), module, seen)


def _of_value(value: object, module: str) -> Iterator[object]:
    """Words in one object of a module: a table, a pattern, a function."""
    match value:
        case str():
            yield from _of_pattern(value, 0) if _LIKE_A_PATTERN.search(value) else (value,)
        case bytes():
            yield value
        case re.Pattern():
            yield from _of_pattern(value.pattern, value.flags)
        case types.FunctionType():
            # A test of Hypothesis keeps the function that it was made of.
            test = getattr(getattr(value, "hypothesis", None), "inner_test", value)
            if value.__module__ == module and isinstance(test, types.FunctionType):
                yield from _of_code(test.__code__)
        case staticmethod() | classmethod():
            yield from _of_value(value.__func__, module)
        case property():
            yield from _of_value(value.fget, module)
        case functools.cached_property():
            yield from _of_value(value.func, module)
        case dict() | list() | tuple() | set() | frozenset():
            if len(value) <= MAX_TABLE:
                yield from _of_table(value, module)


def _of_table(table: Any, module: str) -> Iterator[object]:
    items = [*table, *table.values()] if isinstance(table, dict) else list(table)
    for item in items:
        for part in item if isinstance(item, (tuple, frozenset)) else (item,):
            if isinstance(part, (str, bytes, re.Pattern, types.FunctionType)):
                yield from _of_value(part, module)


def _of_code(code: types.CodeType) -> Iterator[object]:
    """Constants of a function and of what is defined in it, its docstring left out."""
    for index, constant in enumerate(code.co_consts):
        if isinstance(constant, types.CodeType):
            yield from _of_code(constant)
        elif isinstance(constant, (tuple, frozenset)):
            yield from (item for item in constant if isinstance(item, (str, bytes)))
        elif isinstance(constant, (str, bytes)) and (index > 0 or not _has_docstring(code)):
            yield constant


def _has_docstring(code: types.CodeType) -> bool:
    """Whether the first constant, if it is a text, is a docstring or the name of a class."""
    if not code.co_flags & inspect.CO_OPTIMIZED:  # the body of a class
        return True
    if sys.version_info >= (3, 14):
        return bool(code.co_flags & inspect.CO_HAS_DOCSTRING)
    return not code.co_name.startswith("<")  # a comprehension keeps no place for one


@functools.lru_cache(maxsize=1024)
def _of_pattern(pattern: str | bytes, flags: int) -> tuple[object, ...]:
    """Runs of literal characters in a regular expression."""
    try:
        parsed = _parser.parse(pattern, flags)
    except (re.error, OverflowError, RecursionError):  # it was compiled by other rules
        return ()
    text = isinstance(pattern, bytes)
    runs = list(_runs(parsed))
    return tuple(bytes(map(ord, run)) if text else run for run in runs)


def _runs(parsed: Any) -> Iterator[str]:
    run = ""
    for operation, argument in parsed:
        if str(operation) == "LITERAL":
            run += chr(argument)
            continue
        yield run
        run = ""
        for part in argument if isinstance(argument, tuple) else ():
            if isinstance(part, _parser.SubPattern):
                yield from _runs(part)
            elif isinstance(part, list):
                for branch in part:
                    if isinstance(branch, _parser.SubPattern):
                        yield from _runs(branch)
    yield run
