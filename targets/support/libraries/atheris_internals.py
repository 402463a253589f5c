"""The adapter for the private names of atheris: its patching of bytecode, and its hooks.

atheris disassembles and reassembles the bytecode, and handles the differences between Python
versions. This module replaces the instructions that it emits for a branch, and its few slowest
methods. If `problem` finds one, workers get their coverage from a tracer instead.
"""

from __future__ import annotations

import contextlib
import dis
import functools
import itertools
import sys
import types
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.support.bytecode import FLAG_BITS, IS_KNOWN, SUBSCRIPT
from fuzzfarm.targets.support.libraries.mismatches import expect, reason_of

PATCHED: Final = "__ATHERIS_INSTRUMENTED__"
"""The constant by which atheris recognizes code that it must not patch."""
_MODULE: Final = "\0the module atheris\0"
_NUMBERS: Final = range(0x5A17_F02D_CAFE << 64, (0x5A17_F02D_CAFE << 64) + (1 << 32))
"""The placeholder constants for the numbers that atheris gives to branches and comparisons."""
_EQUALS: Final = dis.cmp_op.index("==") << FLAG_BITS
_BRANCH: Final = 0x5A17_B4A2_C4E5 << 64
"""The placeholder constant for the first branch of a function."""
_TABLE: Final = "\0the table MORE\0"
"""The placeholder constant for `branch_counts.MORE`."""
_HOOK_STACK: Final = 12
"""The stack slots reserved for a hook: twice as many as the call for a comparison needs."""


def on_branch(hook: Callable[[int], object]) -> None:
    """Make patched code without inline counters pass the number of each branch to a function."""
    vars(sys.modules["atheris"])["_trace_branch"] = hook


def on_comparison(hook: Callable[[Any, Any, int, int, bool], object]) -> None:
    """Make patched code leave each comparison to a function.

    It takes both operands, the operator, the comparison's number, and whether the left operand is
    a constant.
    """
    vars(sys.modules["atheris"])["_trace_cmp"] = hook


def reserve_number() -> int:
    """Return an unused number for a branch or a comparison."""
    number: int = sys.modules["atheris"]._reserve_counter()
    return number


def branch_reporter(numbers: Sequence[int]) -> Callable[[int], None]:
    """Return a function that reports a hit of one of these branches, given its index."""
    atheris = sys.modules["atheris"]
    # Look the hook up on each call, because `on_branch` may replace it later.
    return lambda index: atheris._trace_branch(numbers[index])


def report_comparison(left: object, right: object) -> None:
    """Report two compared values, which libFuzzer's mutator then uses."""
    sys.modules["atheris"]._trace_cmp(left, right, _EQUALS, hash(right) & 0xFFFF, False)


def patching_files() -> tuple[str, ...]:
    """Return the source files that decide the result of `patch`."""
    from atheris import instrument_bytecode, version_dependent

    return instrument_bytecode.__file__, version_dependent.__file__, __file__


def patch(
    code: types.CodeType, *, counts: bool, compares: bool
) -> tuple[types.CodeType, tuple[Any, ...], int]:
    """Return the patched code, the constants that it adds, and its number of inline counters.

    The caller has to restore the code's own constants, and to append the `settled` new ones.
    """
    import atheris

    module: Any = atheris
    # Without the constants, atheris neither reuses one of them nor patches nested functions.
    bare = code.replace(co_consts=(...,) * len(code.co_consts))
    reserve = module._reserve_counter
    module._reserve_counter = iter(_NUMBERS).__next__
    try:
        with _own_ways(counts=counts) as branches:
            new: types.CodeType = module.patch_code(bare, compares)
    finally:
        module._reserve_counter = reserve
    added = new.co_consts[len(code.co_consts) :]
    portable = tuple(_MODULE if constant is module else constant for constant in added)
    return new, portable, next(branches)


def settled(
    constants: Iterable[Any], counters: Sequence[object], table: object, reserve: Callable[[], int]
) -> Iterator[Any]:
    """Yield the constants that `patch` has added, with this process's values for placeholders.

    Each branch then runs `counter.hits = table[counter.hits]`.
    """
    import atheris

    for constant in constants:
        if type(constant) is int and 0 <= constant - _BRANCH < len(counters):
            yield counters[constant - _BRANCH]
        elif type(constant) is int and constant in _NUMBERS:
            yield reserve()
        elif constant == _TABLE:
            yield table
        else:
            yield atheris if constant == _MODULE else constant


@functools.cache
def problem() -> str:
    """Run the self-test, and return why atheris cannot be used and the fix; empty if it can."""
    try:
        _check_patching(counts=False)
        if IS_KNOWN:
            _check_patching(counts=True)
        expect(count_branches(_sample.__code__) > 1, "counting branches")
    except Exception as error:  # a changed name can cause an error of any type
        return reason_of(error, "atheris")
    return ""


def _sample(left: int, right: int) -> int:
    return left if left == right else right


def _check_patching(*, counts: bool) -> None:
    """Patch and call a function, without using up any of libFuzzer's counters."""
    import atheris

    code, added, count = patch(_sample.__code__, counts=counts, compares=True)
    counters = [types.SimpleNamespace(hits=0) for _ in range(count)]
    constants = settled(added, counters, range(1, 256), itertools.count().__next__)
    code = code.replace(co_consts=(*_sample.__code__.co_consts, *constants))
    branches: list[int] = []
    comparisons: list[tuple[int, int, str]] = []

    def compare(left: int, right: int, operator: int, _number: int, _is_constant: bool) -> bool:
        comparisons.append((left, right, dis.cmp_op[operator >> FLAG_BITS]))
        return False

    usual_branch = atheris._trace_branch
    usual_comparison = atheris._trace_cmp
    on_branch(branches.append)
    on_comparison(compare)
    try:
        expect(types.FunctionType(code, {})(1, 2) == 2, "running patched code")
    finally:
        on_branch(usual_branch)
        on_comparison(usual_comparison)
    hits = sum(counter.hits for counter in counters) if counts else len(branches)
    expect(hits > 1, "tracing branches")
    expect(comparisons == [(1, 2, "==")], "tracing comparisons")
    expect(PATCHED in added, "marking patched code")


class _Ordered(dict[Any, None]):
    """A set that iterates in insertion order."""

    def add(self, item: Any) -> None:
        """Add an item at the end."""
        self[item] = None


@contextlib.contextmanager
def _own_ways(*, counts: bool) -> Iterator[Iterator[int]]:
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
    instructions = code.co_code
    jumps = _jumps()
    starts = {0}
    operations = instructions[::2]
    arguments = instructions[1::2]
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
            self.consts.append(_TABLE)

        def _generate_trace_branch_invocation(self, location: Any) -> list[Any]:
            """Return the instructions for `branch.hits = MORE[branch.hits]`."""
            self.consts.append(_BRANCH + next(branches))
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
            return code.replace(co_stacksize=self._code.co_stacksize + _HOOK_STACK)

    return Counting
