"""Measures the lines that inputs reach in a program or a compiled server.

It needs no further build: the lines follow from the counters that guide the search.
"""

from __future__ import annotations

import functools
import itertools
import pathlib
import re
from bisect import bisect_left
from collections.abc import Callable, Collection, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.engines.hit_counts import FileHits, Hits, merged
from fuzzfarm.harness.engines.interface import CoverageTask
from fuzzfarm.harness.engines.libfuzzer import covering
from fuzzfarm.harness.engines.libfuzzer.coverage_run import CoveredBinary
from fuzzfarm.harness.engines.libfuzzer.covering import Instruction
from fuzzfarm.harness.measurement.native_coverage import node_lines, program_run
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.support import checkouts
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit.binaries import elf
from fuzzfarm.targets.toolkit.servers.coverage.programs import GO_COUNTERS
from fuzzfarm.targets.toolkit.servers.coverage.shared_memory import CALL_BYTES

_REFERENCE: Final = re.compile(r"# (?:0x)?([0-9a-f]+) <")
"""The comment in which objdump resolves an address that is relative to the instruction."""
_GCC_CALL: Final = re.compile(r"<__sanitizer_cov_trace_pc(?:@plt)?>")
_GO_BYTES: Final = 64
"""The most code with which Go raises a counter, unless it has moved a part of that elsewhere."""
_INSTALLED: Final = frozenset(("node_modules", "vendor"))


def cover(task: CoverageTask) -> Hits:
    """Return the coverage of the repository's own sources. Raise FarmError if there is none."""
    answer = task.run(task.selected, [program_run.__name__])
    top = checkouts.top_of(project_root())
    program = task.selected.program
    generated = program.glue_files[1:] if program else ()

    @functools.cache
    def is_own(name: str) -> bool:
        path = pathlib.Path(name).resolve()
        if not path.is_relative_to(top) or str(path) in generated or not path.is_file():
            return False
        is_state = path.is_relative_to(task.home.resolve())
        return not is_state and _INSTALLED.isdisjoint(path.relative_to(top).parts)

    files = [*node_lines.files_in(task.scratch / program_run.NODE_REPORTS, is_own)]
    for path, reached in answer["files"].items():
        files += _of_binary(path, set(reached), is_own)
    own = merged(covering.without_libraries(files, None, task.home))
    if answer["inputs"] and not own:
        raise FarmError(
            f"{short_form(task.selected.name)} has reported no source file of this repository: "
            "give it a `build` that keeps debug information, and `coverage = true`"
        )
    notes = [covering.DERIVED] if answer["files"] else []
    if count := answer.get("generated"):
        notes.append(f"{count:,} generated inputs ran as well, because no corpus is kept")
    late = len(task.inputs) - answer["inputs"]
    return Hits(own, answer["inputs"], answer["failing"], tuple(notes), late)


def _of_binary(
    path: str, reached: Collection[int], is_own: Callable[[str], bool]
) -> list[FileHits]:
    content = elf.read(path)
    if content is None:
        return []
    module = CoveredBinary(path, content)
    text = content.addresses(".text")
    written = (it for it in content.symbols if not covering.GENERATED.match(it.name))
    sizes = {it.address: it.size for it in written if it.address in text}
    # Most of a program is the code of libraries, whose lines would take minutes.
    frames = covering.frames(module, content.blocks or [*sizes])
    own = sorted({at for at, _, file, _ in frames if is_own(file)})
    spans = (range(start, start + size) for start, size in sorted(sizes.items()))
    functions = [it for it in spans if bisect_left(own, it.start) < bisect_left(own, it.stop)]
    if content.blocks:
        table = covering.counters_in_table(module, reached)
        files = covering.lines_in(module, functions, lambda _: table)
    elif section := content.addresses(GO_COUNTERS):
        go = _GoCounters(section, reached)
        files = covering.lines_in(module, functions, go.counters, go.written)
    else:
        base = text.start - content.file_offset(".text")
        files = covering.lines_in(module, functions, lambda code: _gcc_calls(code, base, reached))
    return [file for file in files if is_own(file.path)]


def _gcc_calls(code: Sequence[Instruction], base: int, reached: Collection[int]) -> dict[int, bool]:
    """Return whether each call of the runtime has run. GCC keeps no table of its blocks."""
    found = {
        call.address: (following.address - base) // CALL_BYTES in reached
        for call, following in itertools.pairwise(code)
        if call.is_call and _GCC_CALL.search(call.operands)
    }
    return _with_prologue(found, code)


class _GoCounters(NamedTuple):
    """The counters of a Go program, which only the instructions that refer to them locate."""

    section: range
    reached: Collection[int]

    def counters(self, code: Sequence[Instruction]) -> dict[int, bool]:
        spans = self._spans(code)
        return _with_prologue({spans[index].start: index in self.reached for index in spans}, code)

    def written(self, code: Sequence[Instruction]) -> list[Instruction]:
        """Leave out the counting. That of a missing `else` has the last line of its `if`."""
        counting = {address for span in self._spans(code).values() for address in span}
        return [it for it in code if it.address not in counting and not it.always_jumps]

    def _spans(self, code: Sequence[Instruction]) -> dict[int, range]:
        """Return the addresses of the instructions that raise each counter, by its index."""
        spans: dict[int, range] = {}
        for instruction in code:
            reference = _REFERENCE.search(instruction.operands)
            if reference and (address := int(reference[1], 16)) in self.section:
                index = address - self.section.start
                is_near = index in spans and instruction.address < spans[index].start + _GO_BYTES
                if is_near or index not in spans:
                    first = spans[index].start if is_near else instruction.address
                    spans[index] = range(first, instruction.address + 1)
        return spans


def _with_prologue(counters: dict[int, bool], code: Sequence[Instruction]) -> dict[int, bool]:
    """Add the start of a function, which comes before its first counter and runs with it."""
    return counters and {code[0].address: counters[min(counters)], **counters}
