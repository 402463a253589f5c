"""A finding of a store is a few calls, and a test that needs nothing of fuzzfarm."""

import threading

import pytest

from fuzzfarm.targets.kv.explaining.assessing import assess
from fuzzfarm.targets.kv.tests import clocks
from fuzzfarm.targets.kv.tests import test_kv_own_code as stores
from fuzzfarm.targets.tests import findings
from fuzzfarm.targets.tests.machine_findings import MOST_LINES, played, transcript
from fuzzfarm.targets.toolkit.explanations import FailedCase
from fuzzfarm.targets.toolkit.oracles import Hang
from fuzzfarm.targets.toolkit.rules import Severity
from fuzzfarm.targets.toolkit.source_lines import Part

STALE = [("set", "ab", "y", 60), ("get", "b"), ("wait", 5), ("repeat", "ab", "5", "overwrite")]
LATE = [("set", "b", "y", 5), ("reach_deadline", 1), ("get", "b")]
EXPIRED = [("set", "b", "x", 5), ("wait", 60)]
STALE_NEEDS = ("a second write of a key", "a time to live", "time that passes")


class Faulty(stores.Lazy):
    """A store with the bugs that `Lazy` lacks."""

    def get(self, key):
        value = super().get(key)
        if value == b"" and "raises" in stores.BUGS:
            return value[0]
        if value == b"y" and "hangs" in stores.BUGS:
            raise Hang
        if value == b"y" and "blocks" in stores.BUGS:
            threading.Event().wait()
        return (value or None) if "empty" in stores.BUGS else value

    def ttl(self, key):
        return super().ttl(key) * (3 if "triples" in stores.BUGS else 1)

    def incr(self, key, by=1):
        if "counts-text" in stores.BUGS and not (self.get(key) or b"0").isdigit():
            return by
        return super().incr(key, by)


class Strict(stores.Dated):
    def remove(self, key):
        if "keeps" not in stores.BUGS:
            super().remove(key)


class OnlyOperators:
    """A cache of four keys, which raises KeyError by accident for a missing one."""

    def __init__(self):
        self.rows = stores.Small()

    def __getitem__(self, key):
        return self.rows[key]

    def __setitem__(self, key, value):
        self.rows[key] = value

    def __delitem__(self, key):
        if "keeps" not in stores.BUGS:
            del self.rows[key]


class Factory:
    def make(self):
        return stores.Lazy()


def found_with(bug, code, declarations, steps, monkeypatch):
    monkeypatch.setattr(stores, "BUGS", {bug})
    return played("kv", code, declarations, steps)


def test_a_story_has_only_the_steps_that_it_needs(monkeypatch):
    monkeypatch.setenv("KV_BUG", "stale")
    found = played("kv", clocks.Wall, "", STALE)

    assert transcript(found).splitlines() == [
        ">>> import time",
        f">>> from {clocks.__name__} import Wall",
        ">>> now = 1_700_000_000.0",
        ">>> time.time = lambda: now",
        ">>> store = Wall()",
        '>>> store.set("a", b"x", ttl=2)',
        '>>> store.set("a", b"x")',
        ">>> now += 3",
        '>>> store.get("a")',
        "None",
    ]
    assert (found.function, found.expected) == (f"{clocks.__name__}.Wall", "b'x'")
    assert (found.line.function, found.line.part) == ("Wall.get", Part.RETURNED)


@pytest.mark.parametrize(
    ("code", "declarations", "bug", "steps", "needs"),
    [
        (stores.Lazy, "", "stale", STALE, STALE_NEEDS),
        (
            stores.Lazy,
            "",
            "stale",
            [*STALE[:1], ("set", "ab", "", None), ("ttl", "ab")],
            STALE_NEEDS,
        ),
        (
            stores.Lazy,
            "",
            "stale",
            [
                ("incr", "a", 2),
                ("expire", "a", 5),
                ("set", "a", "5", None),
                ("wait", 60),
                ("incr", "a", 1),
            ],
            STALE_NEEDS,
        ),
        (stores.InMilliseconds, "", "stale", STALE, STALE_NEEDS),
        (stores.WithDurations, "", "stale", STALE, STALE_NEEDS),
        (
            stores.Lazy,
            "",
            "revive",
            [*EXPIRED, ("expire", "b", 5)],
            ("a new deadline", *STALE_NEEDS[1:]),
        ),
        (stores.Lazy, "", "counts", [*EXPIRED, ("delete", "b")], ("a deletion", *STALE_NEEDS[1:])),
        (
            stores.Lazy,
            "precision=0",
            "late",
            [*LATE[:1], ("wait", 5), ("get", "b")],
            STALE_NEEDS[1:],
        ),
        (stores.Lazy, "", "ignores-by", [("incr", "b", 2)], ("a counter",)),
        (stores.Lazy, "", "leak", [("repeat", "b", "long" * 10, "overwrite")], ()),
        (stores.Small, "capacity=4", "larger", [("fill", 5)], ()),
        (stores.Small, "capacity=4", "smaller", [("fill", 0)], ("a full store",)),
        (OnlyOperators, "capacity=4", "larger", [("fill", 5)], ()),
        (OnlyOperators, "", "keeps", [("set", "b", "y", None), ("delete", "b")], ("a deletion",)),
        (Factory.make, "", "ignores-by", [("incr", "b", 2)], ("a counter",)),
        (Faulty, "", "empty", [("set", "b", "", 60)], ("an empty value",)),
        (Faulty, "", "raises", [("set", "b", "", 60)], ("an empty value",)),
        (
            Faulty,
            "",
            "triples",
            [*LATE[:1], ("ttl", "b")],
            ("a query for the time to live", "a time to live"),
        ),
        (Faulty, "", "counts-text", [("set", "b", "y", None), ("incr", "b", 2)], ("a counter",)),
        (
            Strict,
            "methods.delete=remove",
            "keeps",
            [("set", "b", "y", 60), ("delete", "b")],
            ("a deletion",),
        ),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
@pytest.mark.integration
def test_the_test_fails_until_the_bug_is_fixed(code, declarations, bug, steps, needs, request):
    monkeypatch = request.getfixturevalue("monkeypatch")
    found = found_with(bug, code, declarations, steps, monkeypatch)
    source = findings.source_of(found)

    assert found.needs == needs
    assert findings.own_lines(source) <= MOST_LINES
    assert not findings.passes(source, request)
    stores.BUGS.clear()
    assert findings.passes(source, request), source


def test_repeated_writes_are_a_loop_with_the_least_count(monkeypatch):
    steps = [("repeat", "b", "long" * 10, "overwrite")]
    found = found_with("leak", stores.Lazy, "", steps, monkeypatch)

    assert found.session[-2].code.startswith("for _ in range(10):\n")
    assert (found.line.code, found.line.part) == ("raise FullError", Part.RAISED)


def test_an_exceeded_capacity_is_shown_as_a_count(monkeypatch):
    found = found_with("larger", stores.Small, "capacity=4", [("fill", 5)], monkeypatch)

    assert (found.severity, found.session[-1].outcome) == (Severity.RESOURCES, "5")


def test_a_call_that_hangs_is_not_made_again(monkeypatch):
    found = found_with("hangs", Faulty, "", [("set", "b", "y", None), ("get", "b")], monkeypatch)

    assert found.session[-1] == ('store.get("b")', "(no answer)")
    assert "signal.alarm(" in found.test.body


def test_a_server_keeps_its_usual_report():
    assert assess(FailedCase("agree", b"GET a\n", object(), ValueError())) is None
