"""Exported tests fail before the fix and pass after it."""

import ast
import dataclasses
import itertools
import pathlib
import sys
from collections.abc import Iterator
from typing import Any

import pytest

from fuzzfarm.harness.crashes.crash import Crash, of
from fuzzfarm.harness.crashes.rulings import Accepted, Rulings, place, write
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.targets.discovery.registry import Registry, discover
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.crash_entry import entries
from fuzzfarm.triage.export.standalone import file_name, pytest_file
from fuzzfarm.triage.tests.frail import occurrence, pytest_output, write_project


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


@pytest.mark.nightly
@pytest.mark.parametrize("kind", ["odd", "hang"])
def test_a_replay_fails_before_the_fix_and_passes_after_it(project, registry, tmp_path, kind):
    crash = of(occurrence(kind))
    tests = [write_test(tmp_path, crash, registry)]
    assert "1 failed" in pytest_output(tests, project, project / "broken")
    assert "1 passed" in pytest_output(tests, project, project / "mended")


@pytest.mark.integration
def test_a_replay_fails_without_its_subject_or_project(project, registry, tmp_path):
    tests = [write_test(tmp_path, of(occurrence("error")), registry)]
    assert "1 failed" in pytest_output(tests, project, tmp_path)
    assert "1 failed" in pytest_output(tests, tmp_path, project / "mended")


@pytest.mark.integration
def test_untrusted_text_stays_text(registry: Registry) -> None:
    """Neither a title nor an input can become code of the file."""
    evil = '"""\nimport os; os.abort()\n\'\'\' \\""" \\N{DIGIT ONE} \x1b[2J \udc80 {0} %s' + '"'
    titles = (evil, '"', "\\", 'ends in a "', '\\"' * 100, '"' * 200, "")
    plain = ast.parse(pytest_file(of(occurrence("error")), registry))
    harmless = [type(node).__name__ for node in plain.body if not isinstance(node, ast.Import)]
    inputs = (b'""";import os\n\\', b"\\" * 5000, bytes(range(256)) * 40, b"")
    for title, data in itertools.product(titles, inputs):
        failure = Failure("exception", title, title)
        crash = of(dataclasses.replace(occurrence("error"), failure=failure, data=data))
        crash = dataclasses.replace(crash, example=dataclasses.replace(crash.example, title=title))
        tree = ast.parse(pytest_file(crash, registry))
        kinds = [type(node).__name__ for node in tree.body if not isinstance(node, ast.Import)]
        assert kinds == harmless


def test_a_crash_that_cannot_become_a_test_is_reported(registry: Registry) -> None:
    """One line names the crash and what is missing."""
    for part, expected in (
        ("target", "target 'gone' was not found"),
        ("check", "no longer has the check or subject of frail:gone@frail==1.0"),
        ("subject", "no longer has the check or subject of frail:read@gone==1.0"),
    ):
        changes: dict[str, Any] = {part: "gone"}
        crash = of(dataclasses.replace(occurrence("error"), **changes))
        with pytest.raises(FarmError, match=expected):
            pytest_file(crash, registry)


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
