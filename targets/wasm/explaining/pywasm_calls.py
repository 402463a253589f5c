"""Writes a story as calls to pywasm 2."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.spelling import rejecting
from fuzzfarm.targets.toolkit import scripts
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.owed import Answers, Holds, Rejects
from fuzzfarm.targets.wasm.explaining import engine_values, layout, stories
from fuzzfarm.targets.wasm.explaining.stories import CALL, Difference, Step
from fuzzfarm.targets.wasm.reference.validator import Checked

DECODE: Final = "pywasm.ModuleDesc.from_reader(io.BytesIO(module))"
_NUMBERS: Final = frozenset("iIfF")


def loading(data: bytes, *statements: str) -> scripts.Setting:
    """Return the code that defines `module`, followed by some statements."""
    # pywasm documents no errors, and traps with failed assertions or with those of arithmetic.
    setting = rejecting(["pywasm"], [AssertionError, ArithmeticError, LookupError, ValueError])
    return setting.extended(["import pywasm"], [layout.assignment("module", data), *statements])


def script(found: Difference) -> scripts.Script | None:
    """Return the script for calls with numbers. Other steps need pywasm's internal classes."""
    story = found.story
    checked = found.checked
    owed = found.outcomes[-1]
    types = "".join(letters for step in story.steps for letters in stories.types_of(step, checked))
    if (
        checked.module.imports
        or {step.method for step in story.steps} != {CALL}
        or set(types) - _NUMBERS
    ):
        return None
    *earlier, code = (_code(step, checked) for step in story.steps)
    setting = loading(
        story.data, "runtime = pywasm.Runtime()", f"instance = runtime.instance({DECODE})", *earlier
    )
    if owed.kind != "values":
        return writing.script(setting, code, Rejects())
    if not owed.values:
        return writing.script(setting, code, Answers())
    letters = stories.letters_of(found.step, checked)
    assertion = engine_values.conditions("results", letters, owed.values)
    return writing.script(setting, {"results": code}, Holds(assertion))


def _code(step: Step, checked: Checked) -> str:
    params, _ = stories.types_of(step, checked)
    arguments = map(engine_values.written, params, step.arguments)
    return f"runtime.invocate(instance, {literal(step.name)}, [{', '.join(arguments)}])"
