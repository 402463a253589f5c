"""WebAssembly loaders and engines: yours, a reference, wasmtime and pywasm."""

from __future__ import annotations

import dataclasses

from fuzzfarm.targets.toolkit.kinds import CODE, Fuzz, Subject, Target, code_subject
from fuzzfarm.targets.wasm.reference.faults import FAULTS

GUIDE = (
    "fuzzfarm.targets.wasm.reference.decoder",
    "fuzzfarm.targets.wasm.reference.type_checker",
    "fuzzfarm.targets.wasm.reference.validator",
)
"""The modules that provide coverage. They read the same input, as native engines provide none."""
MEMORY_MIB = 64 * 1024
"""The address space limit. wasmtime reserves 4 GiB per memory, although programs use little."""

TARGET = Target(
    subjects={
        "reference": Subject(
            adapter="fuzzfarm.targets.wasm.subjects.reference:reference",
            summary="fuzzfarm's function loader, validator and interpreter",
            instrument=(
                *GUIDE,
                "fuzzfarm.targets.wasm.reference.reader",
                "fuzzfarm.targets.wasm.reference.loader",
            ),
        ),
        "wasmtime": Subject(
            adapter="fuzzfarm.targets.wasm.subjects.wasmtime:wasmtime",
            summary="wasmtime's validation, compilation, deserialization and execution",
            package="wasmtime",
            instrument=GUIDE,
            requires=("wasmtime>=0.29",),
            pins={"<21": ("importlib-resources>=5.10",)},
        ),
        "pywasm": Subject(
            adapter="fuzzfarm.targets.wasm.subjects.pywasm:pywasm",
            summary="pywasm, an interpreter written in Python",
            package="pywasm",
            # pywasm's one large function takes seconds to instrument and then runs at a third of
            # its speed.
            instrument=GUIDE,
            requires=("pywasm>=0.4.1",),
            pins={"<2": ("numpy>=1.23",)},
        ),
        CODE: dataclasses.replace(
            code_subject(
                "wasm",
                "your loader, load(bytes), or runtime, run(module, milliseconds, memory_bytes)",
                reserves_memory=True,
                has_examples=True,
            ),
            unfit_checks="fuzzfarm.targets.wasm.subjects.runtime:unfit_checks",
        ),
    },
    checks={
        "differential": Fuzz(
            check="fuzzfarm.targets.wasm.checks.differential:check",
            summary="results, traps and state match the reference interpreter",
            subjects=("reference", "wasmtime", "pywasm"),
            grammar="fuzzfarm.targets.wasm.inputs.grammar:GRAMMAR",
            timeout_s=3.0,
            memory_mib=MEMORY_MIB,
            weight=3.0,
        ),
        "embedding": Fuzz(
            check="fuzzfarm.targets.wasm.checks.embedding:check",
            summary="the host API reads and changes exports and interrupts calls correctly",
            subjects=("reference", "wasmtime"),
            grammar="fuzzfarm.targets.wasm.inputs.grammar:EMBEDDED",
            memory_mib=MEMORY_MIB,
        ),
        "load": Fuzz(
            check="fuzzfarm.targets.wasm.checks.load:check",
            summary="every way of loading accepts a module exactly if it is valid",
            grammar="fuzzfarm.targets.wasm.inputs.grammar:LOADED",
            memory_mib=MEMORY_MIB,
        ),
        "limits": Fuzz(
            check="fuzzfarm.targets.wasm.checks.limits:check",
            summary="limits on fuel, memory, tables, stack and time stop a hostile module",
            subjects=("reference", "wasmtime", CODE),
            grammar="fuzzfarm.targets.wasm.inputs.grammar:HOSTILE",
            memory_mib=MEMORY_MIB,
            for_code=Fuzz(
                check="fuzzfarm.targets.wasm.checks.runtime_limits:check",
                summary="limits on time and memory stop a hostile module, and others still run",
                grammar="fuzzfarm.targets.wasm.inputs.grammar:SINGLE_MINDED",
                rarely_blurred=True,
            ),
        ),
    },
    faults=FAULTS,
    explainer="fuzzfarm.targets.wasm.explaining.explainer:EXPLAINER",
)
