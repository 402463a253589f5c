"""What one execution did, seen through atheris' instrumentation without libFuzzer.

Branches count themselves (see `counts`). For every comparison instrumented code calls
`atheris._trace_cmp`, which it looks up each time: in its place is a function that compares, and
notes how close the operands were.
"""

from __future__ import annotations

import collections
import itertools
import operator
from collections.abc import Callable, Hashable, Iterator
from typing import Any, Final

from fuzzfarm.harness.engines.choices import string_hooks
from fuzzfarm.harness.instrumentation import branch_counts, sys_monitoring
from fuzzfarm.harness.instrumentation.branch_counts import KIND_BITS
from fuzzfarm.harness.instrumentation.comparisons import EACH, Compares

Feature = Hashable
"""A branch (int), an event or a step: anything seen or not seen."""
Operands = tuple[Any, Any]
Goal = int | str
"""What test cases come closer to: the place of a comparison, or the label of a `target`."""

_EQUALITY: Final = frozenset(
    which for which, one in enumerate(string_hooks.OPERATORS) if one in (operator.eq, operator.ne)
)
"""Numbers of the operators that ask whether operands are the same."""
_LONGEST: Final = 32
"""Characters of a common beginning that count."""
_COUNTED: Final = 16
"""Numbers this close are told apart one by one, as counters need it; others by halves."""
_MEASURED: Final = frozenset({int, float, str, bytes})
_TEXTS: Final = frozenset({str, bytes})
_FAR: Final = 1 << 30
_OPERANDS: Final = 4000
"""Comparisons of one execution that are remembered. Once they are, an execution is a long one,
and as a rule the rest of it tells none: they would take most of its time."""
_SELDOM: Final = 7
"""One of so many further comparisons is looked at, where they are told all the same."""


_TRAIL: Final = 1 << 18
"""Branches of one execution that are remembered, the latest."""
_KINDS: Final = bytes((0, 1, 2, 3, 4, 4, 4, 4)).ljust(256, b"\5")
"""Count of a branch → never, once, twice, three times, a few, or many."""


def branch_of(feature: int) -> int:
    """The branch that a feature counts."""
    return feature >> KIND_BITS


def is_again(feature: int) -> bool:
    """Whether it says that a branch was taken more than once."""
    return feature & (1 << KIND_BITS) - 1 > 1


