"""Reads Go corpus files that were edited by hand, and distinguishes them from raw bytes."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.frontends.gofuzz import values
from fuzzfarm.targets.frontends.gofuzz.values import HEADER, Value
from fuzzfarm.targets.support.text_encoding import any_text, text_of

_TEXTS: Final = r"\[\]byte|string"
_SCALARS: Final = r"bool|byte|rune|u?int(?:8|16|32|64)?|float(?:32|64)|math\.Float(?:32|64)frombits"
_VALUE: Final = (
    rf"""(?:({_TEXTS})\s*\(\s*("(?:[^"\\]|\\.)*"|`[^`]*`)"""
    rf"""|({_SCALARS})\s*\(\s*('(?:[^'\\]|\\[^']+|\\')'"""
    r"""|[-+]?(?:\.?[0-9][\w.+-]*|Inf|NaN)|true|false))"""
    r"\s*,?\s*\)\s*(?://.*|/\*.*\*/)?"
)
_ANY_HEADER: Final = r"(?i)\W*go\s*test\s*fuzz\b"
_SAME_TYPE: Final = {
    **{"uint8": "byte", "int32": "rune", "[]uint8": "[]byte"},
    **{"math.Float32frombits": "float32", "math.Float64frombits": "float64"},
}


def is_raw(data: bytes) -> bool:
    """Return whether a file is the bytes of one argument, and not meant as a corpus file."""
    lines = [line for _, line in _lines(any_text(data[: 1 << 16]))]
    if any(re.match(_ANY_HEADER, line) for line in lines[:4]):
        return False
    # The first line may be what is left of the header.
    return not lines or not all(re.fullmatch(_VALUE, line) for line in lines[1:] or lines)


def read(data: bytes) -> tuple[Value, ...]:
    """Return the values in a corpus file. Raise ValueError with the first line that is wrong."""
    (first, header), *lines = _lines(text_of(data)) or [(1, "")]
    if header.split() != HEADER.decode().split():
        raise ValueError(f"line {first} is not the header: begin the file with `{HEADER.decode()}`")
    if not lines:
        raise ValueError(f'line {first + 1} is missing: add a value such as string("a")')
    return tuple(_value(*it) for it in lines)


def repaired(data: bytes) -> bytes:
    """Return a corpus file as Go accepts it. Any other file, or a damaged one, is unchanged."""
    try:
        meant = read(data)
    except ValueError:
        return data
    try:
        is_intact = data.startswith((HEADER + b"\n", HEADER + b"\r\n"))
        return data if is_intact and values.read(data) == meant else values.write(meant)
    except ValueError:
        return values.write(meant)


def readings(data: bytes) -> list[bytes]:
    """Return the corpus files that a file may stand for: itself, or its bytes as one argument."""
    if data.startswith(HEADER) or not is_raw(data):
        return [it for it in [repaired(data)] if it.startswith(HEADER)]
    return [values.write([Value(kind, data)]) for kind in ("[]byte", "string")]


def review(data: bytes, types: Sequence[str], *, is_seed: bool) -> str:
    """Return a warning about a file, or an empty string. Raise ValueError if it cannot be used.

    `types` are those of the function's arguments, or empty if they are not known.
    """
    if is_seed and is_raw(data) and takes_raw(types):
        return ""
    wanted = [_SAME_TYPE.get(it, it) for it in types]
    found = [_SAME_TYPE.get(it.type, it.type) for it in read(data)]
    if wanted and found != wanted:
        numbers = [number for number, _ in _lines(text_of(data))]
        same = next((at for at, it in enumerate(found) if [it] != wanted[at : at + 1]), len(found))
        raise ValueError(
            f"line {[*numbers, numbers[-1] + 1][same + 1]}: the function takes "
            f"({', '.join(types)}), but the file has ({', '.join(found)})"
        )
    if data.startswith(HEADER):
        return ""
    return "line 1: `go test` would reject this file; save it as UTF-8, with the header first"


def takes_raw(types: Sequence[str]) -> bool:
    """Return whether raw bytes may fit arguments of these types, which are empty if unknown."""
    return [_SAME_TYPE.get(it, it) for it in types] in ([], ["[]byte"], ["string"])


def types_in(parameters: str) -> list[str]:
    """Return the types in a parameter list, or none if Go could not fuzz one of them.

    >>> types_in("a, b string, n int")
    ['string', 'string', 'int']
    """
    types: list[str] = []
    parts = [words for part in parameters.split(",") if (words := part.split())]
    has_names = any(words[1:] for words in parts)
    for words in reversed(parts):
        types.insert(0, types[0] if has_names and not words[1:] and types else words[-1])
    return types if all(re.fullmatch(f"{_TEXTS}|{_SCALARS}", it) for it in types) else []


def _lines(text: str) -> list[tuple[int, str]]:
    lines = enumerate((line.strip() for line in text.split("\n")), 1)
    return [(number, line) for number, line in lines if line and not line.startswith(("//", "#"))]


def _value(number: int, line: str) -> Value:
    try:
        if found := re.fullmatch(_VALUE, line):
            return (
                Value(found[1], values.unquote(found[2])) if found[1] else Value(*found.group(3, 4))
            )
        raise ValueError('write one value such as string("a") or int(1)')
    except ValueError as error:
        raise ValueError(f"line {number} is not a Go value: {error}") from None
