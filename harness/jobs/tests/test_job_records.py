"""A job can be stored as JSON and restored, also in another process."""

from __future__ import annotations

import dataclasses
import json
import pathlib
import subprocess
import sys

import pytest

from fuzzfarm.harness.jobs import records
from fuzzfarm.harness.jobs.interpreter import Environment
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.tests.farm import LIMIT_S, ROOT, bytecode_settings
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import FarmError

HERE = Environment(pathlib.Path(sys.executable), None)
STORE = """
import pathlib, sys
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.jobs import plan, records
from fuzzfarm.targets.discovery.registry import discover
registry = discover()
name = next(name for name, found in registry.found.items() if not found.built_in)
(job,), _ = plan.make_jobs([name], registry, Home(pathlib.Path(sys.argv[1])), (), 1)
print(job.name, records.to_json(job))
"""
RESTORE = """
import sys
from fuzzfarm.harness.jobs import records
job = records.from_json(sys.argv[1])
print(job.name, records.to_json(job))
"""


def python(code: str, argument: str, folder: pathlib.Path) -> str:
    return subprocess.check_output(
        [sys.executable, "-P", "-c", code, argument],
        cwd=folder,
        env={"PYTHONPATH": str(ROOT), "FUZZ_SANDBOX": "off", **bytecode_settings()},
        text=True,
        timeout=LIMIT_S,
    )


def test_every_built_in_job_is_restored() -> None:
    registry = discover()
    fault = next(iter(registry.found["resp"].target.faults))
    texts = ["*@*", f"resp@reference+{fault}", "kv@tcp://127.0.0.1:1", "pytest@suite://tests"]
    jobs = [Job(item, HERE) for item in select(texts, registry, suites=True)]
    assert len(jobs) > 20
    assert [records.from_json(records.to_json(job)) for job in jobs] == jobs


def test_every_field_is_restored(tmp_path: pathlib.Path) -> None:
    selected = select(["resp@redis-py==5.0.0"], discover())[0]
    pinned = Environment(Home(tmp_path).envs / "python", "5.0.0", created=True)
    job = Job(selected, pinned, ("attrs==25.1.0",), 2, "choices", tmp_path, ("redis.client",))
    text = records.to_json(job)
    assert records.from_json(text) == job
    assert json.loads(text).keys() == {field.name for field in dataclasses.fields(Job)}


@pytest.mark.integration
@pytest.mark.core
def test_a_job_of_a_project_is_restored_in_another_process_and_folder(
    project: pathlib.Path, tmp_path: pathlib.Path
) -> None:
    stored = python(STORE, str(tmp_path), project)
    assert python(RESTORE, stored.partition(" ")[2], tmp_path) == stored


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [("{", "", "damaged"), ('"lane"', '"x"', "damaged"), ('"parse"', '"x"', "does not exist")],
)
def test_an_unusable_record_is_rejected(old: str, new: str, message: str) -> None:
    text = records.to_json(Job(select(["resp:parse"], discover())[0], HERE))
    with pytest.raises(FarmError, match=message):
        records.from_json(text.replace(old, new))
