"""The exports through which the user's runtime calls a module, as the contract's `shape` has them.

The shape `calls alloc(i32) -> i32, handle(i32, i32) -> i32` has a helper, and then the entry point.
"""

from __future__ import annotations

import copy
import re
from collections.abc import Callable, Iterator
from typing import Final, NamedTuple

from fuzzfarm.targets.kit.sampling import MisfitError, Sampler
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.wasm.inputs.encoder import encode
from fuzzfarm.targets.wasm.inputs.module import (
    FUNCTION,
    MEMORY,
    TYPE_NAMES,
    Body,
    Export,
    Limits,
    Module,
    Signature,
)
from fuzzfarm.targets.wasm.inputs.module_plan import CONST, Code
from fuzzfarm.targets.wasm.inputs.opcodes import CODES, END

PREFIX: Final = "calls "
TRAP: Final = (CODES["unreachable"],)
_USUAL_NAMES: Final = ("handler", "handle", "_start", "main", "run")
_EXAMPLE: Final = 'shape = "calls alloc(i32) -> i32, handle(i32, i32) -> i32"'
_NUMBER: Final = "[if](?:32|64)"
_EXPORT: Final = rf"([^\s(),]+)(?:\(((?:{_NUMBER}(?:, ?)?)*)\))?(?: -> ({_NUMBER}))?"
_LETTERS: Final = {name: letter for letter, name in TYPE_NAMES.items()}
_FREE_ADDRESS: Final = 1024
"""The result of each helper, which is usually an allocator."""


class Convention(NamedTuple):
    """The functions that a module has to export. The last one is the entry point."""

    functions: tuple[tuple[str, Signature], ...]

    def applied(self, module: Module, code: Code) -> bytes:
        """Return a module with these exports and its memory, whose entry point runs `code`."""
        module = copy.deepcopy(module)
        module.exports = []
        for number, (name, signature) in enumerate(self.functions, 1):
            is_entry = number == len(self.functions)
            value = 0 if is_entry else _FREE_ADDRESS
            results = [(CONST[letter], value) for letter in signature.results]
            if signature not in module.types:
                module.types.append(signature)
            module.exports.append(Export(name, FUNCTION, len(module.function_types())))
            module.functions.append(module.types.index(signature))
            module.bodies.append(Body((), (*(code if is_entry else ()), *results, (END,))))
        if not module.all_memories():
            module.memories.append(Limits(1))
        module.exports.append(Export("memory", MEMORY, 0))
        return encode(module)


def parsed(shape: str) -> Convention:
    """Return the convention that a shape describes. Raise FarmError if it is malformed.

    >>> parsed("calls handle(i32, i64) -> f32").functions
    (('handle', Signature(params='iI', results='f')),)
    """
    if not re.fullmatch(rf"{PREFIX}{_EXPORT}(?:, ?{_EXPORT})*", shape):
        raise FarmError(f"shape = {shape!r} names no exports: write them as in {_EXAMPLE}")
    functions = []
    for name, parameters, result in re.findall(_EXPORT, shape.removeprefix(PREFIX)):
        letters = "".join(_LETTERS[kind] for kind in re.findall(_NUMBER, parameters))
        functions.append((name, Signature(letters, _LETTERS.get(result, ""))))
    return Convention(tuple(functions))


def learned(sampler: Sampler, succeeds: Callable[[bytes], bool]) -> Convention:
    """Return the convention with which an empty function succeeds, and one that traps fails.

    Raise MisfitError if there is none. A known convention is kept, so that the checks find a
    runtime that has begun to fail on it.
    """
    if known := sampler.code.contract.shape:
        return sampler.choose([(known, parsed(known))])
    outcomes: list[object] = []

    def fitting() -> Iterator[tuple[str, Convention]]:
        for shape in (PREFIX + name for name in _USUAL_NAMES):
            convention = parsed(shape)
            empty, trapping = (convention.applied(Module(), code) for code in ([], [TRAP]))
            # mypy cannot infer the type of a lambda that has a default argument.
            outcomes.append(sampler.attempt(lambda data=empty: succeeds(data), shape=shape))  # type: ignore[misc]
            if outcomes[-1] is True and not succeeds(trapping):
                yield shape, convention

    if first := next(fitting(), None):
        return sampler.choose([first])
    if True in outcomes:
        raise MisfitError("a module that traps counts as a success, but must be an error")
    if False not in outcomes:
        raise MisfitError  # the sampler reports the exception
    raise MisfitError(
        f"it runs no empty function named {', '.join(_USUAL_NAMES)}, so "
        f"declare the exports that it calls, as in {_EXAMPLE}"
    )
