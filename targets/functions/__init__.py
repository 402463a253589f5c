"""Serverless WebAssembly runtimes: resource limits, row-level security and secret redaction."""

from __future__ import annotations

import dataclasses
from typing import Any, Final

from fuzzfarm.targets.functions.reference.faults import FAULTS
from fuzzfarm.targets.toolkit.kinds import (
    CODE,
    DESCRIBE_SERVER,
    Check,
    Fuzz,
    Machine,
    Property,
    Subject,
    Suite,
    Target,
    code_subject,
)

ME: Final = "fuzzfarm.targets.functions"
PARTS: Final = (
    "database",
    "host",
    "invoker",
    "model",
    "private",
    "redaction",
    "registry",
    "sandbox",
    "schedule",
    "service",
    "triggers",
)
ROOM: Final[dict[str, Any]] = {"memory_mib": 8192, "timeout_s": 60.0}
"""The limits of the fuzzed checks.

Threads need much address space, and remote runtimes are slow.
"""
STRESS: Final = {
    "concurrent": "1,000 concurrent calls all succeed",
    "leak": "memory grows by less than 10 MB over 1,000 calls",
    "timeout": "a 2 s limit stops an endless loop after 2 to 3 s with status 504",
    "memory": "a 64 MB limit rejects an allocation of 128 MB with status 507",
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
        summary="each call leaves one correct record as functions are deployed, changed and called",
        steps=20,
        weight=4.0,
        for_code=Fuzz(
            check=f"{ME}.own.playing:check",
            summary="deployments, calls, limits, logs, triggers and rows match a model",
            grammar=f"{ME}.own.histories:GRAMMAR",
            seeds="histories",
            dictionary=None,
            rarely_blurred=True,
            weight=4.0,
        ),
        **ROOM,
    ),
    "rows": Property(
        strategy=f"{ME}.rows:strategy",
        check=f"{ME}.rows:check",
        summary="users see and change only their own rows, whatever SQL a function runs",
        sensitive=True,
        **ROOM,
    ),
    "secrets": Property(
        strategy=f"{ME}.secrets:strategy",
        check=f"{ME}.secrets:check",
        summary="no record, error or output contains a secret, even encoded or in part",
        sensitive=True,
        **ROOM,
    ),
    "deploy": Fuzz(
        check=f"{ME}.deploy:check",
        summary="valid modules are accepted, and all other bytes are rejected with status 400",
        grammar="fuzzfarm.targets.wasm.inputs.grammar:LOADED",
        for_code=Fuzz(
            check=f"{ME}.own.playing:check_deployment",
            summary="invalid modules are rejected when they are deployed",
            grammar="fuzzfarm.targets.wasm.inputs.grammar:LOADED",
        ),
        **ROOM,
    ),
    "stress": Suite(
        check=f"{ME}.stress:check",
        scenarios=tuple(STRESS),
        summary="1,000 concurrent calls succeed, no memory leaks, and time and memory limits hold",
        thresholds=STRESS,
        for_code=Suite(
            check=f"{ME}.own.suites:check_stress",
            scenarios=tuple(STRESS),
            summary="1,000 concurrent calls succeed, no memory leaks, and limits hold",
            thresholds={name: text.partition(" with status")[0] for name, text in STRESS.items()},
        ),
        memory_mib=65536,
    ),
    "bench": Suite(
        check=f"{ME}.bench:check",
        scenarios=tuple(BENCH),
        summary="cold start, call overhead and throughput, compared with calling wasmtime directly",
        thresholds=BENCH,
        for_code=Suite(
            check=f"{ME}.own.suites:check_bench",
            scenarios=("cold", "overhead", "throughput"),
            summary="cold start, call overhead and throughput",
            thresholds=BENCH,
        ),
        memory_mib=65536,
    ),
}

TARGET = Target(
    subjects={
        "reference": Subject(
            adapter=f"{ME}.embedded:Embedded",
            summary="the built-in runtime, based on wasmtime and SQLite",
            instrument=tuple(f"{ME}.reference.{name}" for name in PARTS),
            requires=("wasmtime>=45",),
        ),
        "tcp": Subject(
            adapter=f"{ME}.remote:at_address",
            summary="your own runtime on this machine, in any language, with the documented API",
            argument="HOST:PORT",
            changes="creates and deletes functions and tables whose names begin with fuzzfarm_",
        ),
        "server": Subject(
            adapter=f"{ME}.configured:server",
            summary="your own runtime, with its command or address in pyproject.toml",
            argument="NAME",
            changes="creates and deletes functions and tables whose names begin with fuzzfarm_",
            describe=DESCRIBE_SERVER,
        ),
        CODE: dataclasses.replace(
            code_subject(
                "functions",
                "your runtime: a class or a program that deploys and invokes modules",
                ("concurrent",),
                reserves_memory=True,
            ),
            examples=f"{ME}.own.histories:examples",
            unfit_checks=f"{ME}.subjects.code:unfit_checks",
        ),
    },
    checks={
        **CHECKS,
        "concurrent": Property(
            strategy=f"{ME}.own.races:strategy",
            check=f"{ME}.own.races:check",
            summary="two threads that use one name get the outcome of some serial order",
            subjects=(CODE,),
            timeout_s=60.0,
        ),
    },
    faults=FAULTS,
    explainer=f"{ME}.explainer:EXPLAINER",
)
