"""Converts a job to JSON and back.

A record names the target's module and does not contain its code. It can be restored in any process
that sees the same files; a run on another machine starts from a `RunRequest` instead.
"""

from __future__ import annotations

import json
import pathlib
from typing import Any

from fuzzfarm.harness.jobs.interpreter import Environment, InstrumentedBuild
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.workers.protocol.spec import NO_DEADLINE
from fuzzfarm.targets.discovery.registry import open_target
from fuzzfarm.targets.discovery.selection import Selected, resolved
from fuzzfarm.targets.support.errors import FarmError, one_line
from fuzzfarm.targets.toolkit.contracts import Contract
from fuzzfarm.targets.toolkit.kinds import spelled


def to_json(job: Job) -> str:
    """Return the job as one line of JSON."""
    selected = job.selected
    environment = job.environment
    record = {
        "selected": {
            "module": selected.found.module,
            "sys_path": selected.found.sys_path,
            "check": selected.check_name,
            "subject": selected.subject_name,
            "version": selected.version,
            "named": selected.named,
        },
        "environment": {
            "python": str(environment.python),
            "version": environment.version,
            "created": environment.created,
            "builds": environment.builds,
        },
        "with_": job.with_,
        "lane": job.lane,
        "asked_engine": job.asked_engine,
        "home": None if job.home is None else str(job.home),
        "uninstrumented": job.uninstrumented,
        "users_package": job.users_package,
        "recording": job.recording,
        "deadline_s": job.deadline_s,
        "focus": job.focus,
        "loaded_files": job.loaded_files,
        "comparison": job.comparison,
        "learned": job.learned.to_record(),
        "more_seeds": job.more_seeds,
    }
    return json.dumps(record, default=str)


def from_json(text: str) -> Job:
    """Import the target of a record and return the job.

    Raise FarmError if the record is damaged, or if its target, check or subject is gone.
    """
    try:
        record = json.loads(text)
        environment = record["environment"]
        return Job(
            selected=_selected(record["selected"]),
            environment=Environment(
                pathlib.Path(environment["python"]),
                environment["version"],
                environment["created"],
                tuple(
                    InstrumentedBuild(package, version, pathlib.Path(folder), is_release)
                    for package, version, folder, is_release in environment.get("builds", ())
                ),
            ),
            with_=tuple(record["with_"]),
            lane=record["lane"],
            asked_engine=record["asked_engine"],
            home=None if record["home"] is None else pathlib.Path(record["home"]),
            uninstrumented=tuple(record["uninstrumented"]),
            users_package=record.get("users_package", ""),
            recording=record.get("recording", ""),
            deadline_s=record.get("deadline_s", NO_DEADLINE),
            focus=record.get("focus", ""),
            loaded_files=record.get("loaded_files", ""),
            comparison=record.get("comparison", ""),
            learned=Contract.from_record(record.get("learned", {})),
            more_seeds=tuple(map(pathlib.Path, record.get("more_seeds", ()))),
        )
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        cause = f"{type(error).__name__}: {one_line(error)}"
        raise FarmError(f"the job record is damaged ({cause}): plan the job again") from error


def _selected(record: dict[str, Any]) -> Selected:
    found = open_target(record["module"], tuple(record["sys_path"]))
    check_name = record["check"]
    spelling = record["subject"]
    name = spelled(spelling).name
    if check_name not in found.target.checks or name not in found.target.subjects:
        raise FarmError(f"{found.name}:{check_name}@{name} does not exist: plan the job again")
    return resolved(found, check_name, spelling, record["version"], record["named"])
