"""The import path of a worker."""

import os
import pathlib
import sys

from fuzzfarm.harness.support import early_start


def import_path():
    return early_start.variables(sys.executable)["PYTHONPATH"].split(os.pathsep)


def test_the_folder_of_the_farm_precedes_the_folders_of_the_user(monkeypatch):
    monkeypatch.setenv("PYTHONPATH", os.pathsep.join(["here", "", "here"]))
    assert import_path() == [early_start.ROOT, str(pathlib.Path.cwd() / "here")]


def test_the_folder_of_the_farm_keeps_its_place_if_it_is_named(monkeypatch, tmp_path):
    """It may hold the working tree's packages, which must not hide those of another revision."""
    monkeypatch.setenv("PYTHONPATH", os.pathsep.join([str(tmp_path), early_start.ROOT]))
    assert import_path() == [str(tmp_path), early_start.ROOT]


def test_another_interpreter_gets_no_import_path(monkeypatch):
    monkeypatch.setenv("PYTHONPATH", "here")
    assert "PYTHONPATH" not in early_start.variables("another")
