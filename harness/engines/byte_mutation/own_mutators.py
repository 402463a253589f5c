"""Calls the mutator of a target or of a harness, and reports its mistakes in one line."""

from __future__ import annotations

import contextlib
import random
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.harness.engines.byte_mutation.loop import Mutation, Search
from fuzzfarm.harness.engines.byte_mutation.pool import Entry
from fuzzfarm.targets.support.errors import FarmError, one_line
from fuzzfarm.targets.toolkit.callbacks import Callback
from fuzzfarm.targets.toolkit.grammar import Mutate

MOST_OVERSIZED: Final = 10_000
"""The number of oversized results in a row after which a harness's mutator counts as broken."""
TOLD: Final = 16
"""The number of a parent's operand pairs that libFuzzer gets. Its tables hold 32."""


class TargetMutator:
    """The mutations that use a target's grammar or custom mutator."""

    def __init__(self, mutate: Mutate, bytewise: Mutation, rng: random.Random) -> None:
        self._mutate, self._bytewise, self._rng = mutate, bytewise, rng

    def mutate(self, data: bytes, max_size: int) -> bytes:
        """Call the mutator. Raise FarmError if it raises or does not return a valid input."""
        try:
            made: object = self._mutate(data, max_size, self._rng)
        except Exception as error:  # the target's author needs one line, not a traceback
            message = f"the custom mutator raised {type(error).__name__}: {error}"
            raise FarmError(message) from error
        if not isinstance(made, bytes):
            raise FarmError(f"the custom mutator returned {type(made).__name__} instead of bytes")
        if len(made) > max_size:
            raise FarmError(
                f"the custom mutator returned {len(made)} bytes, but max_size was {max_size}"
            )
        return made

    def blur(self, data: bytes, max_size: int) -> bytes:
        """Change the bytes of the mutator's result, which is otherwise too well-formed."""
        return self._bytewise(self.mutate(data, max_size) or b"\n", max_size)

    def generate(self, data: bytes, max_size: int) -> bytes:
        """Make an input from nothing. A grammar covers far more forms than the seeds do."""
        with contextlib.suppress(FarmError):  # the mutator may need an input
            if made := self.mutate(b"", max_size):
                return made
        return self.mutate(data, max_size)


class HarnessMutator:
    """The custom mutator and crossover of a harness. libFuzzer learns from `report_operands`."""

    def __init__(
        self, search: Search, harness: Callback, report_operands: Callable[[object, object], None]
    ) -> None:
        self._search, self._harness, self._report_operands = search, harness, report_operands
        self._parent: Entry | None = None
        self._oversized = 0

    def mutate(self, data: bytes, max_size: int) -> bytes:
        """Call the mutator, which usually passes a decoded form to `atheris.Mutate`."""
        if (parent := self._search.parent) is not self._parent or self._search.rng.random() < 0.02:
            self._parent, pairs = parent, parent.operands
            for pair in self._search.rng.sample(pairs, min(len(pairs), TOLD)):
                self._report_operands(*pair)
        return self._call("mutator", data, max_size)

    def cross(self, data: bytes, max_size: int) -> bytes:
        """Call the crossover with a second kept input."""
        other = self._search.rng.choice(self._search.pool.entries)
        return self._call("crossover", data, other.data, max_size)

    def _call(self, role: str, *arguments: Any) -> bytes:
        try:
            made = bytes(getattr(self._harness, role)(*arguments, self._search.rng.getrandbits(32)))
        except Exception as error:  # the harness's author needs one line, not a traceback
            raise FarmError(
                f"the harness's custom {role} raised {type(error).__name__}: {one_line(error)}; "
                "make it return bytes for every input"
            ) from error
        self._oversized = self._oversized + 1 if len(made) > arguments[-1] else 0
        if self._oversized == MOST_OVERSIZED:
            raise FarmError(
                f"the harness's custom {role} keeps returning more than max_size, such as "
                f"{len(made)} bytes for {arguments[-1]}: return less, or raise -max_len"
            )
        # A truncated result would have a form that the harness never gets from atheris.
        data: bytes = arguments[0]
        return data if self._oversized else made
