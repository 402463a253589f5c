"""Tests are recorded inside the project's own command, with its options, paths and set-up."""

import re

import pytest

from fuzzfarm.harness.engines.programs.tests.shop import write
from fuzzfarm.harness.tests.farm import Farm

pytestmark = pytest.mark.integration

PROJECT = '[project]\nname = "shop"\nversion = "1"\n'
SHOP = {
    "pyproject.toml": PROJECT,
    "shop/__init__.py": "def price(count: int):\n    return 2 if count else 0\n",
}


def case(number, before=""):
    """Return a file with one case of unittest, whose call has a number that no literal has."""
    return (
        f"import unittest\nfrom shop import price\n{before}\n"
        f"class Prices(unittest.TestCase):\n    def test_price(self): price(7000 + {number})\n"
    )


def recorded(tmp_path, files):
    """Return the result of a run, and the numbers with which the tests have called the package."""
    project = write(tmp_path / "project", SHOP | files)
    before = set(project.rglob("*"))
    farm = Farm(tmp_path / "home", project)
    done = farm.fuzz("run", "--executions", "5", "--jobs", "1")
    assert done.code == 0, done
    assert {path for path in project.rglob("*") if "__pycache__" not in path.parts} == before
    (recording,) = farm.home.glob("recordings/*.jsonl")
    return done, sorted({*map(int, re.findall(r"700(\d)\]", recording.read_text()))})


OPTIONS = """
[tool.pytest.ini_options]
testpaths = ["spec"]
python_files = ["*_spec.py"]
addopts = "-x --live --junitxml=report.xml --strict-config -n auto --cov shop"
absent_plugin_setting = 1
"""
SPEC = """
from shop import price
def test_failing(): assert False
def test_option(request):
    open("output", "w").close()
    price(7000 + request.config.getoption("live"))
"""
OPTION = "def pytest_addoption(parser): parser.addoption('--live', action='store_true')"
RUNNER = case(1) + "unittest.TextTestRunner().run(unittest.TestSuite([Prices('test_price')]))"
COMMANDS = {
    "pytest": (
        {
            "pyproject.toml": PROJECT + OPTIONS,
            "spec/conftest.py": OPTION,
            "spec/price_spec.py": SPEC,
            "examples/kiosk/tests/conftest.py": "import absent",
            "examples/kiosk/tests/test_kiosk.py": case(2),
        },
        "2 tests, of which 1 passed (`pytest`)",
    ),
    "tox": (
        {
            "tox.ini": "[testenv]\ncommands = coverage run -m pytest {posargs:tests/unit}",
            "tests/unit/test_unit.py": case(1),
            "tests/live/test_live.py": case(2),
        },
        "1 test, of which 1 passed (`pytest tests/unit`)",
    ),
    "make": (
        {
            "Makefile": "test:\n\tpython -m unittest discover -s checks -p 'check_*.py'\n",
            "checks/check_price.py": case(1),
        },
        "1 test, of which 1 passed (`python -m unittest discover -s checks -p 'check_*.py'`)",
    ),
    "script": (
        {"runtests.py": RUNNER, "tests/helpers.py": ""},
        "1 test, of which 1 passed (`python runtests.py`)",
    ),
    "script with pytest": (
        {
            "pyproject.toml": f'{PROJECT}[tool.fuzzfarm.package]\ntest-command = "python all.py"',
            "all.py": "import pytest\npytest.main(['tests/test_a.py'])",
            "tests/test_a.py": case(1),
            "tests/test_b.py": case(2),
        },
        "1 test, of which 1 passed (`python all.py`)",
    ),
}


@pytest.mark.core_cases("pytest")
@pytest.mark.parametrize("name", COMMANDS)
def test_the_command_decides_which_tests_run(tmp_path, name):
    files, line = COMMANDS[name]
    done, numbers = recorded(tmp_path, files)
    assert numbers == [1]
    assert f"shop: recorded {line}" in done.stdout
    assert "cannot run" not in done.stderr


