"""Builds the targets of a cargo-fuzz folder, with cargo-fuzz or else with its flags."""

from __future__ import annotations

import dataclasses
import functools
import json
import os
import pathlib
import re
import sys
from typing import TYPE_CHECKING, Final

from fuzzfarm.targets.frontends.libfuzzer import cargo_folders, cargo_toolchain, content
from fuzzfarm.targets.frontends.libfuzzer.cargo_folders import MANIFEST, Binary, Folder
from fuzzfarm.targets.frontends.libfuzzer.cargo_toolchain import (
    ENCODED,
    INSTALL,
    SEPARATOR,
    Toolchain,
)
from fuzzfarm.targets.frontends.libfuzzer.settings import BinarySettings
from fuzzfarm.targets.support.user_code import corpus_name, portable
from fuzzfarm.targets.toolkit.binaries import builds, cargo_messages

if TYPE_CHECKING:
    from fuzzfarm.targets.discovery.selection import Selected

_COVERAGE: Final = ("level=4", "inline-8bit-counters", "pc-table", "trace-compares", "stack-depth")
_FLAGS: Final = (
    "-Cpasses=sancov-module",
    *(f"-Cllvm-args=-sanitizer-coverage-{name}" for name in _COVERAGE),
    "-Cllvm-args=-simplifycfg-branch-fold-threshold=0",
    "--cfg",
    "fuzzing",
    "-Cdebug-assertions",
    "-Ccodegen-units=1",
)
"""The compiler flags of `cargo fuzz build`, apart from the sanitizer."""
_FRAME_POINTERS: Final = "-Cforce-frame-pointers=yes"
"""The flag without which LeakSanitizer's stacks end at the allocator."""
_NO_TAIL_MERGING: Final = "-Cllvm-args=-enable-tail-merge=0"
"""The flag without which two panics may share one call, which has no line and no inlined frames."""
_OPTIONS: Final = {
    "ASAN_OPTIONS": "detect_odr_violation=0",
    "TSAN_OPTIONS": "report_signal_unsafe=0",
}
"""The sanitizer options with which cargo-fuzz runs a target."""


@dataclasses.dataclass(frozen=True, slots=True)
class _Plan:
    """The choices for all builds of one folder."""

    folder: Folder
    home: pathlib.Path
    toolchain: Toolchain
    sanitizer: str
    flags: tuple[str, ...]
    """The compiler flags in addition to those of cargo-fuzz."""
    uses_cargo_fuzz: bool
    target_folder: pathlib.Path | None = None
    """The folder for cargo's output, if it is not the usual one."""


def prepare(selected: Selected, home: pathlib.Path) -> Selected:
    """Build a cargo-fuzz target, and return its selection with the binary in the settings.

    Raise MissingError if Rust is not installed, and BuildError if the build fails or uses LibAFL.
    """
    folder, binary = _target(selected)
    # The manifest saves a long build. A feature or the workspace shows only in the binary.
    if folder.uses_libafl or content.is_libafl(path := _executable(_plan(folder, home), binary)):
        raise builds.BuildError(
            f"{portable(folder.path / MANIFEST)} {content.USES_LIBAFL}: replace the dependency "
            'libafl_libfuzzer with `libfuzzer-sys = "0.4"`'
        )
    compiled = cargo_messages.sources(path)
    return selected.with_settings(binary=str(path), environment=_OPTIONS, compiled=compiled)


def toolchain_of(selected: Selected, home: pathlib.Path) -> Toolchain:
    """Return the toolchain that builds a cargo-fuzz target."""
    return _plan(_target(selected)[0], home).toolchain


def for_coverage(selected: Selected, home: pathlib.Path) -> pathlib.Path:
    """Build a target with source-based coverage in the state directory, and return the binary."""
    folder, binary = _target(selected)
    plan, name = _plan(folder, home), corpus_name(folder.package, str(folder.path))
    plan = dataclasses.replace(
        plan,
        flags=(*plan.flags, "-Cinstrument-coverage"),
        uses_cargo_fuzz=False,
        target_folder=home.absolute() / builds.FOLDER / "cargo-coverage" / name,
    )
    return _build(plan, binary)[binary.name]


def _target(selected: Selected) -> tuple[Folder, Binary]:
    assert selected.subject.described is not None, "a cargo-fuzz target is described"
    settings = BinarySettings.of(selected.subject.described.settings)
    folder = cargo_folders.read(pathlib.Path(settings.cargo_folder))
    binary = folder.binary(settings.bin) if folder else None
    if folder is None or binary is None:
        raise builds.BuildError(f"{settings.cargo_folder} changed meanwhile: try again")
    return folder, binary


