"""The facts in a comment merge as a union, and fit within the size limit."""

import dataclasses
import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.harness.crashes.crash import Bisection, Seen, of
from fuzzfarm.triage.github import body, markers, occurrences
from fuzzfarm.triage.github.occurrences import OccurrenceTotals
from fuzzfarm.triage.tests.filing import occurrence
from fuzzfarm.triage.text import safe

times = st.integers(0, 10**6).map(float)
seen = st.builds(lambda n, a, b: Seen(n, min(a, b), max(a, b)), st.integers(1, 99), times, times)
names = st.text(max_size=3).map(safe)
tallies = st.builds(
    OccurrenceTotals,
    runs=st.dictionaries(names, seen, max_size=4),
    versions=st.lists(names, max_size=3).map(lambda texts: tuple(sorted(set(texts)))),
    smallest=st.none() | st.tuples(st.integers(0, 9), st.sampled_from("ab")),
    bisections=st.dictionaries(names, st.tuples(times, names, names, names, names), max_size=2),
).map(lambda one: occurrences.from_record(occurrences.to_record(one)))


@pytest.mark.integration
@given(tallies, tallies, tallies)
def test_joining_is_a_union(a: OccurrenceTotals, b: OccurrenceTotals, c: OccurrenceTotals) -> None:
    """Joining is commutative and idempotent, so machines need not agree on an order."""
    assert occurrences.joined(a, a) == a
    assert occurrences.joined(a, b) == occurrences.joined(b, a)
    assert occurrences.joined(occurrences.joined(a, b), c) == occurrences.joined(
        a, occurrences.joined(b, c)
    )
    assert occurrences.joined(a, b).count >= max(a.count, b.count)


@pytest.mark.integration
@given(tallies)
def test_facts_survive_a_comment(one: OccurrenceTotals) -> None:
    """Any facts survive a round trip through a hidden marker."""
    marker = markers.facts("crash-0123456789ab", occurrences.to_record(one))
    assert marker.count("-->") == 1
    assert "\n" not in marker
    assert (
        occurrences.from_record(markers.read_facts(f"x\n{marker}\ny", "crash-0123456789ab")) == one
    )


@pytest.mark.integration
@pytest.mark.core
@given(
    st.recursive(
        st.none() | st.integers() | st.text(max_size=5) | st.floats(),
        lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=5), inner),
    )
)
def test_damaged_facts_are_ignored(value: object) -> None:
    """Any JSON in place of the facts is read without an error."""
    for name in ("runs", "older", "versions", "smallest", "bisections"):
        record = {**occurrences.to_record(OccurrenceTotals()), name: value}
        occurrences.from_record(record)
    text = f"<!-- fuzzfarm facts crash-0123456789ab {json.dumps({'runs': value})} -->"
    occurrences.from_record(markers.read_facts(text, "crash-0123456789ab"))


@pytest.mark.integration
def test_a_thousand_nights_fit_into_a_comment() -> None:
    """Older runs are summed once. The total stays exact if runs are reported in order."""
    total = OccurrenceTotals()
    crash = of(occurrence())
    for night in range(1000):
        runs = {f"2025-{night:04}-{'x' * 90}": Seen(2, night * 86400.0, night * 86400.0 + 5)}
        now = dataclasses.replace(crash, runs=runs)
        total = occurrences.joined(total, occurrences.of(now))
        total = occurrences.joined(total, occurrences.of(now))
    assert total.count == 2000
    assert len(total.runs) <= occurrences.MAX_RUNS


def test_the_worst_comment_fits() -> None:
    """The largest possible set of facts stays below GitHub's limit."""
    long = "<" * 500
    runs = {f"{at}{long}": Seen(10**9, 1e9, 2e9 + at, (f"{at}{long}",)) for at in range(999)}
    found = {f"{at}{long}": Bisection(1e9, long, long, long, long) for at in range(99)}
    crash = dataclasses.replace(of(occurrence()), runs=runs, bisections=found)
    assert len(body.tally(crash, occurrences.of(crash))) < 65_536
