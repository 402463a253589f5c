"""Runs one call of a function and writes its record, whether the call succeeds or fails."""

from __future__ import annotations

import dataclasses
import threading
import uuid
from collections.abc import Callable
from typing import Final

import prometheus_client as metrics

from fuzzfarm.targets.functions.reference.database import Database
from fuzzfarm.targets.functions.reference.host import Host
from fuzzfarm.targets.functions.reference.model import Caller, Failure, Function, Json
from fuzzfarm.targets.functions.reference.redaction import Redactor
from fuzzfarm.targets.functions.reference.registry import Registry
from fuzzfarm.targets.functions.reference.sandbox import Sandbox
from fuzzfarm.targets.toolkit import faults

AT_ONCE: Final = 128
"""The most calls that run at once. Others wait, and the wait does not count toward their limit."""


@dataclasses.dataclass(frozen=True, slots=True)
class Surroundings:
    """The dependencies of a runtime: a sandbox, a clock in seconds since 1970, and a log
    function."""

    sandbox: Sandbox
    clock: Callable[[], float]
    log: Callable[[str], object]


class Invoker:
    """The single entry point for calling a function, whatever its trigger is."""

    def __init__(self, around: Surroundings, registry: Registry, database: Database) -> None:
        self.redactor = Redactor()
        self.metrics = own = metrics.CollectorRegistry()
        self._around, self._registry, self._database = around, registry, database
        self._places = threading.Semaphore(AT_ONCE)
        calls, errors = ("name", "trigger", "status"), ("name", "error_type")
        self._calls = metrics.Counter("functions_invocations", "Calls.", calls, registry=own)
        self._errors = metrics.Counter("functions_errors", "Failures.", errors, registry=own)
        self._late = metrics.Counter("functions_timeout", "Timeouts.", ["name"], registry=own)
        self._times = metrics.Summary("functions_duration_seconds", "Time.", ["name"], registry=own)
        self._memory = metrics.Gauge("functions_memory_bytes", "Last peak.", ["name"], registry=own)

    def invoke(self, function: Function, event: Json, caller: Caller) -> bytes:
        """Call a function and return its response body.

        Raise Failure, with secrets redacted, if it fails.
        """
        host = Host(function, event, caller, self._database)
        with self._places:
            outcome = self._around.sandbox.run(host)
        own, failure = function.config["environment"], outcome.failure
        status = "success" if failure is None else "timeout" if failure.status == 504 else "error"
        prefix = "[log]" if faults.on("log-prefix") else "[Function]"
        lines = [(level, f"{prefix} {self.redactor.clean(it, own)}") for level, it in host.lines]
        message = failure and self.redactor.clean(str(failure), own)
        record: Json = {
            "id": str(uuid.uuid4()),
            "function_id": function.id,
            "trigger": event["trigger"],
            "status": status,
            "duration_ms": round(outcome.duration_s * 1000, 3),
            "memory_peak": outcome.memory_bytes,
            "error_message": message,
            "user_id": caller.user_id,
            "timestamp": self._around.clock(),
            "logs": [{"level": level, "message": line} for level, line in lines],
        }
        if status != "error" or not faults.on("errors-unrecorded"):
            self._registry.record(function, record)
        for level, line in host.lines if faults.on("output-unredacted") else lines:
            self._around.log(f"{function.name} {level} {line}")
        self._calls.labels(function.name, event["trigger"], status).inc()
        self._late.labels(function.name).inc(status == "timeout")
        self._times.labels(function.name).observe(outcome.duration_s)
        self._memory.labels(function.name).set(outcome.memory_bytes)
        if failure is None:
            return host.response
        self._errors.labels(function.name, failure.status).inc()
        raise Failure(failure.status, str(failure if faults.on("error-unredacted") else message))
