"""Reads the parameters and the annotations of the code under test, on every version of Python.

Since Python 3.14, reading an annotation evaluates it. That fails for a name which a module imports
only for type checkers.
"""

from __future__ import annotations

import inspect
import sys
from typing import Any

if sys.version_info >= (3, 14):
    import annotationlib


def signature(function: Any, *, follow_wrapped: bool = True) -> inspect.Signature:
    """Act like `inspect.signature`, but give annotations as texts if they cannot be evaluated."""
    try:
        return inspect.signature(function, follow_wrapped=follow_wrapped)
    except Exception:  # an annotation can be any expression
        if sys.version_info >= (3, 14):
            return inspect.signature(
                function,
                follow_wrapped=follow_wrapped,
                annotation_format=annotationlib.Format.STRING,
            )
        raise


def annotations_of(thing: Any) -> dict[str, Any]:
    """Return the annotations of a function or class, as texts if they cannot be evaluated."""
    try:
        return dict(getattr(thing, "__annotations__", {}))
    except Exception:  # an annotation can be any expression
        if sys.version_info >= (3, 14):
            return annotationlib.get_annotations(thing, format=annotationlib.Format.STRING)
        raise
