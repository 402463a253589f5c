"""A new version of an installed package is a change of the code, unless it is fuzzfarm's."""

from __future__ import annotations

import pathlib

import pytest

from fuzzfarm.harness.crashes.lifecycle import Trial, state
from fuzzfarm.harness.crashes.packages import Packages, in_folders

OLD, NEW = Packages("here", "1", "", "", 0.0), Packages("here", "2", "", "", 1.5)
ELSEWHERE = Packages("there", "1", "", "", 0.0)


def installed(folder: pathlib.Path, upgraded: str) -> Packages:
    """Return an environment in which some packages have a second version."""
    for name in ("fuzzfarm", "click", "hypothesis", "mylib"):
        (info := folder / f"{name}-{2 if name in upgraded else 1}.0.dist-info").mkdir(parents=True)
        (info / "METADATA").write_text("Requires-Dist: Click>=1\n")
    return in_folders("", [folder])


@pytest.mark.parametrize(
    ("upgraded", "is_change"),
    [
        ("", False),
        ("mylib", True),
        ("click", True),
        ("hypothesis", False),
        ("fuzzfarm click", False),
        ("fuzzfarm mylib", True),
    ],
)
def test_which_upgrades_count(tmp_path: pathlib.Path, upgraded: str, is_change: bool) -> None:
    before, after = installed(tmp_path / "a", ""), installed(tmp_path / "b", upgraded)
    assert after.differ_from(before, 0.0) == is_change


@pytest.mark.parametrize(("version", "source"), [(None, "digest"), ("1.0", ""), ("1.0", "+digest")])
@pytest.mark.parametrize(
    ("first", "second", "fails_last", "expected"),
    [
        (OLD, NEW, False, "fixed"),
        (OLD, OLD, False, "flaky"),
        (NEW, OLD, True, "regressed"),
        (OLD, OLD, True, "confirmed"),
        (None, OLD, False, "flaky"),
        (None, NEW, False, "fixed"),
    ],
)
def test_the_state_follows_the_packages(
    version: str | None,
    source: str,
    first: Packages | None,
    second: Packages,
    fails_last: bool,
    expected: str,
) -> None:
    trials = [
        Trial(version, 1.0, int(not fails_last), 1, source=source, packages=first),
        Trial(version, 2.0, int(fails_last), 1, source=source, packages=second),
    ]
    seen_in = [version] if version else []
    assert state(trials, seen_s=0.5, seen_in=seen_in, minimized=False, filed=False) == expected


@pytest.mark.parametrize(
    ("packages", "expected"), [(OLD, "regressed"), (ELSEWHERE, "fixed"), (None, "fixed")]
)
def test_an_older_release_regresses_only_where_the_fix_was_installed(
    packages: Packages | None, expected: str
) -> None:
    trials = [Trial("2.0", 1.0, 0, 1, packages=NEW), Trial("1.0", 2.0, 1, 1, packages=packages)]
    assert state(trials, seen_s=0.5, seen_in=["1.0"], minimized=False, filed=False) == expected
