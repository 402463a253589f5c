"""Compares a parser's value with the frame that it was read from."""

from __future__ import annotations

import dataclasses
import itertools
import re
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.resp.checks import rules
from fuzzfarm.targets.resp.checks.representation import (
    as_bytes,
    body_of,
    elements,
    has_equal_keys,
    holds,
    leaves,
    rival_elements,
)
from fuzzfarm.targets.resp.checks.specification import (
    AGGREGATES,
    ERRORS,
    NEGATIVE,
    NULLS,
    RESP2_FORMS,
    Message,
    Node,
)
from fuzzfarm.targets.resp.inputs.samples import SAMPLES
from fuzzfarm.targets.resp.interface import Style
from fuzzfarm.targets.toolkit.oracles import Violation, shown
from fuzzfarm.targets.toolkit.values import scalars

NULL: Final = "the parser misreads a null"
"""The one crash key for all failures that a wrong null explains."""
MOST_UNORDERED: Final = 200
"""The number of members of a set that are looked for, because each search reads the whole set."""
_ORDINARY: Final = {
    ":": re.compile(rb"[1-9][0-9]{0,3}"),
    **dict.fromkeys("+$", re.compile(rb"[a-z]{1,8}")),
}
_PLAIN_FORMS: Final = (RESP2_FORMS - ERRORS) | frozenset("_,(%")


def require_value(message: Message, value: object, style: Style) -> None:
    """Raise Violation unless a value has the data and the structure of a valid frame."""
    root = message.nodes[0]
    if style.folds_name is not None and root.children:
        name, *arguments = root.children
        if not name.data.isascii():  # bytes and text fold such letters differently
            rules.VALUES.excuse("parsers-differ")
            return
        name = dataclasses.replace(name, data=style.folds_name(name.data))
        root = dataclasses.replace(root, children=[name, *arguments])
    # Lost and surplus data come first, because they name the cause better than a wrong shape.
    wrong = _missing(root, value, style)
    if wrong is None:
        _require_nothing_else(message, value, style)
        wrong = _misplaced(root, value, style)
    if wrong is not None:
        raise _changed(wrong, message, value)
    if any(map(has_equal_keys, message.nodes)):
        with rules.REPEATED_KEYS:
            _require_entries(message, value, style)


def _require_entries(message: Message, value: object, style: Style) -> None:
    """Raise Violation if a repeated key has cost more than the other entries for that key."""
    found = leaves(value)
    waiting = [message.nodes[0]]
    while waiting:
        node = waiting.pop()
        if node.form == "|":
            waiting.append(node.children[-1])
        elif not has_equal_keys(node):
            waiting += node.children
        else:
            # A parser may keep the first, the last or all of these, and mix their keys and values.
            for rivals in itertools.islice(rival_elements(node), MOST_UNORDERED):
                if len(rivals) == 1 and rivals[0].children:
                    waiting += rivals
                elif all(_is_lost(rival, found, style) for rival in rivals):
                    summary = "the parser loses a value of a map or a set with a repeated key"
                    raise _lost(summary, rivals[-1], message, value)


def require_elements(message: Message, value: object, style: Style) -> None:
    """Raise Violation if an attribute has taken the place of an element of its aggregate."""
    found = leaves(value)
    owed = _owed(message.nodes[0], dataclasses.replace(style, keeps_attributes=False))
    for node, _ in itertools.islice(owed, MOST_UNORDERED):
        if _is_lost(node, found, style):
            raise _lost("the parser counts an attribute as an element", node, message, value)


def _is_lost(node: Node, found: Sequence[object], style: Style) -> bool:
    """Return whether the data of an ordinary scalar is missing.

    Any other element counts as present. A bug in the parsing of such elements would otherwise be
    reported once more, and blamed on the aggregate around them.
    """
    pattern = _ORDINARY.get(node.form)
    if pattern is None or not pattern.fullmatch(node.data) or node.data in style.constants:
        return False
    return not any(holds(leaf, node, style) for leaf in found)


def _lost(summary: str, node: Node, message: Message, actual: object) -> Violation:
    detail = f"the frame is {shown(message.data)}"
    return Violation(summary, detail, expected=node.data, actual=actual, facts=node)


def _changed(node: Node, message: Message, actual: object) -> Violation:
    """Return the violation for a part of a frame that a parser has got wrong."""
    name = SAMPLES[node.form].name
    expected: object = node.data
    if node.form in AGGREGATES:
        expected = f"{len(node.children)} elements"
    summary = f"the parser changes or loses {'an' if name[0] in 'aeiou' else 'a'} {name}"
    key = NULL if node.form in NULLS else None
    if node.form == "!":  # a rejection looks like a raised error reply with another text
        summary, key = "the parser rejects or changes a bulk error", summary
    return Violation(
        summary,
        f"the frame is {shown(message.data)}",
        key=key,
        expected=None if node.form in NULLS else expected,
        actual=actual,
        facts=node,
    )


