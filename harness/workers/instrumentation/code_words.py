"""Builds a fuzzing dictionary from the words that the subject's code compares, looks up and
matches.

The words come from the instrumented modules: the constants of their code objects, the literals in
their regular expressions, and the keys and items of their tables. A target therefore needs no
hand-written dictionary.
"""

from __future__ import annotations

import contextlib
import functools
import importlib
import inspect
import os
import pathlib
import re
import sys
import types
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from fuzzfarm.targets.support.machine_folders import without_machine_folders
from fuzzfarm.targets.support.secrets import subject_environment, subject_files

_parser: Any = importlib.import_module("re._parser")
"""The private parser of `re`. Python has no public way to parse a pattern."""
MAX_WORDS = 1500
"""The maximum number of words. libFuzzer picks entries at random, so more would dilute the good
ones.
"""
MAX_BYTES = 40
"""The maximum length of a word. Longer constants are usually messages."""
MAX_TABLE = 5000
"""The maximum number of items in a table that is read. Larger tables are usually data."""
_MESSAGE = re.compile(r"\s\S+\s")
_LIKE_A_PATTERN = re.compile(r"\\[bdswBDSW]|\(\?|\[\^|[^\\]\)[*+?]")
"""A pattern for strings that look like a regular expression compiled elsewhere, as in a lexer's
table.
"""
_TABLES = (dict, list, tuple, set, frozenset)
_WRAPPERS: dict[type, str] = {
    staticmethod: "__func__",
    classmethod: "__func__",
    property: "fget",
    functools.cached_property: "func",
}
"""Classes that wrap a function, each with the attribute that holds it."""


def words_of(prefixes: Iterable[str]) -> tuple[bytes, ...]:
    """Return the words of the imported modules with these prefixes, shortest first."""
    below = tuple(f"{prefix}." for prefix in prefixes)
    return best(words_in(name for name, _ in namespaces() if f"{name}.".startswith(below)))


def words_in(modules: Iterable[str]) -> set[bytes]:
    """Return the words of exactly these modules. None of their code is run to read them."""
    found: set[bytes] = set()
    for name in modules:
        waiting: list[Mapping[Any, Any]] = [namespace_of(sys.modules.get(name))]
        seen: set[int] = set()
        for namespace in waiting:  # it grows by the classes that are found, to any depth
            for key, value in list(namespace.items()):
                if type(key) is not str or key.startswith("__") or id(value) in seen:
                    continue
                seen.add(id(value))
                if issubclass(type(value), type):
                    waiting += of_class(value, name)
                    continue
                # Words are a bonus: deep nesting, or a table that a thread changes, loses a few.
                with contextlib.suppress(Exception):
                    words = filter(None, map(_word, _of_value(value, name)))
                    found.update(word for word in words if not _is_computed_path(word, name))
    return found


def _is_computed_path(word: bytes, module: str) -> bool:
    """Return whether a word names a folder of this machine, and is not in the module's source.

    With such a word, as from `__file__`, the same seed would give other inputs in each checkout.
    """
    if without_machine_folders(word) == word:
        return False
    source = pathlib.Path(file_of(namespace_of(sys.modules.get(module))))
    try:
        return word not in source.read_bytes()
    except OSError:
        return True


def words_of_code(code: types.CodeType) -> set[bytes]:
    """Return the words among the constants of a module that has not run yet."""
    found: set[object] = set()
    for constant in _of_code(code):
        found.update(_of_value(constant, ""))
    return set(filter(None, map(_word, found)))


def best(words: Iterable[bytes]) -> tuple[bytes, ...]:
    """Return the `MAX_WORDS` shortest words, shortest first."""
    return tuple(sorted(words, key=lambda word: (len(word), word))[:MAX_WORDS])


