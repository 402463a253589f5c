"""Writes the interpreter's values as the Python APIs of engines take and return them."""

from __future__ import annotations

from typing import Any

from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.wasm.reference.exports import Named
from fuzzfarm.targets.wasm.subjects.wasmtime_exports import from_farm


def written(letter: str, value: Any) -> str:
    """Return the expression for a value of a type."""
    if isinstance(value, Named):
        return f"exports[{literal(value.name)}]"
    return literal(from_farm(letter, value))


def condition(actual: str, letter: str, value: Any) -> str:
    """Return the condition that an expression has a value."""
    if value is None:
        return f"{actual} is None"
    if letter == "r":
        return f"callable({actual})"
    if letter in ("f", "F"):  # unlike `==`, this distinguishes -0.0 from 0.0 and matches a NaN
        return f'str({actual}) == "{from_farm(letter, value)}"'
    return f"{actual} == {written(letter, value) if letter else literal(value)}"


def conditions(actual: str, letters: str, values: tuple[Any, ...]) -> str:
    """Return the condition that an expression is a sequence of values."""
    parts = zip(letters, values, strict=True)
    return " and ".join(condition(f"{actual}[{at}]", *part) for at, part in enumerate(parts))


def in_words(letters: str, values: tuple[Any, ...]) -> str:
    """Return values as a phrase."""
    typed = zip(letters or "?", values, strict=False)
    words = ("a function" if value is True else written(letter, value) for letter, value in typed)
    return ", ".join(words) or "no error"
