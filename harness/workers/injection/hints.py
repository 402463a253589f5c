"""Steers a search that makes its own inputs towards injection.

Each canary is offered like the operand of a comparison: as the value that a word of the input
should have had.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Hashable
from typing import Final

from fuzzfarm.harness.workers.injection.evidence import as_bytes
from fuzzfarm.harness.workers.injection.sinks import DangerousCall
from fuzzfarm.harness.workers.injection.steering import ProbeSteering, Values

_WORD: Final = re.compile(rb"[A-Za-z0-9]{2,24}")
_MOST_WORDS: Final = 3
_MOST_TEXT: Final = 4096


class SinkHints(ProbeSteering):
    """Passes each word of the input that reaches a sink to `offer`, with each replacement."""

    def __init__(self, offer: Callable[[bytes, bytes], object]) -> None:
        super().__init__(0, {})
        self._offer = offer

    def reached(self, key: Hashable, sink: DangerousCall, values: Values) -> None:
        """Offer the canaries in place of the longest such words, and after them.

        Without any such word, the sink may have received an empty value.
        """
        if not sink.canaries or self.is_proven(key):
            return
        data = b"\0".join(as_bytes(it) for it in values if isinstance(it, str | bytes))
        words = {it for it in _WORD.findall(as_bytes(sink.text[:_MOST_TEXT])) if it in data}
        for word in sorted(words, key=lambda it: (-len(it), it))[:_MOST_WORDS] or [b""]:
            for canary in sink.canaries:
                self._offer(word, canary)
                self._offer(word, word + canary)
