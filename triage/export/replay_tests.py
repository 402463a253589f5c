"""Writes a test that runs `fuzz replay`, which has the checks, limits and servers of every job."""

from __future__ import annotations

import shlex
from typing import Final

from fuzzfarm.targets.discovery.own_code import replay_form
from fuzzfarm.triage.export.cases import ExportCase
from fuzzfarm.triage.export.literals import imports_for, of_bytes

NEEDS: Final = "Run this test in the root of the project, with fuzzfarm installed."
_TEST: Final = """\
def {name}(tmp_path):
    file = tmp_path / "input"
    file.write_bytes(DATA)
    # The environment may not be activated, and a tool's commands are outside it.
    path = os.pathsep.join([sysconfig.get_path("scripts"), *os.get_exec_path()])
    done = subprocess.run(
        ["fuzz", "replay", "--python", sys.executable, file, *SELECTION],
        env={{**os.environ, "PATH": path}},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr"""


def parts(case: ExportCase) -> list[str]:
    """Return the top-level statements of the test file."""
    example = case.crash.example
    # On the pinned version, the test would still fail after the fix.
    unpinned = example.selection.partition("==")[0]
    selection = shlex.split(replay_form(unpinned, example.data))
    data = of_bytes(example.file)
    imports = imports_for(data, ["os", "subprocess", "sys", "sysconfig"])
    return [f"{imports}\n\nSELECTION = {selection!r}\nDATA = {data}", _TEST.format(name=case.test)]
