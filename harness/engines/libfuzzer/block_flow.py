"""Infers which instructions of a function ran, from its disassembly and its coverage counters.

SanitizerCoverage omits the counter of a block that the counters before or after it imply. Such code
ran if a path leads through it from a counter that was hit to another one, or to the function's end.
"""

from __future__ import annotations

import collections
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

_LINE: Final = re.compile(r"^ *([0-9a-f]+):\s+(?:(?:notrack|bnd|repz) +)?(\S+)(.*)$", re.MULTILINE)
_PADDING: Final = re.compile(r"nop\w*|int3|data16|cs|xchg(?= +%ax,%ax)")
_JUMP: Final = re.compile(r"j\w+|br?|b\.\w+|[ct]bn?z")
"""The jumps of x86-64 and AArch64."""
_UNCONDITIONAL: Final = frozenset(("jmp", "jmpq", "b", "br"))
_TARGET: Final = re.compile(r"(?:^|, )\s*(?:0x)?([0-9a-f]+) <")
_END: Final = re.compile(
    r"retq?\b|ud2|brk\b|.*<(?:abort|_?[eE]xit|__assert_fail|__cxa_(?:re)?throw|\w*longjmp\w*)[@>]"
)
_REPORT: Final = re.compile(r"<(?:__[am]san_(?:report|warning)|__stack_chk_fail|_Unwind_Resume)")
"""The calls on paths without a counter that normally do not run."""


class Instruction(NamedTuple):
    """One line of a disassembly."""

    address: int
    mnemonic: str
    operands: str

    @property
    def is_pinned(self) -> bool:
        """Whether it is a call or a jump, which the compiler cannot move to another branch."""
        is_call = self.mnemonic.startswith(("call", "bl"))
        return not _REPORT.search(self.operands) and (
            is_call or bool(_JUMP.fullmatch(self.mnemonic))
        )


def instructions_in(disassembly: str) -> Iterator[Instruction]:
    """Yield the instructions in the output of objdump, without the padding between blocks."""
    for address, mnemonic, operands in (it.groups() for it in _LINE.finditer(disassembly)):
        if not _PADDING.match(mnemonic + operands):
            yield Instruction(int(address, 16), mnemonic, operands)


def executed(code: Sequence[Instruction], counters: Mapping[int, bool]) -> set[int]:
    """Return the addresses that ran. `counters` holds whether each counted block was hit."""
    marks = {at: counters[it.address] for at, it in enumerate(code) if it.address in counters}
    hit = [at for at, was_hit in marks.items() if was_hit]
    if not hit:
        return set()
    successors, ends = _graph(code)
    predecessors = collections.defaultdict[int, list[int]](list)
    for at, targets in successors.items():
        for target in targets:
            predecessors[target].append(at)
    missed = marks.keys() - hit
    after = _reachable(hit, successors, missed)
    before = _reachable([*hit, *ends], predecessors, missed)
    # An input may have crashed before the next counter, so a block that was hit counts in full.
    only = {at: it for at, it in successors.items() if len(it) == 1 == len(predecessors[it[0]])}
    return {code[at].address for at in after & before | _reachable(hit, only, missed)}


def _graph(code: Sequence[Instruction]) -> tuple[dict[int, list[int]], list[int]]:
    """Return the successors of each instruction, and the instructions that leave the function."""
    index = {it.address: at for at, it in enumerate(code)}
    successors: dict[int, list[int]] = {at: [] for at in range(len(code))}
    ends, indirect = [], []
    for at, (_, mnemonic, operands) in enumerate(code):
        if _REPORT.search(operands):
            continue
        if _END.match(mnemonic + operands) or at + 1 == len(code):
            ends.append(at)
        elif mnemonic not in _UNCONDITIONAL:
            successors[at].append(at + 1)
        if _JUMP.fullmatch(mnemonic):
            target = _TARGET.search(operands)
            if target is None:
                indirect.append(at)
            elif int(target[1], 16) in index:
                successors[at].append(index[int(target[1], 16)])
                ends = ends[:-1] if ends[-1:] == [at] else ends
            else:
                ends.append(at)
    # The cases of a jump table are the blocks that nothing else leads to.
    cases = successors.keys() - {0, *(it for targets in successors.values() for it in targets)}
    for at in indirect:
        successors[at] += cases
    return successors, ends + (indirect if not cases else [])


def _reachable(
    starts: Iterable[int], edges: Mapping[int, Sequence[int]], barriers: set[int]
) -> set[int]:
    seen = set(starts) - barriers
    waiting = [*seen]
    while waiting:
        new = set(edges.get(waiting.pop(), ())) - seen - barriers
        seen |= new
        waiting += new
    return seen
