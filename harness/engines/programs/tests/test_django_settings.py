"""A run finds the Django settings that the project's tests use."""

import subprocess
import sys

import pytest

from fuzzfarm.harness.engines.programs.tests import shop
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.frontends.pyfunction import preparation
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


MODELS = """
from django.db import models

class Item(models.Model):
    name = models.TextField()

def initial(name: str) -> str:
    return Item(name=name).name[0]
"""


@pytest.mark.integration
def test_a_function_that_uses_a_model_is_fuzzed(tmp_path):
    files = {"shop/__init__.py": "", "shop/settings.py": 'INSTALLED_APPS = ["shop"]'}
    project = shop.write(tmp_path / "project", FILES | files | {"shop/models.py": MODELS})
    for words in (
        ["venv", "--python", sys.executable, ".venv"],
        ["pip", "install", "--python", ".venv", "django>=5.2,<5.3"],
    ):
        subprocess.run([find_uv(), "--quiet", *words], cwd=project, check=True)
    farm = Farm(tmp_path / "home", project)
    done = farm.fuzz("run", "shop.models:initial", "--executions", "50")
    assert (done.code, "IndexError in shop.models.initial" in done.stdout) == (1, True), done
