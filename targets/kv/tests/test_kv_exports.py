"""Every planted bug of a store is found, and its exported test gives the verdict of the replay."""

import collections
import functools
import time
import types

import pytest
from hypothesis import strategies as st

from fuzzfarm.targets.kit.races import threads
from fuzzfarm.targets.kv.checks.machine import in_process
from fuzzfarm.targets.kv.checks.machine.in_process_data import SIMILAR_KEYS
from fuzzfarm.targets.kv.checks.machine.in_process_judging import COUNTS, KEEPS, LOSES, WRONG
from fuzzfarm.targets.kv.checks.machine.in_process_steps import StoreSteps
from fuzzfarm.targets.kv.tests import clocks, racing, test_kv_findings, usual_stores
from fuzzfarm.targets.kv.tests import test_kv_own_code as own
from fuzzfarm.targets.kv.tests.reference_store import ReferenceStore
from fuzzfarm.targets.kv.tests.test_kv_faults_as_code import FOUND, RACES
from fuzzfarm.targets.kv.tests.test_kv_operations import BUGS
from fuzzfarm.targets.kv.tests.test_kv_races import DEADLOCK
from fuzzfarm.targets.kv.tests.test_kv_races import RACES as RACING_STORES
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests import exports, findings, machines, races
from fuzzfarm.targets.tests.machine_findings import (
    MOST_LINES,
    demonstrated,
    machine_of,
    pasted,
    played,
)
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.scripts import Step
from fuzzfarm.targets.toolkit.world import surroundings

pytestmark = pytest.mark.integration

OWN_BUGS = [
    (own.Lazy, "", "stale", [LOSES]),
    (own.Lazy, "", "revive", [KEEPS]),
    (own.Lazy, "", "counts", [COUNTS]),
    (own.Lazy, "", "ignores-by", [WRONG]),
    (own.Lazy, "", "leak", ["the store rejects a write although it has room"]),
    (own.Lazy, "precision=0", "late", [KEEPS, COUNTS]),
    (own.InMilliseconds, "", "stale", [LOSES]),
    (own.WithDurations, "", "revive", [KEEPS]),
    (own.released, "", "revive", [KEEPS]),
    (own.WithTimers, "", "stale", [LOSES]),
    (own.Small, "capacity=4", "larger", ["the store exceeds its capacity"]),
    (own.Small, "capacity=4", "smaller", [LOSES]),
    (test_kv_findings.Faulty, "", "empty", []),
    (test_kv_findings.Faulty, "", "raises", []),
    (test_kv_findings.Faulty, "", "triples", []),
    (test_kv_findings.Faulty, "", "counts-text", []),
    (test_kv_findings.Strict, "methods.delete=remove", "keeps", []),
]
"""Each store with its declarations, its bug, and the crash keys that this may have."""
CLOCKS = (
    clocks.Wall,
    clocks.Monotonic,
    clocks.Nanoseconds,
    clocks.Imported,
    clocks.ClassAttribute,
    clocks.Default,
    clocks.Required,
    clocks.Dates,
    clocks.hidden,
    clocks.Awaited,
    clocks.AwaitedWall,
    clocks.AwaitedDates,
    clocks.Timers,
)
DEADLOCKS = {
    "threads in a deadlock": (racing.Deadlocking, "Locked", DEADLOCK),
    "tasks in a deadlock": (racing.AwaitedDeadlock, "Awaited", DEADLOCK),
}


def search(machine):
    machines.run(machine, 3000, 1)


def exported(code, declarations, name, injecting, keys=(), search=search):
    """Search for a bug once, and return it with the test of its first failure."""
    violations = []

    def run():
        try:
            search(machine)
        except Violation as violation:
            violations.append(violation)
            raise

    with pytest.MonkeyPatch.context() as patching:
        for attribute, value in injecting.items():
            patching.setattr(attribute, value)
        machine, subject = machine_of("kv", code, declarations)
        found = demonstrated("kv", subject, run)
    assert all(violation.owed for violation in violations)
    assert not keys or violations[-1].oracle in keys
    if code.__module__ == usual_stores.__name__:  # the other modules are slow to import
        switching = Step(f"import {code.__module__} as stores; stores.BUGS.add({name!r})")
        session = types.SimpleNamespace(session=[switching, *found.session])
        assert pasted(session)[:100] == found.session[-1].outcome[:100]  # a finding cuts the rest
    source = findings.source_of(found)
    assert findings.own_lines(source) <= MOST_LINES, source
    return exports.Bug(f"{code.__name__}: {name}", source, [code.__module__], injecting)


def replay(subject, story):
    steps = StoreSteps(subject)
    try:
        for step in story:
            steps.take(*step)
    finally:
        steps.abandon()


def switch(module, bug):
    return {f"{module.__name__}.BUGS": {bug}}


@pytest.mark.nightly
def test_the_faults_of_the_reference(tmp_path):
    bugs = [
        exported(ReferenceStore, declarations, fault, exports.planted(fault))
        for fault, declarations in FOUND.items()
    ]
    assert exports.wrong_verdicts(tmp_path, bugs) == []


@pytest.mark.nightly
def test_the_bugs_in_the_usual_operations(tmp_path):
    bugs = [
        exported(*subject, bug, switch(usual_stores, bug))
        for subject, names in BUGS.items()
        for bug in names
    ]
    assert exports.wrong_verdicts(tmp_path, bugs) == []


