"""Selections resolve as written, and an invalid one is reported with the valid choices."""

from __future__ import annotations

import dataclasses
import pathlib
import types

import pytest

from fuzzfarm.targets.discovery import patterns, selection
from fuzzfarm.targets.discovery.registry import Broken, Found, Registry, discover
from fuzzfarm.targets.discovery.requirements import check_requirements, installed, line_of, require
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.install_advice import for_farm, for_project
from fuzzfarm.targets.toolkit.kinds import Fault, Fuzz, Subject, Target


def subject(package: str | None = None, *requires: str) -> Subject:
    return Subject(adapter="m:a", summary="s", package=package, requires=requires)


def check(*subjects: str) -> Fuzz:
    return Fuzz(check="m:c", summary="s", subjects=subjects or None)


def found(name: str, target: Target) -> Found:
    return Found(name, f"targets.{name}", "", target, pathlib.Path(), pathlib.Path())


RESP = Target(
    subjects={
        "reference": subject(),
        "redis-py": subject("redis", "redis>=5"),
        "redis-py-resp3": subject("redis", "redis>=5"),
        "hiredis": subject("hiredis", "hiredis>=3"),
    },
    checks={
        "parse": check(),
        "chunks": check(),
        "encode": check("redis-py", "hiredis"),
    },
)
CRON = Target(
    subjects={"mine": subject("nosuchpackage-q", "nosuchpackage-q>=2")}, checks={"parse": check()}
)
CANARY = Target(subjects={"reference": subject()}, checks={"sing": check()}, on_purpose=True)
KNOWN = Registry(
    types.MappingProxyType(
        {
            "canary": found("canary", CANARY),
            "resp": found("resp", RESP),
            "cron": found("cron", CRON),
        }
    ),
    (Broken("bad", FarmError("bad is broken: mend it")),),
)


@pytest.fixture(autouse=True)
def _outside_any_project(tmp_path, monkeypatch):
    """Leave this repository, whose settings name default subjects."""
    monkeypatch.chdir(tmp_path)


def names(*texts: str) -> list[str]:
    return [item.name for item in selection.select(texts, KNOWN)]


@pytest.mark.parametrize(
    ("texts", "expected"),
    [
        (["resp"], ["resp:parse@reference", "resp:chunks@reference", "resp:encode@redis-py"]),
        (["resp:parse"], ["resp:parse@reference"]),
        (["resp:encode"], ["resp:encode@redis-py"]),
        (["resp:parse@hiredis"], ["resp:parse@hiredis"]),
        (["resp@hiredis"], ["resp:parse@hiredis", "resp:chunks@hiredis", "resp:encode@hiredis"]),
        (["resp:[pe]*@redis-*"], [
            "resp:parse@redis-py", "resp:parse@redis-py-resp3", "resp:encode@redis-py",
        ]),
        (["*:parse"], ["resp:parse@reference", "cron:parse@mine"]),
        (["*@hiredis"], ["resp:parse@hiredis", "resp:chunks@hiredis", "resp:encode@hiredis"]),
        (["canary"], ["canary:sing@reference"]),
        (["canary:*@*"], ["canary:sing@reference"]),
        (["resp:parse@redis-py==8.1.0"], ["resp:parse@redis-py==8.1.0"]),
        (["resp:parse@redis-py==v8.1-rc1"], ["resp:parse@redis-py==8.1rc1"]),
        (["resp:parse@*==5.0"], [
            "resp:parse@redis-py==5.0", "resp:parse@redis-py-resp3==5.0", "resp:parse@hiredis==5.0",
        ]),
        (["cron", "resp:parse", "*:parse", "cron"], ["cron:parse@mine", "resp:parse@reference"]),
    ],
)  # fmt: skip
def test_a_selection_resolves_to_its_jobs(texts: list[str], expected: list[str]) -> None:
    """Each job appears once, in the order written and then in the target's order."""
    assert names(*texts) == expected


