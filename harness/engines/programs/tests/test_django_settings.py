"""A run finds the Django settings that the project's tests use."""

import subprocess
import sys

import pytest

from fuzzfarm.harness.engines.programs.tests import shop
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.frontends.pyfunction import django_settings, preparation
from fuzzfarm.targets.support.uv_program import find_uv

VARIABLE = "DJANGO_SETTINGS_MODULE"
FILES = {
    "pytest.ini": f"[pytest]\n{VARIABLE} = shop.settings\n",
    "pyproject.toml": '[tool.pytest.ini_options]\naddopts = "--ds=shop.settings"\n',
    "manage.py": f'import os\nos.environ.setdefault("{VARIABLE}", "shop.settings")\n',
}


@pytest.mark.parametrize("name", FILES)
def test_a_file_names_the_settings_unless_the_variable_does(tmp_path, monkeypatch, name):
    (tmp_path / "pyproject.toml").touch()
    (tmp_path / name).write_text(FILES[name])
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv(VARIABLE, raising=False)
    assert preparation.needs()["django"] == "shop.settings"
    monkeypatch.setenv(VARIABLE, "shop.other")
    assert preparation.needs()["django"] == "shop.other"


@pytest.mark.parametrize(
    ("name", "text", "expected"),
    [
        ("runtests.py", f'# {VARIABLE} = "old"\nos.environ["{VARIABLE}"] = "a.b"', "a.b"),
        ("tests/run_tests.py", f'os.environ.setdefault(\n"{VARIABLE}",\n"a.b")', "a.b"),
        ("runtests.py", f'os.environ["{VARIABLE}"] = chosen\ndjango.setup()', "./runtests.py"),
        ("tox.ini", f"setenv = {VARIABLE}={{env:{VARIABLE}:a.b}}", "a.b"),
        ("tox.ini", "commands = django-admin test --settings=a.b", "a.b"),
        ("noxfile.py", f'session.run("pytest", env={{"{VARIABLE}": "a.b"}})', "a.b"),
        ("pytest.toml", f'{VARIABLE} = "old"\naddopts = ["--ds", "a.b"]', "a.b"),
        ("examples/runtests.py", f'os.environ["{VARIABLE}"] = "a.b"', "shop.settings"),
    ],
)
def test_the_settings_of_the_tests_precede_those_of_the_site(
    tmp_path, monkeypatch, name, text, expected
):
    monkeypatch.delenv(VARIABLE, raising=False)
    shop.write(tmp_path, {"manage.py": FILES["manage.py"], name: text})
    assert django_settings.find(tmp_path) == expected


def test_the_settings_next_to_the_runner_precede_a_module_of_the_library(tmp_path):
    shop.write(
        tmp_path, dict.fromkeys(["shop/settings.py", "tests/settings.py", "tests/manage.py"], "")
    )
    assert django_settings.import_folder(tmp_path, "settings") == tmp_path / "tests"


CONFIGURE = """
import django
from django.conf import settings

def pytest_configure():
    settings.configure(INSTALLED_APPS=["shop"])

if __name__ == "__main__":
    pytest_configure()
    django.setup()
    raise RuntimeError("the tests have started")
"""
SET_UP = """
from fuzzfarm.targets.frontends.pyfunction import preparation
preparation.set_up(**{"django": "", "conftests": [], **preparation.needs()})
"""


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize(
    "files",
    [
        {"runtests.py": CONFIGURE},
        {"shop/tests/conftest.py": f"from .. import tests\n{CONFIGURE}"},
        {
            "tests/manage.py": FILES["manage.py"].replace("shop.", "site_"),
            "tests/site_settings.py": 'INSTALLED_APPS = ["shop"]',
        },
    ],
)
def test_models_can_be_imported_after_the_set_up(tmp_path, monkeypatch, files):
    monkeypatch.delenv(VARIABLE, raising=False)
    package = {"pyproject.toml": "", "shop/__init__.py": "", "shop/models.py": MODELS}
    shop.write(tmp_path, package | files)
    subprocess.run([sys.executable, "-c", f"{SET_UP}import shop.models"], cwd=tmp_path, check=True)


MODELS = """
from django.db import models

class Item(models.Model):
    name = models.TextField()

def initial(name: str) -> str:
    return Item(name=name).name[0]
"""


@pytest.mark.nightly
def test_a_function_that_uses_a_model_is_fuzzed(tmp_path):
    files = {"shop/__init__.py": "", "pyproject.toml": "", "runtests.py": CONFIGURE}
    project = shop.write(tmp_path / "project", files | {"shop/models.py": MODELS})
    for words in (
        ["venv", "--python", sys.executable, ".venv"],
        ["pip", "install", "--python", ".venv", "django>=5.2,<5.3"],
    ):
        subprocess.run([find_uv(), "--quiet", *words], cwd=project, check=True)
    farm = Farm(tmp_path / "home", project)
    done = farm.fuzz("run", "shop.models:initial", "--executions", "50")
    assert (done.code, "IndexError in shop.models.initial" in done.stdout) == (1, True), done
    test = project / "test_exported.py"
    test.write_text(farm.triage("export", *farm.crashes, "--format", "pytest").stdout)
    command = [sys.executable, "-m", "pytest", "--runxfail", "-p", "no:schemathesis", test]
    plain = subprocess.run(command, cwd=project, capture_output=True, text=True, check=False)
    assert "shop/models.py:8: IndexError" in plain.stdout, plain.stdout