@pytest.mark.nightly
def test_the_bugs_that_confuse_similar_keys(tmp_path, monkeypatch):
    def search_each_set(machine):  # Hypothesis's own search rarely changes a first choice
        for keys in SIMILAR_KEYS:
            monkeypatch.setattr(in_process, "ANY_KEYS", st.just(keys))
            machines.run(machine, 15, 1)

    found = functools.partial(exported, usual_stores.Plain, "", search=search_each_set)
    bugs = [found(bug, switch(usual_stores, bug)) for bug in usual_stores.KEY_BUGS]
    assert exports.wrong_verdicts(tmp_path, bugs) == []


def test_a_fix_may_reject_the_unusual_data_of_any_step(tmp_path, monkeypatch):
    stories = [
        ("strips", [("set", "a", " x", None), ("get", "a")]),
        ("folds-case", [("set", "A", "x", None), ("get", "a")]),
        ("ends-at-zero", [("set", "a\0", "x", None), ("get", "a\0b")]),
        ("folds-case", [("set", "a", "x", None), ("get", "A")]),
        ("folds-case", [("set", "a", "x", None), ("delete", "A"), ("get", "a")]),
    ]
    bugs = []
    for bug, story in stories:
        monkeypatch.setattr(usual_stores, "BUGS", set())
        _, subject = machine_of("kv", usual_stores.Plain)
        replay(machine_of("kv", usual_stores.Picky)[1], story)
        usual_stores.BUGS.add(bug)
        found = demonstrated("kv", subject, functools.partial(replay, subject, story))
        assert "rejected" not in "".join(step.code for step in found.session)
        source = findings.source_of(found)
        injecting = switch(usual_stores, bug)
        for fix in ("Plain", "Picky"):
            fixed = findings.source_of(found, ("Plain", fix))
            bugs.append(exports.Bug(bug, source, [usual_stores.__name__], injecting, {}, fixed))
    assert exports.wrong_verdicts(tmp_path, bugs) == []


@pytest.mark.nightly
def test_the_bugs_in_stores_of_other_shapes(tmp_path):
    bugs = [
        exported(code, declarations, bug, switch(own, bug), keys)
        for code, declarations, bug, keys in OWN_BUGS
    ]
    # The search has no watchdog here, so only the exported test meets a call that really blocks.
    hang = exported(test_kv_findings.Faulty, "", "hangs", switch(own, "hangs"))
    bugs.append(hang._replace(injecting=switch(own, "blocks")))
    assert exports.wrong_verdicts(tmp_path, bugs) == []


@pytest.mark.nightly
def test_every_way_of_reading_the_clock_is_replaced(tmp_path, monkeypatch):
    surroundings.install()  # a run does that before it imports the code
    monkeypatch.setattr(clocks.ClassAttribute, "now", staticmethod(time.monotonic))
    bugs = []
    for bug, steps in (("stale", test_kv_findings.STALE), ("late", test_kv_findings.LATE)):
        for code in CLOCKS:
            if code is clocks.hidden and bug == "stale":  # its test waits in real time
                continue
            with monkeypatch.context() as patching:
                patching.setenv("KV_BUG", bug)
                found = played("kv", code, "", steps)
                assert pasted(found) == found.session[-1].outcome
            source = findings.source_of(found)
            assert findings.own_lines(source) <= MOST_LINES
            assert ("time.sleep(" in source) == (code is clocks.hidden)
            assert ("freezegun" in source) == (code in (clocks.Dates, clocks.AwaitedDates))
            name = f"{code.__name__}: {bug}"
            bugs.append(exports.Bug(name, source, [clocks.__name__], {"$KV_BUG": bug}))
    assert exports.wrong_verdicts(tmp_path, bugs) == []


@pytest.mark.nightly
@pytest.mark.skipif(not threads.can_choose_switches(), reason="needs Linux")
def test_the_races(tmp_path):
    bugs = []
    for name, (store, fix, plan, *_) in (RACING_STORES | DEADLOCKS).items():
        found = races.demonstrated("kv", store, plan)
        fixed = findings.source_of(found, (store.__name__, fix))
        source = findings.source_of(found)
        bugs.append(exports.Bug(name, source, [racing.__name__], fixed_source=fixed))
    for fault, operation in RACES.items():
        key = f"concurrent: no serial order, within {operation}"
        injecting = exports.planted(fault)
        with pytest.MonkeyPatch.context() as patching:
            patching.setattr(*next(iter(injecting.items())))
            plan = races.searched("kv", ReferenceStore, examples=600, until=key)[key]
            source = findings.source_of(races.demonstrated("kv", ReferenceStore, plan))
        bugs.append(exports.Bug(fault, source, [ReferenceStore.__module__], injecting))
    assert exports.wrong_verdicts(tmp_path, bugs) == []


@pytest.mark.parametrize(
    ("module", "code", "bug", "asked"),
    [
        (usual_stores, usual_stores.Cache, "batch-writes-nothing", "is set_many() meant"),
        (own, test_kv_findings.Strict, "keeps", "is remove() meant"),
    ],
)
def test_a_bug_that_needs_a_declared_method_is_a_question_without(
    module, code, bug, asked, monkeypatch
):
    monkeypatch.setattr(remarks, "_counts", collections.Counter())
    monkeypatch.setattr(module, "BUGS", {bug})
    try:
        machine_of("kv", code)
    except FarmError as question:  # no check can run without `delete`
        report = str(question)
    else:
        report = remarks.describe()

    assert asked in report
