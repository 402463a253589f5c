"""The fuzz callback of a harness, with the settings that the harness gives to libFuzzer."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Mapping
from typing import Final

REJECTED: Final = -1
"""The result by which a callback keeps its input out of the corpus, as in libFuzzer."""


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Callback:
    """The result of an adapter that brings its own function of bytes."""

    function: Callable[[bytes], object]
    flags: Mapping[str, int]
    """libFuzzer's flags by name. The engine uses those that change the search."""
    mutator: Callable[[bytes, int, int], bytes] | None = None
    crossover: Callable[[bytes, bytes, int, int], bytes] | None = None
    include: tuple[str, ...] = ()
    """The only packages to instrument in addition to the subject's, or empty for any package."""
    exclude: tuple[str, ...] = ()
    """The modules not to instrument."""
