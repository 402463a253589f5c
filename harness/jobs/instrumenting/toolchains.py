"""The program behind each shim: it runs `cargo`, `go` or a C compiler with the flags for coverage.

It starts once for each compiled file, so it imports little.
"""

from __future__ import annotations

import enum
import itertools
import json
import os
import pathlib
import shutil
import subprocess
import sys
import zlib
from collections.abc import Sequence
from typing import Final, NoReturn

from fuzzfarm.targets.toolkit.servers import coverage

SCOPE: Final = "FUZZ_INSTRUMENT"
"""The internal variable with the `Scope`. Without it, a shim changes nothing."""
RUNTIME: Final = pathlib.Path(coverage.__file__).with_name("runtime")
RUNTIME_NAME: Final = "fuzzfarm_coverage"
_SANCOV: Final = ("level=3", "trace-pc-guard", "pc-table", "trace-compares")
_RUST_FLAGS: Final = (
    "-Cpasses=sancov-module",
    *(f"-Cllvm-args=-sanitizer-coverage-{option}" for option in _SANCOV),
    # An inlined comparison of slices would hide its operands, as a built-in `memcmp` does in C.
    "-Cllvm-args=-max-loads-per-memcmp=0",
    # The optimizer would merge the tests of neighbouring bytes into one branch.
    "-Cllvm-args=-simplifycfg-branch-fold-threshold=0",
)
_INLINING: Final = (
    "-Cno-prepopulate-passes",
    "-Cpasses=cgscc(inline,function(sroa,early-cse,simplifycfg<no-speculate-blocks>)) globaldce",
    "-Cllvm-args=-fast-isel -optimize-regalloc=0",
)
"""The only optimization of a debug build, whose tiny functions take twice as long with counters.

LLVM's usual passes would turn a recursion into a loop, drop frames from stacks and remove
allocations. Its usual code generator would double the time of the build.
"""
_DEV: Final = "CARGO_PROFILE_DEV_"
_INLINING_PROFILE: Final = {f"{_DEV}OPT_LEVEL": "1", f"{_DEV}LTO": "off", f"{_DEV}DEBUG": "1"}
_PROFILE_OPTIONS: Final = ("--release", "-r", "--profile", "install")
_CARGO_BUILDS: Final = frozenset(("build", "b", "rustc", "install"))
_GO_PARSERS: Final = ("regexp", "encoding/json", "encoding/xml", "net/url", "path/filepath")
"""The standard packages that get coverage. The others would only slow the build and the glue."""
_COMPARING: Final = ("memcmp", "bcmp", "strcmp", "strncmp", "strcasecmp", "strncasecmp")
_C_SOURCES: Final = (".c", ".cc", ".cpp", ".cxx", ".c++", ".C")
_C_OBJECTS: Final = (".o", ".a", ".obj", ".lo")
_NO_CODE: Final = frozenset(("-E", "-M", "-MM", "-S", "-fsyntax-only", "-r"))
_OWN_COVERAGE: Final = ("-fsanitize-coverage", "-fsanitize=fuzzer")


class Scope(enum.Enum):
    """The results of a build that get coverage."""

    PROGRAMS = "programs"
    """All but object files of C, which would stay in the project and break its other links."""
    ALL = "all"


def main(shims: str, name: str, *arguments: str) -> NoReturn:
    """Replace this process with the real tool. The tools that it starts get no shim."""
    os.environ["PATH"] = os.pathsep.join(it for it in os.get_exec_path() if it != shims)
    tool = shutil.which(name)
    if tool is None:
        print(f"{name}: not found", file=sys.stderr)
        sys.exit(127)
    if scope := os.environ.pop(SCOPE, ""):
        # The build of another revision cannot write to a folder on PATH.
        folder = pathlib.Path(shims).with_name("runtime")
        folder.mkdir(exist_ok=True)
        if name == "cargo":
            _prepare_cargo(arguments, folder)
        elif name == "go":
            arguments = _for_go(tool, arguments, folder)
        else:
            arguments = _for_c(tool, arguments, folder, Scope(scope))
    os.execv(tool, [tool, *arguments])


def _prepare_cargo(arguments: Sequence[str], folder: pathlib.Path) -> None:
    """Add to the flags that Cargo would use in this folder."""
    if _CARGO_BUILDS.isdisjoint(arguments):
        return
    from fuzzfarm.targets.frontends.libfuzzer import cargo_toolchain

    host = cargo_toolchain.examined(lambda *words: subprocess.check_output(words, text=True)).host
    flags = cargo_toolchain.user_flags(pathlib.Path.cwd(), host)
    has_profile = any(word.partition("=")[0] in _PROFILE_OPTIONS for word in arguments)
    has_level = f"{_DEV}OPT_LEVEL" in os.environ or any("opt-level" in flag for flag in flags)
    if not (has_profile or has_level or cargo_toolchain.has_dev_opt_level(pathlib.Path.cwd())):
        os.environ |= _INLINING_PROFILE
        flags += _INLINING
    # A path among the flags would make Cargo compile everything again for each state directory.
    flags += (*_RUST_FLAGS, f"-Clink-arg=-l:{_compiled_runtime('cc', folder).name}")
    os.environ[cargo_toolchain.ENCODED] = cargo_toolchain.SEPARATOR.join(flags)
    libraries = (os.environ.get("LIBRARY_PATH"), str(folder))
    os.environ["LIBRARY_PATH"] = os.pathsep.join(filter(None, libraries))


