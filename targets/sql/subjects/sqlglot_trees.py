"""Compares the operator grouping and the names in sqlglot's trees.

Whole trees cannot be compared, because sqlglot often writes an equivalent form. But if no operator
is added or removed, each operator must keep its operands.
"""

from __future__ import annotations

import collections
import re
from collections.abc import Iterator
from typing import Any, Final

OPERATORS: Final = frozenset(
    (
        *("Add", "Sub", "Mul", "Div", "Mod", "IntDiv", "Pow", "DPipe", "SafeConcat", "Neg"),
        *("BitwiseAnd", "BitwiseOr", "BitwiseXor", "BitwiseNot"),
        *("BitwiseLeftShift", "BitwiseRightShift", "And", "Or", "Xor", "Not", "Distinct"),
        *("EQ", "NEQ", "LT", "GT", "LTE", "GTE", "NullSafeEQ", "NullSafeNEQ", "Is", "In"),
        *("Like", "ILike", "Between", "RegexpLike", "SimilarTo", "Glob", "Escape", "Overlaps"),
        *("JSONExtract", "JSONExtractScalar", "JSONBExtract", "JSONBExtractScalar"),
        *("JSONBContains", "ArrayContainsAll", "AtTimeZone", "Collate", "Bracket", "Dot", "Cast"),
    )
)
_NAME: Final = re.compile(r"(?<![A-Za-z0-9_$])(?:[tcxfs][1-3])(?![A-Za-z0-9_$])", re.IGNORECASE)
"""A name that the grammars generate. A tag between dollar signs is not a name."""
COMMENT: Final = re.compile(r"/\*.*?\*/|--[^\n]*", re.DOTALL)


def regrouped(before: list[Any], after: list[Any]) -> str | None:
    """Return the classes of an operator whose operands changed and of its nested operator.

    Return None if the grouping is unchanged, or if operators or operands were added or removed.
    """
    lost = _groups(before)
    found = _groups(after)
    if lost == found or sorted(_flat(lost)) != sorted(_flat(found)):
        return None
    for shape in found:
        lost[shape] -= found[shape]
    shape = next((shape for shape, count in lost.items() if count > 0), "")
    return " over ".join(re.findall(r"[A-Z]\w+", shape)[:2])


def _groups(trees: list[Any]) -> collections.Counter[str]:
    """Count the shapes of all expressions that are not the operand of an operator."""
    return collections.Counter(shape for tree in trees for shape in _outermost(tree))


def _flat(shapes: collections.Counter[str]) -> list[str]:
    return re.findall(r"[\w.']+", " ".join(shapes.elements()))


def _outermost(value: Any) -> Iterator[str]:
    if isinstance(value, list):
        for item in value:
            yield from _outermost(item)
    elif hasattr(value, "args"):
        if type(value).__name__ in OPERATORS:
            inner: list[Any] = []
            yield _shape(value, inner)
            yield from _outermost(inner)
        else:
            for item in value.args.values():
                yield from _outermost(item)


def _shape(value: Any, inner: list[Any]) -> str:
    """Return the operator structure as text. Children of other nodes are appended to `inner`."""
    name = type(value).__name__
    if name in ("Paren", "Column", "Identifier", "Literal", "Var", "Parameter", "Placeholder"):
        this = value.args.get("this")
        if hasattr(this, "args"):
            return _shape(this, inner)
        return str(this).lower().replace(" ", "_") or "''"
    if name not in OPERATORS:
        inner.append(list(value.args.values()))
        return "_"
    operands = []
    for key, item in value.args.items():
        if key in ("to", "format"):
            continue  # a type or format is not an operand
        for operand in item if isinstance(item, list) else [item]:
            if hasattr(operand, "args"):
                operands.append(_shape(operand, inner))
    return f"{name}({' '.join(operands)})"


def lost_names(text: str, written: str) -> list[str]:
    """Return the generated names that occur in `text`, outside comments, but not in `written`."""
    before = {name.lower() for name in _NAME.findall(COMMENT.sub(" ", text))}
    return sorted(before - {name.lower() for name in _NAME.findall(written)})
