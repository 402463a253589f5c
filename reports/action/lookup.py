"""The step that asks GitHub's API, so that the step with the project's code needs no token."""

from __future__ import annotations

import datetime
import os
import re
import shutil
import sys
import zlib
from collections.abc import Mapping

from fuzzfarm.reports.action import earlier_artifacts, github, native
from fuzzfarm.reports.action.action_inputs import ActionInputs


def outputs(inputs: ActionInputs, environment: Mapping[str, str]) -> dict[str, str]:
    """Download any saved state that the cache lacks, and return the step's outputs."""
    private, branch = github.repository(environment)
    found = {"private": private, "mode": inputs.mode}
    if inputs.mode == "plan":  # the merged state has the histories, by which jobs share their time
        earlier_artifacts.refresh(inputs, environment, branch)
    if not inputs.runs_jobs:
        return found
    if inputs.corpus != "artifact":
        found["code-key"] = _code_key(inputs, environment)
    if builds := native.cache_key(inputs, environment):
        found["builds-key"] = builds
    if bases := native.bases_key(inputs, environment):
        found["bases-key"] = bases
    key = environment.get("FUZZFARM_CACHE_KEY", "")
    if not is_own_key(key, inputs.name):
        if key:
            sys.stderr.write(f"ignored the cache entry {key}, which belongs to another job\n")
            shutil.rmtree(inputs.kept, ignore_errors=True)
        found["earlier"] = "yes" if earlier_artifacts.restore(inputs, environment, branch) else ""
    elif inputs.mode == "gate":
        # After a change to a matrix nothing saves this cache entry, but each gate keeps it alive.
        saving_run = int(re.split(r"[-|]", key)[-2])
        earlier_artifacts.refresh(inputs, environment, branch, after_run=saving_run)
    if inputs.mode == "hunt":
        earlier_artifacts.close_gap(inputs, environment, branch)
    return found


def _code_key(inputs: ActionInputs, environment: Mapping[str, str]) -> str:
    """Return the key of the code cache, which changes each week and with the action's version.

    Any other entry is valid too, but lacks more of the code.
    """
    year, week, _ = datetime.datetime.now(datetime.UTC).isocalendar()
    version = zlib.crc32(os.fsencode(environment.get("GITHUB_ACTION_PATH", "")))
    return f"fuzzfarm.code|{inputs.name}|{year}-{week}-{version:08x}"


def is_own_key(key: str, name: str) -> bool:
    """Return whether a cache entry was saved by the job with this name.

    Keys of the older form `fuzzfarm-NAME-RUN-ATTEMPT` are accepted too. Their prefix is ambiguous:
    the job `kv` also matches the entries of `kv-stress`.
    """
    escaped = re.escape(name)
    pattern = rf"fuzzfarm(\|{escaped}\||-{escaped}-)\d+-\d+"
    return re.fullmatch(pattern, key, re.IGNORECASE) is not None
