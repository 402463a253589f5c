"""The interpreter agrees with wasmtime, and an engine's wrong instruction is detected and named."""

from __future__ import annotations

import random
from collections.abc import Mapping
from typing import Any

import pytest

from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.wasm.checks import differential, limits
from fuzzfarm.targets.wasm.inputs import generator, hostile
from fuzzfarm.targets.wasm.inputs.encoder import encode
from fuzzfarm.targets.wasm.inputs.module import (
    FUNCTION,
    GLOBAL,
    MEMORY,
    Body,
    Export,
    Global,
    GlobalType,
    Import,
    Limits,
    Module,
    Signature,
    Table,
)
from fuzzfarm.targets.wasm.inputs.opcodes import CODES, OPERATIONS
from fuzzfarm.targets.wasm.interface import Budget, CallOutcome
from fuzzfarm.targets.wasm.reference.interpreter import Instance
from fuzzfarm.targets.wasm.reference.loader import Loader
from fuzzfarm.targets.wasm.reference.numeric import (
    NAN,
    SCALAR,
    AnyNan,
    Undetermined,
    from_bits,
    to_bits,
)
from fuzzfarm.targets.wasm.reference.validator import validate
from fuzzfarm.targets.wasm.reference.vectors import VECTOR


class Wrong:
    """An engine that wraps the reference loader and computes one instruction wrongly."""

    name = "wrong"
    validates = True
    lives_on = True
    has_epochs = False

    def __init__(self, code: int, monkeypatch: pytest.MonkeyPatch) -> None:
        self.features = Loader.features
        self._loader = Loader()
        self._code = code
        self._patch = monkeypatch

    def verdicts(self, data: bytes) -> Mapping[str, bool]:
        """Delegate to the reference loader."""
        return self._loader.verdicts(data)

    def proposed(self, data: bytes) -> Mapping[str, bool]:
        """Delegate to the reference loader."""
        return self._loader.proposed(data)

    def imported(self, data: bytes) -> None:
        """Delegate to the reference loader."""

    def start(self, data: bytes, budget: Budget) -> Any:
        """Return a program that the reference loader prepared while the instruction was patched."""
        from fuzzfarm.targets.wasm.reference import operations

        right = operations._FUNCTIONS[self._code]
        with self._patch.context() as patch:
            patch.setitem(operations._FUNCTIONS, self._code, lambda *given: right(*given) ^ 1)
            return self._loader.start(data, budget)


@pytest.mark.integration
def test_wasmtime_agrees_with_the_interpreter() -> None:
    """Generated programs use all features. Hostile ones run with a budget."""
    pytest.importorskip("wasmtime")
    from fuzzfarm.targets.wasm.subjects.wasmtime import wasmtime

    engine = wasmtime()
    rng = random.Random(2)
    for _ in range(250):
        differential.check(generator.generate(rng), engine)
    for _ in range(60):
        limits.check(hostile.generate(rng), engine)


