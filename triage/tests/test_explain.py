"""Why two failures are or are not the same."""

import dataclasses
import json
from pathlib import Path

import click
import pytest
from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.harness.crashes.crash import Occurrence
from fuzzfarm.harness.crashes.store import record
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.triage.commands.explain import command
from fuzzfarm.triage.explain import ComparedFailure, explain, lines, to_json

FRAMES = (
    Frame("drive", "<module>", 3, "/x/drive.py", "rows.load(data)"),
    Frame("rows", "counted.<locals>.wrapper", 9, "/x/rows.py", "return function(*args)"),
    Frame("rows", "Rows.item", 7, "/x/rows.py", "self.cells[at]"),
)
FAILURE = Failure("exception", "IndexError", "no", frames=FRAMES)
WRAPPED = Failure(
    "exception",
    "rows.Bad",
    frames=FRAMES[:1],
    chain=(dataclasses.replace(FAILURE, via="cause"),),
)
OTHER = dataclasses.replace(FAILURE, type="KeyError")
SEEN = Occurrence(
    target="demo",
    check="parse",
    subject="rows",
    package="rows",
    subject_version="1.0",
    failure=FAILURE,
    own=("rows",),
    data=b"x",
    run="run-1",
    time_s=1_700_000_000.0,
)
TEXT = """Traceback (most recent call last):
  File "/x/drive.py", line 3, in <module>
    rows.load(data)
  File "/x/rows.py", line 7, in item
    self.cells[at]
IndexError: no
"""


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Home:
    """Return an empty state directory that commands use by default."""
    monkeypatch.setenv("FUZZ_HOME", str(tmp_path / "home"))
    return open_home(tmp_path / "home")


def ran(capsys: pytest.CaptureFixture[str], *args: str) -> tuple[int, str, str]:
    """Run the command, and return its exit code, stdout and stderr."""
    assert isinstance(command, click.Command)
    code = exit_status.run(command, args)
    shown = capsys.readouterr()
    return code, shown.out, shown.err


failures = st.builds(
    Failure,
    st.sampled_from(["exception", "oracle", "hang", "death", "memory"]),
    st.sampled_from(["KeyError", "ValueError"]),
    st.text(max_size=9),
    frames=st.lists(st.sampled_from(FRAMES), max_size=4).map(tuple),
)


@pytest.mark.integration
@given(failures, failures)
def test_the_answer_is_that_of_the_fingerprint(one: Failure, other: Failure) -> None:
    """Two failures are reported as the same exactly if their fingerprints are equal."""
    explanation = explain(ComparedFailure("a", one), ComparedFailure("b", other))
    assert explanation.same == (fingerprint(one, ()) == fingerprint(other, ()))
    assert all(line.isprintable() for line in lines(explanation))
    assert json.loads(json.dumps(to_json(explanation)))["same"] == explanation.same


def test_the_output_shows_which_parts_differ_and_which_were_ignored() -> None:
    """The parts are shown side by side, followed by the ignored errors and calls with reasons."""
    explanation = "\n".join(
        lines(explain(ComparedFailure("one", WRAPPED, ("rows",)), ComparedFailure("other", OTHER)))
    )
    for part in (
        "different crashes: type differs",
        "≠ type     IndexError",
        "= place    rows",
        "= detail   .cells[_]",
        "rows.Bad: only wraps the error that caused it",
        "IndexError: determines the fingerprint",
        "- drive.py:3 in drive.<module> (not the subject's)",
        "- drive.py:3 in drive.<module> (drives the subject)",
        "- rows.py:9 in rows.counted.wrapper (decorator)",
        "+ rows.py:7 in rows.Rows.item: self.cells[at]",
    ):
        assert part in explanation


def test_crashes_and_files_are_compared(
    home: Home, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """An ID and a file are compared by failure. Two IDs are also compared by target and package."""
    crash, _ = record(home, SEEN)
    elsewhere, _ = record(home, dataclasses.replace(SEEN, target="other"))
    file = tmp_path / "trace.txt"
    file.write_text(TEXT, encoding="utf-8")
    assert ran(capsys, crash.id, str(file))[0] == 0
    assert ran(capsys, str(file), crash.id[:12])[0] == 0
    code, out, _ = ran(capsys, crash.id, elsewhere.id)
    assert (code, out.splitlines()[0]) == (1, "different crashes: target differs")
    code, out, _ = ran(capsys, crash.id, crash.id)
    assert (code, out.splitlines()[0]) == (0, f"the same crash: {crash.id}")


def test_json_has_everything(
    home: Home, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """One JSON object with the parts, the errors and the calls of both."""
    crash, _ = record(home, dataclasses.replace(SEEN, failure=WRAPPED))
    file = tmp_path / "trace.txt"
    file.write_text(TEXT.replace("IndexError", "KeyError"), encoding="utf-8")
    code, out, err = ran(capsys, "--json", crash.id, str(file))
    explanation = json.loads(out)
    assert (code, err, explanation["differ"]) == (1, "", ["type"])
    assert [error["type"] for error in explanation["a"]["errors"]] == ["rows.Bad", "IndexError"]
    assert [call["counts"] for call in explanation["a"]["calls"]] == [False, False, True]
    assert explanation["b"]["fingerprint"] == "v2|exception|KeyError|rows|.cells[_]"


@pytest.mark.parametrize(
    ("name", "expected"), [("crash-0123", "no crash"), ("empty.txt", "no complete traceback")]
)
def test_mistakes_are_one_line(
    home: Home, tmp_path: Path, capsys: pytest.CaptureFixture[str], name: str, expected: str
) -> None:
    """The exit code is 2, and the line gives the problem."""
    (tmp_path / "empty.txt").write_bytes(b"")
    given_name = str(tmp_path / name) if name.endswith(".txt") else name
    code, out, err = ran(capsys, given_name, given_name)
    assert (code, out, err.count("\n")) == (2, "", 1)
    assert expected in err
