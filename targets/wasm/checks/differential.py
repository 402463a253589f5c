"""The `differential` check: an engine computes the same results as the reference interpreter.

Every exported function is called several times on one instance, so globals, memory and tables
persist between calls. The check compares results, trap kinds, host calls, globals, memory and table
sizes. It stops where the specification leaves a result open. A finding is named after the faulty
instruction, wherever its effect became visible.
"""

from __future__ import annotations

import functools
import random
import zlib
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.wasm.checks import wrong_instruction
from fuzzfarm.targets.wasm.inputs import constants
from fuzzfarm.targets.wasm.inputs.module import (
    FUNCTION,
    GLOBAL,
    MEMORY,
    TABLE,
    TYPE_NAMES,
    Invalid,
    Unsupported,
)
from fuzzfarm.targets.wasm.interface import (
    HOST,
    OUT_OF_FUEL,
    OUT_OF_STACK,
    Budget,
    CallOutcome,
    Refused,
    Unlinkable,
    WasmEngine,
    same,
)
from fuzzfarm.targets.wasm.reference.decoder import decode
from fuzzfarm.targets.wasm.reference.interpreter import Instance
from fuzzfarm.targets.wasm.reference.numeric import Undetermined, is_nan
from fuzzfarm.targets.wasm.reference.validator import Checked, validate

MAX_FUNCTIONS: Final = 12
ROUNDS: Final = 5
BUDGET: Final = Budget()
Guilty = Callable[[], str]
"""A function that describes the faulty instruction like `wrong_instruction.find`, or returns ""."""


def nobody() -> str:
    """Blame no instruction. This is the default when the call history is unknown."""
    return ""


def check(data: bytes, subject: WasmEngine) -> None:
    """Raise Violation if the engine and the interpreter differ. Invalid modules are skipped."""
    try:
        checked = validate(decode(data))
    except (Invalid, Unsupported):
        return
    if not checked.features <= subject.features:
        return
    reference: list[Instance] = []
    try:
        mine = Instance.outcome(lambda: _started(checked, reference))
    except Undetermined:
        return
    try:
        program = subject.start(data, BUDGET)
    except Unlinkable:
        return
    except Refused as refused:
        raise Violation(
            "differential: a valid module is rejected",
            str(refused),
            key="differential: a valid module is refused",
        ) from refused
    theirs = program if isinstance(program, CallOutcome) else CallOutcome("values")
    _require_same(mine, theirs, "", checked, subject, [])
    if isinstance(program, CallOutcome) or mine.kind != "values":
        return
    _compare(checked, reference[0], program, subject, random.Random(zlib.crc32(data)))


def _started(checked: Checked, into: list[Instance]) -> tuple[()]:
    into.append(Instance(checked))
    return ()


def _compare(
    checked: Checked, instance: Instance, program: Any, subject: WasmEngine, rng: random.Random
) -> None:
    functions = [item for item in checked.module.exports if item.kind == FUNCTION]
    draw = drawing.from_random(rng)
    history: wrong_instruction.History = []
    guilty = functools.partial(wrong_instruction.find, checked, subject, history)
    module = checked.module
    stateful = module.imports or module.globals or module.memories or module.tables
    for _ in range(ROUNDS if stateful else 3 * ROUNDS):
        for export in functions[:MAX_FUNCTIONS]:
            signature = checked.context.functions[export.index]
            if "V" in signature.params + signature.results or "r" in signature.params:
                continue
            given = arguments(draw, signature.params)
            try:
                mine = instance.call(export.name, given)
            except Undetermined:
                if stateful:
                    return
                continue
            note("call", (export.name, given))
            theirs = program.call(export.name, given)
            if theirs.kind in (OUT_OF_FUEL, OUT_OF_STACK) and mine.kind == "values":
                raise Violation(
                    f"differential: {theirs.kind}, although the interpreter finishes the call",
                    key=f"differential: {theirs.kind} where the interpreter ends",
                )
            history.append((export.name, given))
            _require_same(mine, theirs, signature.results, checked, subject, history)
            _require_calls(instance.calls, program.calls, guilty)
            if mine.kind != "values" and not subject.lives_on:
                return
        require_state(checked, instance, program, guilty)
    _require_memory(checked, instance, program, guilty)