def test_a_name_selects_itself() -> None:
    """The name of a selected job selects exactly that job."""
    for item in selection.select(["resp@*", "resp@hiredis==3.0"], KNOWN):
        assert names(item.name) == [item.name]


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("", "the selection is empty"),
        ("  ", "the selection is empty"),
        ("::", "it names no target"),
        ("@", "it names no target"),
        (":parse", "it names no target"),
        ("resp:", "nothing follows ':'"),
        ("resp:@hiredis", "nothing follows ':'"),
        ("resp@", "nothing follows '@'"),
        ("resp:parse:x", "'parse:x' is not a name"),
        ("re sp", "'re sp' is not a name"),
        ("resp@a@b", "'a@b' is not a subject"),
        ("resp@==1", "'' is not a subject"),
        ("resp@redis-py>=5", "only ==VERSION may follow"),
        ("resp@redis-py==", "no version follows"),
        ("resp@redis-py==5.*", "'5.*' is not an exact version"),
        ("resp@redis-py==new", "'new' is not an exact version"),
    ],
)
def test_a_malformed_selection_is_reported(text: str, expected: str) -> None:
    """One line gives the syntax and an example."""
    with pytest.raises(FarmError) as caught:
        names(text)
    assert expected in str(caught.value)
    assert "e.g. resp" in str(caught.value)
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("rsep", "unknown target 'rsep': did you mean resp?"),
        ("zzz", "choose from canary, cron, resp."),
        ("z*", "unknown target 'z*'"),
        ("resp:prase", "unknown check 'prase' of resp: did you mean parse?"),
        ("resp@hirediss", "unknown subject 'hirediss' of resp: did you mean hiredis or"),
        ("*:sing", "unknown check 'sing' of resp, cron"),
    ],
)
def test_an_unknown_name_is_reported_with_near_ones(text: str, expected: str) -> None:
    """The message also explains how to list all names."""
    with pytest.raises(FarmError) as caught:
        names(text)
    assert expected in str(caught.value)
    assert "'fuzz list' shows them all" in str(caught.value)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("bad:check", "bad is broken: mend it"),
        ("nothing", "broken: bad is broken: mend it"),
        ("can*", "fails on purpose: write its name out"),
        ("resp@reference==1", "is not from a package, so it has no versions: leave out ==1"),
        ("resp:encode@reference", "resp:encode applies only to redis-py, hiredis"),
    ],
)
def test_an_impossible_selection_is_reported(text: str, expected: str) -> None:
    """The cases are broken targets, globs for the canary, impossible versions and mismatches."""
    with pytest.raises(FarmError) as caught:
        names(text)
    assert expected in str(caught.value)


@pytest.mark.parametrize(
    ("address", "expected"),
    [
        ("tcp://127.0.0.1:6379", "takes no subject with an argument: select a subject"),
        ("tcp://localhost:1", "takes no subject with an argument"),
        ("tcp://[::1]:6379", "takes no subject with an argument"),
        ("tcp://example.com:80", "only servers on this machine, not example.com"),
        ("tcp://10.0.0.1:80", "only servers on this machine"),
        ("tcp://127.0.0.1", "malformed address"),
        ("tcp://127.0.0.1:99999", "malformed address"),
        ("tcp://me@127.0.0.1:80", "malformed address"),
        ("tcp://127.0.0.1:80/x", "malformed address"),
    ],
)
def test_an_address_is_understood_and_rejected(address: str, expected: str) -> None:
    """A check that cannot attach to a server rejects an address, so no other machine is fuzzed."""
    with pytest.raises(FarmError) as caught:
        names(f"resp:parse@{address}")
    assert expected in str(caught.value)


def test_an_address_is_parsed() -> None:
    """Host and port are separated, for checks of servers."""
    pattern = patterns.parse("kv:stress@tcp://[::1]:6379")
    assert (pattern.check, pattern.subject) == ("stress", "tcp")
    assert pattern.argument == "[::1]:6379"


def test_missing_requirements_are_named_as_written() -> None:
    """Packages are checked by version and programs on PATH. A pinned version installs its own."""
    lacking = subject(
        "redis", "packaging>=1", "packaging<1", "nosuch-q", "program:sh", "program:x-q"
    )
    assert check_requirements(lacking) == ["packaging<1", "nosuch-q", "program:x-q"]
    assert check_requirements(lacking, pinned=True) == ["program:x-q"]
    assert installed("nosuch-q") is None
    assert line_of("redis-py", "resp", ["redis>=5"]) == (
        "subject redis-py of resp needs redis>=5: " + for_farm(["redis>=5"])
    )
    assert line_of("a", "b", ["program:x-q", "c"]) == (
        f"subject a of b needs c, program x-q: {for_farm(['c'])}, and put x-q on PATH"
    )


