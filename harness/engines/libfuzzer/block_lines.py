"""Derives source lines from the basic blocks of a fuzzing binary and its debug information."""

from __future__ import annotations

import bisect
import collections
import itertools
import re
import shutil
from collections.abc import Collection, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.engines.hit_counts import FileHits, FunctionHits
from fuzzfarm.harness.engines.libfuzzer import block_flow
from fuzzfarm.harness.engines.libfuzzer.block_flow import Instruction
from fuzzfarm.harness.engines.libfuzzer.coverage_run import CoveredBinary
from fuzzfarm.harness.engines.libfuzzer.llvm_tools import output_of, without_hashes
from fuzzfarm.harness.failures.native import symbolizer
from fuzzfarm.targets.support.errors import MissingError

_PIECE_BYTES: Final = 2 << 20
"""The amount of machine code that is examined at once, which bounds the memory for its text."""
_GENERATED: Final = re.compile(r"\w+\.module_[cd]tor|_GLOBAL__sub_I_|__cxx_global_|__clang_call_")
"""The names of the functions that the compiler adds."""


def lines_of(module: CoveredBinary, reached: Collection[int]) -> list[FileHits]:
    """Return the coverage of a module, given the indices of the counters that were hit.

    Raise MissingError if a tool is missing.
    """
    counters = dict.fromkeys(module.elf.blocks, False)
    counters |= {module.elf.blocks[index]: True for index in reached}
    lines = collections.defaultdict[str, dict[int, tuple[bool, int]]](dict)
    functions = collections.defaultdict[str, dict[str, FunctionHits]](dict)
    for _, piece in itertools.groupby(_functions(module), lambda it: it.start // _PIECE_BYTES):
        ran, is_pinned = set[int](), dict[int, bool]()
        for code in _disassembled(module, [*piece]):
            ran |= block_flow.executed(code, counters)
            is_pinned |= {it.address: it.is_pinned or it.address in counters for it in code}
        for address, name, file, line in _frames(module, [*is_pinned]):
            count = int(address in ran)
            # The optimizer moves other instructions out of branches, so the pinned ones decide.
            lines[file][line] = max(lines[file].get(line, (False, 0)), (is_pinned[address], count))
            known = functions[file].get(name, FunctionHits(line, name, 0))
            functions[file][name] = FunctionHits(min(known.line, line), name, known.calls | count)
    return [
        FileHits(
            file, {at: it[1] for at, it in found.items()}, {}, _named(functions[file].values())
        )
        for file, found in lines.items()
    ]


def _named(functions: Collection[FunctionHits]) -> tuple[FunctionHits, ...]:
    return tuple(it._replace(name=without_hashes(it.name)) for it in functions if it.name)


def _functions(module: CoveredBinary) -> list[range]:
    """Return the addresses of each function that has counters."""
    starts = set(module.elf.blocks)
    symbols = module.elf.symbols or module.elf.unnamed_functions
    own = (it for it in symbols if it.address in starts and not _GENERATED.match(it.name))
    return [*dict.fromkeys(range(it.address, it.address + it.size) for it in own)]


def _disassembled(module: CoveredBinary, functions: Sequence[range]) -> Iterator[list[Instruction]]:
    objdump = _required(shutil.which("objdump") or shutil.which("llvm-objdump"), "objdump")
    bounds = f"--start-address={functions[0].start}", f"--stop-address={functions[-1].stop}"
    text = output_of(objdump, "-d", "--no-show-raw-insn", *bounds, module.path)
    code = sorted(block_flow.instructions_in(text))
    for function in functions:
        first, last = (bisect.bisect_left(code, (it,)) for it in (function.start, function.stop))
        yield code[first:last]


def _frames(module: CoveredBinary, addresses: Sequence[int]) -> Iterator[tuple[int, str, str, int]]:
    """Yield the function, file and line of each address, and those of the calls that inline it."""
    tool = _required(symbolizer.find_program(), "addr2line")
    stdin = "".join(f"{it:#x}\n" for it in addresses)
    output = output_of(*symbolizer.command(tool, module.path), stdin=stdin)
    for address, symbols in symbolizer.parsed(output):
        yield from ((address, it.function, it.file, it.line) for it in symbols if it.line)


def _required(path: str | None, name: str) -> str:
    if path is None:
        raise MissingError(
            f"measuring a binary needs {name}, which is not on PATH: install binutils"
        )
    return path
