"""The tests of a suite share a budget of executions by count, whatever their speed."""

import pytest

from fuzzfarm.harness.engines.tests.test_statement_evidence import UNGUIDED
from fuzzfarm.harness.tests.farm import Farm

SUITE = """
import time
import pytest
from hypothesis import given, strategies as st

@pytest.mark.parametrize("pause_s", [0, 0.0001, 0.001, 0.02])
@given(st.integers())
def test_number(pause_s, number):
    time.sleep(pause_s)
"""


@pytest.mark.integration
@pytest.mark.parametrize("is_guided", [True, False])
def test_every_test_gets_its_share_of_the_executions(tmp_path, is_guided):
    farm = Farm(tmp_path / "home", tmp_path / "project")
    farm.project.mkdir()
    (farm.project / "test_numbers.py").write_text(SUITE if is_guided else SUITE + UNGUIDED)
    done = farm.fuzz("run", "test_numbers.py", "--executions", "20")
    counts = [test["executions"] for test in farm.said("SuiteTestFinished")]
    assert (done.code, "without coverage guidance" in done.stdout) == (0, not is_guided)
    assert len(counts) == 4
    assert 5 <= min(counts) <= max(counts) <= min(counts) + 1
