"""A small project is really built and installed, and its packaging mistakes are found."""

from __future__ import annotations

import os
import pathlib
import re
import struct
import subprocess
import sys

import pytest

from fuzzfarm.targets.release import build, windows
from fuzzfarm.targets.release.project import FILES, project
from fuzzfarm.targets.support.uv_program import find_uv
from fuzzfarm.targets.toolkit.oracles import Violation

ROOT = pathlib.Path(__file__).resolve().parents[3]

PROJECT = """[project]
name = "prices"
version = "1.0"
requires-python = ">=3.11"

[project.scripts]
prices = "prices:main"

[build-system]
requires = ["hatchling"]
build-backend = "hatchling.build"

[tool.hatch.build.targets.wheel]
packages = ["prices"]

[tool.fuzzfarm.release]
commands = ["prices"]
tests = ["tests/test_prices.py"]
"""


@pytest.fixture
def here(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> pathlib.Path:
    folder = tmp_path / "work"
    files = {
        "pyproject.toml": PROJECT,
        "prices/__init__.py": "from prices import rates\n\ndef main():\n    return rates.CODE\n",
        "prices/rates.py": "CODE = 0\n",
        "tests/test_prices.py": "import prices\n\ndef test_main():\n    assert not prices.main()\n",
    }
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")
    monkeypatch.chdir(folder)
    monkeypatch.setenv(FILES, str(tmp_path / "files"))
    return folder


@pytest.mark.nightly
def test_a_correct_project_passes_and_its_packages_are_kept(here: pathlib.Path) -> None:
    mine = project()
    assert re.match(
        r"prices-1.0.tar.gz \([\d,]+ bytes\), prices-1.0-py3", build.check(b"packages", mine)
    )
    sums = (here.parent / "files" / "packages" / "SHA256SUMS").read_text().splitlines()
    assert [line.split()[1] for line in sums] == [
        "prices-1.0.tar.gz",
        "prices-1.0-py3-none-any.whl",
    ]
    assert re.fullmatch(
        r"Python 3\.[\d., ]+; commands run in each: 1", build.check(b"install 1", mine)
    )
    assert build.check(b"contents", mine) == "1 distributions in sbom.cdx.json"
    assert build.check(b"tests", mine).startswith("1 passed")


@pytest.mark.nightly
def test_a_tool_runs_without_the_users_folder_of_tools(
    here: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The sandbox would deny the creation of that folder."""
    monkeypatch.setenv("UV_TOOL_DIR", str(here.parent / "tools"))
    assert build.check(b"contents", project()) == "1 distributions in sbom.cdx.json"
    assert not (here.parent / "tools").exists()


@pytest.mark.integration
def test_a_module_missing_from_the_package_is_detected(here: pathlib.Path) -> None:
    """Tests that run in the checkout would still pass."""
    text = PROJECT.replace(
        "[tool.fuzz", '[tool.hatch.build]\nexclude = ["rates.py"]\n\n[tool.fuzz', 1
    )
    (here / "pyproject.toml").write_text(text, encoding="utf-8")
    with pytest.raises(
        Violation, match=r"(?s)`prices` failed: exit code 1: .*cannot import name 'rates'"
    ):
        build.check(b"install", project())


@pytest.mark.parametrize(
    ("name", "why"),
    [("Prices", "the same file as prices"), ("aux", "a device"), ("com1.tool", "a device")],
)
def test_script_names_that_are_invalid_on_windows_are_detected(
    here: pathlib.Path, name: str, why: str
) -> None:
    made = project()
    made.metadata["scripts"][name] = "prices:main"
    with pytest.raises(Violation, match=f"{name}: on Windows this is {why}"):
        windows.check(b"launchers", made)


def test_launchers_are_valid_windows_executables(here: pathlib.Path) -> None:
    assert windows.check(b"launchers", project()).startswith("4 launchers of ")
    made = (here.parent / "files" / "windows" / "prices-3.12.exe").read_bytes()
    assert b"#!py.exe -3.12\r\n" in made
    (start,) = struct.unpack_from("<I", made, 0x3C)
    for offset, byte, message in [
        (0, 0, "does not begin with MZ"),
        (start, 0, "no PE header"),
        (start + 4, 0x4C, "machine 0x864c"),
        (start + 92, 2, "not a console program"),
    ]:
        broken = bytearray(made)
        broken[offset] = byte
        assert message in windows.defect(bytes(broken))
    assert windows.defect(made[:-30]) == "the appended zip archive is missing"


@pytest.mark.nightly
def test_a_release_can_be_tested_on_a_platform_without_fuzzfarm(here: pathlib.Path) -> None:
    """On macOS, the action runs the suite with only `packaging`, psutil and uv, and without
    Linux-only functions.
    """
    text = PROJECT.replace('commands = ["prices"]', 'commands = ["no"]\nelsewhere = ["prices"]')
    (here / "pyproject.toml").write_text(text, encoding="utf-8")
    code = (
        "import psutil, urllib.request; "  # a later import would look for a macOS module
        "import os, runpy, sys; sys.platform = 'darwin'; "
        "[vars(os).pop(name, 0) for name in ('memfd_create', 'pidfd_open', 'sched_getaffinity')]; "
        "runpy.run_module('fuzzfarm.targets.release', run_name='__main__')"
    )
    alone = [find_uv(), "run", "--quiet", "--isolated", "--no-project", "--with", "packaging"]
    variables = {key: one for key, one in os.environ.items() if not key.startswith("PYTHON")}
    done = subprocess.run(
        [*alone, "--with", "psutil", "--python", sys.executable, "python", "-c", code],
        cwd=here,
        env={**variables, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode, done.stderr) == (0, "")
    names = [line.split()[0] for line in done.stdout.splitlines()]
    assert names == ["packages", "install", "contents", "tests"]
