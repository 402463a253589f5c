"""The guests for a runtime with host functions of its own. Ours therefore import nothing."""

from __future__ import annotations

import dataclasses
import enum
from typing import Final

from fuzzfarm.targets.functions.machine.model import STATUS, module_of
from fuzzfarm.targets.wasm.checks.runtime_limits import growing_to
from fuzzfarm.targets.wasm.inputs.encoder import encode
from fuzzfarm.targets.wasm.inputs.module import PAGE_BYTES, Module
from fuzzfarm.targets.wasm.inputs.module_plan import Code
from fuzzfarm.targets.wasm.inputs.opcodes import CODES
from fuzzfarm.targets.wasm.reference.decoder import decode
from fuzzfarm.targets.wasm.subjects.conventions import TRAP, Convention

LIMITS_MB: Final = (16, 64)


class Guest(enum.StrEnum):
    """The guests, by their names in a history. Those of the HTTP model keep their names."""

    EMPTY = "empty"
    PANIC = "panic"
    LOOP = "loop"
    NO_HANDLER = "no handler"
    ENDLESS_START = "endless start"
    ENDLESS_RECURSION = "endless recursion"
    LARGE_MEMORY = "large memory"
    WILD_STORE = "wild store"
    GROWING = "growing"
    ECHO = "echo"
    LOG = "log"


PHRASES: Final = {
    Guest.PANIC: "a module that traps",
    Guest.LOOP: "a module that loops forever",
    Guest.NO_HANDLER: "a module without an entry point",
    Guest.ENDLESS_START: "a start function that loops forever",
    Guest.ENDLESS_RECURSION: "an endless recursion",
    Guest.LARGE_MEMORY: "a module that begins with 128 MB",
    Guest.WILD_STORE: "a store past the end of the memory",
    Guest.GROWING: "a module that grows to 32 MB",
    Guest.ECHO: "the module of echo_module",
    Guest.LOG: "the module of log_module",
}
OF_USER: Final = {Guest.ECHO: "echo_module", Guest.LOG: "log_module"}
"""The guests that need host functions, each with the operation that supplies it."""
ENDLESS: Final = (Guest.LOOP, Guest.ENDLESS_START)
HUNGRY: Final = (Guest.LARGE_MEMORY, Guest.GROWING)
_GROWN_MB: Final = 32


def statuses(guest: Guest, limit_mb: int | None) -> tuple[int, ...]:
    """Return the HTTP statuses that a call may end with."""
    if guest is Guest.GROWING and limit_mb is not None and limit_mb < _GROWN_MB:
        return (507, 500)  # the guest traps if `memory.grow` only returns -1
    if guest is Guest.NO_HANDLER:
        return (500, 400)
    return (STATUS.get(guest, 200),)


def module_for(guest: Guest, convention: Convention) -> bytes:
    """Return one of our guests, with the exports of a convention."""
    code: dict[Guest, Code] = {
        Guest.EMPTY: [],
        Guest.PANIC: [TRAP],
        Guest.LOOP: [(CODES["loop"], ""), (CODES["br"], 0), (CODES["end"],)],
        Guest.GROWING: growing_to((_GROWN_MB << 20) // PAGE_BYTES),
    }
    if guest in code:
        return convention.applied(Module(), code[guest])
    if guest is Guest.NO_HANDLER:
        module = decode(convention.applied(Module(), []))
        entry, _ = convention.functions[-1]
        kept = [export for export in module.exports if export.name != entry]
        return encode(dataclasses.replace(module, exports=kept))
    module = decode(module_of(guest))
    handler = next(export.index for export in module.exports if export.name == "handler")
    return convention.applied(module, [(CODES["call"], handler)])
