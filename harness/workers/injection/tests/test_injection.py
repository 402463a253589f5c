"""The injection detectors, in whole runs."""

from __future__ import annotations

import os
import pathlib
import pickle
import subprocess
import sys
from collections.abc import Iterable

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.tests import injectable
from fuzzfarm.harness.tests.farm import ROOT
from fuzzfarm.harness.tests.injectable import project_of
from fuzzfarm.harness.tests.projects import Project, write_target
from fuzzfarm.harness.workers.injection import canaries, shell_syntax
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.injection import limits_of
from fuzzfarm.targets.toolkit.kinds import Fuzz
from fuzzfarm.triage.github import sensitive

FLAWED = injectable.FLAWED | injectable.FLAWED_WITH_ROOT
CORRECT = injectable.CORRECT | injectable.CORRECT_WITH_ROOT
FIELDS = dict.fromkeys(
    (*injectable.FLAWED_WITH_ROOT, *injectable.CORRECT_WITH_ROOT), "roots=('mine/files',)"
)


def crashes_of(project: Project) -> list[Crash]:
    found = store.crashes(Home(project.folder / ".fuzz"))
    return [crash for crash in found if isinstance(crash, Crash)]


def keys_of(project: Project) -> set[str]:
    return {crash.example.failure.about for crash in crashes_of(project)}


def assert_found(
    folder: pathlib.Path, names: Iterable[str], executions: int, *words: str, **variables: str
) -> None:
    project = project_of(folder, {name: FLAWED[name][1] for name in names}, FIELDS)
    run = project.run("mine", "--jobs", "1", *words, executions=executions, **variables)
    assert run.code == 1
    found = {key.removesuffix(".main").removesuffix(".work") for key in keys_of(project)}
    assert found == {f"{FLAWED[name][0]} in code.{name}" for name in names}


def assert_nothing_found(folder: pathlib.Path, names: Iterable[str], executions: int) -> None:
    project = project_of(folder, {name: CORRECT[name] for name in names}, FIELDS)
    run = project.run("mine", "--jobs", "1", executions=executions)
    assert (run.code, keys_of(project)) == (0, set())


@pytest.mark.integration
def test_each_detector_steers_a_harmless_seed_to_its_finding(tmp_path: pathlib.Path) -> None:
    assert_found(tmp_path, ("swallowed", "in_literal", "unpickled", "joined", "sibling"), 250)


@pytest.mark.integration
@pytest.mark.core
def test_correct_code_is_not_reported(tmp_path: pathlib.Path) -> None:
    assert_nothing_found(tmp_path, ("quoted", "generated", "round_trip", "checked"), 150)


@pytest.mark.nightly
@pytest.mark.parametrize("name", FLAWED)
def test_every_flaw_is_found(tmp_path: pathlib.Path, name: str) -> None:
    is_unseen = name in ("unpickler", "cookie", "existing")
    assert_found(tmp_path, [name], 20_000 if is_unseen else 600)


@pytest.mark.nightly
def test_no_correct_code_is_reported(tmp_path: pathlib.Path) -> None:
    assert_nothing_found(tmp_path, CORRECT, 1500)


@pytest.mark.integration
def test_the_detectors_need_neither_the_sandbox_nor_atheris(tmp_path: pathlib.Path) -> None:
    blocked = tmp_path / "blocked"
    blocked.mkdir()
    (blocked / "atheris.py").write_text("raise ImportError('not for this platform')")
    path = f"{blocked}{os.pathsep}{ROOT}"
    names = ("system", "evaluated", "normalized")
    assert_found(tmp_path, names, 400, "--no-sandbox", PYTHONPATH=path)


class Harmful:
    def __init__(self, path: pathlib.Path) -> None:
        self.path = path

    def __reduce__(self) -> tuple[object, ...]:
        return os.mkdir, (str(self.path),)


