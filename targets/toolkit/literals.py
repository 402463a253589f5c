"""Writes values as a person would type them in Python."""

from __future__ import annotations

import re
from typing import Final

SHORT: Final = 120
"""The length up to which a text is written as it is."""
MOST_SEARCHED: Final = 1 << 21
_RUN: Final = re.compile(r"(.{1,64}?)\1{7,}", re.DOTALL)
_LEAST_RUN: Final = 40
_MOST_DECIMAL_BITS: Final = 14_000
"""The size of the largest integer that Python converts to and from decimal digits."""


def literal(value: object) -> str:
    """Return the source of plain data. The repetitions in a long text become multiplications.

    >>> print(literal([b"*1" * 500 + b":0", None]))
    [b"*1" * 500 + b":0", None]
    """
    try:
        return _literal(value)
    except Exception:  # a result may be cyclic or too deep, and its `repr` is code under test
        return f"<{type(value).__name__}>"


def _literal(value: object) -> str:
    if type(value) is int and value.bit_length() > _MOST_DECIMAL_BITS:
        return hex(value)
    if type(value) is bytearray:
        return f"bytearray({literal(bytes(value))})"
    if isinstance(value, str | bytes):
        return _text(value)
    if type(value) is list:
        return f"[{', '.join(map(_literal, value))}]"
    if type(value) is tuple:
        items = ", ".join(map(_literal, value))
        return f"({items},)" if len(value) == 1 else f"({items})"
    if type(value) is dict:
        pairs = (f"{_literal(key)}: {_literal(item)}" for key, item in value.items())
        return f"{{{', '.join(pairs)}}}"
    if type(value) is float and repr(value) in ("inf", "-inf", "nan"):
        return f'float("{value}")'
    return repr(value)


def _text(value: str | bytes) -> str:
    pieces = ((_quoted(piece), count) for piece, count in repetitions(value))
    return " + ".join(piece if count == 1 else f"{piece} * {count}" for piece, count in pieces)


def repetitions(value: str | bytes) -> list[tuple[str | bytes, int]]:
    """Split a long text into pieces, each with the number of times that it is repeated.

    >>> repetitions("(" * 200 + "1")
    [('(', 200), ('1', 1)]
    """
    if not SHORT < len(value) <= MOST_SEARCHED:
        return [(value, 1)]
    text = value if isinstance(value, str) else value.decode("latin-1")
    pieces = []
    position = 0
    for run in _RUN.finditer(text):
        if len(run[0]) < _LEAST_RUN:
            continue
        if run.start() > position:
            pieces.append((value[position : run.start()], 1))
        pieces.append((value[run.start() : run.end(1)], len(run[0]) // len(run[1])))
        position = run.end()
    if position < len(value):
        pieces.append((value[position:], 1))
    return pieces


def _quoted(value: str | bytes) -> str:
    """Return the `repr` of a text, with the double quotes that formatters prefer."""
    written = repr(value)
    if '"' in written:
        return written
    prefix, _, rest = written.partition("'")
    return f'{prefix}"{rest[:-1]}"'
