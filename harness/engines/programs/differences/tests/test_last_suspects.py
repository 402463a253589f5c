"""The suspects that wait when a comparison ends are examined, or else counted."""

import time

import pytest

from fuzzfarm.harness.engines.programs.differences.batches import Executed
from fuzzfarm.harness.engines.programs.differences.investigation import LAST_LOOKS
from fuzzfarm.harness.engines.programs.differences.suspects import Suspects
from fuzzfarm.harness.revisions.diff.tests.projects import BRIEFLY, edit, events, repository
from fuzzfarm.harness.tests import farm as farms
from fuzzfarm.targets.frontends.pyfunction.programs.outcomes import (
    CRASH,
    FAILED,
    Difference,
    ProgramOutcome,
)

ENDING = """\
import os
from fuzzfarm.harness.runs.slots import Slots

def left_s(self, reserve_s=0.0):
    if os.path.exists({mark!r}):
        self.budget_s = min(self.budget_s, self.passed_s())
    return usual(self, reserve_s)

usual, Slots.left_s = Slots.left_s, left_s
"""
"""The start of a command whose time budget ends when a file appears."""


def is_searching(farm):
    reports = farm.said("Progress") if farm.journals() else []
    return any(report["executions"] > 200 for report in reports)


def test_further_examples_of_an_examined_difference_are_not_owed():
    suspects, difference = Suspects(), Difference(CRASH, "KeyError")
    for name in ("f", "g"):
        suspects.add(Executed(name.encode(), name, ProgramOutcome(FAILED)), difference)
    assert suspects.unexamined() == 2
    suspects.add(suspects.take()._replace(data=b"another"), difference)
    assert suspects.unexamined() == 1
    assert suspects.take_unexamined().name == "g"
    assert suspects.unexamined() == 0


@pytest.mark.integration
def test_every_function_that_differs_is_reported_after_the_last_execution(tmp_path):
    count = LAST_LOOKS + 10
    code = "".join(f"def f{at}(number: int):\n    return {at} + 1\n" for at in range(count))
    farm = repository(tmp_path, {"many/__init__.py": code, "pyproject.toml": ""})
    edit(farm, "many/__init__.py", {"+ 1": "+ 2"})
    done = farm.fuzz("diff", "main", "many", *BRIEFLY, "1", "--json")
    assert len(events(done.stdout, "DifferenceFound")) == count, done.stderr


@pytest.mark.integration
def test_the_base_still_answers_at_the_time_limit(tmp_path, monkeypatch):
    code = "def double(number: int):\n    return 2 * number\n"
    farm = repository(tmp_path, {"same/__init__.py": code, "pyproject.toml": ""})
    edit(farm, "same/__init__.py", {"2 * number": "number * 2"})
    mark = tmp_path / "searching"
    monkeypatch.setattr(farms, "COMMAND", ENDING.format(mark=str(mark)) + farms.COMMAND)
    process = farm.start("diff", "main", "same", "--jobs", "1", "--minutes", "4")
    while process.poll() is None and not is_searching(farm):
        farms.pause(0.05)
    mark.touch()
    done = farms.finish(process, time.monotonic())
    assert farm.said("DiffFinished"), done.stderr
    assert farm.said("RunFinished")[0]["reason"] == "budget"
    assert farm.said("JobNotTested") == []
