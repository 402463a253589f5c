"""Builds the command that reproduces a harness's crash with atheris alone."""

from __future__ import annotations

import os
import pathlib
import shlex

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.targets.discovery import harness_arguments
from fuzzfarm.targets.discovery.own_code import named_in
from fuzzfarm.targets.support.user_code import located
from fuzzfarm.targets.toolkit import injection, input_sequences


def command(crash: Crash, file: pathlib.Path, folder: pathlib.Path) -> str:
    """Return the command to run in `folder`, where `file` holds the input, or "" if there is none.

    atheris cannot show a leak or a sequence of inputs, and would execute an injection.
    """
    example = crash.example
    if crash.target != "pyharness" or crash.kind == "leak" or example.has_secret:
        return ""
    if injection.detector_of(example.failure.about) or input_sequences.split(crash.data)[1:]:
        return ""
    name, options = named_in(example.selection)
    harness = os.path.relpath(located(name), folder)
    limit = ["-timeout=25"] if crash.kind == "hang" else []  # the default is 20 minutes
    shown = file.relative_to(folder) if file.is_relative_to(folder) else file
    return shlex.join(
        ["python", harness, *options.get(harness_arguments.OPTION, ()), *limit, str(shown)]
    )
