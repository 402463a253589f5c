"""Measures the lines that inputs reach in a binary, with the best method that is available.

Source-based coverage is exact, and needs a build for it and LLVM's tools of that build's version.
Without those, the lines are derived from the basic blocks that guide libFuzzer.
"""

from __future__ import annotations

import bisect
import collections
import contextlib
import dataclasses
import itertools
import pathlib
import re
import shutil
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.engines.hit_counts import FileHits, FunctionHits, Hits, merged
from fuzzfarm.harness.engines.interface import CoverageTask
from fuzzfarm.harness.engines.libfuzzer import compiling, coverage_run, llvm_tools
from fuzzfarm.harness.engines.libfuzzer.binary import Binary
from fuzzfarm.harness.engines.libfuzzer.coverage_run import REGIONS, CoveredBinary
from fuzzfarm.harness.engines.libfuzzer.llvm_tools import (
    LlvmTools,
    ToolError,
    output_of,
    without_hashes,
)
from fuzzfarm.harness.failures.native import symbolizer
from fuzzfarm.targets.frontends.libfuzzer import cargo_build, coverage_build
from fuzzfarm.targets.frontends.libfuzzer.settings import BinarySettings
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.user_code import portable, project_root
from fuzzfarm.targets.toolkit.binaries.builds import BuildError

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
_PIECE_BYTES: Final = 2 << 20
"""The amount of machine code that is examined at once, which bounds the memory for its text."""
GENERATED: Final = re.compile(
    r"\w+\.module_[cd]tor|(?:_GLOBAL_)?_sub_[DI]_|__cxx_global_|__clang_call_"
)
"""The names of the functions that the compiler adds."""
_FLAGS: Final = f"build with {' '.join(coverage_build.FLAGS)}"
DERIVED: Final = "the lines are derived from basic blocks, without code that the compiler removed"
_LIBRARY: Final = re.compile(
    r"/(?:registry/src|git/checkouts|rustlib/src|libfuzzer-sys[^/]*|compiler-rt|include/c\+\+"
    r"|lib/clang|sysroot/usr)/|/(?:vendor|build/[^/]+/out)/.*\.rs$"
)
"""The paths of crates, generated Rust code, libFuzzer and the compiler's own headers."""
_SYSTEM: Final = re.compile(r"/(?:usr|nix|rustc)/|/opt/.*/include/")


class _Plan(NamedTuple):
    """The binary to run, and how its counters can be read."""

    binary: str
    tools: Sequence[LlvmTools]
    fix: str
    """The advice if the lines have to be derived from basic blocks."""
    copy: coverage_build.Copy | None = None


def cover(task: CoverageTask) -> Hits:
    """Return the coverage of the project's own source files.

    Raise FarmError if the binary does not start or names no such file.
    """
    assert task.selected.subject.described is not None, "a binary is described"
    record, plan = task.selected.subject.described.settings, _plan(task)
    settings = BinarySettings.of(record)
    library = settings.preload and compiling.library(task.home, "counters")
    selected = task.selected.with_settings(binary=plan.binary)
    answer = task.run(selected, [coverage_run.__name__, str(library.absolute()) if library else ""])
    modules = coverage_run.modules_of(Binary({**record, "binary": plan.binary}, selected.check))
    files, notes = _exact(plan, modules, task.scratch), []
    if files is None:
        notes.append(f"{DERIVED}; for exact lines, {plan.fix}")
        pairs = zip(modules, answer["blocks"], strict=True)
        files = [file for pair in pairs for file in lines_of(*pair)]
    if answer["failing"] and not answer["has_failing_paths"]:
        why = settings.no_preload or "the binary cannot preload a library"
        notes.append(f"the paths of the failing inputs are missing, because {why}")
    own = merged(without_libraries(files, plan.copy, task.home))
    if not own:
        raise FarmError(
            f"{portable(pathlib.Path(settings.binary))} names no source file that exists here: "
            "compile the sources on this machine with -g -fsanitize=fuzzer"
        )
    return Hits(
        own, len(task.inputs) - answer["late"], answer["failing"], tuple(notes), answer["late"]
    )


def _plan(task: CoverageTask) -> _Plan:
    assert task.selected.subject.described is not None, "a binary is described"
    record = task.selected.subject.described.settings
    settings = BinarySettings.of(record)
    if settings.cargo_folder:
        return _rust_plan(task, settings.binary)
    binary, tools = Binary(record, task.selected.check), [*llvm_tools.installed()]
    install = "install the llvm-profdata and llvm-cov of the compiler's version"
    if any(it.elf.addresses(REGIONS) for it in coverage_run.modules_of(binary)):
        return _Plan(binary.path, tools, install)
    if b"rustc version" in binary.elf.section(".comment"):
        return _Plan(binary.path, (), "select the cargo-fuzz folder instead of its binary")
    if not settings.build_command:
        return _Plan(binary.path, (), _FLAGS)
    if not tools:
        return _Plan(binary.path, (), install)
    try:
        copy, path = coverage_build.built(settings, task.home, task.shared)
    except BuildError as error:
        return _Plan(binary.path, (), f"{_FLAGS} ({error})")
    return _Plan(str(path), tools, install, copy)


def _rust_plan(task: CoverageTask, binary: str) -> _Plan:
    toolchain = cargo_build.toolchain_of(task.selected, task.home)
    tools = [it for it in llvm_tools.installed(toolchain.tools) if it.has_version(toolchain.llvm)]
    fix = "run `rustup component add llvm-tools`"
    if not tools:
        return _Plan(binary, (), fix)
    try:
        return _Plan(str(cargo_build.for_coverage(task.selected, task.home).resolve()), tools, fix)
    except BuildError as error:
        return _Plan(binary, (), f"make the build work with -Cinstrument-coverage ({error})")


