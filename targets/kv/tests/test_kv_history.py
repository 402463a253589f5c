"""Wide histories accuse no dialect, and claims fail only for changes with a direction."""

import collections
import itertools
import json
import math
import pathlib
import random
import time

import pytest

from fuzzfarm.targets.kv.checks.history import check
from fuzzfarm.targets.kv.checks.machine.in_process_judging import KEEPS, LOSES, WRONG
from fuzzfarm.targets.kv.inputs.examples import examples
from fuzzfarm.targets.kv.inputs.histories import FORMAT, GRAMMAR
from fuzzfarm.targets.kv.subjects.comparison import COMPARISON
from fuzzfarm.targets.kv.tests import usual_stores
from fuzzfarm.targets.tests import findings, machine_findings, own_code
from fuzzfarm.targets.toolkit import same_failure
from fuzzfarm.targets.toolkit.token_mutations import Words

TRAITS = set()


class Store:
    """A cache whose dialect and bugs are the words in `TRAITS`."""

    def __init__(self, capacity=1000, path=None):
        self.capacity, self.path = capacity, path and pathlib.Path(path)
        is_stored = self.path and self.path.exists()
        self.rows = collections.OrderedDict(json.loads(self.path.read_text()) if is_stored else ())
        self.latest, self.writes = self._now(), 0

    def _now(self):
        if "two-clocks" in TRAITS:
            time.monotonic()
        return int(time.time()) if "whole-seconds" in TRAITS else time.time()

    def get(self, key):
        if "empty-key-raises" in TRAITS:
            key[0]
        if "needs-order" in TRAITS and self._now() < self.latest:
            return self.rows[None]
        value, deadline = self.rows.get(key, (None, 0))
        if value is not None and "lru" in TRAITS:
            self.rows.move_to_end(key)
        return value if self._now() < deadline else None

    def set(self, key, value: str, ttl=None):
        if ttl is not None and "asserts" in TRAITS:
            assert ttl > 0
            ttl = len(range(ttl))
        if ttl is not None and ttl <= 0:
            if "stale" in TRAITS:
                return
            ttl = None if "zero-lasts" in TRAITS else ttl
        if ttl is not None and ttl > 500 and "long-lasts" in TRAITS:
            ttl = None
        if "limits-ttl" in TRAITS:
            ttl = min(86_000, math.inf if ttl is None else ttl)
        self.writes += 1
        if "ring" in TRAITS and self.writes % 50 == 0 and self.rows:
            self.rows.popitem(last=False)
        is_new = key not in self.rows or "overwrite-evicts" in TRAITS
        if is_new and len(self.rows) >= self.capacity:
            self.rows.popitem(last=False)
        self.rows[key] = value, math.inf if ttl is None else self._now() + ttl
        if self.path and "unsaved" not in TRAITS:
            self.close()

    def delete(self, key):
        self.rows.pop(key, None)
        self.close()

    def close(self):
        if self.path:
            self.path.write_text(json.dumps([*self.rows.items()]))


@pytest.fixture(autouse=True)
def fresh():
    yield
    TRAITS.clear()


def subject_of(code, declarations=""):
    return own_code.jobs("kv", code, declarations)[1]


def histories(count):
    rng = random.Random(1)
    yield from examples("history")
    yield from (GRAMMAR.mutate(b"", 9000, rng) for _ in range(count))


def history(*lines):
    return "\n".join(("kv history 1", *lines)).encode()


@pytest.mark.parametrize(
    ("trait", "declarations"),
    [
        *((trait, "") for trait in ("lru", "zero-lasts", "asserts", "limits-ttl")),
        ("whole-seconds", "precision=0"),
        ("", "persistent=true"),
    ],
)
def test_no_dialect_is_accused(trait, declarations):
    TRAITS.add(trait)
    subject = subject_of(Store, declarations)
    for data in histories(200):
        check(data, subject)


def test_many_writes_may_evict_from_a_ring_buffer():
    TRAITS.add("ring")
    check(history('set "a", "x", null', 'repeat "b", "x", 100', 'get "a"'), subject_of(Store))


