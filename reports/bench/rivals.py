"""Starts baseline tools (rivals) in subprocesses and measures their CPU time."""

from __future__ import annotations

import contextlib
import os
import pathlib
import signal
import subprocess
import sys
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.harness.support.early_start import ROOT
from fuzzfarm.harness.workers import limits
from fuzzfarm.targets.support.platform import procfs

HYPOFUZZ: Final = ("hypofuzz>=25.11,<25.12", "hypothesis[cli]>=6.140,<6.158", "pytest>=8.3,<10")
"""The requirements of HypoFuzz.

After shrinking, it needs an attribute that Hypothesis 6.158 removed.
"""
_SIGNS_OF_CI: Final = (
    "CI",
    "GITHUB_ACTIONS",
    "GITLAB_CI",
    "TF_BUILD",
    "BUILDKITE",
    "CIRCLECI",
    "CIRRUS_CI",
    "CODEBUILD_BUILD_ID",
    "HEROKU_TEST_RUN_ID",
    "TEAMCITY_VERSION",
    "bamboo.buildKey",
    "__TOX_ENVIRONMENT_VARIABLE_ORIGINAL_CI",
)


@contextlib.contextmanager
def running(
    python: pathlib.Path, module: str, spec: pathlib.Path
) -> Iterator[subprocess.Popen[bytes]]:
    """Run `python -m MODULE SPEC` in the spec's folder, with its output in `log.txt` there.

    The whole process group is killed when the block ends.
    """
    with (spec.parent / "log.txt").open("wb") as log:
        child = subprocess.Popen(
            [str(python), "-P", "-m", module, str(spec)],
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            cwd=spec.parent,
            env=surroundings(python),
            process_group=0,
        )
        try:
            yield child
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(child.pid, signal.SIGKILL)
            child.wait()


def outside_ci() -> dict[str, str]:
    """Return the environment variables, without those by which Hypothesis recognizes CI.

    In CI, Hypothesis ignores its seed and has no database, so HypoFuzz collects no tests.
    """
    return {name: value for name, value in os.environ.items() if name not in _SIGNS_OF_CI}


def surroundings(python: pathlib.Path) -> dict[str, str]:
    """Return the environment variables for a subprocess that uses this interpreter."""
    found = {**outside_ci(), "PYTHONHASHSEED": "0"}
    found.pop("PYTHONPATH", None)
    if python == pathlib.Path(sys.executable):
        found["PYTHONPATH"] = ROOT
    else:
        # HypoFuzz, which has an environment of its own, is a plugin of Hypothesis.
        found.pop("HYPOTHESIS_NO_PLUGINS", None)
    return found


def cpu_s(group: int) -> float:
    """Return the user and system CPU seconds of a process group, including its reaped children."""
    return sum(stat.total_s for stat in procfs.stats() if stat.group == group)


def hand_to_hypofuzz(file: str, variable: str, spec: str) -> None:
    """Run HypoFuzz on the tests in `file` until this process is killed.

    The environment variable named by `variable` passes the spec's path to the HypoFuzz workers.
    """
    from hypothesis.extra import cli

    limits.die_with_parent()
    os.environ[variable] = str(pathlib.Path(spec).absolute())
    sys.argv = ["hypothesis", "fuzz", "--no-dashboard", "-n", "1", "--", file]
    run: Any = cli.main
    run()
