"""`triage bisect` on real packages with known bugs. These tests use the package index."""

from __future__ import annotations

import json
import pathlib

import pytest

from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.triage.commands.bisect import command
from fuzzfarm.triage.tests.history import BUGS, PROJECT, store

CHANGES = {
    "croniter": ("1.0.12", "1.0.13"),
    "cbor2-text": (None, "5.6.0"),
    "hiredis": (None, "3.1.1"),
    "sqlglot": (None, "30.9.0"),
    "tomlkit": (None, "0.8.0"),
    "orjson": (None, "3.9.15"),
}
"""The first bad and first fixed versions. None means that it depends on what this Python builds."""


@pytest.mark.nightly
@pytest.mark.parametrize("name", CHANGES)
def test_names_the_version_that_fixed_a_historic_bug(
    name: str,
    tmp_path: pathlib.Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The search starts at the documented vulnerable version, and covers all releases."""
    monkeypatch.chdir(PROJECT)
    monkeypatch.syspath_prepend(PROJECT)  # the command would add it for the rest of this process
    home = open_home(tmp_path / "home")
    bug = BUGS[name]
    crash = store(home, f"{bug.selection}=={bug.vulnerable}", bug.data)
    code = exit_status.run(command, [crash.id, "--home", str(home.root), "--json"])
    record = json.loads(capsys.readouterr().out)
    first_bad, first_fixed = CHANGES[name]
    assert (code, record["finished"], record["first_fixed"]) == (0, True, first_fixed)
    assert first_bad in (None, record["first_bad"])