def _owed(root: Node, style: Style) -> Iterator[tuple[Node, bool]]:
    """Yield each node whose data a value must have, and whether its position is fixed."""
    waiting = [(root, True)]
    while waiting:
        node, is_ordered = waiting.pop()
        if node.form == "|" and not style.keeps_attributes:
            waiting.append((node.children[-1], is_ordered))
        elif has_equal_keys(node):
            rules.VALUES.excuse("equal-keys")
        elif node.form in AGGREGATES:
            is_ordered = is_ordered and node.form[0] not in "~|" and not _is_mapping(node, style)
            waiting += ((child, is_ordered) for child in reversed(node.children))
        elif node.form == "+" and node.data.strip() in style.constants:
            rules.VALUES.excuse("constant")
        elif node.form in ERRORS and not _is_generic_error(node):
            rules.VALUES.excuse("specific-error")
        elif node.form not in NULLS:
            yield node, is_ordered


def _is_mapping(node: Node, style: Style) -> bool:
    """Return whether the parser makes a mapping of an aggregate, whose order has no meaning."""
    layout = style.layouts.get((node.form, node.depth > 0))
    return layout is not None and layout[1] is None


def _in_order_of_frame(node: Node, inside: Sequence[object], style: Style) -> list[object]:
    """Return the keys and values of a mapping, each pair in the place of the key that it fits."""
    left = list(zip(inside[::2], inside[1::2], strict=True))
    keys, values = node.children[::2], node.children[1::2]
    chosen: dict[int, tuple[object, object]] = {}
    # A key without data of its own would fit any pair, so it gets what the others leave.
    for at in sorted(range(len(keys)), key=lambda at: not _is_plain_key(keys[at], style)):
        fitting = (pair for pair in left if not _missing(keys[at], pair[0], style))
        whole = (pair for pair in fitting if not _missing(values[at], pair[1], style))
        chosen[at] = next(whole, left[0])
        left = [pair for pair in left if pair is not chosen[at]]
    return [part for at in range(len(keys)) for part in chosen[at]]


def _is_plain_key(key: Node, style: Style) -> bool:
    return key.form not in AGGREGATES and any(_owed(key, style))


def _is_generic_error(node: Node) -> bool:
    """Return whether an error has only its text, and no code that a client may translate."""
    code = node.data.strip().partition(b" ")[0]
    return bool(body_of(node)) and (code == b"ERR" or not code[:2].isupper())


def _missing(root: Node, value: object, style: Style) -> Node | None:
    """Return the first node whose data is not in a value, or is out of order."""
    found = leaves(value)
    # Each search consumes this iterator up to its match, which enforces the order.
    remaining = iter(found)
    for index, (node, is_ordered) in enumerate(_owed(root, style)):
        if not is_ordered and index > MOST_UNORDERED:
            continue
        if not any(holds(leaf, node, style) for leaf in (remaining if is_ordered else found)):
            return node
    return None


def most_scalars(nodes: Sequence[Node], style: Style) -> int | None:
    """Return the number of scalars that a value may have, or None if the parser may add some."""
    forms = [node.form for node in nodes]
    if not (style.is_plain and _PLAIN_FORMS.issuperset(forms)):
        return None
    return sum(form not in AGGREGATES and form not in NULLS for form in forms)


def _require_nothing_else(message: Message, value: object, style: Style) -> None:
    most = most_scalars(message.nodes, style)
    if most is not None and len(scalars(value)) > most:
        raise Violation(
            "the parser returns data that the frame does not have",
            f"{shown(message.data)} gives {shown(value)}",
        )


def _misplaced(root: Node, whole: object, style: Style) -> Node | None:
    """Return a node that is not where the samples have shown that the parser puts it."""
    waiting = [(root, whole)]
    while waiting:
        node, value = waiting.pop()
        inside = elements(node, value, style)
        if inside is None:
            if _has_other_class(node, value, style):
                return node
            if node is not root and (missing := _missing(node, value, style)):
                return missing
        elif not has_equal_keys(node):
            if len(inside) != len(node.children):
                return node
            if _is_mapping(node, style):
                if len(inside) > MOST_UNORDERED:
                    continue
                inside = _in_order_of_frame(node, inside, style)
            if node.form[0] != "~":
                waiting += zip(node.children, inside, strict=True)
    return None


def _has_other_class(node: Node, value: object, style: Style) -> bool:
    """Return whether a null differs from its sample, or an aggregate has become a bare scalar."""
    if node.form in NULLS:
        usual = style.null_classes.get(node.form)
        return node.depth > 0 and usual is not None and type(value) is not usual
    has_layout = (node.form, node.depth > 0) in style.layouts
    return has_layout and not node.children and isinstance(value, int | None)


def require_no_data(message: Message, stream: bytes, value: object, style: Style) -> None:
    """Raise Violation if a negative length has given bytes of the stream, or further elements."""
    root = message.nodes[0]
    found = leaves(value)
    inside = elements(root, value, style)
    is_longer = inside is not None and len(inside) > len(root.children)
    header = next(node.data for node in message.nodes if node.form == NEGATIVE) + b"\r\n"
    own = message.data.lower()
    _, _, after = stream.partition(header)
    texts = {as_bytes(leaf) for leaf in found} - style.tags
    has_data = any(text.lower() not in own and text in after for text in texts)
    if is_longer or has_data or (style.is_plain and len(found) > len(message.data)):
        raise Violation(
            "the parser returns data for a negative length", f"{shown(stream)} gives {shown(value)}"
        )
