"""The recorder finds the command with which a project runs its tests, and the tests of a name."""

import shlex

import pytest

from fuzzfarm.harness.engines.programs.tests.shop import write
from fuzzfarm.targets.frontends.pyfunction.programs.program import CALL, METHOD, Step
from fuzzfarm.targets.frontends.pyfunction.programs.recording import commands, naming_tests


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("pytest -m 'not live'", "pytest -m 'not live'"),
        ("python3.12 -W error -m pytest tests", "pytest tests"),
        ("uv run --extra test coverage run --source shop -m pytest", "pytest"),
        ("python -m coverage run -m shop.tests -v", "python -m shop.tests -v"),
        ("django-admin test", "python -m django test"),
        ("./manage.py test", "python ./manage.py test"),
        ("coverage report", "None"),
        ("make test", "None"),
        ("python -m", "None"),
    ],
)
def test_a_command_line_is_reduced_to_its_python_program(line, expected):
    assert str(commands.parsed(shlex.split(line))) == expected


TOX = "[testenv]\ncommands =\n"
TOX_TOML = """
[tool.tox.env_run_base]
commands = [["pytest", "--basetemp={env_tmp_dir}", {replace = "posargs", default = ["unit"]}]]
"""


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        ({}, "pytest"),
        ({"tox.ini": f"{TOX} pytest README.rst\n pytest -x {{posargs:unit}}"}, "pytest -x unit"),
        ({"tox.ini": f"{TOX} pytest --cov {{envdir}} \\\n {{toxinidir}}/t"}, "pytest ./t"),
        ({"tox.ini": f"{TOX} python -m doctest a.rst\n flake8\n python setup.py test"}, "pytest"),
        ({"tox.ini": f"{TOX} pytest 'open"}, "pytest"),
        ({"tox.ini": "nonsense"}, "pytest"),
        ({"pyproject.toml": TOX_TOML}, "pytest unit"),
        ({"pyproject.toml": "[tool.tox]\nenv_run_base = 1"}, "pytest"),
        (
            {"Makefile": "PKG := shop\ntest: lint\n\t@$(PYTHON) -m $(PKG).tests && echo done\n"},
            "python -m shop.tests",
        ),
    ],
)
def test_the_first_command_is_the_one_that_the_project_declares(tmp_path, files, expected):
    assert str(commands.of_project(write(tmp_path, files), "")[0]) == expected


NAMING = """
from shop import parse as read
TABLE = [parse]
def check(text): parse(text)
def test_directly(): shop.parse('')
def test_by_alias(): read('')
def test_by_helper(): check('')
@parametrize('function', TABLE)
def test_by_table(function): function('')
def test_local(): result = parse('')
def test_other(): result = parse_all('')
class TestClass:
    def setUp(self): self.function = parse
    def test_by_attribute(self): self.function('')
"""


def test_tests_name_a_callable_directly_or_through_their_file(tmp_path):
    write(tmp_path, {"test_a.py": NAMING, "test_b.py": "parse("})
    found = naming_tests.tests_in(map(str, tmp_path.iterdir()), "parse")
    assert {name.partition("::")[2] for name in found} == {
        *("check", "test_directly", "test_by_alias", "test_by_helper", "test_by_table"),
        *("test_local", "TestClass.setUp", "TestClass.test_by_attribute"),
    }


def test_tests_name_an_operator_by_its_class():
    steps = [Step(CALL, "shop:Cart"), Step(METHOD, "a:Cart.add"), Step(METHOD, "a:Cart.__len__")]
    assert [*map(naming_tests.word_for, steps)] == ["Cart", "add", "Cart"]
