"""Dictionaries and settings are read as UTF-8, or rejected with file and line."""

from __future__ import annotations

import pytest

from fuzzfarm.harness.commands import scaffold
from fuzzfarm.harness.tests.examples import CLEAN
from fuzzfarm.harness.tests.farm import Example, Farm, write_project
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.toolkit import dictionaries

WORDS = '# words\r\nword="café" # a drink\r\n'
ENCODINGS = ("utf-8", "utf-8-sig")


@pytest.fixture
def mine(tmp_path):
    return Farm(tmp_path / "home", write_project(tmp_path / "project", {"menu": Example(CLEAN)}))


@pytest.mark.parametrize("encoding", ENCODINGS)
def test_a_dictionary_has_the_same_words(tmp_path, encoding) -> None:
    (tmp_path / "words").write_bytes(WORDS.encode(encoding))
    assert dictionaries.read(tmp_path / "words") == ["café".encode()]


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-16-be", "utf-32"])
def test_another_encoding_is_rejected_with_the_file_and_the_fix(tmp_path, encoding) -> None:
    (tmp_path / "pyproject.toml").write_text("[tool.fuzzfarm]\n", encoding)
    with pytest.raises(FarmError, match=r"pyproject.toml.*line 1: .*save the file as UTF-8"):
        find_project(tmp_path)


@pytest.mark.integration
def test_a_run_takes_an_accent_and_names_the_line_of_a_code_page(mine) -> None:
    path = mine.project / "examples" / "menu" / "corpus" / "dictionary.txt"
    path.write_bytes(WORDS.encode("utf-8"))
    assert mine.fuzz("run", "menu", "--executions", "20").code == 0
    path.write_bytes(WORDS.encode("cp1252"))
    done = mine.fuzz("run", "menu", "--executions", "20")
    assert done.code == 2
    problem = "line 2: the byte 0xe9 is not valid UTF-8; save the file as UTF-8"
    assert done.line.endswith(f"{path}: {problem}")


@pytest.mark.parametrize("encoding", ENCODINGS)
def test_settings_are_added_as_the_file_was_saved(tmp_path, encoding) -> None:
    file, text = tmp_path / "pyproject.toml", '[project]\r\nname = "menu"\r\n'
    file.write_bytes(text.encode(encoding))
    assert scaffold.register(file, "mine") is None
    assert (
        file.read_bytes().decode(encoding) == f'{text}\r\n[tool.fuzzfarm]\r\ntargets = ["mine"]\r\n'
    )
    assert find_project(tmp_path)[1] == {"targets": ["mine"]}


@pytest.mark.integration
def test_a_misspelt_setting_is_named_and_stops_nothing_else(mine) -> None:
    file = mine.project / "pyproject.toml"
    file.write_text('[tool.fuzzfarm]\ntarget = ["examples"]\n', encoding="utf-8")
    done = mine.fuzz("run", "menu", "--executions", "20")
    assert (done.code, "has no setting 'target': use targets," in done.line) == (2, True)
    file.write_text('[tool.fuzzfarm]\ntargets = ["examples"]\nnote = 1\n', encoding="utf-8")
    assert mine.fuzz("run", "m*u", "--executions", "20").code == mine.fuzz("list").code == 0
