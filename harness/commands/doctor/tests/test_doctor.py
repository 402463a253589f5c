"""`fuzz doctor` reports what is missing, how to fix it, and whether it is required."""

from __future__ import annotations

import json
import os
import pathlib
import types

import pytest
from click.testing import CliRunner

from fuzzfarm.harness.commands.doctor import command, examination, toolchains
from fuzzfarm.targets.discovery.registry import Broken, Found, Registry
from fuzzfarm.targets.support import install_advice
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.platform import linux
from fuzzfarm.targets.toolkit.kinds import Fuzz, Subject, Target

TARGET = Target(
    subjects={
        "first": Subject("m:a", "s", "nosuch-q", requires=("nosuch-q>=1", "program:x-q")),
        "second": Subject("m:a", "s", "packaging", requires=("packaging>=1",)),
    },
    checks={"parse": Fuzz("m:c", "s")},
)


def known(module: str) -> Registry:
    found = Found("some", module, "", TARGET, pathlib.Path(), pathlib.Path())
    return Registry(types.MappingProxyType({"some": found}), (Broken("bad", FarmError("mend")),))


@pytest.mark.nightly
def test_this_machine_is_examined(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each item gets one line, or one JSON entry. Only required items affect the exit code."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("FUZZ_REQUIRE", raising=False)
    monkeypatch.setenv("FUZZ_HOME", str(tmp_path / "home"))
    result = CliRunner().invoke(command, ["--json"])
    findings = json.loads(result.stdout)
    whats = [item["what"] for item in findings]
    assert whats[:7] == ["python", "atheris", "uv", "cores", "memory", "home", "disk"]
    assert "canary@reference" in whats
    for library in ("hypothesis", "pytest", "coverage"):
        assert "passes its self-test" in findings[whats.index(library)]["detail"]
    lacking = [item for item in findings if item["required"] and item["state"] != "ok"]
    assert result.exit_code == (3 if lacking else 0)
    assert not (tmp_path / "home").exists()
    text = CliRunner().invoke(command, ["--all"])
    assert len(text.stdout.splitlines()) == len(findings)
    assert text.stdout.startswith("ok       python")


def test_missing_toolchains_are_reported_but_not_required(tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    findings = toolchains.of_toolchains()
    assert [item.what for item in findings] == ["clang", "symbolizer", "rust", "go"]
    assert all(item.state == "missing" and item.remedy and not item.required for item in findings)


@pytest.mark.integration
def test_a_broken_target_fails_where_everything_is_required(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "pyproject.toml").write_text('[tool.fuzzfarm]\ntargets = ["absent_q"]\n', "utf-8")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("FUZZ_REQUIRE", "all")
    result = CliRunner().invoke(command, [])
    assert result.exit_code == 3
    assert "canary@reference" in result.stdout
    assert any(line.split()[:2] == ["broken", "absent_q"] for line in result.stdout.splitlines())


def test_the_subjects_of_built_in_targets_are_not_required() -> None:
    first, second = examination.of_subjects(known("fuzzfarm.targets.some"))
    assert (first.what, first.state, first.required) == ("some@first", "missing", False)
    assert first.detail == (
        "subject first of some needs nosuch-q>=1, program x-q: "
        f"{install_advice.for_farm(['nosuch-q>=1'])}, and put x-q on PATH"
    )
    assert (second.state, second.required) == ("ok", False)
    assert second.detail.startswith("packaging ")


def test_a_home_that_cannot_be_written_is_reported(tmp_path: pathlib.Path) -> None:
    """The directory need not exist, but its nearest existing parent must be writable."""
    fine, disk = examination.of_home(tmp_path / "not" / "yet")
    assert (fine.state, fine.required) == ("ok", True)
    assert disk.detail.endswith(" GiB free")
    (tmp_path / "file").write_text("", encoding="utf-8")
    wrong, _ = examination.of_home(tmp_path / "file" / "home")
    assert wrong.state == "missing"
    assert "--home or FUZZ_HOME" in wrong.remedy


def test_a_containers_limit_is_the_memory(tmp_path: pathlib.Path, monkeypatch) -> None:
    """A limit below the machine's memory counts. An absent or unreadable limit does not."""
    whole = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    file = tmp_path / "memory.max"
    monkeypatch.setattr(linux, "MEMORY_LIMIT_FILE", str(file))
    assert linux.memory_bytes() == whole
    for text, expected in (("max\n", whole), ("1048576\n", 1 << 20), (f"{1 << 60}\n", whole)):
        file.write_text(text, encoding="ascii")
        assert linux.memory_bytes() == expected
