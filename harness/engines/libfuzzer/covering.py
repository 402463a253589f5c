"""Measures the lines that inputs reach in a binary, with the best method that is available.

Source-based coverage is exact, and needs a build for it and LLVM's tools of that build's version.
Without those, the lines are derived from the basic blocks that guide libFuzzer.
"""

from __future__ import annotations

import contextlib
import dataclasses
import pathlib
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.engines.hit_counts import FileHits, Hits, merged
from fuzzfarm.harness.engines.interface import CoverageTask
from fuzzfarm.harness.engines.libfuzzer import block_lines, compiling, coverage_run, llvm_tools
from fuzzfarm.harness.engines.libfuzzer.binary import Binary
from fuzzfarm.harness.engines.libfuzzer.coverage_run import REGIONS, CoveredBinary
from fuzzfarm.harness.engines.libfuzzer.llvm_tools import LlvmTools, ToolError
from fuzzfarm.targets.frontends.libfuzzer import cargo_build, coverage_build
from fuzzfarm.targets.frontends.libfuzzer.settings import BinarySettings
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.user_code import portable, project_root
from fuzzfarm.targets.toolkit.binaries.builds import BuildError

_FLAGS: Final = f"build with {' '.join(coverage_build.FLAGS)}"
_DERIVED: Final = "the lines are derived from basic blocks, without code that the compiler removed"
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
        notes.append(f"{_DERIVED}; for exact lines, {plan.fix}")
        pairs = zip(modules, answer["blocks"], strict=True)
        files = [file for pair in pairs for file in block_lines.lines_of(*pair)]
    if answer["failing"] and not answer["has_failing_paths"]:
        why = settings.no_preload or "the binary cannot preload a library"
        notes.append(f"the paths of the failing inputs are missing, because {why}")
    own = merged(_own(files, plan.copy, task.home))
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


def _own(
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
