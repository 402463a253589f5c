"""A suite counts each branch once, and its history from earlier versions shows no collapse."""

import json

import pytest

from fuzzfarm.harness.engines.programs.tests.shop import write
from fuzzfarm.harness.tests.farm import Farm

pytestmark = pytest.mark.integration

CODE = "def count(number):\n    total = 0\n" + "".join(
    f"    if number & {1 << bit}:\n        total += 1\n" for bit in range(12)
)
TESTS = """
import pytest, shop
from hypothesis import given, strategies
@pytest.mark.parametrize("copy", range({copies}))
@given(strategies.integers(0, 4095))
def test_count(copy, number): shop.count(number)
"""


def farm_of(folder, copies):
    files = {"shop.py": CODE, "pyproject.toml": "", "test_a.py": TESTS.format(copies=copies)}
    return Farm(folder / "home", write(folder / "project", files))


def finished(farm):
    assert farm.fuzz("run", "test_a.py", "--executions", "600", "--jobs", "1").code == 0
    return farm.said("JobFinished")[-1]


def test_tests_that_reach_the_same_branches_add_none(tmp_path):
    one, six = (finished(farm_of(tmp_path / str(copies), copies)) for copies in (1, 6))
    assert six["edges"] == one["edges"] >= 24


@pytest.mark.nightly
def test_a_history_with_summed_branches_is_not_compared(tmp_path):
    farm = farm_of(tmp_path, 6)
    edges = finished(farm)["edges"]
    (file,) = farm.home.glob("corpus/*/.claims/*/.*.history")
    record = json.loads(file.read_text())
    del record["counts_once"]
    run = record["runs"][0][:-1]
    record["edges"] = run[5] = run[9] = 6 * edges
    file.write_text(json.dumps(record | {"runs": [run]}))

    assert "lost" not in farm.fuzz("corpus", "prune", "test_a.py").stdout
    trend = finished(farm)["trend"]
    assert (trend["earlier_runs"], trend["lost_coverage"], trend["new_edges"]) == (1, False, 0)
    assert json.loads(file.read_text())["runs"][0][5] == 6 * edges
    assert finished(farm)["trend"]["usual_edges"] == edges
