"""`fuzz gate` end to end: what changed is checked, and the same files give the same verdict."""

from __future__ import annotations

import hashlib
import json
import pathlib

import pytest

from fuzzfarm.harness.tests.farm import Example, Farm, check_journal, git, named, write_project

NOTED = """
    import os

    def make():
        fd = os.open("seen", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        def subject(data):
            os.write(fd, data.hex().encode() + b"\\n")
            if data[:1] == b"A":
                return "a" if len(data) > 3 else "b"
            if b"B" in data and data.count(b"C") > 1:
                return [letter for letter in data if letter > 9]
        return subject
"""
FAILING = """
    def make():
        def subject(data):
            if data[:1] == b"K":
                raise KeyError("always")
        return subject
"""
FLAKY = """
    from fuzzfarm.targets.toolkit import resource

    def make():
        def subject(data):
            if data[:1] == b"F":
                if resource.every == 1:  # a clean process
                    return
                raise KeyError("now and then")
        return subject
"""


def _farm(place: pathlib.Path, **examples: Example) -> Farm:
    """Create a committed project with these targets, and a state directory next to it."""
    project = write_project(place / "project", examples, writable=".")
    (project / ".gitignore").write_text("__pycache__/\nseen\ntimes\n", encoding="utf-8")
    git(project, "init", "--quiet")
    git(project, "add", "--all")
    git(project, "commit", "--quiet", "--message", "Begin")
    return Farm(place / "home", project)


def _change(farm: Farm, name: str) -> None:
    with (farm.project / name).open("a", encoding="utf-8") as file:
        file.write("\n# changed\n")


def _seen(farm: Farm) -> bytes:
    """Return the inputs executed since the last call, in order."""
    file = farm.project / "seen"
    data = file.read_bytes()
    file.unlink()
    return data


@pytest.mark.integration
def test_a_gate_executes_the_same_each_time(tmp_path: pathlib.Path) -> None:
    """The inputs and the output are identical each time.

    The stored corpus is read but not changed.
    """
    farm = _farm(tmp_path, noted=Example(NOTED, seeds=(b"A1", b"B")), other=Example(FAILING))
    kept = farm.home / "corpus" / "noted" / "read"
    kept.mkdir(parents=True)
    stored = b"of the home"
    (kept / hashlib.sha256(stored).hexdigest()).write_bytes(stored)
    _change(farm, "examples/noted/subject.py")
    runs = []
    for jobs in ("1", "2"):
        done = farm.fuzz("gate", "--base", "HEAD", "--executions", "3000", "--jobs", jobs)
        assert done.code == 0, done.stderr
        runs.append((done.stdout, _seen(farm)))
    assert runs[0] == runs[1]
    stdout, seen = runs[0]
    assert "noted: running, because it uses examples/noted/subject.py, which changed" in stdout
    assert "other: not fuzzed, because it does not use the changed file" in stdout
    assert seen.count(b"\n") >= 3000
    assert stored.hex().encode() in seen.splitlines()
    assert [path.name for path in kept.iterdir()] == [hashlib.sha256(stored).hexdigest()]
    assert not (farm.home / "runs" / "gate").exists()


@pytest.mark.nightly
def test_only_a_new_crash_that_repeats_fails(tmp_path: pathlib.Path) -> None:
    """Known crashes are counted, and flaky ones are reported separately."""
    seeds = {"failing": Example(FAILING, seeds=(b"K",)), "flaky": Example(FLAKY, seeds=(b"F",))}
    farm = _farm(tmp_path, **seeds)
    arguments = ("gate", "--base", "HEAD", "--executions", "1", "--fail-on-old")
    _change(farm, "examples/__init__.py")
    junit = tmp_path / "gate.xml"
    done = farm.fuzz(*arguments, "--junit", str(junit))
    assert done.code == 1, done.stderr
    (crash,) = named(done)
    assert f"{crash}  new, confirmed (reproduced 5/5)" in done.stdout
    assert crash in junit.read_text(encoding="utf-8")
    assert "failed: 1 new crash, 0 known" in done.stdout
    assert "flaky, because it passes in every clean replay" in done.stderr
    replay = next(line for line in done.stdout.splitlines() if "fuzz replay" in line)
    assert farm.fuzz(*replay.split()[1:]).code == 1
    assert farm.crashes == {}

    assert farm.fuzz("run", "failing", "--executions", "1").code == 1
    again = farm.fuzz(*arguments, "failing", "--json")
    assert again.code == 0, again.stderr
    events = [json.loads(line) for line in again.stdout.splitlines()]
    check_journal(events)
    assert events[-1]["known_crashes"] == [crash]


@pytest.mark.integration
@pytest.mark.core
def test_a_change_of_documents_replays_regressions_only(tmp_path: pathlib.Path) -> None:
    """Regression inputs are replayed even for targets that are not fuzzed."""
    farm = _farm(tmp_path, failing=Example(FAILING))
    _change(farm, "README.md")
    clean = farm.fuzz("gate", "--base", "HEAD")
    assert clean.code == 0, clean.stderr
    assert "failing: not fuzzed" in clean.stdout
    assert "executions" not in clean.stdout
    kept = farm.project / "examples" / "failing" / "corpus" / "regressions" / "read"
    kept.mkdir(parents=True)
    (kept / "crash-0123456789ab").write_bytes(b"K")
    git(farm.project, "add", "--all")
    git(farm.project, "commit", "--quiet", "--message", "Keep")
    _change(farm, "README.md")
    done = farm.fuzz("gate", "--base", "HEAD", "--fail-on-old")
    assert done.code == 1, done.stderr
    assert "failing: not fuzzed" in done.stdout


@pytest.mark.integration
@pytest.mark.core
def test_a_gate_without_time_gives_no_verdict(tmp_path: pathlib.Path) -> None:
    """The result differs from that of a failed gate."""
    farm = _farm(tmp_path, endless=Example("import time\ndef make(): time.sleep(3600)\n"))
    done = farm.fuzz("gate", "--minutes", "0.01")
    assert done.code == 3, done.stderr
    assert "no verdict: the time limit was reached" in done.stdout


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (("--base", "nowhere"), "--base nowhere: this commit does not exist here"),
        (("--executions", "0"), "--executions 0: give a number of 1 or more"),
        (("--minutes", "0"), "--minutes 0: give a duration above 0"),
        (("nothing",), "unknown target 'nothing'"),
    ],
)
def test_bad_input_is_one_line(
    arguments: tuple[str, ...], expected: str, tmp_path: pathlib.Path
) -> None:
    """The line names the bad value and the fix."""
    done = _farm(tmp_path, failing=Example(FAILING)).fuzz("gate", *arguments)
    assert done.code == 2
    assert expected in done.line
