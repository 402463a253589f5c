"""`triage import` from state directories, CI artifacts and exports."""

from __future__ import annotations

import base64
import hashlib
import json
import os
import shutil
import tarfile
import time
import zipfile
from collections.abc import Callable
from pathlib import Path

import pytest

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.crash_json import to_json
from fuzzfarm.harness.crashes.store import crashes, load
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.triage.cli import triage
from fuzzfarm.triage.tests.stores import content, ran, stored

RUN = "20260102-030405-abcdef"


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Home:
    """Return the empty state directory to import into."""
    monkeypatch.setenv("FUZZ_HOME", str(tmp_path / "home"))
    return open_home(tmp_path / "home")


@pytest.fixture
def other(tmp_path: Path) -> Home:
    """Return another machine's state directory, with two crashes, a run and a corpus input."""
    other = open_home(tmp_path / "artifact" / ".fuzz")
    stored(other, b"one", "first")
    stored(other, b"two", "second")
    other.run(RUN).mkdir()
    (other.run(RUN) / "events.jsonl").write_text('{"event": "RunStarted"}\n')
    other.corpus("resp", "parse").mkdir(parents=True)
    (other.corpus("resp", "parse") / hashlib.sha256(b"+OK").hexdigest()).write_bytes(b"+OK")
    return other


def zipped(folder: Path, path: Path) -> Path:
    """Zip the content of a folder, as CI does."""
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        for file in sorted(folder.rglob("*")):
            if file.is_file():
                archive.write(file, file.relative_to(folder))
    return path


def tarred(folder: Path, path: Path) -> Path:
    with tarfile.open(path, "w:gz") as archive:
        archive.add(folder, folder.name)
    return path


def nested(folder: Path, path: Path) -> Path:
    """Write an artifact that contains a tar."""
    inside = path.parent / "inside"
    inside.mkdir()
    tarred(folder, inside / "fuzz.tar.gz")
    return zipped(inside, path)


def downloaded(folder: Path, path: Path) -> Path:
    """Write a folder with an artifact in a nested subfolder."""
    place = path.parent / "night" / "1"
    place.mkdir(parents=True)
    zipped(folder, place / "fuzz.zip")
    return place.parent


FORMS: dict[str, Callable[[Path, Path], Path]] = {
    "folder": lambda folder, _: folder,
    "home": lambda folder, _: folder / ".fuzz",
    "zip": zipped,
    "tar": lambda folder, path: tarred(folder, path.with_suffix(".tar.gz")),
    "tar in a zip": nested,
    "folder of zips": downloaded,
}


