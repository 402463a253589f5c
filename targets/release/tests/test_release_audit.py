"""Tests for the audit of licences, package sources and vulnerability advisories."""

from __future__ import annotations

import json
import pathlib
import zipfile

import pytest

from fuzzfarm.targets.release import audit
from fuzzfarm.targets.release.advisories import affecting, read
from fuzzfarm.targets.release.audit import Distribution
from fuzzfarm.targets.release.licences import is_allowed, licence
from fuzzfarm.targets.release.project import Project
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit.oracles import Violation

BSD = ["Programming Language :: Python", "License :: OSI Approved :: BSD License"]


@pytest.mark.parametrize(
    ("expression", "text", "classifiers", "name"),
    [
        ("mit or apache-2.0", "", [], "MIT OR Apache-2.0"),
        ("", "MIT", [], "MIT"),
        ("", "The MIT License", [], "MIT"),
        ("", "Apache License, Version 2.0", [], "Apache-2.0"),
        ("", "Apache 2", [], "Apache-2.0"),
        ("", "3-Clause BSD License", [], "BSD-3-Clause"),
        ("", "GPL-2.0-only", [], "GPL-2.0-only"),
        ("", "Copyright (c) 2020 somebody\n\nPermission is hereby…", BSD, "BSD-3-Clause"),
        ("", "", BSD, "BSD-3-Clause"),
        ("", "see the file", [], "unknown"),
    ],
)
def test_licence_names_are_normalized(expression, text, classifiers, name) -> None:
    assert licence(expression, text, classifiers) == name


@pytest.mark.parametrize(
    ("expression", "allowed"),
    [
        ("MIT", True),
        ("GPL-3.0-only", False),
        ("GPL-3.0-only OR MIT", True),
        ("GPL-3.0-only AND MIT", False),
        ("(GPL-3.0-only OR MIT) AND Apache-2.0", True),
        ("Apache-2.0 WITH LLVM-exception", False),
        ("unknown", False),
    ],
)
def test_licence_expressions_are_evaluated_against_the_allowed_list(
    expression: str, allowed: bool
) -> None:
    assert is_allowed(expression, ["mit", "Apache-2.0"]) is allowed


def advisory(events: list[dict[str, str]], **more) -> dict:
    package = {"name": "Some_Thing", "ecosystem": "PyPI"}
    ranges = [{"type": "ECOSYSTEM", "events": events}]
    return {"id": "X-1", "affected": [{"package": package, "ranges": ranges, **more}]}


@pytest.mark.parametrize(
    ("events", "version", "affected"),
    [
        ([{"introduced": "0"}, {"fixed": "1.2"}], "1.1", True),
        ([{"introduced": "0"}, {"fixed": "1.2"}], "1.2", False),
        ([{"fixed": "1.2"}, {"introduced": "0"}], "1.10", False),
        ([{"introduced": "1"}, {"fixed": "1.2"}], "0.9", False),
        ([{"introduced": "0"}, {"last_affected": "1.2"}], "1.2", True),
        ([{"introduced": "0"}, {"last_affected": "1.2"}], "1.2.1", False),
        (
            [{"introduced": "1"}, {"fixed": "1.2"}, {"introduced": "2"}, {"fixed": "2.1"}],
            "2.0.5",
            True,
        ),
        ([{"introduced": "0"}], "99", True),
    ],
)
def test_an_advisory_affects_only_its_version_ranges(events, version, affected) -> None:
    assert bool(affecting([advisory(events)], "some-thing", version)) is affected


def test_advisories_come_in_files_folders_and_archives(tmp_path: pathlib.Path) -> None:
    text = json.dumps(advisory([], versions=["3.0"]))
    (tmp_path / "one.json").write_text(text, encoding="utf-8")
    with zipfile.ZipFile(tmp_path / "all.zip", "w") as archive:
        archive.writestr("X-1.json", text)
    for source in (tmp_path, tmp_path / "one.json", tmp_path / "all.zip"):
        assert affecting(read(source), "some.thing", "3.0") == ["X-1"]
    with pytest.raises(FarmError, match="cannot be read"):
        read(tmp_path / "none.json")


OURS = [
    Distribution("Some-Thing", "3.0", "MIT", ""),
    Distribution("other", "1.0", "GPL-3.0-only", "git+https://x.example/other"),
]


def project(folder: pathlib.Path, **table: object) -> Project:
    return Project(folder, {"name": "mine"}, {"audit": table})


def test_each_part_names_what_is_wrong(tmp_path: pathlib.Path, monkeypatch) -> None:
    monkeypatch.setattr(audit, "_distributions", lambda _project: OURS)
    file = tmp_path / "known.json"
    file.write_text(json.dumps(advisory([], versions=["3.0"])), encoding="utf-8")
    wrong = {
        "licences": (project(tmp_path, allowed=["MIT"]), "other 1.0: GPL-3.0-only"),
        "sources": (project(tmp_path, banned=["some_thing"]), "Some-Thing 3.0 is banned; other"),
        "vulnerabilities": (project(tmp_path, advisories="known.json"), "Some-Thing 3.0: X-1"),
    }
    for name, (mine, message) in wrong.items():
        with pytest.raises(Violation, match=message):
            audit.check(name.encode(), mine)
    fine = project(tmp_path, allowed=["MIT"], looked_at=["Other"])
    assert audit.check(b"licences 1", fine) == "2 distributions: GPL-3.0-only, MIT"


def test_missing_vulnerability_data_does_not_pass(tmp_path: pathlib.Path, monkeypatch) -> None:
    monkeypatch.setattr(audit, "_distributions", lambda _project: OURS)
    clean = {"some-thing==3.0": [], "other==1.0": []}
    for reported in ({}, {"some-thing==3.0": []}, clean):
        monkeypatch.setattr(audit, "_audited", lambda _pins, reported=reported: reported)
        with pytest.raises(MissingError, match="the package index has no vulnerability data"):
            audit.check(b"vulnerabilities", project(tmp_path))
    monkeypatch.setattr(audit, "_audited", lambda _pins: {**clean, audit.FAMOUS: ["CVE-1"]})
    assert "without known vulnerabilities" in audit.check(b"vulnerabilities", project(tmp_path))
