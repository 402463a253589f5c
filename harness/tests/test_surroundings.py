"""Problems in a command's environment are reported, and lose neither summary nor crashes."""

import resource
import shutil
import subprocess
import sys

import pytest

from fuzzfarm.harness.tests.farm import finish, pause
from fuzzfarm.reports.command import fuzz

pytestmark = pytest.mark.integration

RUN = ("run", "resp:parse@reference+strict-text", "--jobs", "1", "--seed", "1")
BRIEF = (*RUN, "--executions", "20")


def contents(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@pytest.mark.core
def test_newer_and_damaged_crashes_stay_as_they_are(farm, tmp_path):
    farm.fuzz(*BRIEF)
    file = min(farm.home.glob("crashes/*/crash.json"))
    file.write_text(file.read_text().replace('"format": 2', '"format": 3'))
    before = contents(farm.home / "crashes")
    for done in (farm.fuzz(*BRIEF), farm.triage("list")):
        assert (done.code, "a newer fuzzfarm" in done.line) == (2, True)
    assert contents(farm.home / "crashes") == before
    file.write_text("{")
    # With its input among the seeds, the crash comes again whatever the mutations do.
    (tmp_path / "seeds").mkdir()
    shutil.copy(file.with_name("input"), tmp_path / "seeds")
    done = farm.hunt(
        *RUN,
        "--minutes",
        "4",
        "--seeds",
        str(tmp_path / "seeds"),
        until=(farm.home / "set-aside" / "crashes" / file.parent.name).exists,
    )
    assert "it was left unchanged" in done.stderr
    assert file.read_text() == "{"
    assert farm.triage("export", "--format", "json").code == 2
    file.parent.rename(farm.home / "elsewhere")
    assert farm.triage("import", str(farm.home / "set-aside")).code == 0
    assert file.parent.name in farm.crashes


@pytest.mark.core
def test_damaged_crashes_are_reported_even_if_they_do_not_recur(farm):
    for digit, text in enumerate(("", '{"example": {"selection": "other:check"}', "{\n}")):
        folder = farm.home / "crashes" / f"crash-{digit:012}"
        folder.mkdir(parents=True)
        (folder / "crash.json").write_text(text)
    [line] = [line for line in farm.fuzz(*BRIEF).stderr.splitlines() if "cannot be read" in line]
    assert "crash-000000000000" in line
    assert line.endswith("shows 2 more")


def test_a_run_that_cannot_write_any_more_has_its_summary(farm):
    process = farm.start(*RUN, "--minutes", "5")
    while process.poll() is None and not farm.crashes:
        pause(0.05)
    resource.prlimit(process.pid, resource.RLIMIT_FSIZE, (0, 0))
    done = finish(process, 0)
    assert (done.code, "Traceback" in done.stderr) == (2, False)
    assert min(farm.crashes) in done.stdout
    assert "executions in" in done.stdout
    assert done.stdout.endswith("because a system error occurred\n")


@pytest.mark.nightly_cases("2>/dev/full")
@pytest.mark.parametrize("streams", [">&- <&-", "2>/dev/full"])
def test_a_run_needs_no_streams(farm, streams):
    words = ["sh", "-c", f'"$@" {streams}', sys.executable, *fuzz(*BRIEF, "--home", str(farm.home))]
    assert subprocess.run(words, capture_output=True, check=False).returncode == 1
    assert farm.said("RunFinished")[0]["reason"] == "executions"


@pytest.mark.core
def test_a_giant_file_is_no_input(farm, tmp_path):
    with (tmp_path / "giant").open("wb") as file:
        file.truncate(1 << 30)
    done = farm.fuzz("replay", str(tmp_path / "giant"), "resp:parse")
    assert (done.code, "the limit for an input is 64 MiB" in done.line) == (2, True)