@pytest.mark.parametrize("form", FORMS)
def test_a_home_comes_whole(
    home: Home, other: Home, form: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Crashes, runs and corpus are imported once, byte for byte, from any kind of archive."""
    source = FORMS[form](other.root.parent, tmp_path / "artifact.zip")
    code, out, err = ran(capsys, "import", source)
    assert (code, err) == (0, "")
    *lines, summary = out.splitlines()
    assert sorted(line.split()[0] for line in lines) == sorted(crash.id for crash in crashes(other))
    assert summary == (
        "crashes: 2 new, 0 changed, 0 already known; also imported 1 run and 1 corpus input"
    )
    assert content(home) == content(other)
    again = ran(capsys, "import", source)
    assert again == (0, "crashes: 0 new, 0 changed, 2 already known\n", "")
    assert content(home) == content(other)
    assert not list(home.root.glob(".import-*"))


def test_lines_are_those_of_list(
    home: Home, other: Home, capsys: pytest.CaptureFixture[str]
) -> None:
    """New crashes come first, and then changed ones."""
    _, out, _ = ran(capsys, "import", other.root)
    listed = ran(capsys, "list", "--all")[1].splitlines()[1:]
    # Only the list pads its last columns, to match its header.
    assert [line.split() for line in out.splitlines()[:-1]] == [line.split() for line in listed]
    again, added = stored(other, b"1", "first", "run-2"), stored(other, b"three", "third")
    _, out, _ = ran(capsys, "import", other.root)
    assert [line.split()[0] for line in out.splitlines()] == [added.id, again.id, "crashes:"]
    assert out.endswith("crashes: 1 new, 1 changed, 1 already known\n")


def test_one_crash_folder_also_under_another_name(
    home: Home, other: Home, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """The folder was copied out of a state directory, or archived by itself."""
    first, second = (crash for crash in crashes(other) if isinstance(crash, Crash))
    assert ran(capsys, "import", other.crash(first.id))[0] == 0
    shutil.copytree(other.crash(second.id), tmp_path / "for-you")
    path = zipped(tmp_path / "for-you", tmp_path / "mail.zip")
    shutil.rmtree(tmp_path / "for-you")
    assert ran(capsys, "import", path)[0] == 0
    assert [first, second] == list(crashes(home))


def test_no_deeper_than_an_artifact_needs(
    home: Home, other: Home, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """A zip inside a zip is opened. A third level is reported and skipped."""
    two = nested(other.root.parent, tmp_path / "two.zip")
    shutil.rmtree(tmp_path / "inside")
    (tmp_path / "outer").mkdir()
    shutil.copy(two, tmp_path / "outer")
    code, out, err = ran(capsys, "import", zipped(tmp_path / "outer", tmp_path / "three.zip"))
    assert code == 2
    assert "three.zip:two.zip:fuzz.tar.gz: archives are nested too deeply: unpack it first" in err
    assert out.startswith("crashes: 0 new")


def test_an_export_is_read_back(
    home: Home, other: Home, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """`triage export --format json` holds all of a crash."""
    found = [crash for crash in crashes(other) if isinstance(crash, Crash)]
    path = tmp_path / "export.json"
    record = {
        "format": 1,
        "crashes": [
            {
                **to_json(crash),
                "input": base64.b64encode(crash.data).decode(),
                "trace": crash.example.failure.text,
            }
            for crash in found
        ],
    }
    path.write_text(json.dumps(record))
    assert ran(capsys, "import", path)[0] == 0
    assert found == list(crashes(home))
    assert content(home).items() <= content(other).items()
    if "export" in triage.commands:
        shutil.rmtree(home.crashes)
        code, out, _ = ran(capsys, "export", "--format", "json", "--home", other.root)
        assert code == 0
        path.write_text(out)
        assert ran(capsys, "import", path)[0] == 0
        assert found == list(crashes(home))


BAD_EXPORTS = {
    "cut off": ('{"format": 1, "crashes": [', "JSONDecodeError"),
    "deep": ('{"crashes":' + "[" * 100_000, "nested too deeply"),
    "other form": (
        '{"format": 2, "crashes": []}',
        "a format that this version of fuzzfarm cannot read",
    ),
    "no crash": ('{"format": 1, "crashes": [3]}', "crash 1: TypeError"),
    "empty": ('{"format": 1, "crashes": [{}]}', "crash 1: the field 'input' is missing"),
    "not base64": ('{"format": 1, "crashes": [{"input": "*"}]}', "crash 1: Error"),
    "odd id": (
        '{"format": 1, "crashes": [{"input": "", "trace": "", "id": "../x"}]}',
        "the crash ID is invalid",
    ),
    "no facts": (
        '{"format": 1, "crashes": [{"input": "", "trace": "", "id": "crash-0123456789ab"}]}',
        "the field 'format' is missing",
    ),
}


@pytest.mark.parametrize("how", BAD_EXPORTS)
def test_a_bad_export_is_one_line(
    home: Home, how: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """The line gives the problem and its location."""
    text, reason = BAD_EXPORTS[how]
    path = tmp_path / "export.json"
    path.write_text(text)
    code, _, err = ran(capsys, "import", path)
    assert code == 2
    assert reason in err
    assert err.count("\n") == 1
    assert not list(crashes(home))


def test_damaged_files_are_named_and_the_rest_is_imported(
    home: Home, other: Home, capsys: pytest.CaptureFixture[str]
) -> None:
    """A crash with broken JSON and a corpus file with the wrong content each get one line."""
    first, second = (crash for crash in crashes(other) if isinstance(crash, Crash))
    (other.crash(first.id) / "crash.json").write_bytes(b"{")
    wrong = other.corpus("resp", "parse") / ("0" * 64)
    wrong.write_bytes(b"no zeros")
    before = content(other)
    code, out, err = ran(capsys, "import", other.root)
    assert code == 2
    assert [second] == list(crashes(home))
    assert out.endswith("; 2 could not be imported\n")
    lines = err.splitlines()
    assert lines[0].startswith(f"triage: {other.crash(first.id)}: JSONDecodeError")
    assert lines[1] == f"triage: {wrong}: its content does not match the sha256 in its name"
    assert content(other) == before


def test_links_are_not_followed(
    home: Home, other: Home, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """No link in a folder is read, and each is reported."""
    secret = tmp_path / "secret"
    secret.write_bytes(b"one")
    first = next(iter(crashes(other)))
    (other.crash(first.id) / "input").unlink()
    (other.crash(first.id) / "input").symlink_to(secret)
    (other.root / "corpus" / "sql").symlink_to(tmp_path)
    os.mkfifo(other.root / "pipe")
    code, _, err = ran(capsys, "import", other.root)
    assert code == 2
    assert err.count("not followed") == 2
    assert err.count("a device") == 1
    assert f"{first.id}: input: a link, which is not followed" in err
    assert len(list(crashes(home))) == 1


def test_a_link_that_a_user_names_is_followed(
    home: Home, other: Home, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "latest").symlink_to(other.root)
    assert ran(capsys, "import", tmp_path / "latest")[0] == 0
    assert len(list(crashes(home))) == 2


def test_damage_at_home_stays(home: Home, other: Home, capsys: pytest.CaptureFixture[str]) -> None:
    """An unreadable local crash is reported, and its imported counterpart is set aside."""
    assert ran(capsys, "import", other.root)[0] == 0
    first = next(iter(crashes(other)))
    (home.crash(first.id) / "crash.json").write_bytes(b"{")
    code, _, err = ran(capsys, "import", other.root)
    assert (code, first.id in err) == (2, True)
    assert list(crashes(Home(home.set_aside))) == [first]
    assert (home.crash(first.id) / "crash.json").read_bytes() == b"{"


def test_importing_a_state_directory_into_itself_changes_nothing(
    home: Home, capsys: pytest.CaptureFixture[str]
) -> None:
    stored(home)
    before = content(home)
    code, out, err = ran(capsys, "import", home.root)
    assert (code, out, err) == (0, "crashes: 0 new, 0 changed, 1 already known\n", "")
    assert content(home) == before


def test_an_empty_home_is_no_mistake(
    home: Home, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """A run without crashes is valid, but a completely empty folder is a mistake."""
    assert ran(capsys, "import", open_home(tmp_path / "quiet").root)[0] == 0
    (tmp_path / "nothing").mkdir()
    code, _, err = ran(capsys, "import", tmp_path / "nothing")
    assert code == 2
    assert "nothing to import: it contains no" in err


def test_an_event_log_that_grew_is_replaced(
    home: Home, other: Home, capsys: pytest.CaptureFixture[str]
) -> None:
    """The log was imported during its run. A different log with the same name is not imported."""
    assert ran(capsys, "import", other.root)[0] == 0
    theirs, ours = (place.run(RUN) / "events.jsonl" for place in (other, home))
    whole = theirs.read_bytes() + b'{"event": "RunFinished"}\n'
    theirs.write_bytes(whole)
    assert "1 run and 0 corpus inputs" in ran(capsys, "import", other.root)[1]
    assert ours.read_bytes() == whole
    theirs.write_bytes(whole[:10])
    assert ran(capsys, "import", other.root)[0] == 0
    theirs.write_bytes(b"x" * 999)
    code, _, err = ran(capsys, "import", other.root)
    assert code == 2
    assert f"differs from the stored event log of run {RUN}" in err
    assert ours.read_bytes() == whole


def test_json_output(home: Home, other: Home, capsys: pytest.CaptureFixture[str]) -> None:
    """One JSON object lists everything that was and was not imported."""
    first, second = (crash for crash in crashes(other) if isinstance(crash, Crash))
    (other.crash(first.id) / "input").write_bytes(b"other")
    code, out, err = ran(capsys, "import", other.root, "--json")
    record = json.loads(out)
    assert (code, err) == (2, "")
    assert record["new"] == [json.loads(json.dumps(to_json(second)))]
    assert (record["updated"], record["unchanged"], record["passed"]) == ([], [], [])
    assert (record["journals"], record["corpus"]) == (1, 1)
    (problem,) = record["problems"]
    assert problem["what"] == str(other.crash(first.id))
    assert "is missing or does not have the SHA-256" in problem["reason"]


@pytest.mark.integration
def test_many_lines_are_cut_short(
    home: Home, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """A thousand rejected entries are counted, not listed. Long names are cut to fit a line."""
    path = tmp_path / "evil.zip"
    with zipfile.ZipFile(path, "w") as archive:
        for number in range(1000):
            archive.writestr(f"../{number}" + "x" * 5000, b"")
    code, _, err = ran(capsys, "import", path)
    assert code == 2
    lines = err.splitlines()
    assert len(lines) == 21
    assert lines[-1] == "triage: and 980 more items that could not be imported"
    assert all(len(line) < 400 for line in lines)


def test_files_of_killed_imports_are_removed(
    home: Home, other: Home, capsys: pytest.CaptureFixture[str]
) -> None:
    """Day-old scratch files are removed. Those of a running import stay."""
    old, young = home.root / ".import-old", home.root / ".import-young"
    for folder in (old, young):
        folder.mkdir()
        (folder / "000001").write_bytes(b"x")
    day_ago = time.time() - 2 * 24 * 3600
    os.utime(old, (day_ago, day_ago))
    assert ran(capsys, "import", other.root)[0] == 0
    assert [path.name for path in home.root.glob(".import-*")] == [".import-young"]


@pytest.mark.parametrize(
    ("args", "expected"),
    [
        (["nowhere"], "nowhere cannot be read: No such file or directory"),
        (["."], "nothing to import: it contains no"),
        (["note.txt"], "not recognized as a state directory, archive, export or crash file"),
        (["note.txt", "--max-mib", "0"], "--max-mib 0: give a number of at least 1"),
        (["note.txt", "--on", "canry"], "unknown target 'canry': did you mean canary?"),
        (["note.txt", "--on", "resp:*"], "--on resp:* selects resp:"),
        (["note.txt", "--on", "resp:parse@"], "malformed selection"),
    ],
)
def test_mistakes_are_one_line(
    home: Home,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    args: list[str],
    expected: str,
) -> None:
    """The exit code is 2, and the line gives the problem and the next step."""
    (tmp_path / "here").mkdir()
    monkeypatch.chdir(tmp_path / "here")
    Path("note.txt").write_text("a note")
    code, _, err = ran(capsys, "import", *args)
    assert code == 2
    assert expected in err
    assert err.count("\n") == 1


@pytest.mark.integration
def test_a_prefix_names_an_imported_crash(
    home: Home, other: Home, capsys: pytest.CaptureFixture[str]
) -> None:
    assert ran(capsys, "import", other.root)[0] == 0
    for crash in crashes(other):
        assert load(home, crash.id[:10]) == crash
        assert ran(capsys, "show", crash.id)[0] == 0