@pytest.mark.integration
@pytest.mark.parametrize("name", ["swallowed", "code", "unpickled", "written"])
def test_a_harmful_input_is_not_executed(tmp_path: pathlib.Path, name: str) -> None:
    marker = tmp_path / "project/mine/marker"
    body, data = {
        "swallowed": (FLAWED["swallowed"][1], f"a; touch {marker}".encode()),
        "code": ("eval(text)", f"open({str(marker)!r}, 'w')".encode()),
        "unpickled": ("pickle.loads(data)", pickle.dumps(Harmful(marker), protocol=0)),
        "written": ("open(os.path.join(ROOT, text), 'w')", b"../marker"),
    }[name]
    project = project_of(tmp_path, {name: body})
    (tmp_path / "input").write_bytes(data)
    done = project.command("replay", "--no-sandbox", str(tmp_path / "input"), f"mine:{name}")
    assert not marker.exists()
    assert done.returncode == 3
    assert "a dangerous call, which was not executed" in done.stderr


@pytest.mark.nightly
def test_a_crash_is_private_and_survives_triage_without_being_executed(
    tmp_path: pathlib.Path,
) -> None:
    flawed = 'try: os.system("true " + text)\nexcept BaseException: pass'
    project = project_of(tmp_path, {"convert": flawed})
    marker, program = project.temporary / "marker", tmp_path / "bin" / canaries.NAME
    program.parent.mkdir()
    program.write_text(f"#!/bin/sh\ntouch {marker}\n")
    program.chmod(0o755)
    variables = {"PATH": f"{program.parent}:{os.environ['PATH']}", "FUZZ_SANDBOX": "off"}
    assert project.run("mine", executions=30, **variables).code == 1
    (crash,) = crashes_of(project)
    assert "injection detector" in sensitive_reason(crash)

    assert project.command("replay", crash.id, **variables).returncode == 1
    test = tmp_path / "test_exported.py"
    project.command("export", crash.id, "--format", "pytest", "-o", str(test), room="triage")
    exported = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", test],
        cwd=project.folder,
        env=variables,
        capture_output=True,
        text=True,
        check=False,
    )
    assert "command injection: the input chooses a program" in exported.stdout
    assert not marker.exists()

    code = project.folder / "mine/code.py"
    code.write_text(code.read_text().replace('"true " + text', '"true " + shlex.quote(text)'))
    assert project.command("replay", crash.id, **variables).returncode == 0


def sensitive_reason(crash: Crash) -> str:
    return sensitive.reason(crash, discover(), trust_unknown=True)


@pytest.mark.nightly
def test_minimizing_keeps_the_crash_id(tmp_path: pathlib.Path) -> None:
    project = project_of(tmp_path, {"evaluate": "eval(text)"})
    (project.folder / "mine/corpus/seeds/seed").write_text(f"1 + 2 * [3, {canaries.CALL}, 4]")
    assert project.run("mine", executions=2).code == 1
    (before,) = crashes_of(project)
    assert project.command("minimize", before.id, room="triage").returncode == 0
    (after,) = crashes_of(project)
    assert (after.id, after.data) == (before.id, canaries.CALL.encode())


@pytest.mark.integration
def test_a_property_can_opt_in_and_a_fuzz_check_can_opt_out(tmp_path: pathlib.Path) -> None:
    code = (
        "import contextlib\nfrom hypothesis import strategies as st\n"
        "def adapter(): pass\n"
        "def pairs(): return st.tuples(st.integers(), st.text())\n"
        "def check(value, subject):\n"
        "    with contextlib.suppress(Exception):\n"
        "        eval(value[1] if type(value) is tuple else value)\n"
    )
    checks = (
        "{'on': Property('mine.code:pairs', 'mine.code:check', 'safe', detect=('eval',)),"
        " 'off': Fuzz('mine.code:check', 'safe', detect=())}"
    )
    project = write_target(tmp_path, checks, code)
    (project.folder / "mine/corpus/seeds/seed").write_text(canaries.CALL)
    assert project.run("mine", "--jobs", "1", executions=60).code == 1
    assert [crash.checks for crash in crashes_of(project)] == [("on",)]


