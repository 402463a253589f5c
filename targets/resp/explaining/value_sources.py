"""Writes the value of a valid frame as Python, in the plain classes that a parser uses."""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Callable, Mapping
from typing import Any, Final

from fuzzfarm.targets.resp.checks.representation import body_of, has_equal_keys
from fuzzfarm.targets.resp.checks.specification import AGGREGATES, NULLS, Node
from fuzzfarm.targets.resp.explaining import classes, edits
from fuzzfarm.targets.resp.inputs.samples import INLINE, ONE_ELEMENT, SAMPLES, WORDS
from fuzzfarm.targets.resp.interface import Implementation
from fuzzfarm.targets.toolkit.values import parts

Convert = Callable[[Any], object]
"""A function that makes a value from the data of a scalar, or from the values of the elements."""
_TEXTS: Final[tuple[Convert, ...]] = (bytes, bytes.decode)


def _dictionary(items: list[object]) -> object:
    return dict(zip(items[::2], items[1::2], strict=True))


_CANDIDATES: Final[dict[str, tuple[Convert, ...]]] = {
    **dict.fromkeys("+$=", _TEXTS),
    **dict.fromkeys(":(", (int,)),
    **dict.fromkeys(("*", ">", "~", INLINE), (list, tuple)),
    **dict.fromkeys(NULLS, (lambda _: None,)),
    ",": (float,),
    "#": (b"t".__eq__,),
    "%": (_dictionary,),
    "|": (lambda items: items[-1],),
}
USUAL: Final[Mapping[str, Convert]] = {form: found[0] for form, found in _CANDIDATES.items()}
"""The representation of redis-py."""


class NotPlainError(Exception):
    """The parser represents a part of a frame in a way that has no literal."""


def value_of(node: Node, converters: Mapping[str, Convert]) -> object:
    """Return the value of a valid node, or raise NotPlainError."""
    if node.form not in converters or node.depth > classes.MOST_DEPTH:
        raise NotPlainError
    content: object = body_of(node)
    if node.form in AGGREGATES:
        content = [value_of(child, converters) for child in node.children]
    try:
        return converters[node.form](content)
    except (ValueError, TypeError):  # the data is no text, or a key cannot be hashed
        raise NotPlainError from None


def own_value(subject: Implementation, root: Node, nodes: list[Node]) -> object:
    """Return the value that the user's parser owes for a frame. This runs it on samples."""
    if any(map(has_equal_keys, nodes)):
        raise NotPlainError
    converters: dict[str, Convert] = {}
    for form in ("$", "*", *sorted({node.form for node in nodes} - {"$", "*"})):
        converters[form] = _learned(subject, form, converters)
    if subject.style.folds_name is not None and root.children:
        name, *arguments = root.children
        name = dataclasses.replace(name, data=subject.style.folds_name(name.data))
        root = dataclasses.replace(root, children=[name, *arguments])
    return value_of(root, converters)


def _learned(subject: Implementation, form: str, known: Mapping[str, Convert]) -> Convert:
    """Return the converter whose result has the class that the parser gives for a sample."""
    if form not in _CANDIDATES:
        raise NotPlainError
    sample = SAMPLES[form].frame
    is_nested = sample.startswith(ONE_ELEMENT)
    values: tuple[Any, ...] = ()
    with contextlib.suppress(Exception):  # a rejected sample shows no class
        values = subject.read([sample]).frames
    value: Any = values[0] if values else None
    if is_nested and values:
        if type(value) not in (list, tuple) or len(value) > 1:
            raise NotPlainError
        value = value[0] if value else None
    if form in NULLS and type(value).__module__ == "builtins" and subject.style.is_plain:
        return USUAL[form]  # any other plain value for a null is the bug
    content: Any = {"#": b"t", "|": [4711]}.get(form, edits.PLAIN.get(form, []))
    for convert in _CANDIDATES[form]:
        if type(convert(content)) is type(value) and _is_bare(form, value, known):
            return convert
    if not values and subject.style.is_plain:
        return known["$"] if form in "+=" else USUAL[form]
    raise NotPlainError


def _is_bare(form: str, value: object, known: Mapping[str, Convert]) -> bool:
    """Return whether the value of a sample has no tags and no prefix."""
    if form == "=":
        return value in (b"some text", "some text")
    if form not in AGGREGATES or form == "|":
        return True
    words = [known["$"](spelling) for word in WORDS for spelling in (word, word.lower())]
    return bool(parts(value)) and all(part in words for part in parts(value))
