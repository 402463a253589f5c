"""The shell commands that build a server with coverage, which `fuzz doctor --all` prints."""

from __future__ import annotations

import pathlib
import shlex
from typing import Final

_RUNTIME: Final = pathlib.Path(__file__).resolve().with_name("runtime")
_COMPILE: Final = f"cc -O2 -fPIC -c {shlex.quote(str(_RUNTIME / 'fuzzfarm_coverage.c'))}"
_OBJECT: Final = "$PWD/fuzzfarm_coverage.o"
_SANCOV: Final = ("level=3", "trace-pc-guard", "pc-table", "trace-compares")
_RUSTFLAGS: Final = (
    "-Cpasses=sancov-module",
    *(f"-Cllvm-args=-sanitizer-coverage-{option}" for option in _SANCOV),
    # An inlined comparison of slices would hide its operands, as it does without -fno-builtin in C.
    "-Cllvm-args=-max-loads-per-memcmp=0",
    # The optimizer would merge the tests of neighbouring bytes into one branch.
    "-Cllvm-args=-simplifycfg-branch-fold-threshold=0",
    f"-Clink-arg={_OBJECT}",
)


def _for_c(c_compiler: str, cxx_compiler: str, coverage: str) -> str:
    # Without -Wl, libtool would reject the object file when it links a library.
    return (
        f'{_COMPILE} && CFLAGS="-g -O1 -fno-builtin -fsanitize=address '
        f'-fsanitize-coverage={coverage}" && export CC={c_compiler} CXX={cxx_compiler} CFLAGS '
        f'CXXFLAGS="$CFLAGS" LDFLAGS="-fsanitize=address -Wl,{_OBJECT} -ldl"'
    )


COMMANDS: Final = {
    "clang": _for_c("clang", "clang++", "trace-pc-guard,pc-table,trace-cmp"),
    "GCC": _for_c("gcc", "g++", "trace-pc,trace-cmp"),
    "AFL++": "export CC=afl-clang-fast CXX=afl-clang-fast++ AFL_USE_ASAN=1 AFL_LLVM_LAF_ALL=1",
    "Rust": f'{_COMPILE} && export RUSTFLAGS="{" ".join(_RUSTFLAGS)}"',
    "Go": (
        f"cp {shlex.quote(str(_RUNTIME / 'fuzzfarm_coverage.go'))} . && "
        "go build -tags fuzzfarm -gcflags=all=-d=libfuzzer"
    ),
}
"""For each toolchain, the command to run before the usual build. Go's command is the build."""
