"""Checks the tools that build native fuzz targets and symbolize their reports."""

from __future__ import annotations

import dataclasses
import os
import re
import shutil
import subprocess
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.failures.native import symbolizer
from fuzzfarm.harness.jobs import builder
from fuzzfarm.harness.jobs.prerequisites import Prerequisite
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.processes import running
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.front_ends import CommonSettings

VERSION_TIMEOUT_S: Final = deadlines.scaled(60.0)
_OTHER_COMPILER: Final = re.compile(r"clang(\+\+)?-\d|/clang|\b(cargo|zig|bazel|docker|afl-)")
"""The signs of a build command that does not use the `clang` on PATH."""
_BUILD_TOOL: Final = re.compile(
    r"(?:^|[;&(\n])\s*(c?make|ninja|meson|bazel|cargo|go|p?npm|yarn|zig|cc|clang(?:\+\+)?-\d+)(?!\S)"
)


def of_toolchains() -> list[Prerequisite]:
    """Report all toolchains, whether or not the project uses them."""
    return [_clang(), _symbolizer(), _rust(), _go()]


def needed_by(jobs: Sequence[Selected]) -> Iterator[Prerequisite]:
    """Report the toolchains of these jobs. A run also works without the symbolizer."""
    settings = [CommonSettings.of_subject(it.subject) for it in jobs]
    if commands := [it.build_command for it in settings if it.build_command]:
        compilers = " ".join(os.environ.get(name, "") for name in ("CC", "CXX"))
        uses_clang = not all(_OTHER_COMPILER.search(f"{it} {compilers}") for it in commands)
        yield dataclasses.replace(_clang(), required=uses_clang)
    if any(front_ends.named(it.found.name).needs_symbolizer for it in jobs):
        yield _symbolizer()
    by_compiler = {"cargo": _for_cargo, "go": _for_go}
    for compiler in sorted({front_ends.compiler_of(it.name) for it in jobs} - {""}):
        yield from by_compiler[compiler]()


def _for_cargo() -> Iterator[Prerequisite]:
    yield dataclasses.replace(_rust(), required=True)
    if not (shutil.which("c++") or os.environ.keys() & {"CXX", "CUSTOM_LIBFUZZER_PATH"}):
        detail = "not found; libfuzzer-sys compiles libFuzzer with it"
        yield Prerequisite("c++", "missing", detail, "apt install g++", required=True)


def _for_go() -> Iterator[Prerequisite]:
    yield dataclasses.replace(_go(), required=True)


def of_build_commands(jobs: Sequence[Selected]) -> Iterator[Prerequisite]:
    """Report the well-known tools that the builds of these jobs start, and that are not on PATH."""
    commands = "\n".join(build.command for build in map(builder.own_build, jobs) if build)
    for name in dict.fromkeys(_BUILD_TOOL.findall(commands)):
        if not shutil.which(name):
            detail = "not found; a build command in pyproject.toml starts it"
            yield Prerequisite(
                name, "missing", detail, "install it, or add it to PATH", required=True
            )


def _symbolizer() -> Prerequisite:
    path = symbolizer.find_program(llvm_only=True)
    return _tool("symbolizer", path, "native stack traces need it", "apt install llvm")


def _go() -> Prerequisite:
    version = _output("go", "version").removeprefix("go version ")
    return _tool("go", version, "Go packages need it", "install Go, and add it to PATH")


def _tool(what: str, detail: str | None, purpose: str, remedy: str) -> Prerequisite:
    if detail:
        return Prerequisite(what, "ok", detail)
    return Prerequisite(what, "missing", f"not found; {purpose}", remedy)


def _clang() -> Prerequisite:
    version = _output("clang", "--version").partition("\n")[0]
    # The driver names the libraries that it would link, without checking that they exist.
    link = _output("clang", "-###", "-fsanitize=fuzzer,address", "-x", "c", os.devnull)
    libraries = [word.strip('"') for word in link.split() if word.endswith('.a"')]
    if not all(map(os.path.exists, libraries)):
        detail = f"{version}, without libFuzzer and the sanitizers"
        return Prerequisite("clang", "missing", detail, "apt install libclang-rt-dev")
    purpose = "building C and C++ targets needs it"
    return _tool("clang", version, purpose, "apt install clang libclang-rt-dev")


def _rust() -> Prerequisite:
    from fuzzfarm.targets.frontends.libfuzzer import cargo_toolchain

    if not _output("cargo", "--version"):
        return _tool("rust", None, "cargo-fuzz folders need cargo", cargo_toolchain.INSTALL)
    toolchain = cargo_toolchain.examined(_output)
    sanitizer = "with" if toolchain.has_address_sanitizer else "without"
    builder = "cargo-fuzz" if cargo_toolchain.has_cargo_fuzz() else "plain cargo"
    detail = (
        f"rustc {toolchain.release}, {sanitizer} AddressSanitizer; {builder} builds the targets"
    )
    return _tool("rust", toolchain.release and detail, "cargo needs rustc", cargo_toolchain.INSTALL)


def _output(*command: str) -> str:
    """Return a program's stdout, or else its stderr. Return "" if it is missing or fails."""
    # A look at the versions must not download the toolchain that a project asks for.
    environment = {**os.environ, "GOTOOLCHAIN": "local", "RUSTUP_AUTO_INSTALL": "0"}
    try:
        done = running.run(command, VERSION_TIMEOUT_S, environment=environment)
    except (OSError, subprocess.SubprocessError):
        return ""
    return "" if done.returncode else (done.stdout or done.stderr).strip()
