"""Skips most inputs that would only repeat a known failure, but not its neighbours.

If the repeats of one failure take too much of the effort, a rule is learned that predicts them.
Inputs that match a rule keep a small share, which tests the rule and reaches other failures with
the same bytes.
"""

from __future__ import annotations

import collections
import dataclasses
import heapq
from collections.abc import Callable, Sequence
from typing import Final, Generic, TypeVar

from fuzzfarm.targets.support.effort import Account, clock

END_BYTES: Final = 128
"""The number of bytes at each end of an input that a rule looks at."""
MOST_PARTS: Final = 3
CANDIDATES: Final = 96
"""The number of byte strings that are tried for a rule."""
SUPPORT: Final = 3
"""The number of failing inputs that a rule must match."""
_LENGTHS: Final = (1, 2, 3, 5)
PREDICTED: Final = 0.05
"""The share of the effort for repeats that a rule has predicted."""
TOLERATED: Final = 0.03
"""The share of the effort that the other repeats of one failure may take without a new rule."""
MOST_RULES: Final = 24
MOST_SKIPPED: Final = 256
"""The number of inputs in a row that may be skipped, so that a search never stands still."""
SAMPLE: Final = 256
"""The number of passing inputs that rules are learned from. Learning starts with a quarter."""
RESTART_S: Final = 0.1
"""The time that a process crash is assumed to cost outside the worker."""
T = TypeVar("T")


@dataclasses.dataclass(slots=True)
class _Failure:
    account: Account = dataclasses.field(default_factory=lambda: Account("repeats"))
    examples: collections.deque[bytes] = dataclasses.field(
        default_factory=lambda: collections.deque(maxlen=24)
    )
    count: int = 0
    learns_at: int = SUPPORT + 1


