"""`fuzz new` writes a target that works at once and overwrites nothing."""

from __future__ import annotations

import pathlib
import subprocess
import sys
from collections.abc import Iterator

import pytest
from click.testing import CliRunner, Result

from fuzzfarm import check_contract
from fuzzfarm.harness.commands import scaffold
from fuzzfarm.harness.commands.new import command
from fuzzfarm.harness.tests.farm import bytecode_settings
from fuzzfarm.harness.tests.lean import FEW_PLUGINS
from fuzzfarm.targets.discovery import contract, registry, selection
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import references
from fuzzfarm.targets.toolkit.kinds import Fuzz

ROOT = pathlib.Path(scaffold.__file__).parents[3]


@pytest.fixture(autouse=True)
def _project(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Work in an empty project, and unload its packages afterwards."""
    monkeypatch.chdir(tmp_path)
    path, modules = sys.path.copy(), set(sys.modules)
    yield
    sys.path[:] = path
    for name in set(sys.modules) - modules:
        if name.partition(".")[0] in ("fuzz_targets", "fuzzing_q"):
            del sys.modules[name]


def new(*arguments: str) -> Result:
    return CliRunner().invoke(command, arguments)


def refusal(*arguments: str) -> str:
    raised = new(*arguments).exception
    assert isinstance(raised, FarmError)
    return str(raised)


def passes(*tool: str) -> None:
    """Check that a tool accepts the generated package."""
    done = subprocess.run(
        [sys.executable, "-m", *tool, "fuzz_targets"],
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
        env={"PYTHONPATH": str(ROOT), "PATH": "", **FEW_PLUGINS, **bytecode_settings()},
    )
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.integration
def test_a_new_target_works_at_once(tmp_path: pathlib.Path) -> None:
    """The target is found, meets the contract, and passes its own test and the linter."""
    (tmp_path / "pyproject.toml").write_text('[project]\nname = "mine"', encoding="utf-8")
    result = new("cron")
    assert result.exit_code == 0, result.exception
    assert result.stdout == "fuzz run cron\n"
    text = (tmp_path / "pyproject.toml").read_text(encoding="utf-8")
    assert text == ('[project]\nname = "mine"\n\n[tool.fuzzfarm]\ntargets = ["fuzz_targets"]\n')
    (cron,) = selection.select(["cron"], registry.discover(tmp_path))
    assert cron.name == "cron:parse@sample"
    assert contract.problems(cron.found) == []
    assert len(list((cron.found.corpus / "seeds").iterdir())) == len(scaffold.SEEDS)
    passes("pytest", "-q", "-p", "no:cacheprovider")
    passes("ruff", "check", "--no-cache")


def test_a_broken_contract_fails_with_its_problems(tmp_path: pathlib.Path) -> None:
    new("cron")
    (tmp_path / "fuzz_targets/cron/parse.py").write_text("", encoding="utf-8")
    with pytest.raises(AssertionError, match="parse has no 'check'"):
        check_contract("cron")
    with pytest.raises(FarmError, match="corn"):
        check_contract("corn", tmp_path)


def test_the_sample_finds_a_bug_when_there_is_one(tmp_path: pathlib.Path) -> None:
    """The generated check fails for an implementation that reads too much."""
    new("cron")
    (cron,) = selection.select(["cron"], registry.discover(tmp_path))
    assert isinstance(cron.check, Fuzz)
    check = references.load(cron.check.check)
    subject = registry.adapter(cron.found, "sample")()
    for data in (b"", b"3:abc,", b"03:abc,", b"3:ab,", b"9999999999:", b":,", b"-1:,", b"\xff"):
        check(data, subject)
    with pytest.raises(AssertionError, match="round trip"):
        check(b"03:abc,", lambda _: [b"abc"])


def test_a_second_target_joins_the_first(tmp_path: pathlib.Path) -> None:
    """The command runs in a subfolder, and does not edit pyproject.toml again."""
    new("cron")
    before = (tmp_path / "pyproject.toml").read_text(encoding="utf-8")
    deep = tmp_path / "deep"
    deep.mkdir()
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(deep)
        assert new("jobs").exit_code == 0
    assert (tmp_path / "pyproject.toml").read_text(encoding="utf-8") == before
    assert {"cron", "jobs"} <= set(registry.discover(tmp_path).found)


def test_an_existing_table_is_left_for_the_user_to_edit(tmp_path: pathlib.Path) -> None:
    """The command prints the exact line to add instead, and that line works."""
    file = tmp_path / "pyproject.toml"
    text = '[tool.fuzzfarm]\ntargets = ["absent_q"]  # mine\n'
    file.write_text(text, encoding="utf-8")
    result = new("cron", "--package", "src/fuzzing_q")
    assert file.read_text(encoding="utf-8") == text
    line = 'targets = ["absent_q", "fuzzing_q"]'
    assert f"    {line}\n" in result.stderr
    file.write_text(f"[tool.fuzzfarm]\n{line}\n", encoding="utf-8")
    assert registry.discover(tmp_path).found["cron"].module == "fuzzing_q.cron"


def test_a_table_written_inline_is_not_appended_to(tmp_path: pathlib.Path) -> None:
    """Appending would break the file, so the command prints the line to add."""
    file = tmp_path / "pyproject.toml"
    file.write_text("tool = {other = 1}\n", encoding="utf-8")
    assert scaffold.register(file, "mine") == 'targets = ["mine"]'
    assert file.read_text(encoding="utf-8") == "tool = {other = 1}\n"


@pytest.mark.parametrize("name", ["9x", "Cron", "a-b", "class", "tests", "corpus", "../x", ""])
def test_an_invalid_name_is_rejected(tmp_path: pathlib.Path, name: str) -> None:
    """Nothing is written."""
    assert "is not a valid target name" in refusal("--", name)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("package", ["../x", "/x", "a-b", ".", "src", "fuzzfarm", "json", "x/9"])
def test_an_invalid_package_is_rejected(tmp_path: pathlib.Path, package: str) -> None:
    """Nothing is written outside the project or over existing modules."""
    assert "cannot be used for targets" in refusal("cron", "--package", package)
    assert list(tmp_path.iterdir()) == []


def test_nothing_is_overwritten(tmp_path: pathlib.Path) -> None:
    """An existing target, folder or file at the destination is kept."""
    assert "the target 'canary' already exists" in refusal("canary")
    new("cron")
    assert "the target 'cron' already exists" in refusal("cron")
    (tmp_path / "fuzz_targets" / "jobs").mkdir()
    assert "already exists: choose another name, or remove it" in refusal("jobs")
    (tmp_path / "file").write_text("", encoding="utf-8")
    assert "is a file" in refusal("jobs", "--package", "file")
    (tmp_path / "inner").mkdir()
    (tmp_path / "inner" / "__init__.py").write_text("TARGET = 1\n", encoding="utf-8")
    assert "is itself a target" in refusal("jobs", "--package", "inner")
    assert "is inside the package inner" in refusal("jobs", "--package", "inner/deep")
