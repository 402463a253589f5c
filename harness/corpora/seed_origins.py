"""Describes in one line where the seeds of a job come from."""

from __future__ import annotations

import json
import os
import pathlib
from collections.abc import Sequence

from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.targets.discovery import seed_settings
from fuzzfarm.targets.support.folder_walk import files_below
from fuzzfarm.targets.toolkit.front_ends import CommonSettings
from fuzzfarm.targets.toolkit.harvest.folders import TABLE


def line(job: Job, given: Sequence[pathlib.Path], harvested: int) -> str:
    """Return the line. `given` are the folders of `--seeds`."""
    settings = CommonSettings.of_subject(job.selected.subject)
    sources = (*map(pathlib.Path, settings.seeds), *seed_settings.folders_of(job.selected), *given)
    parts = [settings.seeds_in_code] if settings.seeds_in_code else []
    for source in dict.fromkeys(sources):
        name = os.path.relpath(source)
        name = name if name.isprintable() else repr(name)
        if source.is_file():
            parts.append(name)
        elif source.is_dir() and (count := sum(1 for _ in files_below(str(source)))):
            parts.append(f"{count:,} in {name}")
    if harvested:
        parts.append(f"{harvested:,} to try from tests and examples")
    if settings.format:
        parts.append(f"the format {settings.format}")
    if parts:
        return f"seeds: {', '.join(parts)}"
    key = json.dumps(seed_settings.name_of(job.selected), ensure_ascii=False)
    others = " apart from the target's own" if job.selected.subject.of_target else ""
    return f'no seeds{others}; to add some, write {key} = ["FOLDER"] in [{TABLE}]'
