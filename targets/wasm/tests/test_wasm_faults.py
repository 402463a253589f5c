"""Each injected bug of the reference is detected by its check on a small input."""

from __future__ import annotations

import pytest

from fuzzfarm.targets.discovery.registry import load as load_reference
from fuzzfarm.targets.toolkit import faults, resource
from fuzzfarm.targets.toolkit.kinds import Fuzz
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.wasm import TARGET
from fuzzfarm.targets.wasm.checks import differential, embedding, limits, load
from fuzzfarm.targets.wasm.inputs.encoder import encode
from fuzzfarm.targets.wasm.inputs.module import (
    FUNCTION,
    GLOBAL,
    HEADER,
    MEMORY,
    Body,
    Export,
    Global,
    GlobalType,
    Import,
    Limits,
    Module,
    Signature,
)
from fuzzfarm.targets.wasm.inputs.opcodes import CODES
from fuzzfarm.targets.wasm.reference.contract import CheckedLoader


def single(name: str, params: str, results: str, *rest: tuple[int, ...]) -> bytes:
    """Return a module with one function that applies one instruction."""
    code = tuple((0x20, at) for at in range(len(params)))
    body = Body((), (*code, *rest, (CODES[name],), (0x0B,)))
    exports = [Export(f"f{at}", FUNCTION, 0) for at in range(6)]
    module = Module(
        types=[Signature(params, results)], functions=[0], bodies=[body], exports=exports
    )
    if name == "memory.grow":
        module.memories.append(Limits(1))
    return encode(module)


INPUTS = {
    "text-format": b"(module)",
    "trailing-bytes": HEADER + b"\1\5\1\x60\0\0\0",
    "leb-overlong": HEADER + b"\1\x0a\x81\x80\x80\x80\x80\x80\0\x60\0\0",
    "section-order": HEADER + b"\3\1\0\1\1\0",
    "size-limit": HEADER,
    "import-kinds": encode(Module(imports=[Import("a", "b", GLOBAL, GlobalType("i", False))])),
    "section-allocation": HEADER + b"\1\xff\xff\xff\x7f",
    "hash-of-text": HEADER + b"\0\2\0\xff",
    "missing-export": HEADER,
    "rotate-unmasked": single("i64.rotl", "II", "I"),
    "division-rounds-down": single("i32.div_s", "ii", "i"),
    "minimum-of-zeros": single("f32.min", "", "f", (0x43, 0), (0x43, 0x80000000)),
    "host-write-cut": encode(Module(memories=[Limits(1, 1)], exports=[Export("m", MEMORY, 0)])),
    "host-zero-boxed": encode(
        Module(
            globals=[Global(GlobalType("i", False), (0x41, 0))],
            exports=[Export("g", GLOBAL, 0)],
        )
    ),
    "memory-limit": single("memory.grow", "", "i", (0x41, 5)),
}


def test_every_injected_bug_has_a_test_input() -> None:
    assert set(INPUTS) == set(TARGET.faults)


@pytest.mark.parametrize("name", sorted(TARGET.faults))
def test_an_input_fails_only_with_its_injected_bug(
    name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(resource, "every", 1)
    checks = TARGET.faults[name].checks
    assert checks is not None
    named = TARGET.checks[checks[0]]
    assert isinstance(named, Fuzz)
    check = load_reference(named.check, "test")
    check(INPUTS[name], CheckedLoader())
    with faults.planted(name), pytest.raises(Violation, match=checks[0]):
        check(INPUTS[name], CheckedLoader())


def test_no_bug_is_injected_by_default() -> None:
    for check in (differential.check, embedding.check, limits.check, load.check):
        for data in INPUTS.values():
            check(data, CheckedLoader())
