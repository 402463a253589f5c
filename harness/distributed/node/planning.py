"""Plans a node's run, in which a job that cannot run must not keep the others from running."""

from __future__ import annotations

import contextlib
import dataclasses
import time
from collections.abc import Iterator, Mapping, Sequence

from fuzzfarm.harness.distributed.node import course
from fuzzfarm.harness.events.events import JobRefused
from fuzzfarm.harness.jobs.plan import Job, make_jobs
from fuzzfarm.harness.planning.modes import NODE
from fuzzfarm.harness.planning.planning import Plan, planned
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import FarmError


@contextlib.contextmanager
def steered_plan(request: RunRequest) -> Iterator[tuple[Plan, Mapping[str, JobRefused]]]:
    """Yield the plan of a request, and the errors of the jobs that cannot run, by name.

    The plan has one lane for each job, and the budget that is left.
    """
    refused: dict[str, JobRefused] = {}

    def make(
        texts: Sequence[str],
        registry: Registry,
        home: Home,
        pins: Sequence[str],
        _lanes: int,
        engine: str | None,
    ) -> tuple[list[Job], list[str]]:
        jobs: list[Job] = []
        with contextlib.suppress(FarmError):  # the loop finds the jobs that cause it
            jobs = make_jobs(texts, registry, home, pins, 1, engine)[0]
        made = {job.name for job in jobs}
        for name in (item.name for item in select(texts, registry) if item.name not in made):
            try:
                jobs += make_jobs([name], registry, home, pins, 1, engine)[0]
            except FarmError as error:
                refused[name] = JobRefused(" ".join(str(error).split()), error.exit_code)
        return jobs, []

    # The coordinator has shown the warnings, when it planned the same request.
    with planned(request, request.command_line(), lambda _: None, make) as plan:
        budget_s = max(course.read(plan.home.root).end_s - time.monotonic(), 1.0)
        options = dataclasses.replace(plan.options, budget_s=budget_s, mode=NODE)
        yield Plan(plan.home, plan.jobs, options), refused
