"""A finding of an engine is a short story with a test, which the real engine passes.

Each bug is injected, so that these tests do not depend on the bugs of a release.
"""

import pytest
import pywasm
import wasmtime

from fuzzfarm.targets.tests import findings
from fuzzfarm.targets.wasm.checks import differential, embedding, limits, load
from fuzzfarm.targets.wasm.subjects.pywasm import Pywasm
from fuzzfarm.targets.wasm.subjects.wasmtime import Wasmtime

pytestmark = pytest.mark.integration
PARTS = """
    (import "env" "env" (func $mix (param i32 i32) (result i32)))
    (memory (export "m") 1) (global (export "g") (mut i32) (i32.const 5))
    (func (export "nothing"))
"""
MIXES = '(func (export "f") (result i32) (call $mix (i32.const 1) (i32.const 2)))'
TRAPS = '(func (export "f") (result i32) (i32.div_u (i32.const 1) (i32.const 0)))'
GROWS = '(func (export "f") (result i32) (memory.grow (i32.const 9)))'


def after(change):
    """Return the injector of a bug that changes a method's result."""
    return lambda real: lambda *arguments: change(real(*arguments))


def nothing(_real):
    return lambda *_arguments, **_options: None


def raising(_real):
    return lambda *arguments: arguments[0].missing


def rejecting(_real):
    def reject(*_arguments):
        raise wasmtime.WasmtimeError("no")

    return reject


def ignoring_traps(real):
    def call(*arguments):
        try:
            return real(*arguments)
        except wasmtime.Trap:
            return 0

    return call


def plus_one(value):
    return value + 1 if isinstance(value, int) else value


def found_for(check, data, engine):
    name = check.__name__.rpartition(".")[2]
    return findings.demonstrated("wasm", name, data, engine, lambda: check.check(data, engine), [])


@pytest.mark.parametrize(
    ("owner", "name", "bug", "check", "function", "rule"),
    [
        (wasmtime.Func, "__call__", after(plus_one), differential, MIXES, "computes"),
        (wasmtime.Func, "__call__", ignoring_traps, differential, TRAPS, "computes"),
        (wasmtime.Global, "value", after(plus_one), differential, "", "computes"),
        (wasmtime.Global, "value", after(wasmtime.Val.i32), embedding, "", "embeds"),
        (wasmtime.Global, "value", raising, embedding, "", ""),
        (wasmtime.Global, "set_value", nothing, embedding, "", "embeds"),
        (wasmtime.Memory, "read", after(lambda data: data[1:]), embedding, "", "embeds"),
        (wasmtime.Store, "set_limits", nothing, limits, GROWS, "keeps-limits"),
        (wasmtime.Engine, "increment_epoch", nothing, limits, "", "keeps-limits"),
        (wasmtime.Module, "deserialize", rejecting, load, "", "loads-alike"),
    ],
)
def test_the_test_of_wasmtime_fails_only_with_the_bug(
    *, owner, name, bug, check, function, rule, request
):
    data = bytes(wasmtime.wat2wasm(f"(module {PARTS} {function})"))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(owner, name, bug(getattr(owner, name)))
        found = found_for(check, data, Wasmtime())
        assert not findings.passes(findings.source_of(found), request)

    assert found.rule == rule
    assert found.function.startswith("wasmtime.")
    assert findings.own_lines(findings.source_of(found)) <= 22
    assert findings.passes(findings.source_of(found), request)


def test_a_story_keeps_only_the_steps_that_it_needs(monkeypatch):
    monkeypatch.setattr(wasmtime.Global, "set_value", nothing(None))
    found = found_for(embedding, bytes(wasmtime.wat2wasm(f"(module {PARTS})")), Wasmtime())

    steps = [step.code.partition("(")[0] for step in found.session if step.code[:8] == "exports["]
    assert steps == ['exports["g"].set_value', 'exports["g"].value']
    assert '"0061736d 01000000 0606017f0141050b 07050101670300"' in found.test.body


def test_a_wrong_instruction_of_pywasm_is_shown_alone(request):
    code = "(i32.popcnt (i32.add (i32.const 3) (i32.const 4)))"
    data = bytes(wasmtime.wat2wasm(f'(module (func (export "f") (result i32) {code}))'))
    real = pywasm.ModuleDesc.from_reader

    def counts_zeros(stream):
        stream.write(stream.getvalue().replace(b"\x69\x0b", b"\x67\x0b"))
        stream.seek(0)
        return real(stream)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(pywasm.ModuleDesc, "from_reader", counts_zeros)
        found = found_for(differential, data, Pywasm())
        assert not findings.passes(findings.source_of(found), request)

    assert found.needs == ("the instruction i32.popcnt",)
    assert findings.passes(findings.source_of(found), request)
