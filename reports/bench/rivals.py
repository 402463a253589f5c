"""The commands and environments of the baseline tools (rivals)."""

from __future__ import annotations

import os
import pathlib
import sys
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.harness.support.early_start import ROOT
from fuzzfarm.harness.workers import limits
from fuzzfarm.reports.bench import driver

HYPOFUZZ: Final = ("hypofuzz>=25.11,<25.12", "hypothesis[cli]>=6.140,<6.158", "pytest>=8.3,<10")
"""The requirements of HypoFuzz.

After shrinking, it needs an attribute that Hypothesis 6.158 removed.
"""
SEEDS_APART: Final = 1_000_003
"""A step that keeps the seeds of restarts apart from those of other runs."""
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


def command(
    python: pathlib.Path, module: str, spec: pathlib.Path, is_done: Callable[[float], bool]
) -> driver.Command:
    """Return the command `python -m MODULE SPEC`, which runs in the spec's folder."""
    arguments = [str(python), "-P", "-m", module, str(spec)]
    return driver.Command(
        arguments, spec.parent, surroundings(python), reads_stdout=True, is_done=is_done
    )


def seed_after(restarts: int, seed: int) -> int:
    """Return the seed of a restarted baseline. The same seed would find the same crash again."""
    return seed + SEEDS_APART * restarts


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
