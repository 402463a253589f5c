"""Instrumentation is suspended while code is timed, and restored afterwards."""

from __future__ import annotations

import json
import os
import pathlib
import subprocess
import sys

import pytest

from fuzzfarm.harness.support.early_start import ROOT

SUBJECT = """
import functools

class Reader:
    def read(self, number):
        return self.larger(number) + self.smaller(number) + twice(number) + TABLE["half"](number)

    @staticmethod
    def larger(number):
        return 1 if number > 3 else 0

    @functools.cache
    def smaller(self, number):
        return 1 if number < 3 else 0

def doubling():
    factor = 2
    def double(number):
        return factor * number if number else 0
    return double

twice = doubling()
TABLE = {"half": lambda number: number // 2 if number else 0}
"""
SCRIPT = """
import gc, json, sys
from fuzzfarm.harness.workers.instrumentation import import_hook as instrument
from fuzzfarm.harness.workers.instrumentation.suspension import Bare
from fuzzfarm.harness.engines.choices.feedback import Feedback
sys.path.insert(0, sys.argv[1])
instrument.install(["subject"])
import subject
feedback, seen = Feedback(), []
feedback.install()
gc.freeze()
bare = Bare(("subject",))

def look(number):
    feedback.begin()
    seen.append((subject.Reader().read(number), len(feedback.trail), len(feedback.operands)))

look(5)
with bare():
    look(5)
look(5)
try:
    with bare():
        raise KeyboardInterrupt
except KeyboardInterrupt:
    look(5)
print(json.dumps(seen))
"""


@pytest.mark.integration
def test_nothing_is_reported_while_instrumentation_is_suspended(tmp_path: pathlib.Path) -> None:
    """Methods, closures, lambdas and decorated functions give the same results, but no coverage."""
    (tmp_path / "subject.py").write_text(SUBJECT, encoding="utf-8")
    done = subprocess.run(
        [sys.executable, "-P", "-c", SCRIPT, str(tmp_path)],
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
    before, within, behind, after_error = json.loads(done.stdout)
    assert before[1] > 4
    assert before[2] > 0
    assert within == [before[0], 0, 0]
    assert behind == after_error == before
