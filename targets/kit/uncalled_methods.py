"""Names the public methods of the user's object that a run never calls."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Collection
from typing import Final

from fuzzfarm.targets.toolkit import remarks

_MOST_NAMED: Final = 15


def report(kind: type, called: Collection[str]) -> None:
    """Add the other public methods of a class to the summary, except the standard library's."""
    functions = [inspect.getattr_static(kind, name, None) for name in called]
    public = {
        name
        for base in kind.__mro__
        if str(base.__module__).partition(".")[0] not in sys.stdlib_module_names
        for name, member in vars(base).items()
        if inspect.isfunction(member) and not name.startswith("_") and member not in functions
    }
    uncalled = sorted(public.difference(called))
    if not uncalled:
        return
    names = ", ".join(f"{name}()" for name in uncalled[:_MOST_NAMED])
    if len(uncalled) > _MOST_NAMED:
        names += f" and {len(uncalled) - _MOST_NAMED} more"
    remarks.unchecked(f"{names}, which the run never called", 'methods.OPERATION = "NAME"')