DJANGO = {
    "tox.ini": "[testenv]\ncommands = python -m django test --settings=tests.settings",
    "shop/models.py": "from django.db import models\nclass Item(models.Model): ...",
    "tests/__init__.py": "",
    "tests/settings.py": "INSTALLED_APPS = ['shop']\n"
    "DATABASES = {'default': {'ENGINE': 'django.db.backends.sqlite3', 'NAME': 'db.sqlite3'}}",
    "tests/test_items.py": "from django.test import TestCase\nfrom shop import models, price\n"
    "class Items(TestCase):\n    def test_id(self): price(7000 + models.Item.objects.create().id)",
}


@pytest.mark.parametrize("tox", [DJANGO["tox.ini"], "DJANGO_SETTINGS_MODULE = tests.settings"])
def test_django_creates_the_tables_of_its_tests(tmp_path, tox):
    pytest.importorskip("django")
    done, numbers = recorded(tmp_path, DJANGO | {"tox.ini": tox})
    assert numbers == [1]
    assert "recorded 1 test, of which 1 passed (`python -m django test" in done.stdout


SLOW_FIXTURE = """
import itertools, time, pytest
numbers = itertools.count(1)
@pytest.fixture(scope="session")
def database():
    time.sleep(2.5)
    return 7000 + next(numbers)
"""


def test_a_shared_fixture_may_be_slow_and_is_set_up_once(tmp_path):
    test = "import shop\ndef test_price(database): shop.price(database)"
    files = {"conftest.py": SLOW_FIXTURE, "test_a.py": test, "test_b.py": test}
    done, numbers = recorded(tmp_path, files)
    assert (numbers, "recorded 2 tests, of which 2 passed" in done.stdout) == ([1], True)


def test_tests_that_mostly_fail_are_reported_by_the_run_and_the_doctor(tmp_path):
    broken = "def setUpModule(): raise LookupError('no such table')"
    done, _ = recorded(tmp_path, {"tests/test_a.py": case(1, broken)})
    warning = "1 of 1 tests fail in the sandbox (LookupError: no such table)"
    assert warning in done.stderr
    assert warning in Farm(tmp_path / "home", tmp_path / "project").fuzz("doctor").stdout


def test_a_test_command_that_starts_no_python_is_a_mistake(tmp_path):
    settings = f'{PROJECT}[tool.fuzzfarm.package]\ntest-command = "make test"'
    farm = Farm(tmp_path / "home", write(tmp_path / "project", SHOP | {"pyproject.toml": settings}))
    done = farm.fuzz("run", "--executions", "5")
    assert (done.code, "test-command in [tool.fuzzfarm.package] must" in done.line) == (2, True)


BASKET = """
import asyncio, threading
class Basket:
    def __init__(self, lock): self._lock = lock
    async def add(self, count):
        if count > 9000: raise_index_error = [][0]
class Opening:
    def __await__(self): return open_basket().__await__()
    async def __aenter__(self): return await open_basket()
    async def __aexit__(self, *_): ...
async def open_basket(): return Basket(threading.RLock())
def opening(): return Opening()
def scheduled(): return asyncio.ensure_future(open_basket())
"""
AWAITING = """
import unittest, shop
class Baskets(unittest.IsolatedAsyncioTestCase):
    async def test_add(self):
        await (await shop.open_basket()).add(7000 + 1)
        await (await shop.opening()).add(7000 + 2)
        async with shop.opening() as basket:
            await basket.add(7000 + 3)
        await (await shop.scheduled()).add(7000 + 4)
        with self.assertRaises(IndexError):
            await basket.add(9001)
"""


def test_an_awaited_outcome_is_recorded_like_a_returned_one(tmp_path):
    _, numbers = recorded(tmp_path, {"shop/__init__.py": BASKET, "test_a.py": AWAITING})
    assert numbers == [1, 2, 3, 4]
    text = next(tmp_path.glob("home/recordings/*.jsonl")).read_text()
    assert '"shop:Basket.add","IndexError"]' in text