class Repeats(Generic[T]):
    """The known failures of one worker.

    `skipped` is the result for an input that is not executed. `fatal` are inputs that crashed the
    worker's predecessors.
    """

    def __init__(self, skipped: T, fatal: Sequence[bytes] = ()) -> None:
        self._skipped = skipped
        self._fatal = [*map(outline, fatal)]
        self._predicted = Account("predicted repeats")
        if fatal:  # this process has used its effort so far for starting again
            self._predicted.spent_s = RESTART_S + clock.now_s()
        self._failures: dict[str, _Failure] = {}
        self._rules: list[RepeatRule] = []
        self._passing: collections.deque[bytes] = collections.deque(maxlen=SAMPLE)
        self._samples = self._skips = 0
        self._failing = b""
        self._rule: RepeatRule | None = None
        """The rule that matches the input that is running."""

    def failed(self, fingerprint: str, data: bytes, cost_s: float) -> None:
        """Record that an input has failed, at the estimated cost."""
        self._failing = data
        if (failure := self._failures.get(fingerprint)) is None:
            self._failures[fingerprint] = _Failure()
            self._failures[fingerprint].account.left_s(TOLERATED)
        elif self._rule is not None:
            self._rule.confirmed += 1
            self._predicted.spent_s += cost_s
        else:
            self._charge(failure, data, cost_s)

    def sample(self, data: bytes) -> None:
        """Record a typical input that has just been executed, unless it has failed."""
        if data is not self._failing:
            self._passing.append(outline(data))
            self._samples += 1
            if self._fatal and self._samples in (SAMPLE // 16, SAMPLE // 2):
                self._learn_fatal()

    def guarded(self, execute: Callable[[bytes], T | None]) -> Callable[[bytes], T | None]:
        """Return `execute`, extended to skip predicted repeats if there are rules."""
        if not self._rules:
            return execute

        def execute_or_skip(data: bytes) -> T | None:
            text = outline(data)
            for rule in self._rules:
                if rule.parts[0] in text and rule.matches(text):
                    return self._predicting(execute, data, rule)
            self._skips = 0
            return execute(data)

        return execute_or_skip

    def _predicting(
        self, execute: Callable[[bytes], T | None], data: bytes, rule: RepeatRule
    ) -> T | None:
        self._skips += 1
        if self._predicted.left_s(PREDICTED) < 0 and self._skips < MOST_SKIPPED:
            self._failing = data
            return self._skipped
        self._skips, self._rule = 0, rule
        rule.tried += 1
        result = execute(data)
        self._rule = None
        if result is None:
            self._passing.append(outline(data))
        if rule.is_refuted:
            self._rules.remove(rule)
        return result

    def _charge(self, failure: _Failure, data: bytes, cost_s: float) -> None:
        failure.account.spent_s += cost_s
        failure.examples.append(outline(data))
        failure.count += 1
        is_ready = failure.count >= failure.learns_at and len(self._passing) >= SAMPLE // 4
        if is_ready and failure.account.left_s(TOLERATED) < 0:
            failure.learns_at = failure.count + min(2 + failure.count // 2, 2048)
            if self._learn([*failure.examples]) is not None:
                failure.examples.clear()

    def _learn(self, examples: Sequence[bytes]) -> RepeatRule | None:
        rule = learn_rule(examples, [*self._passing])
        if rule is not None:
            self._rules = [*self._rules[1 - MOST_RULES :], rule]
        return rule

    def _learn_fatal(self) -> None:
        """Learn rules for the process crashes: first from a few inputs, and then from more."""
        left, self._rules = self._fatal, []
        while (rule := self._learn(left)) is not None:
            left = [text for text in left if not rule.matches(text)]


@dataclasses.dataclass(slots=True)
class RepeatRule:
    """Byte strings that together predict a known failure, and the record of that prediction."""

    parts: tuple[bytes, ...]
    tried: int = 0
    confirmed: int = 0

    def matches(self, text: bytes) -> bool:
        """Return whether a result of `outline` has all parts."""
        return self.parts[0] in text and all(part in text for part in self.parts[1:])

    @property
    def is_refuted(self) -> bool:
        """Whether so many matching inputs have passed that the rule hides working code."""
        return self.tried > 8 + 4 * self.confirmed


def outline(data: bytes) -> bytes:
    """Return the ends of an input between markers, so that a rule can refer to its first byte."""
    if len(data) > 2 * END_BYTES:
        data = data[:END_BYTES] + data[-END_BYTES:]
    return b"\xf5%b\xf6" % data


# A failure that depends on a count or on a number's value gets no rule.
def learn_rule(failing: Sequence[bytes], passing: Sequence[bytes]) -> RepeatRule | None:
    """Return a rule that matches many failing outlines and hardly any passing one, or None.

    >>> learn([b"a{{b", b"{{", b"x{{{"], [b"{a}", b"b{", b"x"]).parts
    (b'{{',)
    """
    counts = collections.Counter(
        part
        for text in failing
        for part in {text[at : at + size] for size in _LENGTHS for at in range(len(text))}
    )
    # The order must not depend on that of a set, which differs between processes.
    common = [(count, part) for part, count in counts.items() if count >= SUPPORT]
    ranked = heapq.nlargest(CANDIDATES, common, key=lambda it: (it[0], -len(it[1]), it[1]))
    tolerated = len(passing) // 128
    parts: list[bytes] = []

    def merit(part: bytes) -> float:
        hits = sum(part in text for text in failing)
        misses = sum(part in text for text in passing)
        return hits * hits / (hits + misses + 1) if hits >= SUPPORT else 0.0

    while ranked and len(parts) < MOST_PARTS:
        # Of equally good parts, the longest hides the fewest other inputs.
        best = max((part for _, part in ranked), key=lambda part: (merit(part), len(part)))
        if best in parts or not merit(best):
            return None
        parts.append(best)
        failing = [text for text in failing if best in text]
        passing = [text for text in passing if best in text]
        if len(passing) <= tolerated:
            return RepeatRule(tuple(parts))
    return None
