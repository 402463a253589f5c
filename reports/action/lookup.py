"""The step that asks GitHub's API, so that the step with the project's code needs no token."""

from __future__ import annotations

import re
import shutil
import sys
from collections.abc import Mapping

from fuzzfarm.reports.action import earlier_artifacts, github, native
from fuzzfarm.reports.action.action_inputs import ActionInputs


def outputs(inputs: ActionInputs, environment: Mapping[str, str]) -> dict[str, str]:
    """Download any saved state that the cache lacks, and return the step's outputs."""
    private, branch = github.repository(environment)
    found = {"private": private}
    if not inputs.runs_jobs:
        return found
    if builds := native.cache_key(inputs, environment):
        found["builds-key"] = builds
    key = environment.get("FUZZFARM_CACHE_KEY", "")
    if not is_own_key(key, inputs.name):
        if key:
            sys.stderr.write(f"ignored the cache entry {key}, which belongs to another job\n")
            shutil.rmtree(inputs.kept, ignore_errors=True)
        found["earlier"] = "yes" if earlier_artifacts.restore(inputs, environment, branch) else ""
    if inputs.mode == "hunt":
        earlier_artifacts.close_gap(inputs, environment, branch)
    return found


def is_own_key(key: str, name: str) -> bool:
    """Return whether a cache entry was saved by the job with this name.

    Keys of the older form `fuzzfarm-NAME-RUN-ATTEMPT` are accepted too. Their prefix is ambiguous:
    the job `kv` also matches the entries of `kv-stress`.
    """
    escaped = re.escape(name)
    pattern = rf"fuzzfarm(\|{escaped}\||-{escaped}-)\d+-\d+"
    return re.fullmatch(pattern, key, re.IGNORECASE) is not None
