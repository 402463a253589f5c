"""Exit codes and crash states agree with a plain model, in any order of edits and commands."""

from __future__ import annotations

import collections
import os
import pathlib
import time

import pytest

from fuzzfarm.harness.tests.verdicts.machine import explore
from fuzzfarm.harness.tests.verdicts.session import Session

COMMANDS = {"run", "diff", "gate", "keep", "accept", "undo", "verify"}
COMMANDS_IN_A_SESSION = 12
LIFE_OF_A_BUG = (
    *("add a bug to measure3", "gate", "diff --fail-on crashes", "commit", "run"),
    *("keep {crash}", "accept {crash}", "rename measure3 to weigh3", "gate"),
    *("commit", "undo the acceptance of {crash}", "fix weigh3", "verify"),
    *("commit", "add a bug to weigh3", "run"),
)
"""Steps in which every command has something to decide. `{crash}` is the first stored crash."""


@pytest.mark.integration
def test_every_command_agrees_with_the_model_during_the_life_of_a_bug(
    tmp_path: pathlib.Path,
) -> None:
    session = Session(tmp_path)
    for step in LIFE_OF_A_BUG:
        session.take(step.format(crash=min(session.model.stored, default="")))
        if session.mismatches:
            pytest.fail(session.mismatches[0], pytrace=False)
    assert set(session.counts) >= COMMANDS


@pytest.mark.nightly
def test_every_command_agrees_with_the_model_in_random_sessions(tmp_path: pathlib.Path) -> None:
    used: set[str] = set()
    for seed in (3, 5, 7):
        session = Session(tmp_path / str(seed))
        explore(session, seed, COMMANDS_IN_A_SESSION)
        if session.mismatches:
            pytest.fail(session.mismatches[0], pytrace=False)
        used.update(session.counts)
    assert used >= COMMANDS, "choose seeds whose sessions use every command"


@pytest.mark.nightly
def test_a_long_search_finds_no_mismatch(tmp_path: pathlib.Path) -> None:
    deadline_s = time.monotonic() + 60 * float(os.environ.get("VERDICTS_MINUTES", "10"))
    seed = int(os.environ.get("VERDICTS_SEED", "100"))
    counts: collections.Counter[str] = collections.Counter()
    mismatches = 0
    while time.monotonic() < deadline_s:
        session = Session(tmp_path / str(seed))
        explore(session, seed, COMMANDS_IN_A_SESSION)
        print(f"seed {seed}: {dict(session.counts)}", *session.mismatches, sep="\n", flush=True)
        counts += session.counts
        mismatches += len(session.mismatches)
        seed += 1
    print(f"in all: {dict(counts)}")
    assert mismatches == 0, "the output has the steps of each mismatch"
