"""An interval tree behaves like a set of pairs."""

from hypothesis import given, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule
from intervaltree import IntervalTree

Span = tuple[int, int]
POINTS = st.integers(0, 1000)
SPANS = st.builds(lambda low, size: (low, low + size), POINTS, st.integers(1, 200))


class TreeMachine(RuleBasedStateMachine):
    @initialize(spans=st.lists(SPANS))
    def create(self, spans: list[Span]) -> None:
        self.tree, self.model = IntervalTree.from_tuples(spans), set(spans)

    @rule(span=SPANS)
    def add(self, span: Span) -> None:
        self.tree.addi(*span)
        self.model.add(span)

    @precondition(lambda self: self.model)
    @rule(data=st.data())
    def remove(self, data: st.DataObject) -> None:
        span = data.draw(st.sampled_from(sorted(self.model)))
        self.tree.removei(*span)
        self.model.remove(span)

    @rule(span=SPANS)
    def chop(self, span: Span) -> None:
        self.tree.chop(*span)
        before = {(low, min(high, span[0])) for low, high in self.model if low < span[0]}
        after = {(max(low, span[1]), high) for low, high in self.model if high > span[1]}
        self.model = before | after

    @rule(span=SPANS)
    def query(self, span: Span) -> None:
        hits = {(low, high) for low, high in self.model if low < span[1] and span[0] < high}
        inside = {(low, high) for low, high in hits if span[0] <= low and high <= span[1]}
        assert {item[:2] for item in self.tree.overlap(*span)} == hits
        assert {item[:2] for item in self.tree.envelop(*span)} == inside
        assert self.tree.overlaps(*span) == bool(hits)

    @invariant()
    def has_the_same_spans(self) -> None:
        assert {item[:2] for item in self.tree} == self.model


TestTree = TreeMachine.TestCase
TestTree.settings = settings(TestTree.settings, stateful_step_count=20)


@given(spans=st.lists(SPANS), strict=st.booleans())
def test_overlapping_spans_are_merged(spans: list[Span], strict: bool) -> None:
    expected: list[Span] = []
    for low, high in sorted(spans):
        if expected and low + strict <= expected[-1][1]:
            expected[-1] = expected[-1][0], max(high, expected[-1][1])
        else:
            expected.append((low, high))
    tree = IntervalTree.from_tuples(spans)
    tree.merge_overlaps(strict=strict)
    assert sorted(item[:2] for item in tree) == expected
