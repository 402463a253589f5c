"""Shrinks a module by dropping sections, entries and instructions.

The minimizer cannot do that for a fixed example, or where the calls depend on the module's bytes.
"""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final, TypeVar

from fuzzfarm.targets.wasm.explaining.layout import CODE, FUNCTIONS, sections_of, without
from fuzzfarm.targets.wasm.inputs.assembly import WITH_SECTION
from fuzzfarm.targets.wasm.inputs.encoder import encode
from fuzzfarm.targets.wasm.inputs.module import (
    FUNCTION,
    GLOBAL,
    Body,
    Instruction,
    Invalid,
    Module,
    Unsupported,
)
from fuzzfarm.targets.wasm.inputs.opcodes import CODES
from fuzzfarm.targets.wasm.reference.decoder import decode

T = TypeVar("T")
MOST_CANDIDATES: Final = 400
MOST_WORK_BYTES: Final = 200_000
"""The total size of the candidates, which bounds the time for a large module."""
_END: Final = (CODES["end"],)
_STUB: Final = Body((), ((CODES["unreachable"],), _END))
_REFERRING: Final = {
    FUNCTION: {CODES[name] for name in ("call", "return_call", "ref.func")},
    GLOBAL: {CODES[name] for name in ("global.get", "global.set")},
}
_INDEPENDENT: Final = ("customs", "exports", "data", "elements", "tables", "memories")
"""The lists of a module whose entries are dropped without renumbering others."""


def shrunk(data: bytes, fails: Callable[[bytes], bool]) -> bytes:
    """Return a smaller module for which `fails` holds. `fails` must judge its validity too."""
    seen = {data}
    work_bytes = 0
    before = None
    while data != before:
        before = data
        for candidates in (_without_sections, _without_entries, _without_instructions):
            position = 0  # the edits before a successful one are not tried again in this round
            remaining = candidates(data)
            while (candidate := next(remaining, None)) is not None:
                work_bytes += len(candidate)
                if len(seen) > MOST_CANDIDATES or work_bytes > MOST_WORK_BYTES:
                    return data
                is_new = len(candidate) < len(data) and candidate not in seen
                seen.add(candidate)
                if is_new and fails(candidate):
                    data = candidate
                    remaining = itertools.islice(candidates(data), position, None)
                else:
                    position += 1
    return data


def plainest(data: bytes, fails: Callable[[bytes], bool]) -> bytes:
    """Shrink a valid module, and prefer the plain example of one of its sections if that fails."""
    data = shrunk(data, fails)
    examples = (WITH_SECTION.get(section.id) for section in sections_of(data))
    return next((example for example in examples if example and fails(example)), data)


def _without_sections(data: bytes) -> Iterator[bytes]:
    sections = sections_of(data)
    yield without(data, sections)
    yield from (without(data, [one for one in sections if one != kept]) for kept in sections)
    for section in reversed(sections):
        together = [one for one in sections if one.id in (FUNCTIONS, CODE)]
        yield without(data, together if section.id == CODE else [section])


def _decoded(data: bytes) -> Module:
    """Return the module, or an empty one if the bytes are malformed."""
    try:
        return decode(data)
    except (Invalid, Unsupported):
        return Module()


def _without_entries(data: bytes) -> Iterator[bytes]:
    return map(encode, _smaller_modules(_decoded(data)))


def _smaller_modules(module: Module) -> Iterator[Module]:
    for name in _INDEPENDENT:
        for kept in _shorter(getattr(module, name)):
            count = len(kept) if name == "data" and module.data_count else module.data_count
            changes: dict[str, Any] = {name: kept, "data_count": count}
            yield dataclasses.replace(module, **changes)
    for index in range(len(module.bodies)):
        bodies = [*module.bodies[:index], _STUB, *module.bodies[index + 1 :]]
        yield dataclasses.replace(module, bodies=bodies)
    for index in reversed(range(len(module.function_types()))):
        yield _without_index(module, FUNCTION, index)
    for index in reversed(range(len(module.global_types()))):
        yield _without_index(module, GLOBAL, index)
    for index in reversed(range(len(module.imports))):
        yield dataclasses.replace(module, imports=_dropped(module.imports, index))
    for index in reversed(range(len(module.types))):
        yield _without_type(module, index)


def _shorter(items: Sequence[T]) -> Iterator[list[T]]:
    """Yield a list without its halves, its quarters and so on."""
    length = len(items)
    while length:
        for start in range(0, len(items), length):
            yield [*items[:start], *items[start + length :]]
        length //= 2


def _dropped(items: Sequence[T], index: int) -> list[T]:
    return [item for position, item in enumerate(items) if position != index]


def _without_type(module: Module, index: int) -> Module:
    imports = [
        dataclasses.replace(one, description=one.description - (one.description > index))
        if one.kind == FUNCTION
        else one
        for one in module.imports
    ]
    functions = [used - (used > index) for used in module.functions]
    types = _dropped(module.types, index)
    return dataclasses.replace(module, types=types, imports=imports, functions=functions)


def _without_index(module: Module, kind: int, index: int) -> Module:
    """Return a module without a function or a global, in which the later ones are renumbered."""

    def moved(instruction: Instruction) -> Instruction:
        is_later = instruction[0] in _REFERRING[kind] and instruction[1] > index
        return (instruction[0], instruction[1] - 1) if is_later else instruction

    replace = dataclasses.replace
    start = module.start
    imports = [position for position, one in enumerate(module.imports) if one.kind == kind]
    own = index - len(imports)
    of_functions, of_globals = (own, -1) if kind == FUNCTION else (-1, own)
    return replace(
        module,
        imports=_dropped(module.imports, imports[index] if own < 0 else -1),
        functions=_dropped(module.functions, of_functions),
        bodies=[
            Body(body.locals, tuple(map(moved, body.code)))
            for body in _dropped(module.bodies, of_functions)
        ],
        globals=[
            replace(one, init=moved(one.init)) for one in _dropped(module.globals, of_globals)
        ],
        elements=[replace(one, items=tuple(map(moved, one.items))) for one in module.elements],
        exports=[
            replace(one, index=one.index - (one.kind == kind and one.index > index))
            for one in module.exports
        ],
        start=start - 1 if kind == FUNCTION and start is not None and start > index else start,
    )


def _without_instructions(data: bytes) -> Iterator[bytes]:
    module = _decoded(data)
    for index, body in enumerate(module.bodies):
        code = body.code[:-1]
        spans = (code[:at] + code[at + size :] for size in (2, 3) for at in range(len(code)))
        shorter = (
            Body(body.locals, (*kept, _END)) for kept in itertools.chain(_shorter(code), spans)
        )
        for other in itertools.chain([Body((), body.code)], shorter):
            bodies = [*module.bodies[:index], other, *module.bodies[index + 1 :]]
            yield encode(dataclasses.replace(module, bodies=bodies))
