"""A simplifier for expressions, which are numbers, names, or an operator with two operands."""

import operator
from typing import Any

OPERATORS = {"+": operator.add, "-": operator.sub, "*": operator.mul}


def evaluate(expression: Any, values: dict[str, int]) -> Any:
    if isinstance(expression, tuple):
        sign, left, right = expression
        return OPERATORS[sign](evaluate(left, values), evaluate(right, values))
    return values.get(expression, expression)


def simplify(expression: Any) -> Any:
    if not isinstance(expression, tuple):
        return expression
    node: Any = (expression[0], *map(simplify, expression[1:]))
    match node:
        case _, int(), int():
            return evaluate(node, {})
        case ("+", 0, a) | ("+" | "-", a, 0) | ("*", 1, a) | ("*", a, 1):
            return a
        case ("*", 0, _) | ("*", _, 0):
            return 0
        case "-", a, b if a == b:
            return 0
        case "+" | "-" as sign, ("*", a, b), ("*", c, d):
            if a == c:
                return "*", a, (sign, b, d)
            if b == d:
                return "*", (sign, a, c), b
            if b == c and isinstance(b, tuple):  # only a costly factor is worth reordering
                return "*", b, (sign, a, d)
    return node
