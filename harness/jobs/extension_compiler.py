"""Builds a Python package with clang, coverage and AddressSanitizer, into a folder of its own."""

from __future__ import annotations

import os
import pathlib
import shlex
import sys
from typing import Final

from fuzzfarm.harness.jobs import extensions, indexes, sanitized_libraries, sanitizer_runtime
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.uv_program import VARIABLES, find_uv
from fuzzfarm.targets.toolkit.binaries import builds

FLAGS: Final = (
    "-gdwarf-4",  # with version 5, LLVM's symbolizer repeats a relative folder in a file's path
    "-O1",
    "-gline-tables-only",
    "-fno-omit-frame-pointer",
    "-fno-optimize-sibling-calls",
    # Two failures could share one call to abort, which has no line and no inlined frames.
    "-mllvm",
    "-enable-tail-merge=0",
    "-fsanitize=address,fuzzer-no-link",
    # The depth of the stack depends on the caller, and cannot be forgotten after a failure.
    "-fno-sanitize-coverage=stack-depth",
    "-fno-lto",
    "-U_FORTIFY_SOURCE",
    "-Wno-error",
    "-Qunused-arguments",
)
_WRAPPER: Final = """#!/bin/sh
for word do
    shift
    case $word in
        -s | -Werror | -Wl,--no-undefined | -Wl,-z,defs) continue ;;
        -Wl,*)
            word=$(printf '%s,' "$word" | sed -E 's/,(-s|-S|-x|--strip-[a-z]+),/,/g; s/,$//')
            [ "$word" = -Wl ] && continue ;;
    esac
    set -- "$@" "$word"
done
exec {compiler} "$@" {flags}
"""
"""A compiler that overrides the package's own flags, which come after those of `CFLAGS`.

It keeps the symbols, and allows the undefined ones that the preloaded runtime defines.
"""
_INSTALL: Final = "install clang, for example with `apt install clang llvm`"


def build(
    source: str, package: str | None, scratch: pathlib.Path, home: pathlib.Path
) -> pathlib.Path:
    """Build a path or a requirement without its dependencies, and return a folder in `scratch`.

    `package` is the name in the requirement, if it is one. Raise MissingError if a tool is missing,
    and FarmError if the build fails or yields no instrumented library.
    """
    builds.require_program("clang", f"instrumenting {source}", _INSTALL)
    sanitizer_runtime.require(f"instrumenting {source}")
    target = scratch / "package"
    # The cache must neither supply an ordinary wheel nor hand this one to later installations.
    command = [find_uv(), "pip", "install", "--verbose", "--no-cache", "--no-deps"]
    command += ["--python", sys.executable, "--target", str(target)]
    command += [*(("--no-binary", package) if package else ()), "--", source]
    # A release is unpacked in a temporary folder, whose path would only clutter the reports.
    flags = (*FLAGS, f"-fdebug-compilation-dir={package}") if package else FLAGS
    variables = indexes.variables(pathlib.Path.cwd(), [package] if package else [])
    variables |= VARIABLES | _toolchain(scratch, flags)
    # Outside the project, its settings cannot select another version.
    step = builds.Build(source, command, pathlib.Path("/"), variables)
    builds.run(step, home)
    if not any(map(sanitized_libraries.instrumented, extensions.libraries_below(str(target)))):
        raise FarmError(
            f"the build of {source} compiled no C or C++ code with clang: name a package with a C "
            f"extension, or see why it was skipped in the log {builds.log_of(step, home)}"
        )
    return target


def _toolchain(scratch: pathlib.Path, flags: tuple[str, ...]) -> dict[str, str]:
    """Write the compilers to `scratch`, and return the variables that make a build use them."""
    tools = scratch / "bin"
    tools.mkdir()
    scripts = {
        f"instrumenting-{name}": _WRAPPER.format(compiler=name, flags=shlex.join(flags))
        for name in ("clang", "clang++")
    }
    for name, text in {**scripts, "strip": "#!/bin/sh\n"}.items():
        (tools / name).write_text(text, encoding="utf-8")
        (tools / name).chmod(0o755)
    # setuptools would reuse the objects in the project's `build` folder, and leave ours there.
    settings = scratch / "setuptools.cfg"
    base = str(scratch / "build").replace("%", "%%")
    settings.write_text(f"[build]\nbuild_base = {base}\nforce = 1\n", encoding="utf-8")
    c, cxx = scripts
    return {
        "PATH": f"{tools}{os.pathsep}{os.environ.get('PATH', os.defpath)}",
        **{"CC": c, "CXX": cxx, "LDSHARED": f"{c} -shared", "LDCXXSHARED": f"{cxx} -shared"},
        "STRIP": "strip",
        "DIST_EXTRA_CONFIG": str(settings),
        "SKBUILD_BUILD_DIR": str(scratch / "cmake"),
        "SKBUILD_INSTALL_STRIP": "false",
        "CCACHE_DISABLE": "1",
        "ASAN_OPTIONS": "detect_leaks=0",  # for the programs that a build compiles and runs
    }