@pytest.mark.parametrize("name", ["i64.rotl", "f64.nearest", "i32.trunc_sat_f32_u", "i32.ctz"])
def test_a_wrong_instruction_is_named(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    operation = OPERATIONS[CODES[name]]
    code: list[tuple[int, ...]] = [(0x20, at) for at in range(len(operation.params))]
    code += [(operation.code,), (0x0B,)]
    data = encode(
        Module(
            types=[Signature(operation.params, operation.results)],
            functions=[0],
            bodies=[Body((), tuple(code))],
            exports=[Export(f"f{at}", FUNCTION, 0) for at in range(6)],
        )
    )
    differential.check(data, Loader())
    with pytest.raises(Violation, match=f"{name} differs"):
        differential.check(data, Wrong(operation.code, monkeypatch))


SHOWN: Mapping[str, list[tuple[Any, ...]]] = {
    "memory": [(0x41, 0), (0x20, 0), (0x68,), (0x36, 0, 0)],
    "global": [(0x20, 0), (0x68,), (0x24, 0)],
    "host": [(0x20, 0), (0x68,), (0x41, 0), (0x10, 0), (0x1A,)],
}
"""The code that passes the result of `i32.ctz` to a memory, a global or a host function."""


@pytest.mark.parametrize("destination", SHOWN)
def test_a_wrong_instruction_is_named_wherever_its_result_appears(
    destination: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """One bug then has one crash ID."""
    data = encode(
        Module(
            types=[Signature("i", ""), Signature("ii", "i")],
            imports=[Import("env", "db_query", FUNCTION, 1)],
            functions=[0],
            memories=[Limits(1, 1)],
            globals=[Global(GlobalType("i", mutable=True), (0x41, 0))],
            bodies=[Body((), (*SHOWN[destination], (0x0B,)))],
            exports=[
                Export("f0", FUNCTION, 1),
                Export("memory", MEMORY, 0),
                Export("g0", GLOBAL, 0),
            ],
        )
    )
    differential.check(data, Loader())
    with pytest.raises(Violation, match=r"i32\.ctz differs"):
        differential.check(data, Wrong(CODES["i32.ctz"], monkeypatch))


def test_every_numeric_instruction_is_implemented() -> None:
    for code, operation in OPERATIONS.items():
        if operation.results and not operation.immediate and code > 0x40:
            assert code in SCALAR or code in VECTOR, operation.name


def test_the_bits_of_a_nan_are_unspecified() -> None:
    """The comparison stops when a program inspects them."""
    code = ((0x43, 0), (0x43, 0), (CODES["f32.div"],), (CODES["i32.reinterpret_f32"],), (0x0B,))
    module = Module(
        types=[Signature("", "i")],
        functions=[0],
        bodies=[Body((), code)],
        exports=[Export("f", FUNCTION, 0)],
    )
    instance = Instance(validate(module))
    with pytest.raises(Undetermined, match="NaN"):
        instance.call("f", ())
    assert isinstance(NAN[32], AnyNan)


@pytest.mark.parametrize(
    ("minimum", "by", "before"), [(3, 1021, 3), (3, 1022, None), (2000, 0, None)]
)
def test_an_engine_may_fail_to_grow_a_large_table(
    minimum: int, by: int, before: int | None
) -> None:
    """The comparison stops where `table.grow` may return -1 for lack of memory."""
    code = ((CODES["ref.null"], "x"), (CODES["i32.const"], by), (CODES["table.grow"], 0), (0x0B,))
    module = Module(
        types=[Signature("", "i")],
        functions=[0],
        tables=[Table("x", Limits(minimum, None))],
        bodies=[Body((), code)],
        exports=[Export("f", FUNCTION, 0)],
    )
    instance = Instance(validate(module))
    if before is None:
        with pytest.raises(Undetermined, match="growth of a table"):
            instance.call("f", ())
    else:
        assert instance.call("f", ()) == CallOutcome("values", (before,))


def test_integers_are_converted_to_floats_with_one_rounding() -> None:
    """Rounding to a 64-bit float first would give the wrong result."""
    convert = SCALAR[CODES["f32.convert_i64_u"]]
    assert convert(0x7FFFFF4000000001) == 0x5EFFFFFF
    assert convert(0x20000020000001) == 0x5A000001


def test_extreme_floats_round_trip_through_their_bits() -> None:
    for bits, value in ((32, 0x7F7FFFFF), (32, 0x80000000), (64, 1), (64, 0xFFF0000000000000)):
        assert to_bits(from_bits(value, bits), bits) == value
    assert to_bits(1e39, 32) == 0x7F800000


def test_a_budget_stops_endless_loops_and_recursion() -> None:
    for body in (((0x03, ""), (0x0C, 0), (0x0B,)), ((0x10, 0),)):
        module = Module(
            types=[Signature()],
            functions=[0],
            bodies=[Body((), (*body, (0x0B,)))],
            exports=[Export("f", FUNCTION, 0)],
        )
        program = Loader().start(encode(module), Budget(fuel=1000))
        assert not isinstance(program, CallOutcome)
        assert program.call("f", ()).kind.startswith("stopped")
