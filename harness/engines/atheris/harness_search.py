"""Applies the settings of a user's harness to the search: its flags, mutator and rejections."""

from __future__ import annotations

import dataclasses
import os
import pathlib
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.harness.engines.atheris.mutator import Seeded
from fuzzfarm.harness.instrumentation import branch_counts, code_words, traced_counts
from fuzzfarm.harness.protocol.spec import Spec
from fuzzfarm.targets.support.errors import FarmError, one_line
from fuzzfarm.targets.toolkit.binaries import companions
from fuzzfarm.targets.toolkit.callbacks import REJECTED, Callback

Run = Callable[[bytes, Any], object]

LEN_CONTROL: Final = 10
"""The default of `-len_control`. With libFuzzer's 100, inputs stay too short for whole words."""
STEPPING_EVERY: Final = 3
"""The rarity of mutations that start from a rejected input: one call in this many."""
MOST_OVERSIZED: Final = 10_000
"""The number of oversized results in a row after which a mutator counts as broken."""
RECENT_STONES: Final = 4
"""The number of latest rejected inputs that get half of those mutations."""


def with_dictionary(spec: Spec, adapter: object) -> Spec:
    """Return the specification with the dictionary that a harness has named when it ran, if any."""
    if not isinstance(adapter, Callback) or adapter.words is None:
        return spec
    path = pathlib.Path(spec.folder, "harness.dict")
    path.write_text(code_words.to_dictionary(adapter.words), encoding="utf-8")
    return dataclasses.replace(spec, dictionary=str(path))


class HarnessSearch:
    """The search settings of one harness."""

    def __init__(self, callback: Callback, spec: Spec) -> None:
        self._callback = callback
        seeds = (entry for folder in spec.seeds for entry in pathlib.Path(folder).iterdir())
        self.max_len = companions.max_len(callback.flags, map(os.path.getsize, seeds))
        """The size of the largest input to generate."""
        self._stones: list[bytes] = []
        """Rejected inputs that reached a new branch.

        They are never stored, but the way to an accepted input often leads through them. Under
        atheris, which ignores the callback's result, harnesses rely on that.
        """

    @property
    def has_mutator(self) -> bool:
        """Whether the harness has a mutator, and so may get no input that the farm has made."""
        return self._callback.mutator is not None

    def flags(self) -> list[str]:
        """Return the flags to append to libFuzzer's command line."""
        flags = {
            # As in libFuzzer, a custom mutator gets the whole of `max_len` from the start.
            "len_control": 0 if self.has_mutator else LEN_CONTROL,
            **self._callback.flags,
            "max_len": self.max_len,
        }
        return [f"-{name}={flags[name]}" for name in companions.SEARCH_FLAGS if name in flags]

    def rejecting(self, run: Run, forget: Callable[[], None]) -> Run:
        """Return `run`, extended to call `forget` for a rejected input to drop its coverage."""
        known = 0

        def run_or_reject(data: bytes, subject: Any) -> None:
            nonlocal known
            result = run(data, subject)
            if type(result) is int and result == REJECTED:
                forget()
                reached = branch_counts.reached() + traced_counts.reached()
                if reached > known:
                    known = reached
                    self._stones.append(data)

        return run_or_reject

    def mutator(self, usual: Seeded) -> Seeded:
        """Return the harness's mutator or else `usual`, at times applied to a rejected input."""
        own, stones = self._callback.mutator, self._stones
        mutate = usual if own is None else _checked(own, "mutator")

        def choose(data: bytes, max_size: int, seed: int) -> bytes:
            # The low bits of the seed choose among the usual mutations.
            if stones and (not data.strip(b"\n") or (seed >> 8) % STEPPING_EVERY == 0):
                among = min(RECENT_STONES, len(stones)) if seed >> 12 & 1 else len(stones)
                stone = stones[-1 - (seed >> 13) % among]
                if own is None or len(stone) <= max_size:
                    data = stone[:max_size] or data
            return mutate(data, max_size, seed)

        return choose

    def setup_options(self) -> dict[str, Any]:
        """Return the harness's mutator and crossover as keyword arguments for `atheris.Setup`."""
        own = {"mutator": self._callback.mutator, "crossover": self._callback.crossover}
        return {f"custom_{role}": _checked(it, role) for role, it in own.items() if it is not None}


def _checked(make: Callable[..., bytes], role: str) -> Callable[..., bytes]:
    """Wrap a harness's mutator or crossover to drop oversized results and to report its errors."""
    oversized = 0

    def checked(*arguments: Any) -> bytes:
        nonlocal oversized
        data, *_other, max_size, _seed = arguments
        try:
            made = bytes(make(*arguments))
        except Exception as error:  # the harness's author needs one line, not a traceback
            raise FarmError(
                f"the harness's custom {role} raised {type(error).__name__}: {one_line(error)}; "
                "make it return bytes for every input"
            ) from error
        oversized = oversized + 1 if len(made) > max_size else 0
        if oversized == MOST_OVERSIZED:
            raise FarmError(
                f"the harness's custom {role} keeps returning more than max_size, such as "
                f"{len(made)} bytes for {max_size}: return less, or raise -max_len"
            )
        # A truncated result would have a form that the harness never gets from atheris.
        return data if oversized else made

    return checked
