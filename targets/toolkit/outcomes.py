"""Shows the outcome of a call on one line, which is the same in every process."""

from __future__ import annotations

import ast
import contextlib
import re
from typing import Any, Final

from fuzzfarm.targets.toolkit.calls import without_addresses
from fuzzfarm.targets.toolkit.oracles import MAX_VALUE, shown
from fuzzfarm.targets.toolkit.owed import in_words

LONG_RESULT: Final = 180
"""The length from which a summary may have to cut a result."""
LONGEST_RESULT: Final = 20_000
MOST_DEPTH: Final = 6
MOST_ITEMS: Final = 50
_DEFAULT_REPR: Final = re.compile(r"<\S+ object at 0x[0-9a-f]+>")


def of_value(value: object) -> str:
    """Return the `repr` of a value, with the attributes of objects that have no `repr`.

    >>> class Point:
    ...     def __init__(self):
    ...         self.x = 1
    >>> of_value([Point(), b"a"])
    "[Point(x=1), b'a']"
    """
    text = shown(value)
    if " object at 0x" in text:
        with contextlib.suppress(Exception):  # the subject's object may not let itself be read
            text = _with_attributes(value, MOST_DEPTH)
    return _bounded(without_addresses(text))


def of_result(value: object) -> str:
    """Return the wrong result of a finding, in a form that can be compared with the right one.

    A long value is whole, and is written like an expected one. Reports cut both at one place.

    >>> of_result("ab" * 300 + "x")
    '"ab" * 300 + "x"'
    """
    text = of_value(value)
    if len(text) > LONG_RESULT and isinstance(value, str | bytes | list | tuple | dict):
        whole = " ".join(in_words(value).splitlines())
        if len(whole) <= LONGEST_RESULT and " at 0x" not in whole:
            return whole
    with contextlib.suppress(Exception):  # most texts are no literal, and `!=` is the subject's
        if ast.literal_eval(text) != value and " … " not in text:
            return f"{text}  # a {type(value).__name__} that only prints like this"
    return text


def of_exception(error: BaseException) -> str:
    """Return the last line of an exception's traceback."""
    try:
        message = " ".join(str(error).splitlines())
    except Exception:  # a broken `__str__` of the subject must not hide the exception
        message = ""
    return _bounded(without_addresses(f"{type(error).__name__}: {message}".removesuffix(": ")))


def _bounded(text: str) -> str:
    if len(text) <= MAX_VALUE + len(" … "):
        return text
    half = MAX_VALUE // 2
    return f"{text[:half]} … {text[-half:]}"


def _with_attributes(value: Any, depth: int) -> str:
    if not depth:
        return "…"
    if type(value) in (list, tuple):
        inside = ", ".join(_with_attributes(item, depth - 1) for item in value[:MOST_ITEMS])
        return f"[{inside}]" if type(value) is list else f"({inside})"
    if not _DEFAULT_REPR.fullmatch(shown(value)):
        return shown(value)
    names = [*getattr(value, "__dict__", ()), *getattr(type(value), "__slots__", ())]
    fields = (
        f"{name}={_with_attributes(getattr(value, name, None), depth - 1)}"
        for name in names[:MOST_ITEMS]
    )
    return f"{type(value).__name__}({', '.join(fields)})"
