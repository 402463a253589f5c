"""Exported tests fail before the fix and pass after it, without fuzzfarm."""

import ast
import dataclasses
import importlib.metadata
import itertools
import os
import pathlib
import sys
from collections.abc import Iterator
from typing import Any
from unittest import mock

import pytest

from fuzzfarm.harness.crashes.crash import Crash, of
from fuzzfarm.harness.crashes.rulings import Accepted, Rulings, place, write
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.targets.discovery.registry import Registry, discover
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.crash_entry import entries
from fuzzfarm.triage.export.standalone import file_name, pytest_file
from fuzzfarm.triage.tests.frail import KINDS, occurrence, pytest_output, run_pytest, write_project
from fuzzfarm.triage.tests.splits import SPLITS, Split, write_splits


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> Iterator[pathlib.Path]:
    """Yield the project of the frail package, and unload its code afterwards."""
    path = list(sys.path)
    yield write_project(tmp_path_factory.mktemp("frail"))
    sys.path[:] = path
    for name in [name for name in sys.modules if name.startswith("probes")]:
        del sys.modules[name]


@pytest.fixture(scope="module")
def registry(project: pathlib.Path) -> Registry:
    """Return the built-in targets and those of the project."""
    return discover(project)


def write_test(folder: pathlib.Path, crash: Crash, registry: Registry) -> pathlib.Path:
    """Export `crash` into `folder`, and return the file."""
    path = folder / file_name(crash)
    path.write_text(pytest_file(crash, registry), encoding="utf-8")
    return path


@pytest.mark.integration
def test_it_fails_before_the_fix_and_passes_after_it(
    project: pathlib.Path, registry: Registry, tmp_path: pathlib.Path
) -> None:
    """One pytest run covers every kind of bug, even one that another bug has replaced."""
    crashes = {kind: of(occurrence(kind)) for kind in KINDS}
    tests = [write_test(tmp_path, crash, registry) for crash in crashes.values()]
    names = {path.stem for path in tests}
    assert len(names) == len(KINDS)
    before = run_pytest(tests, project / "broken", project / "bare")
    assert before == dict.fromkeys(names, "FAILED")
    after = run_pytest(tests, project / "mended", project / "bare")
    assert after == dict.fromkeys(names, "PASSED")


@pytest.mark.integration
def test_an_installed_farm_changes_nothing(
    project: pathlib.Path, registry: Registry, tmp_path: pathlib.Path
) -> None:
    """Modules with equal names are not confused, even those of another exported test."""
    tests = [write_test(tmp_path, of(occurrence("cost")), registry)]
    other = dataclasses.replace(
        occurrence("cost"), target="resp", check="parse", subject="reference", package="reference"
    )
    tests.append(write_test(tmp_path, of(other), registry))
    ended = run_pytest(tests, project / "broken", None)
    assert [ended[path.stem] for path in tests] == ["FAILED", "PASSED"]


@pytest.mark.integration
def test_the_farms_own_subjects_are_copied(
    project: pathlib.Path, registry: Registry, tmp_path: pathlib.Path
) -> None:
    """The canary's crash is reproduced by a file that needs only pytest."""
    tests = []
    for kind, data in (("exception", b"EX"), ("hang", b"HA"), ("memory", b"ME")):
        seen = dataclasses.replace(
            occurrence("error"),
            target="canary",
            check="sing",
            subject="reference",
            package="reference",
            subject_version=None,
            failure=Failure(kind, kind),
            data=data,
        )
        tests.append(write_test(tmp_path, of(seen), registry))
    ended = run_pytest(tests, project / "mended", project / "bare")
    assert set(ended.values()) == {"FAILED"}
    assert len(ended) == 3
    source = " ".join(tests[0].read_text(encoding="utf-8").split())
    assert "The subject is not from a package, so a snapshot of its code is copied below." in source


def test_a_plain_target_makes_a_plain_test(registry: Registry) -> None:
    """The file has no unneeded scaffolding, and reads like a handwritten test."""
    text = pytest_file(of(occurrence("error")), registry)
    assert len(text.splitlines()) < 110
    for expected in ("frail==1.0", "Seen in frail 1.0", "fuzz replay crash-", 'DATA = b"E"'):
        assert expected in text
    for machinery in ("import sys", "importlib", "subprocess", "SOURCES"):
        assert machinery not in text
    names = [node.name for node in ast.parse(text).body if isinstance(node, ast.FunctionDef)]
    test = f"test_{of(occurrence('error')).id.replace('-', '_')}"
    assert names == [test, "shown", "reader", "check"]


