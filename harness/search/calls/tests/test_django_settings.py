"""A run finds the Django settings that the project's tests use."""

import pytest

from fuzzfarm.targets.frontends.pyfunction import preparation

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
