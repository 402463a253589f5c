"""The `FrontEnd` of libFuzzer binaries and cargo-fuzz targets."""

from __future__ import annotations

import os
import pathlib
import shlex
from typing import Final

from fuzzfarm.targets.discovery import harness_arguments
from fuzzfarm.targets.discovery.patterns import parse
from fuzzfarm.targets.frontends.libfuzzer.settings import BinarySettings
from fuzzfarm.targets.support.user_code import located, split_options
from fuzzfarm.targets.toolkit.front_ends import BuildFiles, FailingInput, FrontEnd
from fuzzfarm.targets.toolkit.kinds import Described

_FLAGS: Final = ("timeout", "rss_limit_mb", "malloc_limit_mb")
"""The libFuzzer flags of a run that decide whether an input fails."""


class Binaries(FrontEnd):
    """The front end for programs that are linked with libFuzzer."""

    is_compiled = True
    needs_symbolizer = True
    takes_arguments = True
    options = ("format",)

    def compiler(self, subject: str) -> str:
        """Return `cargo` for a cargo-fuzz target. Any other binary is built by the user."""
        return "cargo" if subject == "cargo" else ""

    def build_files(self, described: Described) -> BuildFiles:
        """Return the crates of a cargo-fuzz target, and the lock files that libraries ignore."""
        folders = [it for fuzz in self.harness_files(described) for it in (fuzz.parent, fuzz)]
        crates = tuple(it for it in folders if (it / "Cargo.toml").is_file())
        return BuildFiles(crates, tuple(it / "Cargo.lock" for it in crates))

    def is_built_from(self, described: Described, file: pathlib.Path) -> bool | None:
        """Decide for a Rust file that is missing from the compiler's list, if there is a list."""
        if BinarySettings.of(described.settings).compiled and file.suffix == ".rs":
            return file.name == "build.rs"
        return None

    def harness_files(self, described: Described) -> list[pathlib.Path]:
        """Return the cargo-fuzz folder. The sources of any other binary are unknown."""
        folder = BinarySettings.of(described.settings).cargo_folder
        return [pathlib.Path(folder)] if folder else []

    def reproduce_command(self, failing: FailingInput, folder: pathlib.Path) -> str:
        """Return the command that runs the binary, or cargo-fuzz, on the input."""
        pattern, file = parse(failing.selection), failing.file
        name, options = split_options(pattern.argument)
        path = name if pathlib.Path(name).is_absolute() else os.path.relpath(located(name), folder)
        limits = {"timeout": "25"} if failing.kind == "hang" else {}  # the default is 20 minutes
        limits |= {flag: options[flag][-1] for flag in _FLAGS if flag in options}
        flags = [f"-{flag}={value}" for flag, value in limits.items()]
        own = options.get(harness_arguments.OPTION, [])
        own = [harness_arguments.END_OF_FLAGS, *own] if own else []
        if pattern.subject != "cargo":
            return shlex.join([path if "/" in path else f"./{path}", *flags, file, *own])
        where = [] if path == "fuzz" else ["--fuzz-dir", path]
        words = ["cargo", "fuzz", "run", *where, *options.get("bin", ()), file]
        if own:  # cargo-fuzz appends its input, which would then be ignored
            return shlex.join([*words, "--", *flags, file, *own])
        return shlex.join([*words, "--", *flags] if flags else words)
