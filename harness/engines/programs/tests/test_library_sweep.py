"""No well-known library ends a package run with a traceback of fuzzfarm's own.

The libraries are real and have effects, so each run has the sandbox and a network of its own.
"""

import dataclasses
import os
import pathlib
import shlex
import subprocess

import pytest

from fuzzfarm.harness.planning.project_python.tests.test_installed_tool import Shell, program
from fuzzfarm.harness.tests.farm import LIMIT_S, ROOT, bytecode_settings, download_settings
from fuzzfarm.targets.support.uv_program import find_uv

pytestmark = pytest.mark.nightly

LINES = pathlib.Path(__file__).with_name("libraries.txt").read_text().splitlines()
LIBRARIES = dict(line.split() for line in LINES if not line.startswith("#"))
PYTHONS = ("3.11", "3.14", "3.15")
"""The oldest version, the newest one that atheris supports, and the newest one."""
ONLY_LOOPBACK = (
    "unshare",
    "--map-root-user",
    "--net",
    "sh",
    "-c",
    'ip link set lo up && exec "$@"',
)


@pytest.fixture(scope="module", params=PYTHONS)
def shell(request, tmp_path_factory):
    """Install the tool, and return a shell in a project that has all the libraries."""
    program("ip")
    if subprocess.run([*ONLY_LOOPBACK, "sh", "true"], check=False).returncode:
        # Without a namespace, the libraries could reach the real network.
        reason = "this machine does not allow network namespaces"
        assert os.environ.get("FUZZ_REQUIRE") != "all", reason
        pytest.skip(reason)
    folder = tmp_path_factory.mktemp("sweep")
    (folder / "project").mkdir()
    create = [program("micromamba", "conda"), "create", "--yes", "--quiet", "--override-channels"]
    create += ["--channel", "conda-forge", "--prefix", folder / "conda", f"python={request.param}"]
    subprocess.run(create, check=True, timeout=LIMIT_S)
    variables = download_settings() | bytecode_settings()
    variables |= {
        "UV_TOOL_DIR": str(folder / "tools"),
        "UV_TOOL_BIN_DIR": str(folder / "bin"),
        "UV_PYTHON": str(folder / "conda/bin/python"),
        "PATH": f"{folder}/bin:{os.environ['PATH']}",
        "FUZZ_DEADLINE_FACTOR": os.environ["FUZZ_DEADLINE_FACTOR"],
    }
    shell, uv = Shell(folder / "project", variables), str(find_uv())
    shell.run(shlex.join([uv, "tool", "install", str(ROOT)]))
    shell.run(shlex.join([uv, "venv", ".venv"]))
    shell.run(shlex.join([uv, "pip", "install", "--python=.venv", *LIBRARIES.values()]))
    return shell


@pytest.mark.parametrize("package", LIBRARIES)
def test_a_library_is_fuzzed_without_an_internal_error(shell, package, tmp_path):
    shell = dataclasses.replace(shell, variables=shell.variables | {"FUZZ_HOME": str(tmp_path)})
    run = f"fuzz run {package} --executions 300 --seconds 60 --seed 1 --jobs 1 --fail-on nothing"
    output = shell.run(f"{shlex.join(ONLY_LOOPBACK)} sh {run}")
    assert " public callables" in output, output
    print(output)  # `-rP` shows what each run has left out