def test_jobs_that_cannot_run_are_named_not_lost(monkeypatch: pytest.MonkeyPatch) -> None:
    """Jobs from a glob are skipped and named. They fail if named explicitly, alone, or in CI."""
    monkeypatch.delenv("FUZZ_REQUIRE", raising=False)
    line = "subject mine of cron needs nosuchpackage-q>=2: " + for_project(["nosuchpackage-q>=2"])
    some = selection.select(["*:parse"], KNOWN)
    runnable, lines = require(some)
    assert [item.name for item in runnable] == ["resp:parse@reference"]
    assert lines == [line]
    for texts in (["resp", "cron@mine"], ["*:parse", "cron:parse@mine"], ["cr*"]):
        with pytest.raises(MissingError) as caught:
            require(selection.select(texts, KNOWN))
        assert str(caught.value) == line
        assert caught.value.exit_code == 3
    monkeypatch.setenv("FUZZ_REQUIRE", "all")
    with pytest.raises(MissingError):
        require(some)
    pinned = selection.select(["cron@mine==2.0"], KNOWN)
    assert require(pinned) == (pinned, [])
    assert require(some, pinned=True) == (some, [])


def test_a_package_means_all_its_subjects() -> None:
    """`@redis` selects every subject of redis-py. A version omits those that it cannot have."""
    known = discover()
    found = [item.subject_name for item in selection.select(["resp:parse@redis"], known)]
    assert found == ["redis-py", "redis-py-resp3"]
    old = [item.subject_name for item in selection.select(["sql:total@SQLparse==0.4.2"], known)]
    assert old == ["sqlparse"]


def test_an_unsupported_version_is_reported_with_the_supported_ones() -> None:
    """The pin is the cause, so the message states the subject's requirement."""
    with pytest.raises(
        FarmError, match=r"redis-py-resp3 of resp needs redis>=[\d.]+: pin such a version$"
    ):
        selection.select(["resp@redis==4.4.0"], discover())


def test_a_fault_is_injected_in_the_reference_only() -> None:
    """`+FAULT` is rejected with other subjects, with versions, and for unknown names."""
    faulty = dataclasses.replace(
        KNOWN.found["resp"].target, faults={"leaky": Fault("it forgets a byte")}
    )
    known = Registry({"resp": dataclasses.replace(KNOWN.found["resp"], target=faulty)})
    (item,) = selection.select([patterns.with_fault("resp:parse", "leaky")], known)
    assert item.name == "resp:parse@reference+leaky"
    assert [again.name for again in selection.select([item.name], known)] == [item.name]
    for text in ("resp:parse@+leak", "resp@redis-py+leaky", "resp@reference+"):
        with pytest.raises(FarmError):
            selection.select([text], known)


def test_a_subject_made_of_an_argument_is_selected_by_it() -> None:
    """`name://ARGUMENT` reaches the adapter as written.

    Without an argument, the subject is never selected.
    """
    served = Subject(adapter="a:b", summary="a server", argument="HOST:PORT")
    target = KNOWN.found["resp"].target
    changed = dataclasses.replace(target, subjects={**target.subjects, "tcp": served})
    known = Registry({"resp": dataclasses.replace(KNOWN.found["resp"], target=changed)})
    (item,) = selection.select(["resp:parse@tcp://localhost:6379"], known)
    assert item.subject_name == "tcp://localhost:6379"
    assert all(not item.subject.argument for item in selection.select(["resp@*"], known))


def test_the_package_of_a_users_application_is_instrumented() -> None:
    """That package is the code under test. The package of a remote server is unknown."""
    texts = ("path:total@wsgi://shop.web:app", "path:total@tcp://127.0.0.1:80")
    found = selection.select(texts, discover())
    assert [item.subject.instrument for item in found] == [("shop",), ()]


def test_suites_run_by_their_full_names_and_are_listed_by_any() -> None:
    known = discover()
    for text in ("kv", "kv:*", "kv:s*"):
        assert "kv:stress@reference" not in [item.name for item in selection.select([text], known)]
        listed = [item.name for item in selection.select([text], known, suites=True)]
        assert "kv:stress@reference" in listed
    with pytest.raises(FarmError, match="suites, which run only when named in full: release:build"):
        selection.select(["release"], known)
