"""Without atheris, the interpreter reports which branches are taken."""

from __future__ import annotations

import json
import os
import pathlib
import subprocess
import sys

import pytest

from fuzzfarm.harness.support.early_start import ROOT

SUBJECT = """
def ask(number):
    if number > 7:
        return "many" if number == 4711 else "some"
    return "few"
"""
SCRIPT = """
import json, sys
sys.modules["atheris"] = None  # its import fails
from fuzzfarm.harness.workers.instrumentation import import_hook as instrument
from fuzzfarm.harness.workers.instrumentation import string_hooks as questions
from fuzzfarm.harness.engines.choices.feedback import Feedback
sys.path.insert(0, sys.argv[1])
instrument.install(["subject"], questions.rewritten)
import subject
feedback, seen = Feedback(), []
feedback.install()
for number in (1, 2, 9, 4711):
    feedback.begin()
    subject.ask(number)
    seen.append((sorted(feedback.branches()), feedback.operands[:]))
json.dumps(seen)  # the standard library is not watched
seen.append((sorted(feedback.branches()), feedback.operands[:]))
print(json.dumps(seen))
"""


@pytest.mark.integration
@pytest.mark.core
def test_branches_and_comparisons_are_seen_without_atheris(tmp_path: pathlib.Path) -> None:
    (tmp_path / "subject.py").write_text(SUBJECT, encoding="utf-8")
    done = subprocess.run(
        [sys.executable, "-P", "-c", SCRIPT, str(tmp_path)],
        env={**os.environ, "PYTHONPATH": ROOT},
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    one, two, nine, many, after = json.loads(done.stdout)
    assert one == [two[0], [[1, 7]]]
    assert two == [one[0], [[2, 7]]]
    assert set(nine[0]) - set(one[0])
    # The line tracing of Python 3.11 cannot see a branch within one line.
    assert bool(set(many[0]) - set(nine[0])) == hasattr(sys, "monitoring")
    assert [9, 4711] in nine[1]
    assert after == many