def test_a_store_with_all_operations_satisfies_every_check_and_claim():
    subject = subject_of(usual_stores.Cache)
    for number, data in enumerate(histories(300)):
        check(data, subject)
        for claim in COMPARISON.claims(subject, data) if number % 8 == 0 else ():
            check(claim.data, subject)


@pytest.mark.parametrize(
    ("bug", "line"),
    [
        ("stale", 'store.set("a", "y", ttl=0)'),
        ("needs-order", "now -= 1  # the clock goes back"),
        ("needs-order two-clocks", "behind += 1  # the clock goes back"),
    ],
)
def test_a_bug_is_found_and_its_test_guards_the_fix(bug, line, request):
    TRAITS.update(bug.split())
    subject = subject_of(Store)

    def search():
        for data in histories(0):
            check(data, subject)

    source = findings.source_of(machine_findings.demonstrated("kv", subject, search))

    assert line in source
    assert not findings.passes(source, request), source
    TRAITS.clear()
    assert findings.passes(source, request), source


def compared(before, after, inputs):
    """Return whether an answer differs, and the failures of claims that held before."""
    subjects = {(): subject_of(Store), ("persistent = true",): subject_of(Store, "persistent=true")}
    subject = subjects[()]

    def on(traits, function, *arguments):
        TRAITS.clear()
        TRAITS.update(traits.split())
        return function(*arguments)

    def failure(claim):
        return same_failure.error_of(lambda: check(claim.data, subjects[claim.declarations]))

    differs, broken = False, set()
    for data in inputs:
        old, new = (repr(on(traits, COMPARISON.send, subject, data)) for traits in (before, after))
        differs |= old != new
        for claim in COMPARISON.claims(subject, data) if old != new else ():
            if (error := on(after, failure, claim)) and not on(before, failure, claim):
                broken.add(getattr(error, "oracle", type(error).__name__))
        if broken:
            break
    return differs, broken


def wide_inputs(count):
    subject, rng, words = subject_of(Store), random.Random(1), Words((), (500,))
    fixed = [*COMPARISON.examples(subject)]
    mutated = (COMPARISON.mutate(subject, rng.choice(fixed), words, rng) for _ in range(count))
    return itertools.chain(fixed, mutated)


@pytest.mark.parametrize(
    ("bug", "key"),
    [("stale", WRONG), ("long-lasts", KEEPS), ("overwrite-evicts", LOSES), ("unsaved", LOSES)],
)
def test_a_change_with_a_direction_breaks_a_claim(bug, key):
    assert key in compared("", bug, wide_inputs(1500))[1]


@pytest.mark.parametrize("policy", ["zero-lasts", "lru", "asserts"])
def test_a_change_of_policy_only_differs(policy):
    lru = history("limit 2", *(f'set "{key}", "x", null' for key in "ab"), 'get "a"', "fill 1")
    inputs = [lru + b'\nget "a"', *wide_inputs(60)]

    assert compared("", policy, inputs) == (True, set())


def test_an_old_flaw_in_an_earlier_call_hides_nothing():
    data = history('get ""', 'set "a", "x", null', 'set "a", "y", 0', 'get "a"')

    assert compared("empty-key-raises", "empty-key-raises stale", [data]) == (True, {WRONG})


def test_reducing_keeps_the_demand_and_the_judged_call():
    data = history('set "b", "long", 7.5', "wait 100", 'get "b"')
    *_, claim, _close = COMPARISON.claims(subject_of(Store), data)
    smaller = [FORMAT.decode(each.data) for each in COMPARISON.smaller_claims(claim)]

    assert {(each[0].name, each[-1].name) for each in smaller} == {("judge", "get")}


@pytest.mark.parametrize(
    "line",
    [
        'get "../a"',
        'get "/a"',
        "wait -1",
        "wait NaN",
        "fill 1.5",
        'set "a"',
        "get [[",
        "\xff",
        "x 1",
    ],
)
def test_an_unsafe_or_malformed_line_is_skipped(line):
    assert FORMAT.decode(history(line, "clear")) == [("clear", ())]
