"""Text from the code under test stays text, and pieces of secrets stay on the machine."""

import re

import pytest

from fuzzfarm.harness.corpora.archive.tests.test_archive import pulled, pushed
from fuzzfarm.harness.crashes import folder as crash_folder
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.harness.tests.stocked import PARSE, everything, stock
from fuzzfarm.targets.support import escaping
from fuzzfarm.targets.support.secrets import masking

HOSTILE = [
    "\n::error::a",
    "\n \t::error::a",
    *(f"a{end}::error::a" for end in "\r\x85\u2028"),
    "a ##[error]a",
    "a ##vso[task.complete]",
    "a ##VSO[task.complete]",
    "a ##v\u200bso[task.complete]",
    "a ##teamcity[buildStop]",
    "\x1b]0;title\x07",
    "\x9b2J",
    "#\x1b[0m#vso[task.complete]",
]
LIVE = r"(?im)[\x1b\x07\r\x80-\x9f\u2028]|^\s*::|##(v\u200b?so|teamcity)?\["
SHOP = f"""
import os

def parse(text: str) -> None:
    if text:
        os.write(2, {"".join(HOSTILE).encode()!r} + b"\\x9b\\n")
        raise AssertionError({"".join(HOSTILE)!r})
"""


@pytest.mark.parametrize("text", HOSTILE, ids=ascii)
def test_escaped_text_has_no_command(text):
    logged = masking.for_log(text.encode())
    assert not re.search(LIVE, escaping.for_terminal(text))
    assert not re.search(LIVE, logged.decode())
    assert masking.for_log(logged) == logged


@pytest.mark.parametrize("text", ["std::vector", "a##b[0]", "## vso[1]", "é\tü\n"])
def test_ordinary_text_is_unchanged(text):
    assert escaping.for_terminal(text) == masking.for_log(text.encode()).decode() == text


@pytest.mark.integration
@pytest.mark.core
def test_no_file_and_no_output_of_a_run_has_a_command(tmp_path):
    farm = Farm(tmp_path / "home", tmp_path / "project")
    farm.project.mkdir()
    (farm.project / "pyproject.toml").touch()
    (farm.project / "shop.py").write_text(SHOP)
    run = farm.fuzz("run", "shop:parse", "--executions", "30")
    (folder,) = farm.home.glob("crashes/crash-*")
    outputs = [run, farm.triage("show", folder.name), farm.fuzz("replay", folder.name)]
    assert all("error::a" in it.stdout + it.stderr for it in outputs[1:])
    logs = [*farm.home.glob("runs/**/log.txt")]
    files = [*logs, *farm.home.glob("runs/*/events.jsonl"), *folder.glob("*.*")]
    assert any("task.complete" in log.read_text() for log in logs)
    for text in (
        *(it.stdout + it.stderr for it in outputs),
        *(it.read_bytes().decode() for it in files),
    ):
        assert not re.search(LIVE, text)
    crash = crash_folder.read(folder)
    assert "".join(HOSTILE[:2]) in crash.example.failure.text
    assert crash.fingerprint in farm.triage("fingerprint", str(folder / "trace.txt")).stdout


def test_a_piece_of_a_secret_is_not_pushed(tmp_path, monkeypatch):
    masker = masking.Masker({"TOKEN": ("k7Qz91XbLm42PwT8vRn3",)})
    monkeypatch.setattr(masking, "current", lambda: masker)
    home, other = open_home(tmp_path / "home"), open_home(tmp_path / "other")
    stock(home, PARSE, [b"k7Qz91Xb", b"..Lm42PwT8..", b"plain"])
    assert pushed(home, tmp_path / "remote").withheld == 2
    pulled(other, tmp_path / "remote")
    assert [*everything(other)[PARSE].values()] == [b"plain"]
