"""Handles workers whose resource usage grows: probes for leaks and explains worker restarts."""

from __future__ import annotations

import collections
import pathlib
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.runs.confirmation.findings import Findings
from fuzzfarm.harness.workers.leak_detection import resource_usage
from fuzzfarm.harness.workers.protocol.messages import Growing
from fuzzfarm.targets.toolkit import input_sequences

PROBES: Final = {False: 1, True: 3}
"""The number of leak probes per job, keyed by whether the worker had to be replaced."""


class Growth:
    """The reports of growing resource usage in one run."""

    def __init__(self, findings: Findings) -> None:
        self._findings = findings
        self._probes: collections.Counter[tuple[str, bool]] = collections.Counter()
        self._replaced: dict[str, tuple[Job, Growing]] = {}

    def receive(self, job: Job, message: Growing) -> None:
        """Have a clean process examine the growth, unless the job's leak is known already."""
        name = job.selected.name
        if message.replaced:
            self._replaced[name] = job, message
        self._probes[name, message.replaced] += 1
        if self._probes[name, message.replaced] > PROBES[message.replaced]:
            return
        data = pathlib.Path(message.inputs).read_bytes()
        self._findings.try_out(job, data)
        if message.replaced:  # the last input alone may have caused it, which is a separate crash
            self._findings.try_out(job, input_sequences.split(data)[-1])

    def unexplained(self) -> Iterator[tuple[Job, str]]:
        """Yield a notice for each job whose workers were replaced without a confirmed leak."""
        for job, message in self._replaced.values():
            if not self._findings.has(job, "leak"):
                rate = resource_usage.per_execution(message.resource, message.rate)
                yield (
                    job,
                    (
                        f"the worker was restarted after growing by {rate}, "
                        "but no leak was confirmed in a clean process"
                    ),
                )