def namespaces() -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield the name and the namespace of each imported module."""
    for name, module in list(sys.modules.items()):
        if type(name) is str:
            yield name, namespace_of(module)


def namespace_of(module: object) -> dict[str, Any]:
    """Return the namespace of an entry of `sys.modules`, without triggering a lazy import."""
    if not issubclass(type(module), types.ModuleType):
        return {}
    namespace: dict[str, Any] = vars(types.ModuleType)["__dict__"].__get__(module)
    return namespace or {}


def file_of(namespace: dict[str, Any]) -> str:
    """Return the file of the module with this namespace, or "" if it has none."""
    path = namespace.get("__file__")
    return path if type(path) is str else ""


def without_secrets(words: tuple[bytes, ...], variables: tuple[str, ...]) -> tuple[bytes, ...]:
    """Return the words that contain no secret. `variables` are those of `Spec.secrets`.

    A module that reads a secret when it is imported would otherwise teach it to the fuzzer.
    """
    words = tuple(word for word in words if not subject_files.is_local(word))
    watch = subject_environment.current
    if not variables and not (watch and (watch.variables or watch.folders)):
        return words
    from fuzzfarm.targets.support.secrets import credentials, masking

    values = {name: os.environ.get(name, "") for name in variables}
    secrets = credentials.find(values, credentials.Settings(mask=variables))
    if watch and (watch.variables or watch.folders or not all(values.values())):
        secrets |= watch.masker().secrets
    masker = masking.Masker(secrets)
    if not masker.in_input(b"\n".join(words)):
        return words
    return tuple(word for word in words if not masker.in_input(word))


def to_dictionary(words: Iterable[bytes]) -> str:
    """Format the words as a libFuzzer dictionary."""
    return "".join(f'"{"".join(map(_escaped, word))}"\n' for word in words)


def _escaped(byte: int) -> str:
    char = chr(byte)
    return f"\\x{byte:02x}" if not " " <= char <= "~" or char in '"\\' else char


def _word(value: object) -> bytes:
    """Return the value as bytes if it could be a token of the input format, and otherwise b""."""
    if isinstance(value, str):
        if _MESSAGE.search(value) or (value.startswith("__") and value.endswith("__")):
            return b""
        value = value.encode("utf-8", "surrogatepass")
    if isinstance(value, bytes) and 0 < len(value) <= MAX_BYTES:
        return value
    return b""


def of_class(value: type, module: str) -> list[Mapping[str, Any]]:
    """Return a list with the class's namespace if this module defines the class, without calling
    its metaclass.
    """
    namespace = vars(type)["__dict__"].__get__(value)
    owner = namespace.get("__module__")
    return [namespace] if type(owner) is str and owner == module else []


def _of_value(value: Any, module: str) -> Iterator[object]:
    """Yield the words in one object of a module, such as a table, a pattern or a function.

    This avoids `isinstance`, which would ask a lazy proxy for its class, and it calls only the
    methods of built-in types, because a subclass may override any of them.
    """
    kind = type(value)
    if issubclass(kind, str):
        text = str.__str__(value)
        yield from _of_pattern(text, 0) if _LIKE_A_PATTERN.search(text) else (text,)
    elif issubclass(kind, bytes):
        yield bytes.__bytes__(value)
    elif kind is re.Pattern:
        yield from _of_pattern(value.pattern, value.flags)
    elif kind is types.FunctionType:
        # A Hypothesis test keeps the original function in `inner_test`.
        test = getattr(getattr(value, "hypothesis", None), "inner_test", value)
        if value.__module__ == module and type(test) is types.FunctionType:
            yield from _of_code(test.__code__)
    elif wrapper := next((one for one in _WRAPPERS if issubclass(kind, one)), None):
        yield from _of_value(object.__getattribute__(value, _WRAPPERS[wrapper]), module)
    elif table := next((one for one in _TABLES if issubclass(kind, one)), None):
        yield from _of_table(value, table, module)


def _of_table(value: Any, table: Any, module: str) -> Iterator[object]:
    """Yield the words in a value whose built-in base class is `table`."""
    if table.__len__(value) > MAX_TABLE:
        return
    for item in [*table.__iter__(value), *(dict.values(value) if table is dict else ())]:
        row: Any = next((one for one in (tuple, frozenset) if issubclass(type(item), one)), None)
        for part in (item,) if row is None else row.__iter__(item):
            if issubclass(type(part), (str, bytes, re.Pattern, types.FunctionType)):
                yield from _of_value(part, module)


def _of_code(code: types.CodeType) -> Iterator[object]:
    """Yield the string constants of a function and of its nested code, except the docstring."""
    for index, constant in enumerate(code.co_consts):
        if isinstance(constant, types.CodeType):
            yield from _of_code(constant)
        elif isinstance(constant, (tuple, frozenset)):
            yield from (item for item in constant if isinstance(item, (str, bytes)))
        elif isinstance(constant, (str, bytes)) and (index > 0 or not _has_docstring(code)):
            yield constant


def _has_docstring(code: types.CodeType) -> bool:
    """Return whether the first constant, if it is a string, is a docstring or the name of a
    class."""
    if not code.co_flags & inspect.CO_OPTIMIZED:  # the body of a class
        return True
    if sys.version_info >= (3, 14):
        return bool(code.co_flags & inspect.CO_HAS_DOCSTRING)
    return not code.co_name.startswith("<")  # a comprehension has no docstring slot


@functools.lru_cache(maxsize=1024)
def _of_pattern(pattern: str | bytes, flags: int) -> tuple[object, ...]:
    """Return the runs of literal characters in a regular expression."""
    try:
        parsed = _parser.parse(pattern, flags)
    except (re.error, OverflowError, RecursionError):  # it may be written for another regex engine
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