class Feedback:
    """Collects while a test runs; `begin` before each execution."""

    def __init__(self, own: tuple[str, ...] = ()) -> None:
        """`own`: the modules of the subject, whose comparisons a long execution stops telling."""
        self._compares = Compares(own)
        self._is_installed = False
        self._may_stop = False
        """Whether the current execution stops telling comparisons when it is a long one."""
        self._long = 0
        """Number of long executions so far."""
        self.trail: collections.deque[int] = collections.deque(maxlen=_TRAIL)
        """Landmarks, and branches of code that does not count them itself."""
        self.operands: list[Operands] = []
        """What was compared and found to differ."""
        self.apart: dict[Goal, float] = {}
        """Place of a comparison → how far its operands were apart at the closest; 0: reached.

        For an order, the place stands for the answer yes, and its complement for no.
        """

    def branches(self) -> set[int]:
        """Branches, each with how often it was taken: once, twice, three times, a few, or many."""
        called = collections.Counter(self.trail).items()
        found = {branch << KIND_BITS | _KINDS[min(count, 255)] for branch, count in called}
        return found.union(branch_counts.features(_KINDS)) if self._is_installed else found

    def install(self) -> None:
        """Take the place of libFuzzer's hooks in all code that atheris instruments, or hear of its
        branches from the interpreter."""
        string_hooks.answer(*self.answers())
        if not sys_monitoring.has_atheris():
            sys_monitoring.follow(self.trail.append)
            return
        import atheris

        branch_counts.begin(0)
        self._is_installed = True
        module: Any = atheris
        module._trace_branch = self.trail.append
        module._trace_cmp = self._comparing()

    def answers(
        self,
    ) -> tuple[Callable[[Any, Any], bool], Callable[..., Any], string_hooks.Compares]:
        """What answers the questions of `questions`, and notes what would have been a yes."""
        return self._containing(), self._asking(), self._comparing()

    def begin(self) -> None:
        """Forget the execution before."""
        if self._is_installed:
            self._long += len(self.operands) >= _OPERANDS
            self._may_stop = self._long % EACH != 0 and self._compares.prepare()
            self._compares.tell(True)
            branch_counts.clear()
        self.trail.clear()
        self.operands.clear()
        self.apart.clear()

    def _comparing(self) -> string_hooks.Compares:
        """The hook, as a closure: it runs at every comparison."""
        note, known, closest = self.operands.append, self.operands, self.apart
        operators, turns = string_hooks.OPERATORS, itertools.cycle(range(_SELDOM))

        def compare(left: Any, right: Any, which: int, place: int, _constant: bool) -> Any:
            result = operators[which](left, right)
            kind = type(left)
            if kind is not type(right) or kind not in _MEASURED:
                return result
            if len(known) == _OPERANDS:
                if self._may_stop:
                    self._may_stop = False
                    self._compares.tell(False)
                if next(turns):
                    return result
            if left == right:
                apart = 0
            elif kind is int:
                apart = abs(left - right)
                if apart > _COUNTED:
                    apart = _COUNTED + apart.bit_length()
            else:
                apart = 1 if kind is float else _differing(left, right)
            if which not in _EQUALITY:
                # Either answer is a goal until it was seen: the other one's distance counts.
                closest[~place if result else place] = 0
                place = place if result else ~place
                if closest.get(place, _FAR) > apart + 1:
                    closest[place] = apart + 1
            elif apart < closest.get(place, _FAR):
                closest[place] = apart
            if apart and len(known) < _OPERANDS:
                note((left, right))
            return result

        return compare

    def _containing(self) -> Callable[[Any, Any], bool]:
        """Answers `item in container`. Only texts become what they were compared with: the words of
        tables are among those of the code, and would leave no room for other operands."""
        note, known = self.operands.append, self.operands

        def contains(item: Any, container: Any) -> bool:
            if item in container:
                return True
            if type(item) in _TEXTS and type(container) is type(item) and len(known) < _OPERANDS:
                note((container, container + item))
            return False

        return contains

    def _asking(self) -> Callable[..., Any]:
        """Answers what is asked of a text; the text that would be a yes is what it was compared
        with."""
        note, known, closest = self.operands.append, self.operands, self.apart
        took, turns = self.trail.append, itertools.cycle(range(_SELDOM))

        def asks(method: Callable[..., Any], place: int, *given: Any) -> Any:
            if len(known) == _OPERANDS and next(turns):
                return method(*given)
            text = getattr(method, "__self__", None)
            if type(text) in _TEXTS:
                apart = 0
                for there, wanted in _wanted(text, method.__name__, given):
                    apart = _differing(there, wanted)
                    if len(known) < _OPERANDS:
                        note((there, wanted))
                if apart < closest.get(place, _FAR):
                    closest[place] = apart
                if not apart and method.__name__ in string_hooks.SEEKS:
                    took(place)  # what is found in a text seldom leads to a branch of its own
            return method(*given)

        return asks


def _wanted(text: Any, method: str, given: tuple[Any, ...]) -> Iterator[Operands]:
    """Parts of a text, and what each would have to be for a yes; none if the answer is yes."""
    if method in string_hooks.KINDS:
        if not getattr(text, method)():
            sample = string_hooks.KINDS[method]
            yield text, sample if type(text) is str else sample.encode()
        return
    words: Any = given[:1] if not given or type(given[0]) is not tuple else given[0]
    words = [word for word in words if type(word) is type(text) and word]
    if method in string_hooks.SEEKS:
        yield from ((text, text + word) for word in words if word not in text)
        return
    ends = method in string_hooks.ENDS
    if words and not (text.endswith if ends else text.startswith)(tuple(words), *given[1:]):
        yield from ((text[-len(word) :] if ends else text[: len(word)], word) for word in words)


def _differing(left: Any, right: Any) -> int:
    """How many items of the longer do not belong to a common beginning; at least 1."""
    count = 0
    for one, other in zip(left, right, strict=False):
        if one != other or count == _LONGEST:
            break
        count += 1
    return max(min(max(len(left), len(right)), _LONGEST) - count, 1)