@functools.cache
def _plan(folder: Folder, home: pathlib.Path) -> _Plan:
    name = portable(folder.path)
    builds.require_program("cargo", f"building {name}", INSTALL)
    toolchain = cargo_toolchain.find(folder.path, name, home)
    flags = cargo_toolchain.user_flags(folder.path, toolchain.host)
    sanitizer = folder.settings.sanitizer
    if any(re.match(r"(-[CZ])?sanitizer=", flag) for flag in flags):
        sanitizer = "none"  # the user's flag chooses it
    elif sanitizer == "auto" and toolchain.has_address_sanitizer:
        sanitizer = "address"
    elif sanitizer == "auto":
        sanitizer = "none"
        print(
            f"building {name} without AddressSanitizer, which this Rust {toolchain.release} lacks, "
            "so memory errors in unsafe code can go unnoticed: use a toolchain from rustup",
            file=sys.stderr,
        )
    # cargo-fuzz passes its flags in RUSTFLAGS, which cannot hold spaces and which ENCODED hides.
    fits = ENCODED not in os.environ and not any(" " in flag for flag in flags)
    uses_cargo_fuzz = fits and cargo_toolchain.has_cargo_fuzz()
    # With line tables only, an inlined method loses its type, so crashes would share a name. Only
    # a flag overrides the profile that cargo-fuzz sets on cargo's command line.
    debug = f"-Cdebuginfo={2 if cargo_toolchain.wants_full_debug_info(folder.path, flags) else 1}"
    # Older versions of LLVM reject an option that is repeated.
    merging = () if any("enable-tail-merge" in flag for flag in flags) else (_NO_TAIL_MERGING,)
    all_flags = (_FRAME_POINTERS, *merging, *flags, debug)
    return _Plan(folder, home, toolchain, sanitizer, all_flags, uses_cargo_fuzz)


@functools.cache
def _executable(plan: _Plan, binary: Binary) -> pathlib.Path:
    """Return a target's binary. One target that does not compile must not block the others."""
    needs_more = not set(binary.required_features) <= set(plan.folder.settings.features)
    if (path := None if needs_more else _all(plan).get(binary.name)) is not None:
        return path
    built = _build(plan, binary)
    if binary.name not in built:
        log = builds.log_of(_command(plan, binary, ()), plan.home)
        raise builds.BuildError(f"the build made no binary {binary.name}: see its log {log}")
    return built[binary.name]


@functools.cache
def _all(plan: _Plan) -> dict[str, pathlib.Path]:
    """Build all targets of a folder in one command. Return none if that fails."""
    try:
        return _build(plan, None)
    except builds.BuildTimeoutError:
        raise
    except builds.BuildError:
        if len(plan.folder.binaries) == 1:
            raise
        return {}


def _build(plan: _Plan, only: Binary | None) -> dict[str, pathlib.Path]:
    """Build one target or all, and return the binaries by name."""
    settings = plan.folder.settings
    features = ",".join((*settings.features, *(only.required_features if only else ())))
    shared = ["--target", plan.toolchain.host]
    shared += ["--features", features] if features else []
    shared += [] if settings.default_features else ["--no-default-features"]
    if plan.uses_cargo_fuzz:
        return _with_cargo_fuzz(plan, only, shared)
    arguments = ("build", "--release", *shared, *(("--bin", only.name) if only else ("--bins",)))
    command = _command(plan, only, (*arguments, "--message-format=json-render-diagnostics"))
    return cargo_messages.executables(builds.run(command, plan.home))


def _with_cargo_fuzz(
    plan: _Plan, only: Binary | None, shared: list[str]
) -> dict[str, pathlib.Path]:
    query = _command(plan, only, ("metadata", "--no-deps", "--format-version=1"))
    target = pathlib.Path(json.loads(builds.run(query, plan.home))["target_directory"])
    arguments = ["fuzz", "build", "--fuzz-dir", str(plan.folder.path), *shared]
    arguments += ["--sanitizer", plan.sanitizer, *([only.name] if only else [])]
    builds.run(
        dataclasses.replace(_command(plan, only, (*arguments,)), has_result=False), plan.home
    )
    names = [binary.name for binary in ([only] if only else plan.folder.binaries)]
    paths = (target / plan.toolchain.host / "release" / name for name in names)
    return {path.name: path for path in paths if path.is_file()}


def _command(plan: _Plan, only: Binary | None, arguments: tuple[str, ...]) -> builds.Build:
    name = portable(only.source if only else plan.folder.path / MANIFEST)
    command = ("cargo", *arguments)
    return builds.Build(name, command, plan.folder.path, _variables(plan), INSTALL, has_result=True)


def _variables(plan: _Plan) -> dict[str, str]:
    defaults = {
        # A workspace's release profile may strip the symbols that name a crash, or use link-time
        # optimization, which drops the coverage sections.
        "CARGO_PROFILE_RELEASE_STRIP": "none",
        "CARGO_PROFILE_RELEASE_LTO": "false",
        # The names of inlined methods need this level of debug information.
        "CARGO_PROFILE_RELEASE_DEBUG": "1",  # build scripts follow it when they compile C
        # cargo would remember that the compiler once rejected the sanitizer's flag.
        "CARGO_CACHE_RUSTC_INFO": "0",
    }
    # Without a sanitizer, a stack overflow may leave no report.
    sanitizer = [] if plan.sanitizer == "none" else [f"-Zsanitizer={plan.sanitizer}"]
    if sanitizer or any("sanitizer=" in flag for flag in plan.flags):
        defaults["RUSTC_BOOTSTRAP"] = "1"  # sanitizers are not yet stable
    variables = {name: os.environ.get(name, value) for name, value in defaults.items()}
    for name in ("CARGO_TARGET_DIR", "CARGO_BUILD_TARGET_DIR"):
        if os.environ.get(name):  # it is relative to the user's working directory
            variables[name] = str(pathlib.Path(os.environ[name]).absolute())
    if plan.target_folder is not None:
        variables["CARGO_TARGET_DIR"] = str(plan.target_folder)
    if plan.uses_cargo_fuzz:
        return {**variables, "RUSTFLAGS": " ".join(plan.flags)}
    return {**variables, ENCODED: SEPARATOR.join((*_FLAGS, *sanitizer, *plan.flags))}
