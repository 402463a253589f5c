"""Each injected bug is detected by a few steps that pass without it."""

import pytest

from fuzzfarm.targets.functions import TARGET, deploy, rows, secrets
from fuzzfarm.targets.functions.machine.steps import machine
from fuzzfarm.targets.toolkit import faults, notes
from fuzzfarm.targets.toolkit.oracles import Violation


def steps(code, trigger, *rules):
    def play(runtime):
        with runtime.case():
            state = machine(runtime)()
            for name, *drawn in (("begin", code, trigger), *rules):
                getattr(state, name)(*drawn)
                state.is_as_expected()

    return play


def queries(user, text):
    return lambda runtime: rows.check((user, [text]), runtime)


def emits_secret(form="plain", start=0, before="", way="log", history="deployed"):
    plan = secrets.Plan("TOKEN", "qW3rT7zU1oP9aS5dF2gH8jK4", form, start, before, way, history)
    return lambda runtime: secrets.check(plan, runtime)


CALL = "invoke", "a", ["alice"], 1
WRITE = "change_rows", "alice", "UPDATE", False
RESTART = "elapse", 300, True
RIGHTS = "refuse", "rights"
PLAYS = {
    "names-race": steps("echo", "http", *[("race",)] * 40),
    "name-prefix": steps("echo", "http", ("refuse", "name")),
    "cron-unchecked": steps("echo", "http", ("refuse", "schedule")),
    "tokens-unchecked expiry-unchecked start-unchecked expiry-zero": steps("echo", "http", RIGHTS),
    "calls-skip-times times-in-milliseconds": steps("echo", "http", RIGHTS),
    "unknown-deleted stale-hash update-reaches-running": steps(
        "echo", "http", ("while_a_call_runs", "update")
    ),
    "update-unsaved restart-enables disabled-is-500 disabled-triggers": steps(
        "echo", "INSERT", ("switch", "a"), RESTART, CALL, WRITE
    ),
    "global-timeout": steps("loop", "http", CALL),
    "global-memory memory-is-500 errors-unrecorded": steps("allocator", "http", CALL),
    "other-export no-handler-succeeds": steps("no handler", "http", CALL),
    "bounds-unchecked": steps("wild text", "http", CALL),
    "instance-reused body-lost variables-lost log-prefix user-lost": steps(
        "echo", "http", CALL, CALL
    ),
    "always-insert triggers-as-service": steps("echo", "UPDATE", WRITE),
    "trigger-fails-writer queued-dropped": steps("loop", "UPDATE", *[WRITE] * 20),
    "rollback-triggers": steps("echo", "INSERT", ("fail_to_change_rows", "service_role")),
    "never-ticks anonymous-jobs slots-pile-up restart-skips": steps("query", "* * * * *", RESTART),
    "context-ignored reads-unfiltered owner-like": queries("c%", "SELECT count(*) FROM t1"),
    "anonymous-let-in": queries(None, "SELECT * FROM t1"),
    "rows-given-away": queries("alice", "UPDATE t1 SET owner_id = 'bob'"),
    "replaces-hidden": queries("alice", "REPLACE INTO t1 (id, c1) VALUES (100, 1)"),
    "pieces-leak": emits_secret(start=3),
    "base64-shifted": emits_secret("base64", before=":"),
    "error-unredacted output-unredacted config-unredacted process-variables": emits_secret(
        way="panic"
    ),
    "restart-forgets-secrets": emits_secret(history="restarted"),
    "invalid-deployed text-accepted": lambda runtime: deploy.check(b"(module)", runtime),
    "any-size": lambda runtime: deploy.check(b"\0asm\1\0\0\0", runtime),
}


def test_every_injected_bug_has_a_test_input():
    assert sorted(" ".join(PLAYS).split()) == sorted(TARGET.faults)


@pytest.mark.integration
@pytest.mark.parametrize("names", PLAYS)
def test_injected_bugs_are_detected(runtime, names):
    PLAYS[names](runtime)
    for name in names.split():
        with faults.planted(name), pytest.raises(Violation):
            PLAYS[names](runtime)


def test_a_finding_shows_the_module_and_both_statuses(runtime, monkeypatch):
    lines = []
    monkeypatch.setattr(notes, "_sink", lines.append)
    with faults.planted("invalid-deployed"), pytest.raises(Violation) as caught:
        deploy.check(b"(module)", runtime)
    reason = deploy.verdict(b"(module)")
    assert lines == ["module: b'(module)'", f"validation error: {reason!r}"]
    assert caught.value.oracle == f"deploy: an invalid module ({reason}): 201 instead of 400"
    assert "wrong HTTP status: POST /functions/v1/deploy returned b'{" in str(caught.value)
    assert str(caught.value).endswith("\n  expected: 400\n  actual:   201")


def test_a_huge_opcode_is_not_truncated_to_its_low_bits(runtime):
    body = b"\0\x43\0\0\0\0\xfc\x80\x80\x80\x02\x1a\x0b"
    wasm = b"\0asm\1\0\0\0\1\4\1\x60\0\0\3\2\1\0\x0a\x0f\1\x0d" + body
    assert deploy.verdict(wasm) == "unknown opcode"
    deploy.check(wasm, runtime)
