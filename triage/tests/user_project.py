"""A user's git project with harnesses or functions, and the tests that are exported from it."""

from __future__ import annotations

import os
import pathlib
import subprocess
import sys
from collections.abc import Callable, Mapping

from fuzzfarm.harness.tests.farm import Farm

_WITHOUT_FARM = (
    "import sys, pytest; sys.modules['fuzzfarm'] = None; sys.exit(pytest.main(sys.argv[1:]))"
)


def write(folder: pathlib.Path, files: Mapping[str, object]) -> pathlib.Path:
    """Write text or bytes to files below a folder, and return the folder."""
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(
            content if isinstance(content, bytes) else str(content).encode()
        )
    return folder


def commit(project: pathlib.Path, message: str) -> None:
    """Commit all files of a project, and create its repository if necessary."""
    git = ["git", "-c", "user.name=a", "-c", "user.email=a@example.org"]
    for arguments in (["init", "-q"], ["add", "-A"], ["commit", "-qm", message]):
        subprocess.run([*git, *arguments], cwd=project, check=True)


def only_crash(farm: Farm) -> str:
    """Return the ID of the only stored crash."""
    (crash,) = farm.crashes
    return crash


def exported_test(farm: Farm, crash: str) -> Callable[[], str]:
    """Export a crash, and return a function that runs its test and returns the report, or ""."""
    file = farm.project / "tests" / "test_crash.py"
    file.parent.mkdir(exist_ok=True)
    done = farm.triage("export", crash, "--format", "pytest", "-o", str(file))
    assert done.code == 0, done.stderr
    assert "warning: the test" not in done.stderr
    quiet = {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTHONDONTWRITEBYTECODE": "1"}

    def run() -> str:
        ran = subprocess.run(
            [sys.executable, "-P", "-c", _WITHOUT_FARM, "-q", str(file)],
            cwd=farm.project,
            env={**os.environ, **quiet},
            capture_output=True,
            text=True,
            check=False,
        )
        return ran.stdout + ran.stderr if ran.returncode else ""

    return run