@pytest.mark.integration
def test_untrusted_text_stays_text(registry: Registry) -> None:
    """Neither a title nor an input can become code of the file."""
    evil = '"""\nimport os; os.abort()\n\'\'\' \\""" \\N{DIGIT ONE} \x1b[2J \udc80 {0} %s' + '"'
    titles = (evil, '"', "\\", 'ends in a "', '\\"' * 100, '"' * 200, "")
    plain = ast.parse(pytest_file(of(occurrence("error")), registry))
    harmless = [type(node).__name__ for node in plain.body]
    inputs = (b'""";import os\n\\', b"\\" * 5000, bytes(range(256)) * 40, b"")
    for title, data in itertools.product(titles, inputs):
        failure = Failure("exception", title, title)
        crash = of(dataclasses.replace(occurrence("error"), failure=failure, data=data))
        crash = dataclasses.replace(crash, example=dataclasses.replace(crash.example, title=title))
        tree = ast.parse(pytest_file(crash, registry))
        kinds = [type(node).__name__ for node in tree.body if not isinstance(node, ast.Import)]
        assert kinds == harmless


@pytest.mark.integration
@mock.patch.dict(os.environ)  # one of the samples sets a variable when it is imported
def test_code_that_is_split_over_modules_is_exported(
    tmp_path: pathlib.Path, project: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The exported test behaves like the check, however its modules import each other."""
    # pytest imports the checkout's folder under this name, which hides the old name.
    monkeypatch.delitem(sys.modules, "targets", raising=False)
    registry = discover(write_splits(tmp_path / "project", SPLITS))
    tests = []
    for name in SPLITS:
        seen = dataclasses.replace(
            occurrence("error"), target=name, package="frail", subject_version=None
        )
        tests.append(write_test(tmp_path, of(seen), registry))
    done = pytest_output(tests, project / "mended", project / "bare")
    for name, split in SPLITS.items():
        assert f"AssertionError: {split.told}\n" in done, (name, done)
    assert f"{len(SPLITS)} failed in" in done


def test_a_crash_that_cannot_become_a_test_is_reported(
    registry: Registry, project: pathlib.Path, tmp_path: pathlib.Path
) -> None:
    """One line names the crash, or the module that prevents the export."""
    for part, expected in (
        ("target", "target 'gone' was not found"),
        ("check", "no longer has the check or subject of frail:gone@frail==1.0"),
        ("subject", "no longer has the check or subject of frail:read@gone==1.0"),
    ):
        changes: dict[str, Any] = {part: "gone"}
        crash = of(dataclasses.replace(occurrence("error"), **changes))
        with pytest.raises(FarmError, match=expected):
            pytest_file(crash, registry)
    reads = Split("", check="DATA = open(__file__).read()\n\ndef check(a, b):\n    return DATA\n")
    lacks = Split("", check="from .rules import absent\n\ndef check(a, b):\n    absent()\n")
    bad = discover(write_splits(tmp_path, {"reads": reads, "lacks": lacks}, "probes_bad"))
    for name, expected in (
        ("reads", r"probes_bad\.reads\.check reads files from its own folder \(__file__\)"),
        ("lacks", r"needs 'absent', which the source of probes_bad\.lacks\.rules does not define"),
    ):
        with pytest.raises(FarmError, match=expected):
            pytest_file(of(dataclasses.replace(occurrence("error"), target=name)), bad)


@pytest.mark.integration
def test_nothing_is_missed_in_silence(registry: Registry) -> None:
    """A test that compares with a missing package is skipped with a reason."""
    version = importlib.metadata.version("redis")
    seen = dataclasses.replace(
        occurrence("odd"), target="resp", check="differential", subject="redis-py", package="redis"
    )
    here = pytest_file(of(dataclasses.replace(seen, subject_version=version)), registry)
    assert 'pytest.importorskip("hiredis")' in here
    assert f"hiredis=={importlib.metadata.version('hiredis')}" in here
    pinned = pytest_file(of(dataclasses.replace(seen, subject_version="4.5.0")), registry)
    assert "importorskip" not in pinned
    assert "pip install pytest redis==4.5.0\n" in pinned


def test_an_entry_has_the_triage_decisions(registry: Registry) -> None:
    """The entry has the project's acceptance and the check's description."""
    crash, other = of(occurrence("error")), of(occurrence("cost"))
    accepted = Accepted(crash.id, "frail", crash.title, "as its author wants it")
    folder = place(registry.found["frail"])
    path = write(folder, Rulings(accepted=(accepted,)))
    try:
        one, two = entries([crash, other], registry)
    finally:
        path.unlink()
    assert (one.accepted, two.accepted) == (accepted, None)
    assert (one.rule, one.promise) == ("frail:read", "what is read comes back")
    assert two.rule == "frail:cost"
    gone = of(dataclasses.replace(occurrence("error"), target="gone"))
    assert entries([gone], registry)[0].promise == ""
