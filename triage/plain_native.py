"""Builds the command that reproduces a native target's crash without fuzzfarm."""

from __future__ import annotations

import os
import pathlib
import shlex

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.targets.discovery import harness_arguments
from fuzzfarm.targets.discovery.patterns import parse
from fuzzfarm.targets.support.user_code import located, split_options

TARGETS = ("libfuzzer", "gofuzz")
_FLAGS = ("timeout", "rss_limit_mb", "malloc_limit_mb")
"""The libFuzzer flags of a run that decide whether an input fails."""


def command(crash: Crash, file: pathlib.Path, folder: pathlib.Path) -> str:
    """Return the command to run in `folder`, where `file` holds the input, or else ""."""
    if crash.target not in TARGETS or crash.example.has_secret:
        return ""
    pattern = parse(crash.example.selection)
    name, options = split_options(pattern.argument)
    path = name if pathlib.Path(name).is_absolute() else os.path.relpath(located(name), folder)
    shown = str(file.relative_to(folder) if file.is_relative_to(folder) else file)
    if crash.target == "gofuzz":
        return _with_go(crash, path, options.get("func", [""])[-1], shown)
    limits = {"timeout": "25"} if crash.kind == "hang" else {}  # the default is 20 minutes
    limits |= {flag: options[flag][-1] for flag in _FLAGS if flag in options}
    flags = [f"-{flag}={value}" for flag, value in limits.items()]
    own = options.get(harness_arguments.OPTION, [])
    own = [harness_arguments.END_OF_FLAGS, *own] if own else []
    if pattern.subject != "cargo":
        return shlex.join([path if "/" in path else f"./{path}", *flags, shown, *own])
    where = [] if path == "fuzz" else ["--fuzz-dir", path]
    words = ["cargo", "fuzz", "run", *where, *options.get("bin", ()), shown]
    if own:  # cargo-fuzz appends its input, which would then be ignored
        return shlex.join([*words, "--", *flags, shown, *own])
    return shlex.join([*words, "--", *flags] if flags else words)


def _with_go(crash: Crash, package: str, function: str, file: str) -> str:
    seed = pathlib.Path(package, "testdata", "fuzz", function, crash.id)
    limit = ["-timeout=25s"] if crash.kind == "hang" else []
    test = ["go", "test", "-C", package, *limit, f"-run=^{function}$/^{crash.id}$"]
    return f"{shlex.join(['install', '-Dm644', file, str(seed)])} && {shlex.join(test)}"