def arguments(draw: drawing.Draw, letters: str) -> list[Any]:
    """Generate arguments, sometimes equal or close to the previous argument."""
    made: list[Any] = []
    for at, letter in enumerate(letters):
        if at and letters[at - 1] == letter and letter in constants.BITS and draw.chance(0.4):
            near = constants.near(draw, letter, made[-1])
            made.append(made[-1] if draw.chance(0.3) else _quiet(near, letter))
        else:
            made.append(argument(draw, letter))
    return made


def argument(draw: drawing.Draw, letter: str) -> Any:
    """Generate one argument of the given type."""
    return _quiet(constants.value(draw, letter), letter)


def _quiet(value: Any, letter: str) -> Any:
    """Make a signaling NaN quiet, as converting it to a Python float would."""
    if letter == "f" and is_nan(value, 32):
        return value | 0x00400000
    if letter == "F" and is_nan(value, 64):
        return value | 0x0008000000000000
    return value


def _require_calls(
    mine: list[tuple[Any, ...]], theirs: list[tuple[Any, ...]], guilty: Guilty
) -> None:
    alike = len(mine) == len(theirs) and all(
        x[0] == y[0] and all(map(same, HOST["env", x[0]].params, x[1:], y[1:]))
        for x, y in zip(mine, theirs, strict=True)
    )
    if not alike:
        what = guilty() or "calls of host functions differ"
        raise Violation(
            f"differential: {what}", "in the calls of host functions", expected=mine, actual=theirs
        )


def _require_same(
    mine: CallOutcome,
    theirs: CallOutcome,
    letters: str,
    checked: Checked,
    subject: WasmEngine,
    history: wrong_instruction.History,
) -> None:
    if mine.kind != theirs.kind:
        if theirs.error is not None:
            if mine.trapped:
                return
            raise theirs.error
        guilty = wrong_instruction.find(checked, subject, history)
        what = f"{mine.kind} expected, not {theirs.kind}"
        raise Violation(
            f"differential: {guilty or what}",
            f"in {_last(history)}",
            expected=mine.kind,
            actual=theirs.kind,
        )
    if mine.kind != "values":
        return
    for letter, expected, found in zip(letters, mine.values, theirs.values, strict=True):
        if not same(letter, expected, found):
            guilty = wrong_instruction.find(checked, subject, history)
            raise Violation(
                f"differential: {guilty or f'a result of type {TYPE_NAMES[letter]} differs'}",
                f"in the result of {_last(history)}",
                expected=expected,
                actual=found,
            )


def _last(history: wrong_instruction.History) -> str:
    return f"{history[-1][0]}{tuple(history[-1][1])}" if history else "start"


def require_state(
    checked: Checked, instance: Instance, program: Any, guilty: Guilty = nobody
) -> None:
    """Raise Violation if an exported global or table size differs from the interpreter's."""
    for export in checked.module.exports:
        if export.kind == GLOBAL:
            letter = checked.context.globals[export.index].type
            if letter in "Vr":
                continue
            expected, found = instance.value(export.name), program.value(export.name)
            if not same(letter, expected, found):
                raise Violation(
                    f"differential: {guilty() or f'a global of type {TYPE_NAMES[letter]} differs'}",
                    f"in the global {export.name}",
                    expected=expected,
                    actual=found,
                )
        elif export.kind == TABLE:
            size, real = instance.table_size(export.name), program.table_size(export.name)
            if size != real:
                what = guilty() or "the size of a table differs"
                raise Violation(
                    f"differential: {what}",
                    f"in the size of {export.name}",
                    expected=size,
                    actual=real,
                )


def _excerpts(expected: bytes, found: bytes, at: int) -> dict[str, Any]:
    """Describe both memories by their size and their bytes at the first difference, if any."""
    return {
        label: f"{len(content)} bytes"
        + (f", with {content[at : at + 16].hex(' ')} at offset {at}" if at >= 0 else "")
        for label, content in (("expected", expected), ("actual", found))
    }


def _require_memory(checked: Checked, instance: Instance, program: Any, guilty: Guilty) -> None:
    for export in checked.module.exports:
        if export.kind != MEMORY:
            continue
        expected, found = instance.memory(export.name), program.memory(export.name)
        if expected != found:
            at = next(
                (at for at, (x, y) in enumerate(zip(expected, found, strict=False)) if x != y), -1
            )
            what = "the size" if len(expected) != len(found) else "the content"
            text = guilty() or f"{what} of a memory differs"
            raise Violation(
                f"differential: {text}",
                f"in {what} of {export.name}",
                **_excerpts(expected, found, at),
            )
