"""The fuzz callback of a harness, with the settings that the harness gives to libFuzzer."""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.toolkit.generation.fields import Field

Observing = Callable[[bytes, Callable[[str, str], None]], contextlib.AbstractContextManager[None]]
REJECTED: Final = -1
"""The result by which a callback keeps its input out of the corpus, as in libFuzzer."""


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Callback:
    """The result of an adapter that brings its own function of bytes."""

    function: Callable[[bytes], object]
    flags: Mapping[str, int]
    """libFuzzer's flags by name, including those that the harness has computed."""
    words: tuple[bytes, ...] | None = None
    """The entries of the dictionary that the harness has named when it ran, if any."""
    unused: tuple[str, ...] = ()
    """The harness's arguments for libFuzzer that cannot be applied."""
    mutator: Callable[[bytes, int, int], bytes] | None = None
    crossover: Callable[[bytes, bytes, int, int], bytes] | None = None
    include: tuple[str, ...] = ()
    """The only packages to instrument in addition to the subject's, or empty for any package."""
    exclude: tuple[str, ...] = ()
    """The modules not to instrument."""
    tested: tuple[str, ...] = ()
    """The packages that the harness imports in order to test them."""
    scaffolding: tuple[str, ...] = ()
    """The harness and the modules that only help it."""
    observing: Observing = lambda _data, _report: contextlib.nullcontext()
    """A context for some executions, which reports each call that never gets a byte of the input,
    together with the call that takes them all.
    """
    split: Callable[[bytes, Callable[[bytes], object]], Sequence[Field]] = lambda _data, _run: ()
    """A function that executes an input with its second argument, and returns its fields."""
