"""Tests that could not load get another try, although none of their files has changed."""

import pytest

from fuzzfarm.harness.engines.programs.tests import shop
from fuzzfarm.harness.tests.farm import Farm

FILES = {
    "pyproject.toml": '[project]\nname = "lab"\nversion = "1"\n',
    "lab/__init__.py": "def double(number: int): return 2 * number\n",
    "tests/test_lab.py": "import helper\ndef test_nothing(): ...\n",
}


@pytest.mark.integration
def test_the_tests_load_again_after_an_installation(tmp_path):
    site = tmp_path / "site"
    site.mkdir()
    project = shop.write(tmp_path / "project", FILES)
    farm = Farm(tmp_path / "home", project, variables={"PYTHONPATH": str(site)})
    command = ("run", "lab", "--jobs", "1", "--executions", "1")
    assert "'helper', in tests/test_lab.py:1); install" in farm.fuzz(*command).stderr
    (site / "helper.py").write_text("import os\nos._exit(5)\n")
    assert "stopped early (the process ended with exit 5)" in farm.fuzz(*command).stderr