@pytest.mark.integration
def test_a_harness_is_steered_through_its_data_provider(tmp_path: pathlib.Path) -> None:
    pytest.importorskip("atheris")
    project = project_of(tmp_path, {})
    (project.folder / "fuzz_ping.py").write_text(
        "import atheris, os, sys\n"
        "def ping(data):\n"
        "    provider = atheris.FuzzedDataProvider(data)\n"
        "    count = provider.ConsumeIntInRange(1, 9)\n"
        "    host = provider.ConsumeUnicodeNoSurrogates(20).replace('\\0', '')\n"
        "    os.system(f\"true -c {count} '{host}'\")\n"
        "atheris.Setup(sys.argv, ping)\natheris.Fuzz()\n"
    )
    assert project.run("fuzz_ping.py", "--no-detect", "shell", executions=50).code == 0
    assert project.run("fuzz_ping.py", executions=1000).code == 1
    assert keys_of(project) == {"command injection in fuzz_ping.ping"}


@pytest.mark.integration
def test_functions_are_steered_with_text_and_with_typed_arguments(tmp_path: pathlib.Path) -> None:
    project = project_of(tmp_path, {})
    (project.folder / "app.py").write_text(
        "import contextlib, os\n"
        "def launch(words: list[str], times: dict[int, bool]) -> None:\n"
        "    os.system('true ' + ' '.join(words).replace('\\0', ''))\n"
        "def serve(name: str) -> None:\n"
        "    with contextlib.suppress(OSError, ValueError):\n"
        "        open(os.path.normpath(os.path.join('mine/files', name))).close()\n"
    )
    assert project.run("app.py:launch", executions=200).code == 1
    assert project.run("app.py:serve", "--root", "mine/files", executions=200).code == 1
    assert keys_of(project) == {"command injection in app.launch", "path traversal in app.serve"}


@pytest.mark.parametrize(
    "line",
    [
        "a;X", "a&&X b", "a|X", "a\nX", "a `X`", 'a "$(X)"', 'a "`X`"', "(X)", "A=1 X", "'X'",
        "if true; then X; fi", "env A=1 X", ">/dev/null X", "sh -ec 'a; X'", "eval 'a; X'",
        "a 'b;X'", 'a "b;X"', "a b\\;X", "a '$(X)'", 'a "\\$(X)"', "a #;X", "a X", "a >X", "A=X",
        "a <<'E'\n$(X)\nE", "a <<E\n$(X)\nE", "a <<E\nX\nE", "a <<E\nE\nX", "a \\\nX", "a#;X",
        "a )X", "a (X)", ";X", "a ;;X", "case a in a) X;; esac", "f() { X; }; f",
        "a;X '", "a $(X", "sh -c 'a \"$1\"' sh ';X'", "a 'b'\"'\"';X'", "a $(b ')')X",
    ],
)  # fmt: skip
def test_the_reader_of_command_lines_agrees_with_the_shell(
    tmp_path: pathlib.Path, line: str
) -> None:
    programs = tmp_path / "bin"
    programs.mkdir()
    for name, body in (("a", ""), ("b", ""), ("X", f": >{tmp_path}/ran")):
        (programs / name).write_text(f"#!/bin/sh\n{body}\n")
        (programs / name).chmod(0o755)
    variables = {"PATH": f"{programs}:/usr/bin:/bin"}
    subprocess.run(
        ["sh", "-c", line], cwd=tmp_path, env=variables, capture_output=True, check=False
    )
    script = shell_syntax.of_line(line)
    assert (script.is_complete and "X" in script.programs) == (tmp_path / "ran").exists()


def test_mistakes_in_the_settings_are_explained() -> None:
    with pytest.raises(FarmError, match="no injection detector 'sql': choose from shell, eval"):
        limits_of({"no-detect": ["sql"]})
    with pytest.raises(FarmError, match="--root needs the path detector"):
        limits_of({"no-detect": ["all"], "root": ["files"]})
    with pytest.raises(ValueError, match=r"roots must be a tuple: write \('files',\)"):
        Fuzz("a:b", "safe", roots="files")  # type: ignore[arg-type]  # the mistake under test
