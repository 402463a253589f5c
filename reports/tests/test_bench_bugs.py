"""The historic bugs are described correctly, and only a real find is counted as one."""

from __future__ import annotations

import dataclasses
import json
import pathlib
import re

import pytest
from packaging.version import Version

from fuzzfarm.harness.failures.failure import Failure, Frame, from_exception
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.farm import Farm, download_settings
from fuzzfarm.reports.bench import bugs_ours, bugs_rivals
from fuzzfarm.reports.bench.bugs_verdict import judging
from fuzzfarm.reports.bench.historic_bugs import LABEL, RULE, bugs
from fuzzfarm.reports.bench.historic_bugs.symptom import Symptom
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.toolkit.oracles import Violation

BUGS = bugs()
KNOWN = discover()
BY_ID = {bug.id: bug for bug in BUGS}
SEGV = BY_ID["hiredis-map-key-segv"]


def test_ids_are_unique_and_versions_rise() -> None:
    """A bug is in the vulnerable version and gone in the fixed one, which comes later."""
    assert len({bug.id for bug in BUGS}) == len(BUGS)
    for bug in BUGS:
        assert Version(bug.vulnerable) < Version(bug.fixed), bug.id


@pytest.mark.parametrize("bug", BUGS, ids=lambda bug: str(bug.id))
def test_each_bug_has_a_valid_selection(bug: object) -> None:
    """Each selection resolves, provided that its target exists."""
    known = next(one for one in BUGS if one == bug)
    if known.target in KNOWN.found:
        assert select([known.selection], KNOWN)


def test_every_bug_has_a_symptom_that_an_arbitrary_failure_lacks() -> None:
    arbitrary = [
        from_exception(Violation("check: something is wrong")),
        from_exception(RuntimeError("something is wrong")),
    ]
    for bug in BUGS:
        for pattern in dataclasses.astuple(bug.symptom):
            re.compile(pattern)
        for failure in arbitrary:
            assert not bug.symptom.matches(failure, bug.input.encode()), bug.id


def test_each_part_of_a_symptom_must_match() -> None:
    symptom = Symptom("error", place=r"client\.login", words="out of range", input="^\xff")
    frames = (Frame("client", "login", 3), Frame("client", "pack", 9))
    failure = Failure("exception", "struct.error", "number out of range", frames=frames)
    assert symptom.matches(failure, b"\xff1")
    assert not symptom.matches(failure, b"1\xff")
    for change in ({"type": "re.terror"}, {"frames": frames[1:]}, {"message": "too short"}):
        assert not symptom.matches(dataclasses.replace(failure, **change), b"\xff1")


def test_a_symptom_may_be_the_cause_of_a_violation() -> None:
    wrapped = Violation("total: an undocumented error")
    wrapped.__cause__ = KeyError("name")
    assert Symptom("KeyError").matches(from_exception(wrapped), b"")
    assert not Symptom("KeyError", words="undocumented").matches(from_exception(wrapped), b"")


def test_another_command_of_the_same_release_lacks_the_symptom() -> None:
    """Release 2.36.2 of fakeredis fixed both EXPIRE GT and SINTERCARD with a negative LIMIT."""
    symptom = BY_ID["fakeredis-expire-gt"].symptom
    own = Violation("reworded", key="agree: EXPIRE GT: another number")
    other = Violation("reworded", key="agree: SINTERCARD LIMIT: no error where the judge has one")
    assert symptom.matches(from_exception(own), b"")
    assert not symptom.matches(from_exception(other), b"")


@pytest.mark.integration
@pytest.mark.core
def test_another_bug_that_the_same_release_fixed_does_not_count(tmp_path: pathlib.Path) -> None:
    """Both inputs fail in sqlparse 0.5.3 and pass in 0.5.4, and each shows only its own bug."""
    home = open_home(tmp_path / "home")
    (item,) = select(["sql:total@sqlparse"], KNOWN)
    pair = [BY_ID["sqlparse-only-comments-stay"], BY_ID["sqlparse-where-intersect"]]
    for bug, other in (pair, pair[::-1]):
        with judging(bug, KNOWN, home) as judge:
            data = other.input.encode()
            assert judge.run(item, bug.vulnerable, (), data).failure is not None
            assert judge.run(item, bug.fixed, (), data).failure is None
            assert not judge.shows(item, data)
            assert judge.shows(item, bug.input.encode())


@pytest.mark.nightly
def test_no_tool_is_credited_with_a_crash_that_lacks_the_symptom(tmp_path: pathlib.Path) -> None:
    """All tools crash hiredis, which would count if only the two releases were compared."""
    bug = dataclasses.replace(SEGV, symptom=Symptom("SIGABRT"))
    for name in ("ours", "rival"):
        (tmp_path / name).mkdir()
    with judging(bug, KNOWN, open_home(tmp_path / "home")) as judge:
        ours = bugs_ours.hunt(bug, 8, 1, judge, tmp_path / "ours")
        rival = bugs_rivals.hunt("hypothesis", bug, 8, 1, judge, tmp_path / "rival")
    assert (ours.seconds, rival.seconds) == (None, None)
    assert min(ours.crashes, rival.crashes) > 0


@pytest.mark.integration
@pytest.mark.core
def test_unknown_baselines_and_bugs_are_reported(tmp_path: pathlib.Path) -> None:
    """One line lists the valid choices."""
    farm = Farm(home=tmp_path / "home", project=tmp_path)
    done = farm.fuzz("bench", "bugs", "--against", "afl")
    assert (done.code, "atheris" in done.line) == (2, True)
    done = farm.fuzz("bench", "bugs", "--only", "nothing-*")
    assert (done.code, SEGV.id in done.line) == (2, True)


@pytest.mark.integration
def test_only_what_the_fixed_version_passes_shows_a_bug(tmp_path: pathlib.Path) -> None:
    """An input that fails on both versions, or on neither, does not count."""
    home = open_home(tmp_path / "home")
    (item,) = select(["resp:parse@hiredis"], KNOWN)
    (strict,) = select(["resp:differential@hiredis"], KNOWN)
    with judging(SEGV, KNOWN, home) as judge:
        assert judge.shows(item, b"%1\r\n*0\r\n:1\r\n")
        assert not judge.shows(item, b"+OK\r\n")
        assert not judge.shows(strict, b"#T\r\n")


@pytest.mark.nightly
def test_the_farm_and_its_baselines_find_an_easy_bug(tmp_path: pathlib.Path) -> None:
    """All tools really run, on a hiredis crash that each of them can find in time."""
    farm = Farm(home=tmp_path / "home", project=tmp_path, variables=download_settings())
    output = tmp_path / "results.json"
    done = farm.fuzz(
        "bench",
        "bugs",
        "--only",
        SEGV.id,
        "--seconds",
        "30",  # the checks share this time, and atheris needs about 3 s of the first one's
        "--output",
        str(output),
        "--against",
        "atheris,hypothesis",
    )
    assert done.code == 0, done.stdout + done.stderr
    assert LABEL in done.stdout
    record = json.loads(output.read_text())
    assert (record["set"], record["rule"]) == ("regression", RULE)
    (row,) = record["rows"]
    assert {side for side, (result,) in row["sides"].items() if result["seconds"] is not None} == {
        "fuzzfarm",
        "atheris",
        "hypothesis",
    }
