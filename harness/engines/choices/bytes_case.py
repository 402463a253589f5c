"""Wraps a `Fuzz` check as a Hypothesis test that draws from the check's strategy or any bytes.

The first branch of the strategy draws raw bytes, so every corpus input is also a test case,
whichever engine found it. The corpus stores the input bytes and never the choices, so this engine
and atheris can share it.
"""

from __future__ import annotations

import mmap
from collections.abc import Callable
from typing import Any, cast

from hypothesis import HealthCheck, Phase, given, settings
from hypothesis import strategies as st

from fuzzfarm.harness.engines.choices.cases import Case, of_test
from fuzzfarm.harness.workers.loading import Loaded
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.targets.toolkit.hypothesis_tests import strategy_of
from fuzzfarm.targets.toolkit.kinds import Fuzz


class BytesCase:
    """A job's `Fuzz` check as a Hypothesis test. Each input is written to `memory` before it runs.

    `remember` receives each input of a `Generated` check.
    The constructor raises FarmError if the strategy cannot be loaded or created.
    """

    def __init__(
        self, loaded: Loaded, memory: mmap.mmap, remember: Callable[[bytes], None]
    ) -> None:
        self.value = b""
        """The input of the latest execution."""
        max_size_bytes = self._max_size_bytes = loaded.check.max_size_bytes
        run, subject = loaded.run, loaded.adapter
        self._offered: bytes | None = None
        check = cast("Fuzz", loaded.check)
        structured = strategy_of(loaded.inputs.strategy or "", *[subject] * check.is_generated)
        self.is_generated = check.is_generated
        raw = st.binary(max_size=max_size_bytes)
        if check.is_generated:
            # Random bytes mean nothing to such a check, so only a stored input is taken as it is.
            raw = raw.flatmap(lambda data: st.just(data) if data == self._offered else structured)

        @settings(
            database=None,
            deadline=None,
            max_examples=1,
            phases=(Phase.generate,),
            suppress_health_check=list(HealthCheck),
        )
        @given(st.one_of(raw, structured))
        def test(value: bytes) -> None:
            self.value = value = value[:max_size_bytes]
            end = last_input.HEADER_BYTES + len(value)
            memory[last_input.HEADER_BYTES : end] = value
            memory[: last_input.COUNT_AT] = (len(value) + 1).to_bytes(8, "little")
            if check.is_generated:
                remember(value)
            run(value, subject)

        self.case: Case = of_test(test, loaded.detectors)

    def choices(self, data: bytes) -> tuple[Any, ...] | None:
        """Return the choices that draw exactly these bytes, or None if the input is too long."""
        self._offered = data
        return (0, data) if len(data) <= self._max_size_bytes else None
