"""Finds the instruction that an engine gets wrong, by running each executed instruction alone."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.targets.wasm.inputs.encoder import encode
from fuzzfarm.targets.wasm.inputs.module import FUNCTION, Body, Export, Module, Signature
from fuzzfarm.targets.wasm.inputs.module_plan import CONST
from fuzzfarm.targets.wasm.inputs.opcodes import OPERATIONS
from fuzzfarm.targets.wasm.interface import Budget, CallOutcome, Refused, WasmEngine, same
from fuzzfarm.targets.wasm.reference.decoder import decode
from fuzzfarm.targets.wasm.reference.interpreter import Instance
from fuzzfarm.targets.wasm.reference.numeric import Undetermined
from fuzzfarm.targets.wasm.reference.validator import Checked, validate

History = list[tuple[str, Sequence[Any]]]
"""The names and arguments of the functions that were called."""
MAX_OPERANDS: Final = 24
MAX_OPERATIONS: Final = 60
_LANES: Final = (0xFD001D, 0), (0xFD001D, 1)
"""The `i64x2.extract_lane` instructions that read the two halves of a vector."""


def find(checked: Checked, subject: WasmEngine, history: History) -> str:
    """Return a text such as `i64.rotl differs`, or "" if each instruction is correct alone."""
    recorded: dict[int, list[tuple[Any, ...]]] = {}
    try:
        instance = Instance(checked, recorded=recorded)
        for name, arguments in history:
            instance.call(name, arguments)
    except Exception:  # the operands recorded so far are enough
        pass
    for code in sorted(recorded)[:MAX_OPERATIONS]:
        operation = OPERATIONS[code]
        if operation.immediate:
            continue
        operands = list(dict.fromkeys(recorded[code]))[-MAX_OPERANDS:]
        for module in _probes(code, operands):
            wrong = _wrong(module, subject)
            if wrong:
                return f"{operation.name} {wrong}"
    return ""


def _probes(code: int, operands: Sequence[tuple[int, ...]]) -> list[Module]:
    """Build modules with one function per tuple of operands, which become constants."""
    operation = OPERATIONS[code]
    vector = operation.results == "V"
    made = []
    for extract in _LANES if vector else ((),):
        module = Module(types=[Signature("", "I" if vector else operation.results)])
        for at, values in enumerate(operands):
            constants = tuple(
                (CONST[letter], int(value))
                for letter, value in zip(operation.params, values, strict=True)
            )
            rest = (extract,) if extract else ()
            module.functions.append(0)
            module.bodies.append(Body((), (*constants, (code,), *rest, (0x0B,))))
            module.exports.append(Export(f"f{at}", FUNCTION, at))
        made.append(module)
    return made


def _wrong(module: Module, subject: WasmEngine) -> str:
    data = encode(module)
    checked = validate(decode(data))
    instance = Instance(checked)
    try:
        program = subject.start(data, Budget())
    except Refused:
        return "is refused"
    if isinstance(program, CallOutcome):
        return "alone does not start"
    letter = module.types[0].results
    for export in module.exports:
        try:
            mine = instance.call(export.name, ())
        except Undetermined:
            continue
        theirs = program.call(export.name, ())
        if mine.kind != theirs.kind and not (mine.trapped and theirs.trapped):
            return f"gives {theirs.kind} instead of {mine.kind}"
        if mine.kind == "values" == theirs.kind and not same(
            letter, mine.values[0], theirs.values[0]
        ):
            return "differs"
    return ""
