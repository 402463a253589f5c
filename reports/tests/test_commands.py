"""The `reports` command on real state directories."""

import json
from pathlib import Path

import pytest

from fuzzfarm.harness.events.event_log import Journal
from fuzzfarm.harness.events.events import Envelope, RunFinished, RunStarted
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.reports.cli import reports


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Home:
    """Return an empty state directory that commands use by default."""
    monkeypatch.setenv("FUZZ_HOME", str(tmp_path / "home"))
    return open_home(tmp_path / "home")


def ran(capsys: pytest.CaptureFixture[str], *args: str) -> tuple[int, str, str]:
    """Run `reports`, and return its exit code, stdout and stderr."""
    code = exit_status.run(reports, args)
    shown = capsys.readouterr()
    return code, shown.out, shown.err


def journaled(home: Home, name: str, time_s: float) -> None:
    """Create a run with this name and an event log."""
    with Journal(home.run(name)) as journal:
        started = RunStarted(("resp",), ("resp:parse@redis-py",), 1.0, 1, 1, f"fuzz run {name}")
        journal.receive(Envelope(name, time_s, None, started))
        journal.receive(Envelope(name, time_s + 1, None, RunFinished("budget", 0, (), (), (), 1.0)))


def test_the_latest_run_is_the_default(home: Home, capsys: pytest.CaptureFixture[str]) -> None:
    """Runs are ordered by start time, not by name. Any unique prefix selects another run."""
    for name, time_s in (("zeta", 1.0), ("alpha-1", 3.0), ("alpha-2", 2.0)):
        journaled(home, name, time_s)
    assert ran(capsys, "build")[1].startswith("# Run alpha-1\n")
    assert ran(capsys, "build", "z")[1].startswith("# Run zeta\n")
    code, out, err = ran(capsys, "build", "alpha")
    assert (code, out) == (2, "")
    assert "matches several runs (alpha-1, alpha-2)" in err
    assert "the closest names are" in ran(capsys, "build", "omega")[2]


def test_json_and_files(home: Home, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> None:
    """The report can be printed as JSON or written to a file."""
    journaled(home, "one", 1.0)
    record = json.loads(ran(capsys, "build", "--format", "json")[1])
    assert record["name"] == "one"
    assert record["finished"]["reason"] == "budget"
    page = ran(capsys, "build")[1]
    code, out, _ = ran(capsys, "build", "--output", str(tmp_path / "page.md"))
    assert (code, out) == (0, "")
    assert (tmp_path / "page.md").read_text() == page
    code, _, err = ran(capsys, "build", "--output", str(tmp_path / "no" / "page.md"))
    assert code == 2
    assert "cannot be written: No such file or directory" in err


def test_damage_is_in_the_report(home: Home, capsys: pytest.CaptureFixture[str]) -> None:
    """Damage to the event log or the store is reported, even in the log's first line."""
    folder = home.run("broken")
    folder.mkdir()
    (folder / "events.jsonl").write_bytes(b"\xff\n{")
    (home.crashes / "crash-0123456789ab").mkdir()
    code, out, err = ran(capsys, "build")
    assert (code, err) == (0, "")
    assert "line 1 is not a valid event" in out
    assert "line 2 is not a valid event (truncated)" in out
    assert "crash-0123456789ab" in out


def test_without_a_run_the_message_gives_the_next_step(
    home: Home, capsys: pytest.CaptureFixture[str]
) -> None:
    """One line is printed, the exit code is 2, and nothing is created."""
    code, _, err = ran(capsys, "build")
    assert code == 2
    assert "start one with `fuzz run`" in err
    assert err.count("\n") == 1
    nowhere = home.root / "nowhere"
    assert ran(capsys, "build", "--home", str(nowhere))[0] == 2
    assert not nowhere.exists()


def test_reading_changes_nothing(home: Home, capsys: pytest.CaptureFixture[str]) -> None:
    """A report can be made again at any time and is the same."""
    journaled(home, "one", 1.0)
    before = sorted(home.root.rglob("*"))
    assert ran(capsys, "build") == ran(capsys, "build")
    assert before == sorted(home.root.rglob("*"))
