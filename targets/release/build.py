"""The check `build`: the project's packages must install and work without the checkout."""

from __future__ import annotations

import hashlib
import json
import os
import pathlib
import shlex
import shutil
import sys
from typing import Final

from fuzzfarm.targets.release.installed import installed, one_python, packages, pythons
from fuzzfarm.targets.release.project import Project
from fuzzfarm.targets.release.scenarios import play
from fuzzfarm.targets.release.steps import RUN_TOOL, run
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.support.uv_program import find_uv

LISTER: Final = "cyclonedx-bom>=5,<8"
"""The requirement for the tool that writes the software bill of materials (SBOM)."""


def check(data: bytes, project: Project) -> str:
    """Run the scenario that `data` names. Return its summary or raise a violation."""
    return play(data, project, SCENARIOS)


def _packages(project: Project) -> str:
    """Build the sdist and the wheel, and write their checksums to `SHA256SUMS`."""
    made = packages(project)
    both = (made.archive, made.wheel)
    sums = "".join(
        f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n" for path in both
    )
    (made.wheel.parent / "SHA256SUMS").write_text(sums, encoding="utf-8")
    return ", ".join(f"{path.name} ({path.stat().st_size:,} bytes)" for path in both)


def _install(project: Project) -> str:
    """Install the wheel for each Python version, and run the configured commands there."""
    items, release = [], project.release
    is_home = sys.platform == "linux" or not release.elsewhere
    commands = release.commands if is_home else release.elsewhere
    for version, python in pythons(project).items():
        with temporary_folder("fuzzfarm-install-") as folder:
            made = installed(project, python, folder / "environment")
            for command in commands:
                _run_in(made, command, folder)
            items.append(version)
    return f"Python {', '.join(items)}; commands run in each: {len(commands)}"


def _contents(project: Project) -> str:
    """Write a CycloneDX SBOM of the distributions that are installed with the project."""
    file = project.files("packages") / "sbom.cdx.json"
    with temporary_folder("fuzzfarm-install-") as folder:
        made = installed(project, one_python(project), folder / "environment")
        words = [find_uv(), *RUN_TOOL, "--from", LISTER, "cyclonedx-py"]
        options = ("--output-reproducible", "--of", "JSON", "-o", str(file))
        run(
            [*words, "environment", *options, str(made)],
            "the SBOM cannot be written",
            key="its contents can be listed",
        )
    parts = json.loads(file.read_text(encoding="utf-8"))["components"]
    return f"{len(parts)} distributions in {file.name}"


def _tests(project: Project) -> str:
    """Run the project's tests against its installed wheel, outside the checkout."""
    release = project.release
    if not release.tests:
        return "skipped: `tests` is not set in [tool.fuzzfarm.release]"
    with temporary_folder("fuzzfarm-install-") as folder:
        made = installed(project, one_python(project), folder / "environment", release.beside)
        for test in release.tests:
            source, copy = project.folder / test, folder / "checkout" / test
            copy.parent.mkdir(parents=True, exist_ok=True)
            (shutil.copytree if source.is_dir() else shutil.copy)(source, copy)
        words = [str(made), "-m", "pytest", "-q", *release.tests]
        answer = run(
            words,
            "the tests fail against the installed wheel",
            folder / "checkout",
            key="its tests pass beside the wheel",
        )
    return answer.strip().splitlines()[-1]


def _run_in(python: pathlib.Path, command: str, folder: pathlib.Path) -> None:
    """Run a command with the programs of a virtual environment first on PATH."""
    words = shlex.split(command)
    path = f"{python.parent}{os.pathsep}{os.environ.get('PATH', '')}"
    program = shutil.which(words[0], path=path) or words[0]
    run(
        [program, *words[1:]],
        f"`{command}` failed",
        folder,
        {"PATH": path},
        key=f"`{command}` ends with 0",
    )


SCENARIOS: Final = {
    "packages": _packages,
    "install": _install,
    "contents": _contents,
    "tests": _tests,
}
"""The function that runs each scenario, by name."""
