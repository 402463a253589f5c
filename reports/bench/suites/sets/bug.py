"""The description of a task's injected bug."""

from collections.abc import Sequence
from typing import Any, NamedTuple


class Bug(NamedTuple):
    """The replacement of `old`, which occurs once in `module`, and an input that shows it."""

    module: str
    kind: str
    old: str
    new: str
    witness: Sequence[Any]
    """The arguments of a property, or the steps of a machine as `(rule, *arguments)`.

    An argument from a bundle is its index there. One from `data`, `composite` or `builds` is the
    list of the values that are drawn for it.
    """
