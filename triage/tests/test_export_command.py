"""`triage export` on real state directories: its files and its messages."""

import dataclasses
import json
import os
import pathlib
from collections.abc import Callable

import pytest

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.store import record
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.triage.commands.export import command
from fuzzfarm.triage.tests.filing import noted_trial
from fuzzfarm.triage.tests.frail import occurrence

Export = Callable[..., tuple[int, str, str]]


@pytest.fixture
def home(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Home:
    """Return an empty state directory in its own folder, which the command uses by default."""
    monkeypatch.setenv("FUZZ_HOME", str(tmp_path / "home"))
    monkeypatch.chdir(tmp_path)
    return open_home(tmp_path / "home")


@pytest.fixture
def export(capsys: pytest.CaptureFixture[str]) -> Export:
    """Return a function that runs `triage export` and returns its exit code, stdout and stderr."""

    def ran(*args: str) -> tuple[int, str, str]:
        code = exit_status.run(command, ["--no-run", *args])  # the crashes here are made up
        shown = capsys.readouterr()
        return code, shown.out, shown.err

    return ran


def stored(home: Home, kind: str = "error", tries: int = 0) -> Crash:
    """Store a crash of the built-in canary target, and return it."""
    seen = dataclasses.replace(
        occurrence(kind),
        target="canary",
        check="sing",
        subject="reference",
        package="reference",
        subject_version=None,
        failed=tries,
        tries=tries,
    )
    return record(home, seen)[0]


def test_all_crashes_or_those_that_were_named(home: Home, export: Export) -> None:
    """Crashes go to stdout in ID order, and can be filtered by state."""
    one, two = stored(home), stored(home, "odd", tries=3)
    both = sorted([one.id, two.id])
    for args, chosen in (
        ([], both),
        ([two.id, one.id, two.id[:10]], both),
        ([one.id[6:12]], [one.id]),
        (["--state", "confirmed"], [two.id]),
        (["--state", "confirmed", "--state", "new"], both),
        (["--state", "fixed"], []),
    ):
        code, out, err = export("--format", "json", *args)
        assert code == 0
        assert [crash["id"] for crash in json.loads(out)["crashes"]] == chosen
        assert ("no matching crashes in" in err) == (not chosen)


def test_a_fixed_crash_is_no_alert(home: Home, export: Export) -> None:
    """GitHub shows each result as an open alert. A fixed crash is exported only on request."""
    good, fixed = stored(home, tries=3), stored(home, "odd", tries=3)
    noted_trial(home, fixed, "9.9", 0)
    for args, chosen in (
        ([], [good.id]),
        (["--state", "fixed"], [fixed.id]),
        (["--state", "fixed", "--state", "confirmed"], sorted([good.id, fixed.id])),
        ([fixed.id], [fixed.id]),
    ):
        code, out, err = export("--format", "sarif", *args)
        results = json.loads(out)["runs"][0]["results"]
        assert (code, [result["properties"]["crash"] for result in results]) == (0, chosen)
        left = "omitted because GitHub would show them as open alerts: 1 fixed\n"
        assert err == ("" if args else left)


@pytest.mark.parametrize("form", ["json", "sarif", "junit", "markdown", "pytest"])
def test_a_file_is_replaced_as_a_whole(home: Home, export: Export, form: str) -> None:
    """The file has the same bytes as stdout.

    No temporary file remains, and links and devices stay.
    """
    crash = stored(home)
    code, out, err = export(crash.id, "--format", form)
    assert (code, err) == (0, "")
    path = pathlib.Path("out.txt")
    path.write_text("old", encoding="utf-8")
    link = pathlib.Path("link.txt")
    link.symlink_to(path)
    for place in ("out.txt", "link.txt", os.devnull):
        assert export(crash.id, "--format", form, "--output", place) == (0, "", "")
    assert path.read_text(encoding="utf-8") == out
    assert link.is_symlink()
    assert pathlib.Path(os.devnull).is_char_device()
    assert {item.name for item in pathlib.Path().iterdir()} == {"home", "link.txt", "out.txt"}


def test_several_tests_go_into_a_folder(home: Home, export: Export) -> None:
    """Each file is listed. A crash that cannot be exported is reported and stops no other."""
    one, two = stored(home), stored(home, "odd")
    gone, _ = record(home, dataclasses.replace(occurrence("error"), target="gone"))
    code, out, err = export("--format", "pytest", "-o", "tests/fuzz")
    names = sorted(f"tests/fuzz/test_{crash.id.replace('-', '_')}.py" for crash in (one, two))
    assert (code, out.splitlines()) == (2, names)
    assert err == (f"triage: {gone.id} cannot be exported as a test: target 'gone' was not found\n")
    assert all(pathlib.Path(name).read_text(encoding="utf-8") for name in names)
    code, out, err = export(one.id, "--format", "pytest", "-o", "tests")
    assert (code, out, err) == (0, f"tests/test_{one.id.replace('-', '_')}.py\n", "")


def test_a_slash_makes_a_folder_for_a_single_test(home: Home, export: Export) -> None:
    name = f"new/test_{stored(home).id.replace('-', '_')}.py"
    assert export("--format", "pytest", "-o", "new/") == (0, f"{name}\n", "")
    assert pathlib.Path(name).is_file()
    assert "pytest does not collect" in export("--format", "pytest", "-o", "other")[2]


def test_a_damaged_crash_is_named(home: Home, export: Export) -> None:
    """The rest is exported, as `triage list` would show it."""
    good, bad = stored(home), stored(home, "odd")
    (home.crash(bad.id) / "crash.json").write_bytes(b"{")
    for form in ("json", "sarif", "junit", "markdown"):
        code, out, err = export("--format", form)
        assert code == 2
        assert good.id in out
        assert bad.id not in out
        assert err.count("\n") == 1
        assert "crash.json cannot be read: JSONDecodeError" in err


def test_mistakes_are_one_line(home: Home, export: Export) -> None:
    """The line names the bad value and the fix."""
    stored(home)
    stored(home, "odd")
    for args, expected in (
        (["crash-ffff", "--format", "json"], "no crash 'crash-ffff'"),
        (["--format", "pytest"], "2 tests do not fit into one file"),
        (["--format", "pytest", "--state", "fixed"], "there is no crash to export as a test"),
        (["--format", "json", "-o", "absent/x.json"], "cannot be written: No such file"),
        (["--format", "json", "-o", "new/"], "is a folder: name a file"),
        (["--format", "json", "-o", "home"], "is a folder: name a file"),
        (["--format", "pytest", "-o", os.devnull], "cannot be created: File exists"),
        (["--format", "json", "--home", "/nowhere/at/all"], "cannot be read"),
    ):
        code, out, err = export(*args)
        assert code == 2
        assert expected in json.loads(out)["error"] if "json" in args else out == ""
        assert expected in err.splitlines()[-1]
    assert export("--format", "yaml")[0] == 2
    assert export()[0] == 2
