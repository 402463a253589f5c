"""WebAssembly loaders and runtimes: yours, a reference, wasmtime and pywasm."""

from __future__ import annotations

import dataclasses

from fuzzfarm.targets.toolkit.kinds import CODE, Fuzz, Target, code_subject, shipped_subject
from fuzzfarm.targets.wasm.reference.faults import FAULTS

ME = "fuzzfarm.targets.wasm"
YOURS = dataclasses.replace(
    code_subject(
        "wasm",
        "your loader, load(bytes), or runtime, run(module, milliseconds, memory_bytes)",
        reserves_memory=True,
        has_examples=True,
    ),
    unfit_checks=f"{ME}.subjects.runtime:unfit_checks",
)
_VERSION_2 = "mvp,bulk-memory,multi-value,reference-types,saturating,sign-extension,simd"
_STRICT = f"validates=all&accepts={_VERSION_2},tail-call"
_REFERENCE = ("decoder", "loader", "reader", "type_checker", "validator")
"""The modules of the reference that are instrumented."""

TARGET = Target(
    subjects={
        "reference": shipped_subject(
            YOURS,
            f"{ME}.reference.loader:load?{_STRICT}",
            "fuzzfarm's decoder and validator",
            instrument=tuple(f"{ME}.reference.{name}" for name in _REFERENCE),
        ),
        # Neither has the name of the package, so that `wasm@wasmtime` selects both.
        "wasmtime-loader": shipped_subject(
            YOURS,
            f"{ME}.libraries.wasmtime:load?{_STRICT}",
            "wasmtime's validation and compilation",
            package="wasmtime",
            instrument=("wasmtime",),
            requires=("wasmtime>=30",),
        ),
        "wasmtime-runtime": shipped_subject(
            YOURS,
            f"{ME}.libraries.wasmtime:run?shape=calls handler",
            "wasmtime's limits on time and memory",
            package="wasmtime",
            instrument=("wasmtime",),
            requires=("wasmtime>=30",),
        ),
        "pywasm": shipped_subject(
            YOURS,
            # pywasm rejects a module with `assert`.
            f"{ME}.libraries.pywasm:load?accepts={_VERSION_2}&allow=AssertionError",
            "the decoder of pywasm, an interpreter in Python",
            package="pywasm",
            instrument=("pywasm",),
            requires=("pywasm>=2",),
        ),
        CODE: YOURS,
    },
    defaults=("reference", "wasmtime-loader", "wasmtime-runtime"),
    checks={
        "load": Fuzz(
            check=f"{ME}.checks.load:check",
            summary="valid modules are accepted and invalid ones rejected, as far as promised",
            subjects=("reference", "wasmtime-loader", "pywasm", CODE),
            grammar=f"{ME}.inputs.grammar:LOADED",
        ),
        "limits": Fuzz(
            check=f"{ME}.checks.runtime_limits:check",
            summary="limits on time and memory stop a hostile module, and others still run",
            subjects=("wasmtime-runtime", CODE),
            grammar=f"{ME}.inputs.grammar:SINGLE_MINDED",
            rarely_blurred=True,
        ),
    },
    faults=FAULTS,
    explainer=f"{ME}.explaining.explainer:EXPLAINER",
)
