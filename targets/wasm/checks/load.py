"""The `load` check: a loader accepts and rejects modules as far as it promises to.

The reference validator decides validity. If it has no verdict, the loader still must not crash.
"""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.contracts import learned
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.wasm.checks import contents, rules, spellings
from fuzzfarm.targets.wasm.checks.expectations import Accepts, RejectsFlaw
from fuzzfarm.targets.wasm.inputs.flawed import flaws
from fuzzfarm.targets.wasm.inputs.module import HEADER, MAGIC, Invalid, Unsupported
from fuzzfarm.targets.wasm.inputs.planted import planted
from fuzzfarm.targets.wasm.interface import (
    ALL,
    MVP,
    NOTHING,
    SECTIONS,
    Features,
    ModuleLoader,
)
from fuzzfarm.targets.wasm.reference.decoder import ORDER, decode
from fuzzfarm.targets.wasm.reference.reader import Reader
from fuzzfarm.targets.wasm.reference.validator import Checked, validate
from fuzzfarm.targets.wasm.subjects.runtime import OwnRuntime

MODEST_PAGES: Final = 16
MODEST_ELEMENTS: Final = 1000
MODEST_LOCALS: Final = 100
"""The sizes of a memory, a table and a function's locals above which a loader may have limits."""
_COMPONENT_LAYER: Final = b"\1\0"
"""The end of the header of a component, which has versions of its own."""


def verdict(data: bytes) -> Checked | str | None:
    """Return the validated module, the rule that it breaks, or None if there is no verdict."""
    try:
        return validate(decode(data))
    except Invalid as invalid:
        return str(invalid) or "invalid"
    except Unsupported:
        return None


def check(data: bytes, subject: ModuleLoader) -> None:
    """Raise Violation for a wrong verdict or a broken promise. Accidental errors propagate."""
    if isinstance(subject, OwnRuntime):  # its source has not shown that
        raise FarmError(f'{subject.code.name} runs modules: declare shape = "{learned().shape}"')
    expected = verdict(data)
    note("sent", data)  # the notes of rejections would otherwise replace the input
    is_accepted = subject.accepts(data)
    if isinstance(expected, Checked):
        _require_accepted(data, expected, subject, is_accepted=is_accepted)
    flaw = broken_rule(data, expected, subject.declared)
    if flaw:
        is_in_header = bool(broken_rule(data, expected, Features()))
        with rules.HEADER if is_in_header else rules.VALIDATES:
            if is_accepted:
                raise Violation(
                    f"accepts an invalid module: {flaw}", check="load", owed=RejectsFlaw(flaw)
                )
    if not subject.declared.rejects:
        return
    word = flaws().get(data, "")
    if word in subject.declared.rejects:
        with rules.REJECTS.for_words([word]):
            if is_accepted:
                raise Violation(
                    f"accepts an invalid module: {word}",
                    check="load",
                    owed=RejectsFlaw(str(expected)),
                )


def _require_contents(data: bytes, subject: ModuleLoader) -> None:
    declared = subject.declared
    for case in planted()[data]:
        if case.word in declared.exposes:
            contents.require_exposed(case, subject)
        elif case.word in declared.distinguishes:
            contents.require_distinguished(case, subject)


def _require_accepted(
    data: bytes, valid: Checked, subject: ModuleLoader, *, is_accepted: bool
) -> None:
    accepts = subject.declared.accepts
    is_promised = MVP in accepts and valid.features <= set(accepts)
    if data != HEADER:  # accepting only the empty module shows nothing
        rules.count_valid_module(is_accepted=is_accepted)
    if is_promised and is_modest(valid, len(data), subject.declared):
        proposals = tuple(f"accepts:{name}" for name in valid.features)
        with dataclasses.replace(rules.ACCEPTS, needs=(*rules.ACCEPTS.needs, *proposals)):
            if not is_accepted:
                raise Violation(
                    "rejects a valid module",
                    f"it uses {', '.join(sorted(valid.features)) or 'no proposal'}",
                    key="load: refuses a valid module",
                    check="load",
                    owed=Accepts(valid.features),
                )
    if data in planted():  # a bug with spellings would hide what these modules test
        _require_contents(data, subject)
    elif is_accepted:
        spellings.require_still_accepted(data, subject)
    else:
        spellings.require_still_rejected(data, subject)


def is_modest(valid: Checked, size_bytes: int, declared: Features) -> bool:
    """Return whether a module asks for so little that no limit on sizes would reject it."""
    if 0 < declared.max_bytes < size_bytes:
        return False
    memories = valid.module.all_memories()
    tables = valid.module.all_tables()
    sizes = [(memory, MODEST_PAGES) for memory in memories]
    sizes += [(table.limits, MODEST_ELEMENTS) for table in tables]
    local_counts = (sum(count for count, _ in body.locals) for body in valid.module.bodies)
    if any(count > MODEST_LOCALS for count in local_counts):
        return False
    return all((size.maximum or size.minimum) <= most for size, most in sizes)


def broken_rule(data: bytes, expected: Checked | str | None, declared: Features) -> str:
    """Return the rule that a module breaks, if the loader validates that deeply, or else ""."""
    if declared.validates == ALL:
        return expected if isinstance(expected, str) else ""
    if declared.validates == NOTHING or (data[:4], data[6:8]) == (MAGIC, _COMPONENT_LAYER):
        return ""
    if not data.startswith(MAGIC):
        if data.lstrip().startswith((b"(", b";;")):  # some loaders also take the text format
            return ""
        return "magic header not detected"
    if not data.startswith(HEADER):
        return "unknown binary version"
    return _framing_error(data) if declared.validates == SECTIONS else ""


def _framing_error(data: bytes) -> str:
    """Return what is wrong with the IDs, sizes or order of the sections, or ""."""
    reader = Reader(data, len(HEADER))
    last = -1
    while reader.at < reader.end:
        try:
            id_ = reader.byte()
            reader.take(reader.u32())
        except Invalid as invalid:
            return f"a malformed section size ({invalid})"
        if not id_:
            continue
        if id_ not in ORDER:
            return "malformed section id"
        if ORDER[id_] <= last:
            return "section out of order"
        last = ORDER[id_]
    return ""
