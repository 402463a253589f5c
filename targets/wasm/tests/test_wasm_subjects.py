"""The reference and the libraries are tested like a user's loader or runtime."""

import contextlib
import dataclasses
import random

import pytest
import wasmtime

from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.tests import own_code
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.wasm import TARGET
from fuzzfarm.targets.wasm.checks.load import verdict
from fuzzfarm.targets.wasm.inputs.encoder import encode
from fuzzfarm.targets.wasm.inputs.examples import examples, valid_examples
from fuzzfarm.targets.wasm.inputs.grammar import mutate_loaded
from fuzzfarm.targets.wasm.inputs.module import HEADER
from fuzzfarm.targets.wasm.libraries import wasmtime as adapter
from fuzzfarm.targets.wasm.reference.decoder import decode
from fuzzfarm.targets.wasm.reference.validator import Checked

OF_FAULTS = {
    "text-format": b"(module)",
    "trailing-bytes": HEADER + b"\1\5\1\x60\0\0\0",
    "leb-overlong": HEADER + b"\1\x0a\x81\x80\x80\x80\x80\x80\0\x60\0\0",
    "section-order": HEADER + b"\3\1\0\1\1\0",
}


def jobs(selection):
    return select([selection], discover(names=["wasm"]))


def check_of(selection):
    (job,) = jobs(selection)
    subject = load(job.subject.adapter)(job.subject.described.settings)
    return lambda data: load(job.check.check)(data, subject)


@pytest.mark.parametrize(
    ("selection", "expected"),
    [
        ("wasm", ["load@reference", "load@wasmtime-loader", "limits@wasmtime-runtime"]),
        ("wasm@wasmtime", ["load@wasmtime-loader", "limits@wasmtime-runtime"]),
        ("wasm:limits@wasmtime", ["limits@wasmtime-runtime"]),
        ("wasm@pywasm", ["load@pywasm"]),
    ],
)
def test_a_selection_has_the_checks_that_fit_each_subject(selection, expected):
    assert [job.name.removeprefix("wasm:") for job in jobs(selection)] == expected


@pytest.mark.parametrize("name", TARGET.faults)
def test_an_input_fails_only_with_its_injected_bug(name):
    check = check_of("wasm@reference")
    check(OF_FAULTS[name])
    with faults.planted(name), pytest.raises(Violation, match="accepts an invalid module"):
        check(OF_FAULTS[name])


@pytest.mark.integration
@pytest.mark.parametrize(
    ("selection", "inputs"),
    [
        ("wasm@reference", examples()),
        ("wasm@wasmtime-loader", [*valid_examples()[:10], *OF_FAULTS.values()]),
        ("wasm@wasmtime-runtime", examples("limits")[:20]),
        ("wasm@pywasm", valid_examples()[:10]),
    ],
)
def test_a_subject_passes_its_examples(selection, inputs):
    if "pywasm" in selection:
        pytest.importorskip("pywasm")
    check = check_of(selection)
    for data in inputs:
        check(data)


@pytest.mark.integration
def test_wasmtime_gives_the_verdict_of_the_reference_on_mutations():
    engine, rng, data = wasmtime.Engine(), random.Random(4), b""
    for _ in range(300):
        data = mutate_loaded(data, 4096, rng)
        is_accepted = False
        with contextlib.suppress(wasmtime.WasmtimeError):
            wasmtime.Module.validate(engine, data)
            is_accepted = True
        if (expected := verdict(data)) is not None:
            assert is_accepted == isinstance(expected, Checked), data


def ignoring_maximums(data, milliseconds, memory_bytes):
    module = decode(data)
    module.memories = [dataclasses.replace(memory, maximum=None) for memory in module.memories]
    try:
        adapter.run(encode(module), milliseconds, memory_bytes)
    except (wasmtime.Trap, wasmtime.WasmtimeError):
        return False
    return True


@pytest.mark.integration
def test_a_runtime_must_keep_the_maximum_that_a_module_declares():
    key = "limits: a memory grows beyond its declared maximum"
    assert own_code.finds("wasm", ignoring_maximums, "", key)
