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
        "Add", "Sub", "Mul", "Div", "Mod", "IntDiv", "Pow", "DPipe", "SafeConcat", "Neg",
        "BitwiseAnd", "BitwiseOr", "BitwiseXor", "BitwiseNot",
        "BitwiseLeftShift", "BitwiseRightShift", "And", "Or", "Xor", "Not", "Distinct",
        "EQ", "NEQ", "LT", "GT", "LTE", "GTE", "NullSafeEQ", "NullSafeNEQ", "Is", "In",
        "Like", "ILike", "Between", "RegexpLike", "SimilarTo", "Glob", "Escape", "Overlaps",
        "JSONExtract", "JSONExtractScalar", "JSONBExtract", "JSONBExtractScalar",
        "JSONBContains", "ArrayContainsAll", "AtTimeZone", "Collate", "Bracket", "Dot", "Cast",
    )
)  # fmt: skip
_TRANSPARENT: Final = frozenset(
    ("Paren", "Column", "Identifier", "Literal", "Var", "Parameter", "Placeholder")
)
"""The nodes whose shape is that of their content."""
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


def _outermost(tree: Any) -> Iterator[str]:
    """Yield the shapes in a tree. A chain of operators is as deep as it is long, so this loops."""
    waiting = [tree]
    while waiting:
        value = waiting.pop()
        if isinstance(value, list):
            waiting += reversed(value)
        elif type(value).__name__ in OPERATORS:
            inner: list[Any] = []
            yield _shape(value, inner)
            waiting.append(inner)
        elif hasattr(value, "args"):
            waiting += reversed(value.args.values())


def _shape(root: Any, inner: list[Any]) -> str:
    """Return the operator structure as text. Children of other nodes are appended to `inner`."""
    parts: list[str] = []
    waiting = [root]
    while waiting:
        value = waiting.pop()
        name = type(value).__name__
        if isinstance(value, str):
            parts.append(value)
        elif name in _TRANSPARENT:
            this = value.args.get("this")
            is_node = hasattr(this, "args")
            waiting.append(this if is_node else str(this).lower().replace(" ", "_") or "''")
        elif name in OPERATORS:
            spaced = [part for operand in _operands(value) for part in (" ", operand)][1:]
            waiting += [")", *reversed(spaced), f"{name}("]
        else:
            inner.append(list(value.args.values()))
            parts.append("_")
    return "".join(parts)


def _operands(operator: Any) -> Iterator[Any]:
    for key, item in operator.args.items():
        if key not in ("to", "format"):  # a type or format is not an operand
            items = item if isinstance(item, list) else [item]
            yield from (operand for operand in items if hasattr(operand, "args"))


def lost_names(text: str, written: str) -> list[str]:
    """Return the generated names that occur in `text`, outside comments, but not in `written`."""
    before = {name.lower() for name in _NAME.findall(COMMENT.sub(" ", text))}
    return sorted(before - {name.lower() for name in _NAME.findall(written)})
