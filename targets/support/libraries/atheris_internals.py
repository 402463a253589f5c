"""Makes atheris emit inline branch counters, and speeds up its patching.

atheris disassembles and reassembles the bytecode, and handles the differences between Python
versions. This module replaces the instructions that it emits for a branch, and its few slowest
methods.
"""

from __future__ import annotations

import contextlib
import dis
import functools
import itertools
import types
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.harness.instrumentation.stubs import IS_KNOWN, SUBSCRIPT

BRANCH: Final = 0x5A17_B4A2_C4E5 << 64
"""The placeholder constant for the first branch of a function."""
TABLE: Final = "\0the table MORE\0"
"""The placeholder constant for `branch_counts.MORE`."""
HOOK_STACK: Final = 12
"""The stack slots reserved for a hook: twice as many as the call for a comparison needs."""


class _Ordered(dict[Any, None]):
    """A set that iterates in insertion order."""

    def add(self, item: Any) -> None:
        """Add an item at the end."""
        self[item] = None


@contextlib.contextmanager
def own_ways(*, counts: bool) -> Iterator[Iterator[int]]:
    """Within this context, make `atheris.patch_code` use our changes. Yield the iterator of branch
    numbers.

    With `counts`, branches increment inline counters.
    """
    from atheris import instrument_bytecode

    module: Any = instrument_bytecode
    usual = module.Instruction, module.Instrumentor
    branches = itertools.count()
    # atheris iterates over a set in address order, which differs between processes. Without an
    # ordered set, the branch numbers would differ too.
    module.set = _Ordered
    if IS_KNOWN:
        module.Instruction = _quick_instruction()
    if counts:
        module.Instrumentor = _counting(branches)
    try:
        yield branches
    finally:
        module.Instruction, module.Instrumentor = usual


def count_branches(code: types.CodeType) -> int:
    """Return the number of counters that patching would give this code, in a fraction of the time.

    atheris counts the start, each target of a jump, and the instruction after a conditional jump.
    """
    instructions, jumps, starts = code.co_code, _jumps(), {0}
    operations, arguments = instructions[::2], instructions[1::2]
    for index in itertools.compress(itertools.count(), map(jumps.__contains__, operations)):
        size, direction, is_conditional = jumps[operations[index]]
        first = index
        while operations[first - 1] == dis.EXTENDED_ARG:
            first -= 1
        starts.add(index + size + direction * int.from_bytes(arguments[first : index + 1]))
        if is_conditional:
            starts.add(index + size)
    return len(starts)


@functools.cache
def _jumps() -> dict[int, tuple[int, int, bool]]:
    """Return each jump's size in code units, its direction, and whether it is conditional."""
    from atheris.version_dependent import CONDITIONAL_JUMPS, cache_count

    return {
        number: (1 + cache_count(name), -1 if "BACKWARD" in name else 1, name in CONDITIONAL_JUMPS)
        for name, number in dis.opmap.items()
        if number in dis.hasjrel and number < 256  # higher opcodes exist only inside the compiler
    }


@functools.cache
def _quick_instruction() -> type:
    """Return a subclass of atheris's `Instruction` that halves the time for patching."""
    from atheris import instrument_bytecode, version_dependent

    caches = {
        number: version_dependent.cache_count(name)
        for name, number in dis.opmap.items()
        if number < 256  # higher opcodes exist only inside the compiler
    }

    class Quick(instrument_bytecode.Instruction):  # type: ignore[misc]  # atheris has no types
        """An instruction with its argument, compared by identity."""

        __eq__ = object.__eq__
        __hash__ = object.__hash__

        @property
        def length(self) -> int:
            """The number of two-byte code units that the instruction takes."""
            argument = self.arg
            more = (argument.bit_length() - 1) // 8 if type(argument) is int and argument else 0
            length: int = 1 + caches[self.opcode] + more
            return length

        @property
        def size(self) -> int:
            """The number of bytes that the instruction takes."""
            return 2 * self.length

        def expanded_instructions(self) -> tuple[()]:
            """Return an empty tuple, because atheris asks for these instructions but never uses
            them.
            """
            return ()

    return Quick


def _counting(branches: Iterator[int]) -> type:
    """Return a subclass of atheris's `Instrumentor` that emits an inline counter for each
    branch."""
    from atheris import instrument_bytecode

    class Counting(instrument_bytecode.Instrumentor):  # type: ignore[misc]  # atheris has no types
        """The patcher of one code object."""

        def __init__(self, code: types.CodeType) -> None:
            super().__init__(code)
            self._more = len(self.consts)
            self.consts.append(TABLE)

        def _generate_trace_branch_invocation(self, location: Any) -> list[Any]:
            """Return the instructions for `branch.hits = MORE[branch.hits]`."""
            self.consts.append(BRANCH + next(branches))
            branch = ("LOAD_CONST", len(self.consts) - 1)
            steps = [
                ("LOAD_CONST", self._more),
                branch,
                ("LOAD_ATTR", self._get_name("hits")),
                SUBSCRIPT,
                branch,
                ("STORE_ATTR", self._names.index("hits")),
            ]
            return [instrument_bytecode._generate_instruction(*step, location) for step in steps]

        def to_code(self) -> types.CodeType:
            """Return the patched code, with a stack no larger than it needs.

            atheris adds up everything that is ever pushed, and Python asks the kernel for memory
            whenever its frames outgrow 16 KiB.
            """
            code: types.CodeType = super().to_code()
            return code.replace(co_stacksize=self._code.co_stacksize + HOOK_STACK)

    return Counting
