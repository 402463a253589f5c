"""The special methods that a program calls through their operators, as Python code would."""

from __future__ import annotations

import copy
import operator
import pickle
from collections.abc import Callable
from typing import Any, Final, NamedTuple

_BINARY: Final = {
    "add": "+", "sub": "-", "mul": "*", "truediv": "/", "floordiv": "//", "mod": "%", "and": "&",
    "or": "|", "xor": "^", "lshift": "<<", "rshift": ">>", "pow": "**", "matmul": "@",
}  # fmt: skip
_COMPARISONS: Final = {"eq": "==", "ne": "!=", "lt": "<", "le": "<=", "gt": ">", "ge": ">="}
_FUNCTIONS: Final = (abs, bool, bytes, float, hash, int, iter, len, next, repr, reversed, str)

OPERATORS: Final[dict[str, tuple[Callable[..., Any], str]]] = {
    **{
        f"__{name}__": (getattr(operator, f"__{name}__"), f"{{0}} {sign} {{1}}")
        for name, sign in (_BINARY | _COMPARISONS).items()
    },
    **{
        f"__{builtin.__name__}__": (builtin, f"{builtin.__name__}({{0}})") for builtin in _FUNCTIONS
    },
    "__neg__": (operator.neg, "-{0}"),
    "__pos__": (operator.pos, "+{0}"),
    "__invert__": (operator.invert, "~{0}"),
    "__format__": (format, "format({0}, {1})"),
    "__contains__": (operator.contains, "{1} in {0}"),
    "__getitem__": (operator.getitem, "{0}[{1}]"),
    "__setitem__": (operator.setitem, "{0}[{1}] = {2}"),
    "__delitem__": (operator.delitem, "del {0}[{1}]"),
}
"""The function that performs each operation, and its source code."""
BINARY: Final = frozenset(f"__{name}__" for name in (*_BINARY, *_COMPARISONS))
SPECIAL: Final = frozenset(
    (
        *OPERATORS,
        *(f"__{prefix}{name}__" for prefix in "ir" for name in _BINARY),
        "__call__",
        "__enter__",
    )
)
"""All special methods that count as a part of a class's public interface."""


def _unpickled(thing: object) -> object:
    # This is one operation, so that a program cannot supply the bytes.
    return pickle.loads(pickle.dumps(thing))


class Copier(NamedTuple):
    """A way to copy an object."""

    function: Callable[[Any], Any]
    module: str
    source: str
    title: str


COPIERS: Final = {
    "__copy__": Copier(copy.copy, "copy", "copy.copy({0})", "copying"),
    "__deepcopy__": Copier(copy.deepcopy, "copy", "copy.deepcopy({0})", "deep-copying"),
    "__reduce__": Copier(_unpickled, "pickle", "pickle.loads(pickle.dumps({0}))", "pickling"),
}
"""The ways, by the attribute in the name of a step."""


def arity(attribute: str) -> int:
    """Return the number of operands of an operator, including the object."""
    return OPERATORS[attribute][1].count("{")
