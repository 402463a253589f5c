"""The machine tests all usual operations of the user's store, and opens and closes it."""

import collections
import math
import threading
import time

import pytest
from hypothesis import strategies as st
from hypothesis.stateful import RuleStrategy

from fuzzfarm.targets.kv.checks.machine import in_process
from fuzzfarm.targets.kv.checks.machine.in_process_data import SIMILAR_KEYS
from fuzzfarm.targets.kv.checks.machine.in_process_judging import StoreLog
from fuzzfarm.targets.kv.checks.machine.in_process_steps import StoreSteps
from fuzzfarm.targets.kv.subjects import program
from fuzzfarm.targets.kv.tests import usual_stores as stores
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests import machines
from fuzzfarm.targets.tests.machine_findings import machine_of, played, searched
from fuzzfarm.targets.toolkit import remarks

RENAMED = "methods.get=fetch&methods.delete=forget&methods.touch=prolong"
BUGS = {
    (stores.Plain, ""): stores.VALUE_BUGS,
    (stores.Cache, ""): (
        *("item-sees-expired", "add-sees-expired", "add-ignores-ttl", "touch-revives"),
        *("misses-empty", "pop-keeps", "counts-one-more", "merges-values"),
        *("deletes-while-iterating", "clear-keeps-timed", "sweeps-early", "sweep-stops"),
        *("batch-sees-expired", "batch-ignores-ttl", "batch-stops", "peek-sees-expired"),
    ),
    # Without the declaration, this is a question: see `test_kv_exports.py`.
    (stores.Cache, "provides=set-many"): ("batch-writes-nothing",),
    (stores.Renamed, RENAMED): ("touch-revives",),
    (stores.Recent, "capacity=4&evicts=lru"): ("read-is-no-use", "overwrite-is-no-use"),
    (stores.Journal, "persistent=true"): ("forgets-deletions", "buffers"),
    (stores.InThread, ""): ("drops-binary",),
    (stores.WithTimerThreads, ""): ("keeps-timer",),
    (stores.WithTwoClocks, ""): (),
}


@pytest.fixture(autouse=True)
def fresh(monkeypatch):
    monkeypatch.setattr(stores, "BUGS", set())
    monkeypatch.setattr(remarks, "_counts", collections.Counter())


def search(code, declarations="", examples=60):
    machines.run(machine_of("kv", code, declarations)[0], examples, 1)


@pytest.mark.nightly_cases(
    "Cache-",
    "Cache-provides=set-many",
    "Recent-capacity=4&evicts=lru",
    "Journal-persistent=true",
    "InThread-",
    "WithTimerThreads-",
)
@pytest.mark.integration
@pytest.mark.parametrize(("code", "declarations"), BUGS)
def test_a_correct_store_passes(code, declarations):
    search(code, declarations)


@pytest.mark.nightly_cases(
    "Recent-capacity=4-read-is-no-use",
    "Recent-capacity=4&evicts=fifo-read-is-no-use",
    "Journal--forgets-deletions",
    "Journal-persistent=true&buffered=true-buffers",
    "Cache-methods.pop=-pop-keeps",
)
@pytest.mark.integration
@pytest.mark.parametrize(
    ("code", "declarations", "behavior"),
    [
        (stores.Plain, "simple-keys=true", "folds-case"),
        (stores.Recent, "capacity=4", "read-is-no-use"),
        (stores.Recent, "capacity=4&evicts=fifo", "read-is-no-use"),
        (stores.Journal, "", "forgets-deletions"),
        (stores.Journal, "persistent=true&buffered=true", "buffers"),
        (stores.Cache, "methods.pop=", "pop-keeps"),
        (stores.Cache, "lacks=complete-sweep", "sweep-stops"),
    ],
)
def test_only_what_the_store_promises_is_demanded(code, declarations, behavior, monkeypatch):
    monkeypatch.setattr(in_process, "ANY_KEYS", st.just(SIMILAR_KEYS[0]))
    stores.BUGS.add(behavior)
    search(code, declarations)


def test_an_exact_length_leaves_out_expired_keys():
    found = played("kv", stores.Cache, "exact-length=true", [("outlive", "a", "x", 2), ("length",)])

    assert (found.session[-1], found.expected) == (("len(store)", "1"), "0")


