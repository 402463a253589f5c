"""A part of an input that reaches the code under test as one value."""

from __future__ import annotations

import dataclasses
import random
from collections.abc import Callable, Hashable, Sequence
from typing import Any


@dataclasses.dataclass(frozen=True, slots=True)
class Field:
    """The content of one value, and the way back to a whole input. Text is in UTF-8."""

    data: bytes
    put: Callable[[bytes], bytes] = bytes
    """A function that returns the whole input with other content in this field."""
    site: Hashable = None
    """The place that reads the value. Fields of different inputs with the same site are alike."""
    weight: float = 1.0
    """The relative number of mutations of text and bytes that this field gets."""
    vary: Callable[[random.Random], bytes] | None = None
    """A function that returns other content, if the value is a further argument or an option."""


Split = Callable[[bytes, Any, Callable[[bytes], object]], Sequence[Field]]
"""A function of an input, the subject and a function that executes an input. It returns the
input's fields, or none if the input is one value.
"""
