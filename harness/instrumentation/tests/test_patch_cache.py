"""Instrumented code is built once, and behaves the same when it is loaded from the cache."""

from __future__ import annotations

import json
import os
import pathlib
import subprocess
import sys
from typing import Any

import pytest

from fuzzfarm.harness.early_start import ROOT

pytestmark = pytest.mark.integration

SUBJECT = """
LARGE = 0xFFFF_FFFF_FFFF_FFFF
KNOWN = "a" in "abc" and "abc".startswith("a") and LARGE > 1

def ask(number):
    def within():
        return [part for part in range(3) if part < number]
    if number > {limit}:
        return "many"
    return within()
"""
SCRIPT = """
import json, sys
from fuzzfarm.harness.instrumentation import import_hook as instrument, patch_cache as patches
from fuzzfarm.harness.instrumentation import string_hooks as questions
from fuzzfarm.harness.engines.choices.feedback import Feedback
made = []
patch = patches._patched
patches._patched = lambda code, hooks: made.append(code.co_filename) or patch(code, hooks)
sys.path.insert(0, sys.argv[1])
sys.pycache_prefix = sys.argv[1] + "/kept"  # only now: what was imported is compiled elsewhere
instrument.install(["subject"], questions.rewritten if sys.argv[2] == "asked" else None)
import subject
feedback, seen = Feedback(), []
feedback.install()
for number in (1, 2, 9):
    feedback.begin()
    told = subject.ask(number)
    seen.append((told, len(feedback.branches()), len(feedback.trail), sorted(feedback.operands)))
print(json.dumps([len(made), subject.LARGE, seen]))
"""


def run(folder: pathlib.Path, rewrite: str = "plain") -> Any:
    """Return how many modules were patched, and what was observed in the subject."""
    done = subprocess.run(
        [sys.executable, "-P", "-c", SCRIPT, str(folder), rewrite],
        env={
            **os.environ,
            "PYTHONDONTWRITEBYTECODE": "",
            "PYTHONPATH": ROOT,
        },
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def write(folder: pathlib.Path, limit: int) -> None:
    (folder / "subject.py").write_text(SUBJECT.format(limit=limit), encoding="utf-8")


def test_code_is_patched_once_and_shows_the_same(tmp_path: pathlib.Path) -> None:
    """Branches, comparisons and constants are the same. Rewritten source is cached separately."""
    write(tmp_path, 7)
    made, large, seen = run(tmp_path)
    assert (made, large) == (1, 2**64 - 1)
    assert [told for told, *_ in seen] == [[0], [0, 1], "many"]
    assert run(tmp_path) == [0, large, seen]
    assert run(tmp_path, "asked")[0] == 1
    assert run(tmp_path, "asked")[0] == 0


@pytest.mark.parametrize("damage", [b"", b"x", None])
def test_changed_or_damaged_code_is_patched_again(
    damage: bytes | None, tmp_path: pathlib.Path
) -> None:
    """The cases are an edited source of the same length, and truncated or corrupt cache files."""
    write(tmp_path, 7)
    run(tmp_path)
    (kept,) = (path for path in (tmp_path / "kept/instrumented").rglob("*") if path.is_file())
    if damage is None:
        write(tmp_path, 1)
    else:
        kept.write_bytes(kept.read_bytes()[:60] + damage)
    made, _, seen = run(tmp_path)
    assert made == 1
    assert seen[1][0] == ("many" if damage is None else [0, 1])
    assert run(tmp_path)[0] == 0
