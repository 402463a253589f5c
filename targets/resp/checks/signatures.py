"""Describes the classes that a parser returns for the samples, as the feature `returns` does."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.resp.checks import rules
from fuzzfarm.targets.resp.checks.representation import as_bytes, body_of, elements, holds, leaves
from fuzzfarm.targets.resp.checks.specification import AGGREGATES, ERRORS, NULLS, Message, Node
from fuzzfarm.targets.resp.inputs.samples import ONE_ELEMENT, SAMPLES
from fuzzfarm.targets.resp.interface import Style
from fuzzfarm.targets.toolkit.oracles import Violation, shown
from fuzzfarm.targets.toolkit.owed import Owed
from fuzzfarm.targets.toolkit.rules import depends_on

AS: Final = " as "
_NAMES: Final = {sample.frame: sample.name for sample in SAMPLES.values()}


@dataclasses.dataclass(frozen=True)
class HasClasses(Owed):
    """The value of a sample in the classes that the feature `returns` declares."""

    sample: Message
    classes: str


def signature(message: Message, value: object, style: Style) -> str:
    """Return a word such as `error as exception of str` for the value of a sample."""
    node = message.nodes[0]
    if message.data.startswith(ONE_ELEMENT):
        value = (elements(node, value, style) or [value])[0]
        node = node.children[0]
    text = f"{_NAMES[message.data]}{AS}{_class_of(value)}"
    if node.form == "|" and style.keeps_attributes:
        return f"{text} with pairs"
    if node.form in AGGREGATES or node.form in NULLS:
        return text
    found = leaves(value)
    content = next((leaf for leaf in found if _is_content(leaf, node, style)), None)
    if content is not value and not isinstance(value, bytearray | memoryview):
        text += f" of {'other text' if content is None else _class_of(content)}"
    prefix = node.data.removesuffix(body_of(node))[:-1]
    if prefix and any(as_bytes(leaf) in (prefix, node.data) for leaf in found):
        text += " with prefix"
    return text


def _is_content(leaf: object, node: Node, style: Style) -> bool:
    if node.form in ERRORS:
        return as_bytes(leaf) in (node.data, body_of(node))
    return holds(leaf, node, style)


def _class_of(value: object) -> str:
    """Name a value's class in a way that survives the renaming of the parser's own classes."""
    if value is None:
        return "None"
    if isinstance(value, BaseException):
        return "exception"
    if type(value).__module__ != "builtins":
        return "object"
    return type(value).__name__


def require_declared(message: Message, value: object, words: tuple[str, ...], style: Style) -> None:
    """Raise Violation if the value of a sample has other classes than the declared ones."""
    name = _NAMES.get(message.data)
    if name is None:
        return
    for word in words:
        kind, _, classes = word.partition(AS)
        if kind != name:
            continue
        depends_on(f"returns:{word}")
        with rules.RETURNS:
            if (actual := signature(message, value, style)) != word:
                raise Violation(
                    "the parser returns another class than it declares",
                    f"{shown(message.data)} gives {shown(value)}",
                    expected=word,
                    actual=actual,
                    owed=HasClasses(message, classes, wording=f"the {name} as {classes}"),
                )
