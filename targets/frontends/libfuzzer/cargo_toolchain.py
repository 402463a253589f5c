"""Finds the Rust toolchain of a folder, and the compiler flags that the user has configured."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import re
import shutil
from collections.abc import Callable, Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.libfuzzer.cargo_folders import MANIFEST, table_in
from fuzzfarm.targets.support import bounded_files
from fuzzfarm.targets.toolkit.binaries import builds

INSTALL: Final = "install Rust, for example with rustup"
ENCODED: Final = "CARGO_ENCODED_RUSTFLAGS"
SEPARATOR: Final = "\x1f"
"""The character between the flags in `ENCODED`."""


@dataclasses.dataclass(frozen=True, slots=True)
class Toolchain:
    """The facts about a Rust toolchain that decide how to build."""

    release: str
    host: str
    """The target triple of this machine."""
    sysroot: pathlib.Path
    llvm: str = ""
    """The major version of the compiler's LLVM."""

    @property
    def tools(self) -> pathlib.Path:
        """The folder of the rustup component `llvm-tools`."""
        return self.sysroot / "lib" / "rustlib" / self.host / "bin"

    @property
    def has_address_sanitizer(self) -> bool:
        """Whether the runtime of AddressSanitizer is there. Distributions may leave it out."""
        libraries = self.sysroot / "lib" / "rustlib" / self.host / "lib"
        return any(path.exists() for path in libraries.glob("librustc*_rt.asan.a"))


def find(folder: pathlib.Path, name: str, home: pathlib.Path) -> Toolchain:
    """Return the toolchain that cargo uses in a folder, which `rust-toolchain.toml` may choose.

    `name` is the folder's name in messages. Raise FarmError if the compiler does not run.
    """

    def output(*command: str) -> str:
        return builds.run(builds.Build(name, command, folder, {}, INSTALL, has_result=True), home)

    return examined(output)


def examined(output: Callable[..., str]) -> Toolchain:
    """Return the toolchain, given a function that runs a command and returns its output."""
    rustc = os.environ.get("RUSTC") or "rustc"
    facts = dict(re.findall(r"^([\w ]+): (.+)$", output(rustc, "-vV"), re.MULTILINE))
    sysroot = pathlib.Path(output(rustc, "--print", "sysroot").strip())
    llvm = facts.get("LLVM version", "").partition(".")[0]
    return Toolchain(facts.get("release", ""), facts.get("host", ""), sysroot, llvm)


def has_cargo_fuzz() -> bool:
    """Return whether cargo-fuzz is installed in one of the places where cargo looks for it."""
    path = os.pathsep.join((os.environ.get("PATH", ""), str(_cargo_home() / "bin")))
    return shutil.which("cargo-fuzz", path=path) is not None


def user_flags(folder: pathlib.Path, host: str) -> list[str]:
    """Return the compiler flags that a plain `cargo build` would use in a folder.

    Setting RUSTFLAGS hides those of `.cargo/config.toml`, so a fuzzing build has to repeat them.
    Tables for `cfg(...)` expressions are not evaluated, except for those that hold on any Linux.
    """
    if ENCODED in os.environ:
        return [flag for flag in os.environ[ENCODED].split(SEPARATOR) if flag]
    if "RUSTFLAGS" in os.environ:
        return os.environ["RUSTFLAGS"].split()
    configs = list(_configs(folder).values())[::-1]
    targets = (host, "cfg(all())", "cfg(unix)", 'cfg(target_os = "linux")')
    for_target = [table_in(config, "target", key) for key in targets for config in configs]
    general = [table_in(config, "build") for config in configs]
    general.append({"rustflags": os.environ.get("CARGO_BUILD_RUSTFLAGS")})
    return _flags_in(for_target) or _flags_in(general)


def wants_full_debug_info(folder: pathlib.Path, flags: Sequence[str]) -> bool:
    """Return whether the user's compiler flags or release profile ask for `debug = 2`."""
    documents = (*_configs(folder).values(), _workspace_manifest(folder))
    profiles = [table_in(it, "profile", "release") for it in documents]
    profiles += [
        table_in(it, "package", name) for it in profiles for name in table_in(it, "package")
    ]
    levels = [os.environ.get("CARGO_PROFILE_RELEASE_DEBUG"), *(it.get("debug") for it in profiles)]
    levels += [flag.partition("debuginfo=")[2] for flag in flags]
    return "-g" in flags or any(str(level).lower() in ("2", "true", "full") for level in levels)


def has_dev_opt_level(folder: pathlib.Path) -> bool:
    """Return whether the user's files choose the optimization of `cargo build` in a folder."""
    documents = (*_configs(folder).values(), _workspace_manifest(folder))
    return any("opt-level" in table_in(it, "profile", "dev") for it in documents)


def _workspace_manifest(folder: pathlib.Path) -> dict[str, Any]:
    """Return the manifest whose profiles apply to the package in a folder."""
    for parent in (folder, *folder.parents):
        manifest = _document(parent / MANIFEST)
        excluded = table_in(manifest, "workspace").get("exclude", ())
        names = excluded if isinstance(excluded, list) else ()
        if "workspace" in manifest and not any(
            folder.is_relative_to(parent / str(it)) for it in names
        ):
            return manifest
    return _document(folder / MANIFEST)


def _flags_in(tables: list[dict[str, Any]]) -> list[str]:
    values = (table.get("rustflags") for table in tables)
    lists = (value.split() if isinstance(value, str) else value for value in values)
    return [str(flag) for flags in lists if isinstance(flags, list) for flag in flags]


def configured_folder(folder: pathlib.Path, key: str) -> pathlib.Path | None:
    """Return the path that a key of cargo's table `build` has for the package in a folder."""
    for parent, config in _configs(folder).items():
        if isinstance(value := table_in(config, "build").get(key), str):
            path = value.replace("{cargo-cache-home}", str(_cargo_home()))
            return pathlib.Path(os.path.normpath(parent.parent / path))
    return None


def _configs(folder: pathlib.Path) -> dict[pathlib.Path, dict[str, Any]]:
    """Return cargo's configuration files by their folders, the nearest first."""
    parents = (*(it / ".cargo" for it in (folder, *folder.parents)), _cargo_home())
    return {it: _document(it / "config") or _document(it / "config.toml") for it in parents}


def _document(path: pathlib.Path) -> dict[str, Any]:
    """Return the content of a TOML file, or an empty table if it cannot be read."""
    try:
        return bounded_files.toml_file(path)
    except (OSError, ValueError):  # cargo itself reports an invalid file
        return {}


def _cargo_home() -> pathlib.Path:
    usual = os.path.expanduser("~/.cargo")  # noqa: PTH111 - pathlib raises without a home folder
    return pathlib.Path(os.environ.get("CARGO_HOME") or usual)
