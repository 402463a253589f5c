"""The options that are part of the name of a function or harness, such as `--allow`.

Outputs show them after the name, so each command that such a name is pasted into takes them.
"""

from __future__ import annotations

import pathlib
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, TypeVar

import click

from fuzzfarm.harness.commands.options import libfuzzer_flags
from fuzzfarm.harness.planning import code_options, libfuzzer_arguments
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.targets.discovery import harness_arguments
from fuzzfarm.targets.discovery.own_code import Options, named_in
from fuzzfarm.targets.support.errors import FarmError

LIBFUZZER = (
    "Set a libFuzzer flag for the harnesses, such as max_len=100. Can be repeated. libFuzzer's own "
    "spelling, -max_len=100, works too."
)
ALLOW = "Treat this exception class as a function's deliberate rejection, too. Can be repeated."
ONLY_ALLOW = "Treat only this exception class as a function's rejection. Can be repeated."
INVERSE = "Check that a round trip through the function and this one preserves the value."
SAME_AS = (
    "Check that the function agrees with this one, which may be of another version: "
    "MODULE:FUNCTION, followed by @PACKAGE==VERSION or by @REVISION of Git."
)
FORMAT = "Generate the input of a function or harness with a built-in grammar, such as sql."
ROOT = "Report input that makes a function or harness open a path outside DIR. Can be repeated."
NO_DETECT = "Ignore this kind of injection: shell, eval, pickle, path or all. Can be repeated."
ISOLATED = "Isolate a harness too, and isolate a function or package whatever the settings allow."
_FIELDS: Final = (
    "libfuzzer",
    "arguments",
    "allow",
    "only_allow",
    "inverse",
    "same_as",
    "format",
    "roots",
    "no_detect",
    "isolated",
)
Function = TypeVar("Function", bound=Callable[..., Any])


def declared(command: Function) -> Function:
    """Add the options to a command. Their names are fields of `RunRequest`."""
    options = (
        click.option("--libfuzzer", multiple=True, metavar="NAME=VALUE", help=LIBFUZZER),
        libfuzzer_flags.arguments_option,
        click.option("--allow", multiple=True, metavar="EXCEPTION", help=ALLOW),
        click.option("--only-allow", multiple=True, metavar="EXCEPTION", help=ONLY_ALLOW),
        click.option("--inverse", metavar="MODULE:FUNCTION", help=INVERSE),
        click.option("--same-as", metavar="MODULE:FUNCTION", help=SAME_AS),
        click.option("--format", metavar="NAME", help=FORMAT),
        click.option("--root", "roots", multiple=True, type=pathlib.Path, metavar="DIR", help=ROOT),
        click.option("--no-detect", multiple=True, metavar="KIND", help=NO_DETECT),
        click.option("--isolated", is_flag=True, help=ISOLATED),
    )
    for option in reversed(options):
        command = option(command)
    return command


def given(values: Mapping[str, Any]) -> Options:
    """Return the options among a command's values. Raise FarmError if one is invalid."""
    request = RunRequest(**{name: values[name] for name in _FIELDS})
    if libfuzzer_arguments.runs_of(request.libfuzzer) is not None:
        raise FarmError("-runs applies only to fuzz run: leave it out")
    return {**libfuzzer_arguments.options_of(request.libfuzzer), **code_options.options_of(request)}


def require_use(options: Options, selections: Sequence[str]) -> None:
    """Raise FarmError if none of the selections has received an option."""
    harness_arguments.require_use(options.get(harness_arguments.OPTION, ()), selections)
    received = {name for selection in selections for name in named_in(selection)[1]}
    if unused := sorted(options.keys() - received):
        raise FarmError(
            f"the option {unused[0]} applies to nothing that is selected: leave it out, or name a "
            "function or harness that takes it"
        )
