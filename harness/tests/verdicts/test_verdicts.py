"""Exit codes and crash states agree with a plain model, in any order of edits and commands."""

from __future__ import annotations

import os
import pathlib

import pytest

from fuzzfarm.harness.tests.verdicts.failures.session import FailureSession
from fuzzfarm.harness.tests.verdicts.inputs.project import Kind
from fuzzfarm.harness.tests.verdicts.inputs.session import InputSession
from fuzzfarm.harness.tests.verdicts.layouts.session import LayoutSession
from fuzzfarm.harness.tests.verdicts.machine import explore
from fuzzfarm.harness.tests.verdicts.search import search
from fuzzfarm.harness.tests.verdicts.session import Session
from fuzzfarm.harness.tests.verdicts.subjects.session import SubjectSession

COMMANDS = {"run", "diff", "gate", "keep", "accept", "undo", "verify"}
LIFE_OF_A_BUG = (
    "add a bug to measure3",
    "gate",
    "diff --fail-on crashes",
    "commit",
    "run",
    "keep {crash}",
    "accept {crash}",
    "rename measure3 to weigh3",
    "gate",
    "commit",
    "undo the acceptance of {crash}",
    "fix weigh3",
    "verify",
    "commit",
    "add a bug to weigh3",
    "run",
)
"""Steps in which every command has something to decide. `{crash}` is the first stored crash."""
CHANGING_INPUTS = {
    Kind.CALLS: (
        "break the count 1",
        "run",
        "fix the reported inputs",
        "verify --json",
        "replay {crash}",
        "commit",
        "break the count 3",
        "gate",
        "commit",
        "rewrite the statement",
        "gate",
    ),
    Kind.ASSERTION: (
        "break the count 1",
        "run",
        "fix the reported inputs",
        "reorder the strategy",
        "verify",
        "rename the test",
        "mark {crash}",
        "commit",
        "break the count 3",
        "gate",
    ),
}
CHANGING_SUBJECTS = {
    "a broken sample": (
        "reject some replies",
        "run --seed 1",
        "reject the sample",
        "gate",
        "run --seed 1",
        "run --seed 1",
        "raise on the sample",
        "verify",
        "repair the sample",
        "change the signature",
        "reject all replies",
        "run --seed 1",
    ),
    "a worse bug": (
        "reject some replies",
        "declare strict",
        "commit",
        "run --seed 1",
        "reject all replies",
        "move to lab.frames:parse",
        "verify",
        "gate",
        "run --seed 1",
        "move to lab.wire:parse",
        "change the signature",
        "run --seed 1",
        "read all replies",
        "withdraw strict",
        "verify",
    ),
    "a limit": (
        "reject long strings",
        "gate",
        "declare the limit",
        "move to lab.wire:decode",
        "gate",
        "read long strings",
        "run --seed 1",
        "withdraw the limit",
        "verify",
    ),
}
STAYING_RED = {
    bug: (
        f"add the {bug} bug",
        "run --seed 1",
        "run --seed 2",
        "gate",
        "verify",
        "commit",
        "make the harness skipping",
        "verify",
        "run --seed 1",
        "make the harness strict",
        "run --seed 2",
        f"fix the {bug} bug",
        "verify",
        "run --seed 1",
    )
    for bug in ("error", "hang", "rare")
}


def follow(session: Session, steps: tuple[str, ...]) -> None:
    for step in steps:
        session.take(step.format(crash=min(session.farm.crashes, default="")))
    if session.mismatches:
        pytest.fail("\n".join(session.mismatches), pytrace=False)


@pytest.mark.nightly
def test_every_command_agrees_with_the_model_during_the_life_of_a_bug(
    tmp_path: pathlib.Path,
) -> None:
    session = LayoutSession(tmp_path)
    follow(session, LIFE_OF_A_BUG)
    assert set(session.counts) >= COMMANDS


@pytest.mark.nightly
@pytest.mark.parametrize("kind", CHANGING_INPUTS)
def test_verdicts_follow_the_failing_inputs(kind: Kind, tmp_path: pathlib.Path) -> None:
    follow(InputSession(tmp_path, kind), CHANGING_INPUTS[kind])


@pytest.mark.nightly
@pytest.mark.parametrize("history", CHANGING_SUBJECTS)
def test_a_subject_cannot_weaken_its_contract(history: str, tmp_path: pathlib.Path) -> None:
    follow(SubjectSession(tmp_path), CHANGING_SUBJECTS[history])


@pytest.mark.nightly
@pytest.mark.parametrize("bug", STAYING_RED)
def test_a_failure_stays_red_until_its_fix(bug: str, tmp_path: pathlib.Path) -> None:
    follow(FailureSession(tmp_path), STAYING_RED[bug])


@pytest.mark.nightly
def test_every_command_agrees_with_the_model_in_random_sessions(tmp_path: pathlib.Path) -> None:
    used: set[str] = set()
    for seed in (3, 5, 7):
        session = LayoutSession(tmp_path / str(seed))
        explore(session, seed)
        if session.mismatches:
            pytest.fail(session.mismatches[0], pytrace=False)
        used.update(session.counts)
    assert used >= COMMANDS, "choose seeds whose sessions use every command"


@pytest.mark.nightly
def test_a_long_search_finds_no_mismatch(tmp_path: pathlib.Path) -> None:
    minutes = float(os.environ.get("VERDICTS_MINUTES", "10"))
    seed = int(os.environ.get("VERDICTS_SEED", "100"))
    assert search(tmp_path, minutes, seed) == 0, "the output has the steps of each mismatch"
