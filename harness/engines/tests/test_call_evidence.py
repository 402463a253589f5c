"""A job of programs accounts for its modules, and does not pass without a call."""

import pytest

from fuzzfarm.harness.engines.programs.model.knowledge import EFFECTS
from fuzzfarm.harness.revisions.diff.tests.projects import BRIEFLY, edit, events, repository
from fuzzfarm.harness.tests.evidence import with_evidence
from fuzzfarm.harness.workers.protocol.evidence import Owed

pytestmark = pytest.mark.integration

PROJECT = {"pyproject.toml": '[project]\nname = "host"\nversion = "1"\n'}
BLOCKED = """
import subprocess

def kernel(is_short: bool) -> str:
    return subprocess.check_output(["uname", "-s" if is_short else "-sr"], text=True)
"""
WITHOUT_ARGUMENTS = """
import types

def kernel(frame: types.FrameType) -> str:
    return frame.f_code.co_name
"""


@pytest.mark.nightly_cases("no arguments")
@pytest.mark.core_cases("package")
@pytest.mark.parametrize(
    ("code", "command", "reason"),
    [
        (BLOCKED, ("run", "host"), EFFECTS),
        (BLOCKED, ("gate", "--base", "HEAD"), EFFECTS),
        (WITHOUT_ARGUMENTS, ("run", "host"), "no call was generated"),
    ],
    ids=["package", "gate", "no arguments"],
)
def test_a_job_that_can_call_nothing_ends_as_not_tested(tmp_path, code, command, reason):
    farm = repository(tmp_path, PROJECT | {"host/__init__.py": code})
    edit(farm, "host/__init__.py", {"return ": "return '' + "})
    done = farm.fuzz(*command, "--jobs", "1", "--minutes", "60", "--json")
    assert done.code == 3, done.stdout + done.stderr
    (problem,) = events(done.stdout, "JobNotTested")
    assert problem["cause"] == f"no callable was tested: host.kernel ({reason})"


def test_each_public_module_is_tested_or_has_a_reason(tmp_path):
    files = {
        "host/__init__.py": "from host.names import short\n",
        "host/names.py": "def short(name: str) -> str:\n    return name[:3]\n",
        "host/limits.py": "MOST = 3\n",
        "host/system.py": f"from host.names import short\n{BLOCKED}",
        "host/frames.py": WITHOUT_ARGUMENTS,
        "host/broken.py": "raise OSError('no driver')\n",
    }
    farm = repository(tmp_path, PROJECT | files)
    done, modules = with_evidence(farm, Owed.MODULE, "run", "host", *BRIEFLY, "200")
    assert done.code == 0, done.stdout + done.stderr
    assert modules == {
        **dict.fromkeys(("host", "host.names", "host.limits"), True),
        "host.system": EFFECTS,
        "host.frames": "no call was generated",
        "host.broken": "cannot be imported (OSError: no driver)",
    }
