"""Serverless WebAssembly runtimes: resource limits, row-level security and secret redaction."""

from __future__ import annotations

from typing import Any, Final

from fuzzfarm.targets.functions.reference.faults import FAULTS
from fuzzfarm.targets.toolkit.kinds import Check, Fuzz, Machine, Property, Subject, Suite, Target

ME: Final = "fuzzfarm.targets.functions"
PARTS: Final = (
    *("database", "host", "invoker", "model", "private", "redaction", "registry", "sandbox"),
    *("schedule", "service", "triggers"),
)
ROOM: Final[dict[str, Any]] = {"memory_mib": 8192, "timeout_s": 60.0}
"""The limits of the fuzzed checks.

Threads need much address space, and remote runtimes are slow.
"""
STRESS: Final = {
    "concurrent": "1,000 calls at once all succeed",
    "leak": "less than 10 MB more after 1,000 calls",
    "timeout": "a limit of 2 s ends a loop with 504 after 2 to 3 s",
    "memory": "a limit of 64 MB refuses 128 MB with 507",
}
BENCH: Final = {
    "cold": "p95 below 100 ms from the deployment of a new module to its first response",
    "overhead": "p95 below 5 ms for a call",
    "throughput": "more than 50 calls a second",
    "together": "more than 100 calls run at the same time",
}
CHECKS: Final[dict[str, Check]] = {
    "machine": Machine(
        machine=f"{ME}.machine.steps:machine",
        summary="whatever is deployed, changed and triggered, each call has its one right record",
        steps=20,
        weight=4.0,
        **ROOM,
    ),
    "rows": Property(
        strategy=f"{ME}.rows:strategy",
        check=f"{ME}.rows:check",
        summary="whatever a guest asks, a user sees and changes only their own rows",
        sensitive=True,
        **ROOM,
    ),
    "secrets": Property(
        strategy=f"{ME}.secrets:strategy",
        check=f"{ME}.secrets:check",
        summary="no record, error or output has a secret, however it is encoded or cut",
        sensitive=True,
        **ROOM,
    ),
    "deploy": Fuzz(
        check=f"{ME}.deploy:check",
        summary="any bytes are taken just when they are a valid module, and else get a clean 400",
        grammar="fuzzfarm.targets.wasm.grammar:LOADED",
        **ROOM,
    ),
    "stress": Suite(
        check=f"{ME}.stress:check",
        scenarios=tuple(STRESS),
        summary="1,000 calls at once, no leak, limits of time and memory",
        thresholds=STRESS,
        memory_mib=65536,
    ),
    "bench": Suite(
        check=f"{ME}.bench:check",
        scenarios=tuple(BENCH),
        summary="cold start, overhead and throughput, beside wasmtime called directly",
        thresholds=BENCH,
        memory_mib=65536,
    ),
}

TARGET = Target(
    subjects={
        "reference": Subject(
            adapter=f"{ME}.embedded:Embedded",
            summary="the farm's own runtime, on wasmtime and SQLite",
            instrument=tuple(f"{ME}.reference.{name}" for name in PARTS),
            requires=("wasmtime>=45",),
        ),
        "tcp": Subject(
            adapter=f"{ME}.remote:at_address",
            summary="a runtime with these endpoints that runs on this machine, in any language",
            argument="HOST:PORT",
            changes="makes and removes functions and tables whose names begin with fuzzfarm_",
        ),
    },
    checks=CHECKS,
    faults=FAULTS,
)
