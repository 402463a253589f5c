"""The examples are what their generators say, and the mutators survive extreme modules."""

import collections
import random

import pytest

from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.wasm import interface
from fuzzfarm.targets.wasm.checks.load import verdict
from fuzzfarm.targets.wasm.inputs import grammar
from fuzzfarm.targets.wasm.inputs.assembly import DROP, MEMORY, OFFSET, ZERO, module, program
from fuzzfarm.targets.wasm.inputs.examples import examples, valid_examples
from fuzzfarm.targets.wasm.inputs.flawed import flaws
from fuzzfarm.targets.wasm.inputs.leb128 import unsigned
from fuzzfarm.targets.wasm.inputs.opcodes import OPERATIONS
from fuzzfarm.targets.wasm.inputs.planted import planted
from fuzzfarm.targets.wasm.reference.decoder import decode
from fuzzfarm.targets.wasm.reference.validator import Checked

CASES = [case for cases in planted().values() for case in cases]
VALID = {*valid_examples(), *(other for case in CASES for other in case.others)}
OF_VERSION_3 = (
    module(memories=[MEMORY] * 2),
    module(memories=[MEMORY] * 2, data=[b"\2\1" + OFFSET + b"\0"]),
    module(memories=[b"\0" + unsigned(1, 6)]),
    program(b"\x3f\1" + DROP, memories=[MEMORY] * 2),
    program(ZERO + b"\x28\0" + unsigned(1, 6) + DROP, memories=[MEMORY]),
)


@pytest.mark.integration
def test_the_reference_agrees_with_the_examples():
    for data in examples():
        assert isinstance(verdict(data), Checked if data in VALID else str), data


@pytest.mark.integration
def test_wasmtime_agrees_with_the_examples():
    wasmtime = pytest.importorskip("wasmtime")
    config = wasmtime.Config()
    config.parallel_compilation = False
    engine, accepted = wasmtime.Engine(config), set()
    for data in (*examples(), *VALID, *OF_VERSION_3):
        try:
            wasmtime.Module.validate(engine, data)
        except wasmtime.WasmtimeError:
            continue
        accepted.add(data)
    assert accepted == {*VALID, *OF_VERSION_3}


@pytest.mark.parametrize("data", OF_VERSION_3)
def test_a_module_that_has_become_valid_gets_no_verdict(data):
    assert verdict(data) is None


def test_every_opcode_has_an_example():
    bodies = [body for data in valid_examples() for body in decode(data).bodies]
    assert {instruction[0] for body in bodies for instruction in body.code} == set(OPERATIONS)


def test_every_word_has_enough_examples():
    for words, used in (
        (interface.FLAWS, list(flaws().values())),
        (interface.VALUES, [case.word for case in CASES if case.values]),
        (interface.DIFFERENCES, [case.word for case in CASES if not case.values]),
    ):
        assert set(used) == set(words)
        assert min(collections.Counter(used).values()) >= 3
    assert set(interface.VALUES).isdisjoint(interface.DIFFERENCES)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("opcode", "size"), [(b"\x43", 4), (b"\x44", 8), (b"\xfd\x0c", 16), (b"\xfd\x15", 1)]
)
def test_the_largest_immediate_can_be_mutated(opcode, size):
    data = program((opcode + b"\xff" * size) * 5)
    draw = drawing.from_random(random.Random(0))
    assert len({grammar.broken(data, draw) for _ in range(1000)}) > 100


@pytest.mark.integration
def test_every_example_can_be_mutated_and_split():
    rng = random.Random(0)
    for data in examples():
        assert len(grammar.mutate_loaded(data, 500, rng)) <= 500
        assert b"".join(grammar.tokens(data)) == data
