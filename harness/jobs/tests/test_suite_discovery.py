"""The project's own pytest, with its settings, decides which files have Hypothesis tests."""

import uuid

import pytest

from fuzzfarm.harness.engines.programs.tests.shop import write
from fuzzfarm.harness.jobs import single_task, suite_discovery
from fuzzfarm.harness.revisions.diff.tests.projects import repository
from fuzzfarm.harness.tests.lean import FEW_PLUGINS
from fuzzfarm.targets.discovery.project_targets import own_tests
from fuzzfarm.targets.frontends.pytest import plugin_options

IMPORTS = "import pytest\nfrom hypothesis import given, stateful, strategies as st\n"
PROPERTY = f"{IMPORTS}@given(st.none())\ndef test_it(value): pass\n"
HELPERS = f"""{IMPORTS}
class Laws:
    @given(st.none())
    def test_law(self, value): pass

def run(machine): stateful.run_state_machine_as_test(machine)
"""
SETTINGS = """[pytest]
testpaths = tests
python_files = test_*.py check_*.py
addopts = -m "not slow" --ignore tests/test_ignored.py --randomly-seed 1 -n 2 --cov=shop --cov
"""


@pytest.fixture
def collections(tmp_path, monkeypatch):
    """Enter an empty project, and return a list that gets an entry for each start of pytest."""
    monkeypatch.chdir(write(tmp_path, {"pyproject.toml": "", "unique.py": f"# {uuid.uuid4()}"}))
    monkeypatch.setenv("PYTEST_ADDOPTS", FEW_PLUGINS["PYTEST_ADDOPTS"])
    started, run = [], single_task.run

    def counted(*arguments):
        started.append(arguments)
        return run(*arguments)

    monkeypatch.setattr(single_task, "run", counted)
    return started


@pytest.mark.integration
def test_pytest_selects_the_files_and_the_others_get_a_reason(tmp_path, collections):
    selected = {
        "tests/check_named.py": PROPERTY,
        "tests/test_inherited.py": "from .base import Laws\nclass TestIt(Laws): pass\n",
        "tests/test_machine.py": "from tests import base\ndef test_it(): base.run(None)\n",
        "tests/test_exported.py": "from .check_named import test_it\n",
        "tests/test_broken.py": "from .base import absent\n",
        "member/test_member.py": PROPERTY,
    }
    left_out = {
        "other/test_outside.py": PROPERTY,
        "tests/test_ignored.py": PROPERTY,
        "tests/test_hidden.py": PROPERTY,
        "tests/test_slow.py": f"{PROPERTY}pytestmark = pytest.mark.slow\n",
        "tests/test_marked.py": f"{PROPERTY}pytestmark = pytest.mark.skip('later')\n",
        "tests/test_optional.py": f"{PROPERTY}pytest.importorskip('absent_q')\n",
    }
    others = {
        "pytest.ini": SETTINGS,
        "member/pytest.ini": "",
        "tests/__init__.py": "",
        "tests/base.py": HELPERS,
        "tests/conftest.py": "collect_ignore = ['test_hidden.py']\n",
        "tests/test_plain.py": f"{IMPORTS}def test_it(): pass\n",
        "tests/test_unrelated.py": "import os\nos.abort()\n",
    }
    write(tmp_path, selected | left_out | others)
    lines = []
    assert set(own_tests(lines.append)) == selected.keys(), lines
    assert {line.split(": ")[1] for line in lines} == left_out.keys()
    assert len(collections) == 2


def test_pytest_does_not_start_if_its_answer_is_known(tmp_path, collections):
    write(tmp_path, {"pytest.ini": SETTINGS, "tests/test_plain.py": "def test_it(): pass\n"})
    assert own_tests() == ()
    write(tmp_path, {"pytest.ini": "", "test_a.py": PROPERTY})
    assert (own_tests(), collections) == (("test_a.py",), [])


@pytest.mark.integration
def test_an_answer_lasts_until_an_edit_and_a_failure_drops_no_file(tmp_path, collections):
    files = {"pytest.ini": SETTINGS, "tests/test_a.py": PROPERTY, "tests/check_b.py": PROPERTY}
    write(tmp_path, files)
    for _ in range(2):
        suite_discovery._listing.cache_clear()
        assert (own_tests(), len(collections)) == (("tests/check_b.py", "tests/test_a.py"), 1)
    write(tmp_path, {"conftest.py": "import os\nos.remove('pytest.ini')\nos.abort()\n"})
    lines = []
    assert own_tests(lines.append) == ("tests/test_a.py",)
    assert "tests may be missing" in lines[0]
    assert (tmp_path / "pytest.ini").exists()


@pytest.mark.nightly
def test_the_gate_stops_if_a_new_setting_hides_a_file(tmp_path):
    files = {"pyproject.toml": "", "test_a.py": PROPERTY, "test_b.py": PROPERTY}
    farm = repository(tmp_path, files)
    write(farm.project, {"pytest.ini": "[pytest]\naddopts = --ignore test_b.py --cov\n"})
    done = farm.fuzz("gate", "--base", "main", "--jobs", "1", "--executions", "10")
    assert done.code == 3, done
    assert "(test_b.py): this ran on the base" in done.stdout
    assert "1 of 1 test" in done.stdout


@pytest.mark.parametrize(
    ("message", "advice"),
    [
        ("error: unrecognized arguments: --reuse-db", "needs pytest-django"),
        ("Unknown config option: asyncio_mode", "needs pytest-asyncio"),
        ("error: unrecognized arguments: --other", "install the pytest plugin"),
    ],
)
def test_an_unknown_option_is_traced_to_its_plugin(message, advice):
    assert advice in plugin_options.with_advice(message)
