"""Plays the coordinator and the dask worker of one node, by calling `entry.call` directly."""

import dataclasses
import itertools
import json
import subprocess
import sys
import time

from fuzzfarm.harness.distributed import messages
from fuzzfarm.harness.distributed.messages import NodeError, Order
from fuzzfarm.harness.distributed.node import entry
from fuzzfarm.harness.distributed.project import workspace
from fuzzfarm.harness.tests.farm import LIMIT_S, Farm


class Node:
    """A node whose workspace runs a project in place. `farm` finds the processes of its run."""

    def __init__(self, folder, project, cores=1, name="copy", **request):
        self.folder, self.cores, self.request = folder, cores, request
        self.workspace = workspace.folder_of(folder, name)
        self.workspace.mkdir(parents=True)
        self.farm = Farm(self.workspace / "home", project)
        variables = {"FUZZ_HOME": str(self.farm.home)}
        record = {"cwd": str(project), "python": None, "environment": variables}
        (self.workspace / workspace.READY).write_text(json.dumps(record))
        self.events, self.report = [], None
        self._numbers = itertools.count()

    def planned_job(self):
        """Return the name of the request's only job, as the coordinator would plan it."""
        program = (
            "import sys; from fuzzfarm.harness.planning.planning import RunRequest, planned\n"
            "with planned(RunRequest.from_json(sys.argv[1]), '', str) as plan:\n"
            "    print(plan.jobs[0].name)"
        )
        request = json.dumps(self.request | {"home": str(self.farm.home)})
        command = [sys.executable, "-c", program, request]
        return subprocess.check_output(command, cwd=self.farm.project, text=True).strip()

    def order(self, weights, **fields):
        name = self.workspace.name
        order = Order("run", next(self._numbers), name, self.request, weights, 0.2, 3600.0)
        return messages.encode_order(dataclasses.replace(order, **fields))

    def send(self, message, **more):
        reply = entry.call("slice", message, folder=str(self.folder), cores=self.cores, **more)
        header, parts = messages.decode(reply)
        if "error" in header:
            raise NodeError(header["error"])
        return messages.decode_report(parts[0])

    def work(self, weights, **fields):
        self.report = self.send(self.order(weights, **fields))
        self.events += map(json.loads, self.report.events)
        return self.report

    def work_until(self, weights, condition):
        end_s = time.monotonic() + LIMIT_S
        self.work(weights)
        while not condition():
            assert time.monotonic() < end_s, self.events
            self.work(weights)

    def finish(self):
        while not self.work({}, is_last=True).has_ended:
            pass

    def said(self, kind, job=None):
        return [it for it in self.events if it["event"] == kind and job in (None, it["job"])]

    def has_fuzzed(self, job):
        return any(it["executions"] for it in self.said("Progress", job))
