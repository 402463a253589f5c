"""Install advice repeats the way in which the farm was installed."""

import json
import os
import re
import subprocess
import sys

import pytest

from fuzzfarm.harness.tests.farm import ROOT
from fuzzfarm.targets.support.install_advice import Installation, for_extra, for_farm
from fuzzfarm.targets.support.uv_program import find_uv

METADATA = """Name: fuzzfarm
Requires-Dist: click>=8
Requires-Dist: schemathesis>=4; extra == 'api'
Requires-Dist: orjson>=3; (python_version < '3.15') and extra == 'subjects'
Requires-Dist: sqlglot>=30; extra == 'subjects'
"""
RECEIPT = """[tool]
requirements = [{{name = "fuzzfarm", extras = ["s3"]}}, {{name = "idna", specifier = "<4"}}]
python = "3.12"
entrypoints = [{{name = "fuzz", install-path = "{}/fuzz"}}]
"""
GIT = {"url": "https://example.org/f", "vcs_info": {"vcs": "git", "requested_revision": "v1"}}


@pytest.fixture
def installed(tmp_path, monkeypatch):
    """Return a function that writes the records of an installation from the folder `my farm`."""
    (tmp_path / "my farm").mkdir()
    (tmp_path / "uv").symlink_to(find_uv())
    monkeypatch.setenv("PATH", str(tmp_path))
    for name in ("UV_TOOL_BIN_DIR", "PIPX_HOME"):
        monkeypatch.setenv(name, str(tmp_path))
    monkeypatch.setenv("UV_TOOL_DIR", str(tmp_path / "venvs"))

    def make(marker="", origin=()):
        prefix = tmp_path / "venvs" / "fuzzfarm"
        info = prefix / "site-packages" / "fuzzfarm-1.dist-info"
        info.mkdir(parents=True)
        (info / "METADATA").write_text(METADATA)
        origin = {"url": (tmp_path / "my farm").as_uri(), **dict(origin)}
        (info / "direct_url.json").write_text(json.dumps(origin))
        if marker:
            (prefix / marker).parent.mkdir(exist_ok=True)
            (prefix / marker).write_text(RECEIPT.format(tmp_path))
        return Installation(info, prefix, "PYTHON")

    return make


@pytest.mark.parametrize(
    ("marker", "origin", "expected"),
    [
        ("uv-receipt.toml", {}, "uv tool install 'FARM[api,s3]' --with 'idna<4' --python 3.12"),
        (
            "uv-receipt.toml",
            GIT,
            "uv tool install 'fuzzfarm[api,s3] @ git+https://example.org/f@v1' --with 'idna<4' "
            "--python 3.12",
        ),
        (
            "uv-receipt.toml",
            {"url": "file:///removed/fuzzfarm.whl"},
            "uv pip install 'schemathesis>=4' --python PYTHON",
        ),
        ("pipx_metadata.json", {}, "pipx inject fuzzfarm 'schemathesis>=4'"),
        ("site-packages/pip/__init__.py", {}, "PYTHON -m pip install 'FARM[api]'"),
        (
            "",
            {"dir_info": {"editable": True}},
            "uv pip install --editable 'FARM[api]' --python PYTHON",
        ),
    ],
)
def test_an_extra_comes_from_the_farms_own_source(installed, tmp_path, marker, origin, expected):
    farm = installed(marker, origin)
    assert for_extra("api", farm) == expected.replace("FARM", f"{tmp_path}/my farm")
    assert for_farm(["schemathesis>=4"], farm) == for_extra("api", farm)


def test_one_subject_is_added_without_the_others(installed):
    command = for_farm(["sqlglot>=30"], installed("uv-receipt.toml"))
    assert command.endswith("[s3]' --with 'idna<4' --with 'sqlglot>=30' --python 3.12")


def test_many_packages_are_installed_through_their_extras(installed):
    farm = installed("uv-receipt.toml")
    names = [f"server{number}" for number in range(6)]
    with (farm.info / "METADATA").open("a") as file:
        file.writelines(f"Requires-Dist: {name}; extra == 'subjects'\n" for name in names)
    command = for_farm([*names, "schemathesis>=4"], farm)
    assert "my farm[api,s3,subjects]' --with 'idna<4' --python" in command


def test_a_requirement_keeps_its_marker(installed):
    command = for_extra("subjects", installed("pipx_metadata.json"))
    assert command.startswith("pipx inject fuzzfarm 'orjson>=3; python_version < ")


def test_a_tool_in_an_unusual_folder_is_updated_there(installed, tmp_path, monkeypatch):
    farm = installed("uv-receipt.toml")
    for name in ("UV_TOOL_DIR", "UV_TOOL_BIN_DIR"):
        monkeypatch.delenv(name)
    variables = f"UV_TOOL_DIR={tmp_path}/venvs UV_TOOL_BIN_DIR={tmp_path} uv tool install "
    assert for_extra("api", farm).startswith(variables)


@pytest.mark.nightly
def test_the_advice_of_a_real_tool_works(tmp_path):
    variables = {
        name: it for name, it in os.environ.items() if name not in ("VIRTUAL_ENV", "FUZZ_REQUIRE")
    }
    variables |= {"UV_TOOL_DIR": str(tmp_path / "tools"), "UV_TOOL_BIN_DIR": str(tmp_path / "bin")}

    def run(*command):
        return subprocess.run(
            command,
            cwd=tmp_path,
            env=variables,
            capture_output=True,
            text=True,
            timeout=600,
            check=False,
        )

    done = run(find_uv(), "tool", "install", "--python", sys._base_executable, f"{ROOT}[release]")
    assert done.returncode == 0, done.stderr
    plain = run(tmp_path / "bin/fuzz", "doctor")
    assert (plain.returncode, plain.stdout.count("\n") < 24) == (0, True), plain.stdout
    (tmp_path / "pyproject.toml").write_text("[tool.fuzzfarm.distributed]\n")
    lacking = run(tmp_path / "bin/fuzz", "doctor")
    assert lacking.returncode == 3
    done = run("sh", "-c", re.search("need dask: (.+)", lacking.stdout)[1])
    assert done.returncode == 0, done.stderr
    assert run(tmp_path / "bin/fuzz", "doctor").returncode == 0
    assert run(tmp_path / "tools/fuzzfarm/bin/python", "-c", "import distlib").returncode == 0