def _for_go(go: str, arguments: tuple[str, ...], folder: pathlib.Path) -> tuple[str, ...]:
    verb, *words = arguments or ("",)
    is_test = verb == "test" and "-c" in words
    if not is_test and verb not in ("build", "install"):
        return arguments
    first = []  # Go accepts -C only as the first flag
    if words and words[0].partition("=")[0] == "-C":
        count = 1 if "=" in words[0] else 2
        first, words = words[:count], words[count:]
    flags = ["-gcflags=all=-d=libfuzzer", "-gcflags=std="]
    flags += (f"-gcflags={package}=-d=libfuzzer" for package in _GO_PARSERS)
    if not is_test:  # a test binary has hooks of its own, which ignore the operands
        flags.append(f"-overlay={_go_overlay([go, 'list', *first], words, folder)}")
        if words and words[-1].endswith(".go"):
            words.append(str(pathlib.Path(words[-1]).with_name(f"{RUNTIME_NAME}.go")))
    return (verb, *first, *flags, *words)


def _go_overlay(listing: Sequence[str], words: Sequence[str], folder: pathlib.Path) -> pathlib.Path:
    """Return the file with which Go sees the runtime in each main package of a build."""
    command = [*listing, "-e", "-f", '{{if eq .Name "main"}}{{.Dir}}{{end}}']
    for before, word in itertools.pairwise(("", *words)):
        if "-o" not in (before, word.partition("=")[0]):  # `go list` takes all other flags
            command.append(word)
    listed = subprocess.run(command, capture_output=True, check=False)
    source = (RUNTIME / f"{RUNTIME_NAME}.go").read_bytes().partition(b"\n")[2]  # without its tag
    runtime = str(_stored(source, ".go", folder))
    mains = filter(None, os.fsdecode(listed.stdout).split("\n"))
    overlay = {"Replace": {f"{main}/{RUNTIME_NAME}.go": runtime for main in mains}}
    return _stored(json.dumps(overlay).encode(), ".json", folder)


def _for_c(
    compiler: str, arguments: tuple[str, ...], folder: pathlib.Path, scope: Scope
) -> tuple[str, ...]:
    has_code = any(word.endswith((*_C_SOURCES, *_C_OBJECTS)) for word in arguments)
    has_own = any(word.startswith(_OWN_COVERAGE) for word in arguments)
    if has_own or not has_code or not _NO_CODE.isdisjoint(arguments):
        return arguments
    is_link = "-c" not in arguments
    if not is_link and scope is not Scope.ALL:
        return arguments
    flags = []
    if any(word.endswith(_C_SOURCES) for word in arguments):
        is_clang = "clang" in pathlib.Path(compiler).name + pathlib.Path(compiler).resolve().name
        edges = "trace-pc-guard,pc-table" if is_clang else "trace-pc"
        flags.append(f"-fsanitize-coverage={edges},trace-cmp")
        flags += (f"-fno-builtin-{name}" for name in _COMPARING)
    if is_link:  # as an option of the linker, the object is exempt from `-x c++`
        flags += ("-Xlinker", str(_compiled_runtime(compiler, folder)), "-ldl")
    return (*arguments, *flags)


def _compiled_runtime(compiler: str, folder: pathlib.Path) -> pathlib.Path:
    """Return the runtime's object file, and compile it at the first use."""
    source = RUNTIME / f"{RUNTIME_NAME}.c"
    path = _path_for(source.read_bytes(), ".o", folder)
    if not path.exists():
        partial = path.with_name(f".{path.name}.{os.getpid()}")
        command = (compiler, "-x", "c", "-O2", "-fPIC", "-c", source, "-o", partial)
        if code := subprocess.call(command):
            sys.exit(code)
        partial.replace(path)
    return path


def _stored(content: bytes, suffix: str, folder: pathlib.Path) -> pathlib.Path:
    path = _path_for(content, suffix, folder)
    partial = path.with_name(f".{path.name}.{os.getpid()}")
    partial.write_bytes(content)
    return partial.replace(path)


def _path_for(content: bytes, suffix: str, folder: pathlib.Path) -> pathlib.Path:
    return folder / f"{RUNTIME_NAME}-{zlib.crc32(content):08x}{suffix}"
