"""A finding of `wasm` shows what was sent and received, and keeps its crash key."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from fuzzfarm.targets.toolkit import faults, notes
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.wasm.checks import differential
from fuzzfarm.targets.wasm.inputs.encoder import encode
from fuzzfarm.targets.wasm.inputs.module import FUNCTION, Body, Export, Module, Signature
from fuzzfarm.targets.wasm.inputs.opcodes import CODES
from fuzzfarm.targets.wasm.reference.loader import Loader


@pytest.fixture
def noted() -> Iterator[list[str]]:
    """Record notes as a replay does."""
    lines: list[str] = []
    notes.record_with(lines.append)
    yield lines
    notes.record_with(None)


def test_differential_shows_the_call_and_both_results(noted: list[str]) -> None:
    """Dividing -1 by 2 must give 0, and gives -1 with the injected bug."""
    constant = CODES["i32.const"]
    code = ((constant, 0xFFFFFFFF), (constant, 2), (CODES["i32.div_s"],), (CODES["end"],))
    module = Module(
        types=[Signature("", "i")],
        functions=[0],
        bodies=[Body((), code)],
        exports=[Export("f", FUNCTION, 0)],
    )
    with faults.planted("division-rounds-down"), pytest.raises(Violation) as raised:
        differential.check(encode(module), Loader())
    assert noted == ["call: ('f', [])"]
    assert raised.value.oracle == "differential: i32.div_s differs"
    assert str(raised.value).splitlines()[1:] == ["  expected: 0", "  actual:   4294967295"]
