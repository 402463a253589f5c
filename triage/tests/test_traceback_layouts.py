"""Tracebacks in the layouts of other tools."""

import json
import subprocess
import sys
import time

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.failures.tracebacks.layouts import as_printed, unescaped
from fuzzfarm.harness.failures.tracebacks.text import read

PACKAGE = """
class Bad(Exception):
    pass


def low(rows):
    return rows[3].cells


def load(rows):
    \"\"\"Has a docstring.\"\"\"
    try:
        return low(rows)
    except IndexError as error:
        raise Bad(
            "no such row"
        ) from error


def check(rows):
    assert len(rows.cells) == 3
"""
TEST = """
import package


def test_load():
    package.load([1])


def test_check():
    package.check([1])


def test_assertion():
    assert [1] == [2]
"""
NAMES = {
    "test_load": "v2|exception|IndexError|package|_[0] in _[0].cells",
    "test_check": "v2|exception|AttributeError|package|.cells",
    "test_assertion": "v2|exception|AssertionError|test_rows.test_assertion|[0] == [0]",
}
LAYOUTS = ("auto", "short")


def name(text: str) -> str:
    """Return the fingerprint of the failure in the text."""
    failure = read(text)
    return fingerprint(failure, ()) if failure else "none"


PRINT = """
import contextlib, io, json, pytest, sys

for options in json.load(sys.stdin):
    with contextlib.redirect_stdout(io.StringIO()) as said:
        pytest.main(options)
    print(json.dumps(said.getvalue()))
"""
"""A program that prints pytest's output for each list of options, in one process."""


@pytest.fixture(scope="module")
def printed(tmp_path_factory: pytest.TempPathFactory) -> dict[tuple[str, str], str]:
    """Return pytest's output for each failing test of a package, in each layout."""
    folder = tmp_path_factory.mktemp("layouts")
    (folder / "package.py").write_text(PACKAGE, encoding="utf-8")
    (folder / "test_rows.py").write_text(TEST, encoding="utf-8")
    ways = [(test, layout) for test in NAMES for layout in LAYOUTS]
    ran = subprocess.run(
        [sys.executable, "-c", PRINT],
        input=json.dumps(
            [
                ["-q", "-p", "no:cacheprovider", f"--tb={layout}", f"test_rows.py::{test}"]
                for test, layout in ways
            ]
        ),
        capture_output=True,
        text=True,
        check=True,
        cwd=folder,
        timeout=300,
    )
    return dict(zip(ways, map(json.loads, ran.stdout.splitlines()), strict=True))


@pytest.mark.integration
@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize("test", NAMES)
def test_layouts_of_pytest_are_read(
    printed: dict[tuple[str, str], str], test: str, layout: str
) -> None:
    """A failure has the same fingerprint in every layout."""
    assert name(printed[test, layout]) == NAMES[test]


TEXT = (
    'Traceback (most recent call last):\n  File "/x/test_a.py", line 3, in <module>\n    f("\\n")\n'
    '  File "/x/a.py", line 7, in f\n    return self.rows["it\'s"].cells\n'
    '           ~~~~~~~~~^^^^^^^^\nKeyError: "it\'s"\n'
)


@pytest.mark.parametrize(
    "line",
    [
        json.dumps({"level": "error", "exception": TEXT, "more": "Traceback"}),
        json.dumps([{"a": 'say "x"'}, {"text": f"boom\n{TEXT}"}]),
        json.dumps({"text": f"can't do 'it'\n{TEXT}", "level": 'not "low"'}),
        repr(f"can't do 'it'\n{TEXT}"),
        repr(TEXT),
        f"ERROR {TEXT!r} happened",
    ],
)
def test_escaped_texts_are_read(line: str) -> None:
    """The text is escaped as in a JSON log, or as in a Python repr."""
    assert name(f"starting\n{line}\ngoing on\n") == name(TEXT) != "none"


@pytest.mark.integration
@given(st.lists(st.text(alphabet="E>_ :'\"\\n{}defin().py0~^", max_size=30)))
def test_any_text_is_harmless(lines: list[str]) -> None:
    """Text that only resembles a layout causes no error."""
    assert isinstance(as_printed(["E   x", *lines]), list)
    header = r"(most recent call last):\n"
    assert isinstance(unescaped([f"{line}{header}{line}" for line in lines]), list)


@pytest.mark.parametrize(
    "part",
    ['"\\"', "\\\\", "E   x\n", "> x = 1\n", "a.py:1: \n", "    ^^\n", "'", "def f(\n", "{[("],
)
@pytest.mark.nightly
def test_hostile_text_costs_little(part: str) -> None:
    """Megabytes of text that resembles the start of a traceback are parsed quickly."""
    header = "(most recent call last):\\n"
    for text in (part * 200_000, f"{header}{part * 100_000}{header}", f"E   x\n{part * 100_000}"):
        began = time.process_time()
        read(text)
        assert time.process_time() - began < 5
