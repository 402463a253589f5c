"""An entry of the settings is obeyed in any usual spelling, or named if it matches nothing."""

from __future__ import annotations

import pathlib
import sys
from collections.abc import Iterator
from typing import Any

import pytest

from fuzzfarm.harness.planning import unmatched_settings
from fuzzfarm.targets.frontends.pyfunction.calling import Prepared
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import remarks

FILES = {
    "src/stall/__init__.py": "from ._core import Base, Store, price, erase as wipe\n",
    "src/stall/_core.py": "def erase(): ...\ndef price(): ...\ndef _helper(): ...\n"
    "class Base:\n    def drop(self): ...\nclass Store(Base): ...\n",
    "src/stall/admin.py": "from stall import price, wipe as purge\ndef reset(): ...\n",
    "src/stall/cloud.py": "import absent_sdk\ndef upload(): ...\n",
    "members/depot/__init__.py": "def ship_all(): ...\n",
}


@pytest.fixture(autouse=True)
def _project(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path / "src")
    yield
    remarks.drain()
    for name in [name for name in sys.modules if name.partition(".")[0] == "stall"]:
        del sys.modules[name]


def skipped(**settings: Any) -> str:
    """Return the callables that a search of the package leaves out."""
    given = FunctionSettings(module="stall", own=["stall"], settings_folder=".", **settings)
    calls = Prepared(given).calls
    calls.skipped.check_settings()
    names = filter(calls.skipped.covers, {*calls.api.members, *calls.api.method_names()})
    return " ".join(sorted(name.partition(":")[2] for name in names))


@pytest.mark.parametrize(
    ("entries", "expected"),
    [
        ("stall.wipe stall:wipe stall:wipe() wipe *.wi* stall:w* stall._core:erase", "wipe"),
        ("stall.admin.purge src/stall/_core.py:erase ./stall/__init__.py::wipe", "wipe"),
        ("stall.admin stall.admin.* src/stall/admin.py admin:reset", "reset"),
        ("stall:Base.drop stall._core.Base.drop Base.drop", "Base.drop Store.drop"),
        ("stall:Store.drop", "Store.drop"),
        ("stall._core.Store", "Store Store.drop"),
        ("stall.cloud:upload stall._core._helper json:loads", ""),
        ("depot depot:ship_all *.ship_* members/depot/__init__.py:ship_all", ""),
    ],
)
def test_skip_is_obeyed_in_any_spelling(entries: str, expected: str) -> None:
    for entry in entries.split():
        assert skipped(skip=[entry]) == expected, entry


@pytest.mark.parametrize(
    ("entry", "hint"),
    [
        ("stall:wype", "stall.wipe"),
        ("stal.wipe", "stall.wipe"),
        ("wipee", "stall.wipe"),
        ("stall.reset", "stall.admin.reset"),
        ("stall.Store.dorp", "stall.Store.drop"),
        ("stall.admin.rest*", "stall.admin.reset"),
        ("stall.cloud.nothing", "remove the entry"),
    ],
)
def test_a_skip_entry_that_matches_nothing_is_rejected(entry: str, hint: str) -> None:
    with pytest.raises(FarmError, match=f"matches nothing.*{hint}"):
        skipped(skip=[entry])


def test_a_release_may_lack_a_skipped_name_but_a_typo_causes_no_call() -> None:
    assert skipped(skip=["stall.later", "stall.wipee"], is_release=True) == "wipe"
    assert "stall.later" in remarks.describe()


def test_a_false_property_that_matches_nothing_is_named() -> None:
    skipped(false_properties=["pickle Store", "pickel Store", "pickle Stor"])
    assert remarks.describe().count("matches nothing") == 2
    assert "(pickle Store)" not in remarks.describe()


@pytest.mark.parametrize(
    ("setting", "expected"),
    [
        ('ignore = ["members/", "*admin.py", "stall:price", "stall", "resp"]', ""),
        ('ignore = ["membres"]', "did you mean members?"),
        ('ignore = ["stall:old"]', "'stall:old' matches nothing"),
        ('ignore = ["cluster@mine"]', "'cluster@mine' matches nothing"),
        ('arguments = {"fuzz.py" = ["-x"]}', "`arguments`"),
        ('arguments = {out = ["-x"]}\nbuilds = [{binaries = ["out/a"]}]', ""),
        ('builds = [{sources = ["src", "lib"]}]', "'lib' matches nothing"),
        ('distributed.exclude = ["depot/", "*.log", "dta"]', "'dta' matches nothing"),
        ('servers.a = {command = "a", instrument = ["stall", "stal"]}', "'stal' matches no module"),
        ('secrets.mask = ["PATHH", "ONLY_IN_CI"]', "did you mean PATH?"),
    ],
)
def test_another_entry_that_matches_nothing_gets_a_notice(setting: str, expected: str) -> None:
    pathlib.Path("pyproject.toml").write_text(f"[tool.fuzzfarm]\n{setting}\n")
    notices = unmatched_settings.notices()
    assert len(notices) == bool(expected), notices
    assert expected in "".join(notices)
