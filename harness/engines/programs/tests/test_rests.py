"""A callable that hangs in native code does not keep the search from the others."""

import pytest

from fuzzfarm.harness.engines.programs.search.rests import SKIPPED, Rests
from fuzzfarm.harness.engines.programs.tests.test_package_runs import BRIEFLY, crashes, farm_with
from fuzzfarm.targets.frontends.pyfunction.programs.program import CALL, Program, Step, dumps

PACKAGE = """
import itertools

def total(text: str) -> int:
    return sum(itertools.repeat(0)) if text else 0

def label(number: int) -> str:
    return undefined if number > 1000 else "small"
"""


def test_a_callable_rests_longer_after_each_hang_and_then_runs_again():
    hung, other = (dumps(Program([Step(CALL, name, [], {})])) for name in ("lab:sum", "lab:sums"))
    rests, executed = Rests([hung, hung, b"no program"], lambda: None), []
    execute = rests.guarded(executed.append)
    for data in (other, *[hung] * (2 * SKIPPED + 1)):
        execute(data)
    assert (executed, bool(rests)) == ([other, hung], False)


@pytest.mark.nightly
def test_a_new_worker_does_not_repeat_a_hang_in_native_code(tmp_path):
    farm = farm_with(tmp_path, {"lab/__init__.py": PACKAGE})
    farm.fuzz("run", "lab", *BRIEFLY, "2000")
    assert sorted(crash["kind"] for crash in crashes(farm).values()) == ["exception", "hang"]
    assert len(farm.said("WorkerDied")) == 1
