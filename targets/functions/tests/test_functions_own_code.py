"""The checks of `functions` and `wasm:limits` on a runtime that is a Python class or function."""

import threading

import pytest

from fuzzfarm.targets.functions.own import rules, suites
from fuzzfarm.targets.functions.tests import small_runtime
from fuzzfarm.targets.functions.tests.small_runtime import Minimal, Runtime, run
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests import exports, findings, own_code
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.wasm.checks import rules as wasm_rules

OF_FUNCTIONS = {
    "accepts-anything": rules.VALIDATES,
    "stale-module": rules.INVOKES,
    "removes-prefix": rules.LISTS,
    "removes-nothing": rules.REGISTRY,
    "list-omits-last": rules.LISTS,
    "wrong-hash": rules.HASHES,
    "disabled-runs": rules.DISABLES,
    "no-entry-succeeds": rules.INVOKES,
    "timeout-succeeds": rules.INVOKES,
    "timeout-is-500": rules.STATUSES,
    "global-memory": rules.LIMITS,
    "stale-payload": rules.PAYLOADS,
    "short-payload": rules.PAYLOADS,
    "errors-unrecorded": rules.RECORDS,
    "shared-log": rules.LOGS,
    "no-log": rules.LOGS,
    "redacts-once": rules.SECRETS,
    "cuts-before-redacting": rules.SECRETS,
    "trigger-prefix": rules.TRIGGERS,
    "queue-never-fires": rules.TRIGGERS,
    "owner-ignores-case": rules.ROW_SECURITY,
    "deletes-all-rows": rules.ROW_SECURITY,
    "hides-own-rows": rules.OWN_ROWS,
}
OF_LIMITS = {
    "no-memory-limit": wasm_rules.MEMORY_LIMIT,
    "one-page-more": wasm_rules.MEMORY_LIMIT,
    "timeout-succeeds": wasm_rules.REPORTS_TRAPS,
    "timeout-poisons": wasm_rules.RECOVERS,
}
SUBJECTS = (("functions", Runtime, OF_FUNCTIONS), ("wasm", run, OF_LIMITS))
BUGS = [(target, code, bug, rule) for target, code, bugs in SUBJECTS for bug, rule in bugs.items()]


class Replacing(Runtime):
    _add = Minimal._add


def run_for_seconds(module, milliseconds, memory_bytes):
    return milliseconds >= 1000 and run(module, milliseconds, memory_bytes)


class Idle:
    def deploy(self, _name, _module):
        pass

    def invoke(self, _name, _payload):
        pass


@pytest.mark.parametrize(
    ("target", "code"), [("functions", Runtime), ("functions", Minimal), ("wasm", run)]
)
def test_a_correct_runtime_passes(target, code):
    assert own_code.failures(target, code, executions=150) == {}


@pytest.mark.nightly_cases(
    "functions-Runtime-accepts-anything-rule0", "functions-Runtime-removes-prefix-rule2"
)
@pytest.mark.integration
@pytest.mark.parametrize(("target", "code", "bug", "rule"), BUGS)
def test_a_bug_breaks_its_rule(monkeypatch, target, code, bug, rule):
    monkeypatch.setattr(small_runtime, "BUG", bug)
    assert own_code.breaks(target, code, "", rule)


@pytest.mark.nightly
def test_each_exported_test_gives_the_verdict_of_a_replay(monkeypatch, tmp_path):
    bugs = []
    for target, code, bug, _ in BUGS:
        monkeypatch.setattr(small_runtime, "BUG", bug)
        found = findings.first(target, code)
        assert found.test is not None, (bug, found)
        assert sum("runtime." in step.code for step in found.session) <= 8, found.session
        switch = {f"{small_runtime.__name__}.BUG": bug}
        bugs.append(exports.Bug(bug, findings.source_of(found), [small_runtime.__name__], switch))
    assert exports.wrong_verdicts(tmp_path, bugs) == []


def test_a_runtime_that_has_rejected_taken_names_must_go_on_doing_so():
    assert own_code.breaks("functions", Replacing, "provides=unique-names", rules.UNIQUE_NAMES)


def test_a_runtime_may_validate_at_the_first_call(monkeypatch):
    monkeypatch.setattr(small_runtime, "BUG", "accepts-anything")
    assert own_code.failures("functions", Minimal, "validates=false", executions=30) == {}


@pytest.mark.parametrize(("target", "code"), [("functions", Minimal), ("wasm", run)])
def test_an_unusual_entry_point_has_to_be_declared(monkeypatch, target, code):
    monkeypatch.setattr(small_runtime, "ENTRY", "on_event")
    with pytest.raises(FarmError, match='declare the exports that it calls, as in shape = "calls'):
        own_code.jobs(target, code)
    shape = "shape=calls alloc(i32) -> i32, on_event(i32, i32) -> i64"
    assert own_code.failures(target, code, shape, executions=10) == {}
    with pytest.raises(FarmError, match="names no exports"):
        own_code.jobs(target, code, "shape=calls on_event(text)")


def test_a_runtime_that_runs_nothing_does_not_pass():
    with pytest.raises(FarmError, match="a module that traps counts as a success"):
        own_code.jobs("functions", Idle)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("scenario", "bug"),
    [("concurrent 0.2", "first-payload"), ("leak 0.2", "leak"), ("memory 1", "no-memory-limit")],
)
def test_a_scenario_fails_only_on_its_bug(monkeypatch, scenario, bug):
    _, subject = own_code.jobs("functions", Runtime)
    assert "skipped" not in suites.check_stress(scenario.encode(), subject)
    monkeypatch.setattr(small_runtime, "BUG", bug)
    with pytest.raises(Violation, match="misses its threshold"):
        suites.check_stress(scenario.encode(), subject)


@pytest.mark.integration
def test_a_loop_that_goes_on_after_its_timeout_fails_the_scenario(monkeypatch):
    _, subject = own_code.jobs("functions", Runtime)
    is_over = threading.Event()
    execute = small_runtime._execute

    def spin():
        while not is_over.is_set():
            pass

    def abandon(module, milliseconds, *more):
        if milliseconds == 2000:
            threading.Thread(target=spin).start()
        return execute(module, milliseconds, *more)

    monkeypatch.setattr(small_runtime, "_execute", abandon)
    try:
        with pytest.raises(Violation, match="the loop goes on"):
            suites.check_stress(b"timeout 1", subject)
    finally:
        is_over.set()


def test_a_runtime_with_whole_seconds_is_tested_with_those(monkeypatch):
    monkeypatch.setattr(small_runtime, "BUG", "timeout-succeeds")
    assert own_code.breaks("wasm", run_for_seconds, "", wasm_rules.REPORTS_TRAPS)


def run_for_long(module, milliseconds, memory_bytes):
    return milliseconds >= 5000 and run(module, milliseconds, memory_bytes)


def test_a_runtime_that_rejects_every_short_limit_does_not_pass():
    with pytest.raises(FarmError, match="its time limit cannot be tested"):
        own_code.jobs("wasm", run_for_long)