class CountingAtDeadline(stores.Cache):
    def incr(self, key, by):
        value, deadline = self.rows.get(key, (0, 0))
        self.rows[key] = (value + by, deadline) if time.time() <= deadline else (by, math.inf)
        return self.rows[key][0]


def test_a_text_at_its_deadline_is_no_failing_counter():
    steps = [("set", "a", "x", 1), ("wait", 1), ("incr", "a", 1)]
    with pytest.raises(AssertionError, match="the code passes"):
        played("kv", CountingAtDeadline, "", steps)


def test_a_later_operation_leaves_the_other_rules_in_their_places():
    machine, _ = machine_of("kv", stores.Cache)
    names = [rule.function.__name__ for rule in RuleStrategy(machine()).rules]

    assert " ".join(names) == (
        "clear length sweep contains delete delete_many fill get get_many iterate pop "
        "reach_deadline renew_and_fill reopen ttl wait expire incr repeat_long set_many add "
        "count_from outlive repeat set set_unusual peek"
    )


def test_a_program_is_offered_a_later_operation():
    (interface,) = program.INTERFACES

    assert interface.operation("store.peek").is_optional


def test_the_methods_that_are_never_called_are_named():
    machine_of("kv", stores.Cache)

    assert ": statistics(), which the run never called" in remarks.describe()


@pytest.mark.parametrize(
    ("code", "declarations", "message"),
    [
        (stores.Renamed, "", "no suitable method get or delete.*`methods`"),
        (stores.Cache, "methods.pop=take", "methods.pop names 'take', but Cache has no such"),
        (stores.Cache, "methods.pop=clear", r"can be called like pop\(key\)"),
        (stores.Cache, "methods.shift=pop", "unknown operation 'shift'"),
        (stores.Cache, "persistent=true", "needs a parameter such as `folder` or `path`"),
        (stores.ReadByRealClock, "", "a clock that cannot be replaced"),
    ],
)
def test_a_store_that_does_not_fit_is_refused_with_the_cause(code, declarations, message):
    with pytest.raises(FarmError, match=message):
        machine_of("kv", code, declarations)


class OnServer(stores.Cache):
    """A store whose keys expire only while the process really sleeps."""

    has_slept = False

    def _has(self, key, _bug=None):
        return key in self.rows and not OnServer.has_slept


def test_a_store_with_a_real_clock_is_refused_instead_of_blamed(monkeypatch):
    def expire_keys(seconds):
        # A thread of another test may be polling.
        if threading.current_thread() is threading.main_thread() and seconds >= 1:
            monkeypatch.setattr(OnServer, "has_slept", True)

    monkeypatch.setattr(time, "sleep", expire_keys)
    with pytest.raises(FarmError, match="a clock that cannot be replaced"):
        machine_of("kv", OnServer)


def test_a_method_with_a_real_clock_is_left_out():
    _, subject = machine_of("kv", stores.WithTwoClocks)

    assert {"contains", "expire", "add"} & subject.operations == {"add"}
    assert "__contains__, touch (the clock cannot be replaced there)" in remarks.describe()


@pytest.mark.integration
def test_every_store_is_closed_even_after_a_failure(monkeypatch):
    monkeypatch.setattr(stores.Journal, "opened", 0)
    stores.BUGS.add("buffers")
    searched("kv", stores.Journal, "persistent=true")

    assert stores.Journal.opened == 0


def test_a_lazy_global_is_not_touched(monkeypatch):
    monkeypatch.setitem(vars(stores), "settings", stores.LazySettings())
    stores.BUGS.add("touch-revives")
    found = played("kv", stores.Cache, "", [("outlive", "a", "x", 2), ("expire", "a", 60)])

    assert found.session
    assert stores.LazySettings.accesses == 0


@pytest.mark.nightly
def test_repeated_writes_are_a_small_share_of_the_calls(monkeypatch):
    counts = collections.Counter()
    repeat = StoreSteps.repeat

    def counted_repeat(self, *arguments):
        before = counts["all"]
        repeat(self, *arguments)
        counts["repeat"] += counts["all"] - before

    monkeypatch.setattr(StoreSteps, "repeat", counted_repeat)
    monkeypatch.setattr(StoreLog, "add", lambda *_: counts.update(["all"]))
    search(stores.Cache, examples=300)

    assert counts["repeat"] < counts["all"] / 3
