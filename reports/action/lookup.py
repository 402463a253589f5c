"""The step that asks GitHub's API, so that the step with the project's code needs no token."""

from __future__ import annotations

import re
import shutil
import sys
from collections.abc import Mapping

from fuzzfarm.reports.action import github, native
from fuzzfarm.reports.action.action_inputs import ActionInputs


def outputs(inputs: ActionInputs, environment: Mapping[str, str]) -> dict[str, str]:
    """Return the repository's visibility, the build cache's key, and any artifact to restore."""
    private, branch = github.repository(environment)
    found = {"private": private}
    if inputs.mode in ("hunt", "gate") and (builds := native.cache_key(inputs, environment)):
        found["builds-key"] = builds
    key = environment.get("FUZZFARM_CACHE_KEY", "")
    if inputs.mode in ("merge", "publish") or is_own_key(key, inputs.name):
        return found
    if key:
        sys.stderr.write(f"ignored the cache entry {key}, which belongs to another job\n")
        shutil.rmtree(inputs.kept, ignore_errors=True)
    try:
        return found | github.spare(environment, inputs.artifact, branch)
    except github.RequestError as error:
        github.warn(
            f"cannot look for the artifact of an earlier run ({error}), so a saved corpus may be "
            "missed: make sure that the job has the permission `actions: read`"
        )
        # Without a cache, every run would start from the seeds and still pass.
        return found | {"earlier": "yes" if inputs.corpus == "artifact" else ""}


def is_own_key(key: str, name: str) -> bool:
    """Return whether a cache entry was saved by the job with this name.

    Keys of the older form `fuzzfarm-NAME-RUN-ATTEMPT` are accepted too. Their prefix is ambiguous:
    the job `kv` also matches the entries of `kv-stress`.
    """
    escaped = re.escape(name)
    pattern = rf"fuzzfarm(\|{escaped}\||-{escaped}-)\d+-\d+"
    return re.fullmatch(pattern, key, re.IGNORECASE) is not None
