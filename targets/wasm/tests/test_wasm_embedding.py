"""The check `embedding` compares host operations on exports, and detects bugs in bindings."""

from __future__ import annotations

import importlib.util
import random
from typing import Any

import pytest

from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.wasm.checks import embedding, load
from fuzzfarm.targets.wasm.inputs import generator, grammar, proposals
from fuzzfarm.targets.wasm.inputs.encoder import encode
from fuzzfarm.targets.wasm.inputs.module import (
    FUNCTION,
    HEADER,
    MEMORY,
    TABLE,
    Body,
    Export,
    Import,
    Limits,
    Module,
    Signature,
    Table,
)
from fuzzfarm.targets.wasm.interface import HOST, Budget, CallOutcome
from fuzzfarm.targets.wasm.reference.exports import REFUSED, Exports, Named, described
from fuzzfarm.targets.wasm.reference.interpreter import Instance
from fuzzfarm.targets.wasm.reference.loader import Loader
from fuzzfarm.targets.wasm.reference.validator import validate


def things() -> Module:
    """Return a module that exports a memory, a table of functions and a function."""
    return Module(
        types=[Signature("", "i")],
        functions=[0],
        bodies=[Body((), ((0x41, 7), (0x0B,)))],
        tables=[Table("r", Limits(2, 3))],
        memories=[Limits(1, 2)],
        exports=[Export("f", FUNCTION, 0), Export("t", TABLE, 0), Export("m", MEMORY, 0)],
    )


def test_a_host_can_modify_exports() -> None:
    """Slices work as in Python. Growth stops at the maximum, and elements are bounds-checked."""
    host = Exports(Instance(validate(things())))
    assert host.write("m", b"abc", -3) == CallOutcome("values", (3,))
    assert host.read("m", -3, None) == CallOutcome("values", (b"abc",))
    assert host.write("m", b"abc", 65534) == REFUSED
    assert host.grow("m", 1) == CallOutcome("values", (1,))
    assert host.grow("m", 1) == REFUSED
    assert host.put("t", 1, Named("f")) == CallOutcome("values")
    assert host.element("t", 1) == CallOutcome("values", (True,))
    assert host.element("t", 9) == CallOutcome("values", (None,))
    assert host.put("t", 2, None) == REFUSED
    assert host.fill("t", 1, None) == CallOutcome("values", (2,))


@pytest.mark.integration
def test_the_reference_passes() -> None:
    rng = random.Random(5)
    for _ in range(150):
        embedding.check(grammar.mutate_embedded(b"", 4096, rng), Loader())


def test_output_of_a_package_is_detected() -> None:
    """A library must not write to the host's standard output."""

    class Talking(Loader):
        def start(self, data: bytes, budget: Budget) -> Any:
            print("starting")
            return super().start(data, budget)

    with pytest.raises(Violation, match="standard output"):
        embedding.check(encode(things()), Talking())


@pytest.mark.integration
def test_wasmtime_differs_only_by_boxed_null_references() -> None:
    """It returns null references from tables and globals in wrapper objects."""
    pytest.importorskip("wasmtime")
    from fuzzfarm.targets.wasm.subjects.wasmtime import wasmtime

    engine = wasmtime()
    rng = random.Random(6)
    found = set()
    for _ in range(120):
        try:
            embedding.check(generator.embedded(drawing.from_random(rng)), engine)
        except Violation as violation:
            found.add(str(violation).partition(":")[2].partition(" returns its own")[0].strip())
    assert found == {"get of a global", "element of a table"}


def test_references_survive_garbage_collection() -> None:
    """An externref passes through the host during a collection.

    Multiple results are also returned.
    """
    pytest.importorskip("wasmtime")
    from fuzzfarm.targets.wasm.subjects.wasmtime import wasmtime

    names = ("keep", "turn")
    types = [HOST["env", name] for name in names]
    imports = [Import("env", name, FUNCTION, at) for at, name in enumerate(names)]
    exports = [Export(name, FUNCTION, at) for at, name in enumerate(names)]
    program = wasmtime().start(
        encode(Module(types=types, imports=imports, exports=exports)), Budget()
    )
    assert not isinstance(program, CallOutcome)
    assert program.call("keep", [3]) == CallOutcome("values", (3,))
    assert program.call("turn", [1, 2, 0, 0]) == CallOutcome("values", (0, 0, 2, 1))


def test_a_module_is_imported_by_name() -> None:
    """Python's `import` loads the file, if the release provides a loader."""
    pytest.importorskip("wasmtime")
    from fuzzfarm.targets.wasm.subjects.wasmtime import wasmtime

    module = Module(types=[Signature("", "i")], functions=[0, 0])
    for at, number in enumerate((7, 8)):
        module.bodies.append(Body((), ((0x41, number), (0x0B,))))
        module.exports.append(Export(f"f{at}", FUNCTION, at))
    program = wasmtime().imported(encode(module))
    if importlib.util.find_spec("wasmtime.loader") is None:
        assert program is None
        return
    assert program is not None
    assert program.call("f0", []) == CallOutcome("values", (7,))
    assert program.call("f1", []) == CallOutcome("values", (8,))


def test_wasmtime_and_the_decoder_report_the_same_export_types() -> None:
    pytest.importorskip("wasmtime")
    from fuzzfarm.targets.wasm.subjects.wasmtime import wasmtime

    expected = [("f", "function", "", "i"), ("t", "table", "r", 2, 3), ("m", "memory", 1, 2)]
    names = ("f", "t", "m")
    assert described(validate(things()), names) == expected
    program = wasmtime().start(encode(things()), Budget())
    assert not isinstance(program, CallOutcome)
    assert program.described(names) == expected


def test_sizes_in_proposals_are_tiny_or_huge() -> None:
    """Only modules with such sizes are instantiated."""
    wide = HEADER + b"\4\x0c\1\x70\4" + b"\xff" * 8 + b"\x7f"
    assert proposals.modest(wide)
    assert not proposals.modest(HEADER + b"\5\5\1\0\x80\x80\4")
    assert not proposals.modest(HEADER + b"\x08\1\0")
    rng = random.Random(7)
    made = [proposals.build(drawing.from_random(rng)) for _ in range(200)]
    assert 20 < sum(map(proposals.modest, made)) < 200


def test_wasmtime_rejects_sizes_with_its_documented_error() -> None:
    """For any table or memory size, all ways of loading agree and the process does not crash."""
    pytest.importorskip("wasmtime")
    from fuzzfarm.targets.wasm.subjects.wasmtime import wasmtime

    engine = wasmtime()
    rng = random.Random(8)
    for _ in range(150):
        load.check(proposals.build(drawing.from_random(rng)), engine)