def _exact(
    plan: _Plan, modules: Sequence[CoveredBinary], folder: pathlib.Path
) -> list[FileHits] | None:
    """Return the source-based coverage, or None if there is none that the tools can read."""
    paths = [it.path for it in modules if it.elf.addresses(REGIONS)]
    for tools in plan.tools if paths else ():
        with contextlib.suppress(ToolError):  # the format of a profile changes between versions
            files = tools.read(folder, paths)
            names = llvm_tools.demangled([it.name for file in files for it in file.functions])
            return [
                dataclasses.replace(
                    file, functions=tuple(it._replace(name=names[it.name]) for it in file.functions)
                )
                for file in files
            ]
    return None


def without_libraries(
    files: Iterable[FileHits], copy: coverage_build.Copy | None, home: pathlib.Path
) -> Iterator[FileHits]:
    """Yield the files that exist and belong to no library, with their real paths."""
    root = project_root().resolve()
    for file in files:
        path = pathlib.Path(file.path).resolve()
        path = copy.original(path) if copy else path
        if path.is_relative_to(root):
            is_foreign = _LIBRARY.search(f"/{path.relative_to(root)}")
        else:
            is_foreign = _LIBRARY.search(str(path)) or _SYSTEM.match(str(path))
        is_built = path.is_relative_to(home.resolve() / "builds")
        if file.lines and not is_foreign and not is_built and path.is_file():
            yield dataclasses.replace(file, path=str(path))


def lines_of(module: CoveredBinary, reached: Collection[int]) -> list[FileHits]:
    """Return the coverage of a module, given the indices of the counters that were hit.

    Raise MissingError if a tool is missing.
    """
    table = counters_in_table(module, reached)
    return lines_in(module, _functions(module), lambda _: table)


def counters_in_table(module: CoveredBinary, reached: Collection[int]) -> dict[int, bool]:
    """Return whether each block in LLVM's table was hit, given the indices of those counters."""
    counters = dict.fromkeys(module.elf.blocks, False)
    return counters | {module.elf.blocks[index]: True for index in reached}


def lines_in(
    module: CoveredBinary,
    spans: Sequence[range],
    counters_of: Callable[[Sequence[Instruction]], Mapping[int, bool]],
    written: Callable[[Sequence[Instruction]], Iterable[Instruction]] = iter,
) -> list[FileHits]:
    """Return the coverage of the functions at some addresses. Raise like `lines_of`.

    `counters_of` returns whether each counted block of a function was hit, by its address.
    `written` returns those of its instructions whose lines can be trusted.
    """
    lines = collections.defaultdict[str, dict[int, tuple[bool, int]]](dict)
    functions = collections.defaultdict[str, dict[str, FunctionHits]](dict)
    for _, piece in itertools.groupby(spans, lambda it: it.start // _PIECE_BYTES):
        ran, is_pinned = set[int](), dict[int, bool]()
        for code in _disassembled(module, [*piece]):
            if not (counters := counters_of(code)):
                continue
            ran |= executed_instructions(code, counters)
            for it in written(code):
                is_pinned[it.address] = it.is_pinned or it.address in counters
        for address, name, file, line in frames(module, [*is_pinned]):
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
    own = (it for it in symbols if it.address in starts and not GENERATED.match(it.name))
    return [*dict.fromkeys(range(it.address, it.address + it.size) for it in own)]


def _disassembled(module: CoveredBinary, functions: Sequence[range]) -> Iterator[list[Instruction]]:
    objdump = _required(shutil.which("objdump") or shutil.which("llvm-objdump"), "objdump")
    bounds = f"--start-address={functions[0].start}", f"--stop-address={functions[-1].stop}"
    text = output_of(objdump, "-d", "--no-show-raw-insn", *bounds, module.path)
    code = sorted(instructions_in(text))
    for function in functions:
        first, last = (bisect.bisect_left(code, (it,)) for it in (function.start, function.stop))
        yield code[first:last]


def frames(module: CoveredBinary, addresses: Sequence[int]) -> Iterator[tuple[int, str, str, int]]:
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


# SanitizerCoverage omits the counter of a block that the counters before or after it imply. Such
# code ran if a path leads through it from a counter that was hit to another one, or to the
# function's end.
class Instruction(NamedTuple):
    """One line of a disassembly."""

    address: int
    mnemonic: str
    operands: str

    @property
    def is_call(self) -> bool:
        """Whether it calls a function."""
        return self.mnemonic.startswith(("call", "bl"))

    @property
    def always_jumps(self) -> bool:
        """Whether it is a jump without a condition."""
        return self.mnemonic in _UNCONDITIONAL

    @property
    def is_pinned(self) -> bool:
        """Whether it is a call or a jump, which the compiler cannot move to another branch."""
        return not _REPORT.search(self.operands) and (
            self.is_call or bool(_JUMP.fullmatch(self.mnemonic))
        )


def instructions_in(disassembly: str) -> Iterator[Instruction]:
    """Yield the instructions in the output of objdump, without the padding between blocks."""
    for address, mnemonic, operands in (it.groups() for it in _LINE.finditer(disassembly)):
        if not _PADDING.match(mnemonic + operands):
            yield Instruction(int(address, 16), mnemonic, operands)


def executed_instructions(code: Sequence[Instruction], counters: Mapping[int, bool]) -> set[int]:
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
