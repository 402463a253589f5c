"""Has atheris write bytecode in which branches count themselves, and makes it quicker at that.

atheris takes a program apart and puts it together again, and knows what Python's versions differ
in. This module replaces the instructions for a branch, and the few methods that take most of the
time.
"""

from __future__ import annotations

import contextlib
import dis
import functools
import itertools
import sys
import types
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.harness.instrumentation.branch_counts import MORE

BRANCH: Final = 0x5A17_B4A2_C4E5 << 64
"""Number that stands in for the first branch of a file; no code has it of its own."""
IS_KNOWN: Final = sys.version_info < (3, 15)
"""Whether the instructions of this Python are those that are written here."""
HOOK_STACK: Final = 12
"""Places on the stack that are kept for a hook: twice what the call for a comparison adds."""
_ITEM: Final = ("BINARY_SUBSCR", None) if "BINARY_SUBSCR" in dis.opmap else ("BINARY_OP", 26)
"""Instruction for `a[b]`, with its argument: since Python 3.14 an operator like others."""


class _Ordered(dict[Any, None]):
    """A set that is gone through in the order in which it was filled."""

    def add(self, item: Any) -> None:
        """Put it behind those that are there."""
        self[item] = None


@contextlib.contextmanager
def own_ways(*, counts: bool) -> Iterator[Iterator[int]]:
    """A context in which `atheris.patch_code` works our way; gives numbers for branches. `counts`:
    they count themselves."""
    from atheris import instrument_bytecode

    places: Any = instrument_bytecode
    usual = places.Instruction, places.Instrumentor
    branches = itertools.count()
    # It goes through a set of places in the order of their addresses, which differs each time, and
    # so would the numbers of branches.
    places.set = _Ordered
    if IS_KNOWN:
        places.Instruction = _quick_instruction()
    if counts:
        places.Instrumentor = _counting(branches)
    try:
        yield branches
    finally:
        places.Instruction, places.Instrumentor = usual


@functools.cache
def _quick_instruction() -> type:
    """Class of an instruction that takes half the time."""
    from atheris import instrument_bytecode, version_dependent

    caches = {
        number: version_dependent.cache_count(name)
        for name, number in dis.opmap.items()
        if number < 256  # higher ones exist within the compiler only
    }

    class Quick(instrument_bytecode.Instruction):  # type: ignore[misc]  # atheris has no types
        """Instruction with its argument; two are equal when they are one."""

        __eq__ = object.__eq__
        __hash__ = object.__hash__

        @property
        def length(self) -> int:
            """Number of units of bytecode that it takes."""
            argument = self.arg
            more = (argument.bit_length() - 1) // 8 if type(argument) is int and argument else 0
            length: int = 1 + caches[self.opcode] + more
            return length

        @property
        def size(self) -> int:
            """Number of bytes that it takes."""
            return 2 * self.length

        def expanded_instructions(self) -> tuple[()]:
            """Nothing: atheris asks, and makes no use of them."""
            return ()

    return Quick


def _counting(branches: Iterator[int]) -> type:
    """Class of what patches code so that each branch counts itself."""
    from atheris import instrument_bytecode

    class Counting(instrument_bytecode.Instrumentor):  # type: ignore[misc]  # atheris has no types
        """Patches one code object."""

        def __init__(self, code: types.CodeType) -> None:
            super().__init__(code)
            self._more = len(self.consts)
            self.consts.append(MORE)

        def _generate_trace_branch_invocation(self, place: Any) -> list[Any]:
            """Instructions for `branch.hits = MORE[branch.hits]`."""
            self.consts.append(BRANCH + next(branches))
            branch = ("LOAD_CONST", len(self.consts) - 1)
            steps = [
                *(("LOAD_CONST", self._more), branch, ("LOAD_ATTR", self._get_name("hits")), _ITEM),
                *(branch, ("STORE_ATTR", self._names.index("hits"))),
            ]
            return [instrument_bytecode._generate_instruction(*step, place) for step in steps]

        def to_code(self) -> types.CodeType:
            """The patched code, with no more stack than it needs. atheris adds up all that is ever
            pushed, and Python asks the kernel for memory whenever frames outgrow 16 KiB."""
            code: types.CodeType = super().to_code()
            return code.replace(co_stacksize=self._code.co_stacksize + HOOK_STACK)

    return Counting
