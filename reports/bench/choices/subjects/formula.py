"""Formulas as nested tuples, simplified from the inside out."""

from __future__ import annotations

Formula = int | tuple[str, "Formula", "Formula"]


def simplified(formula: Formula, depth: int = 0) -> Formula:
    """Evaluate the constant parts of a formula. `depth` counts nested products on its left path.

    Bug: a difference that is the leftmost operand of six nested products raises KeyError.
    """
    if isinstance(formula, int):
        return formula
    sign, left, right = formula
    one = simplified(left, depth + 1 if sign == "*" else 0)
    other = simplified(right)
    if sign == "+":
        return one + other if isinstance(one, int) and isinstance(other, int) else formula
    if sign == "*":
        return 0 if 0 in (one, other) else (sign, one, other)
    if depth >= 6:
        raise KeyError(sign)
    return (sign, one, other)
