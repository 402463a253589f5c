"""The command-line arguments of a harness, from `[tool.fuzzfarm.arguments]` or from after `--`.

They become options of the harness's selection, so each stored crash has them.
"""

from __future__ import annotations

import pathlib
import shlex
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.settings_tables import as_strings, as_table
from fuzzfarm.targets.support.user_code import split_options

OPTION: Final = "arg"
"""The option of a selection that is repeated for each argument."""
END_OF_FLAGS: Final = "-ignore_remaining_args=1"
"""The flag after which libFuzzer leaves the command line to the harness."""
TABLE: Final = "tool.fuzzfarm.arguments"
HOW_TO_PASS: Final = f"put them after -- on the command line, or into [{TABLE}]"


def options_for(
    harness: pathlib.Path, given: Mapping[str, Sequence[str]]
) -> dict[str, Sequence[str]]:
    """Return the options with a harness's arguments: the given ones, or else those in the settings.

    Raise FarmError if the settings are malformed.
    """
    return {OPTION: given.get(OPTION) or in_settings(harness)}


def require_use(arguments: Sequence[str], selections: Sequence[str]) -> None:
    """Raise FarmError if there are arguments, but none of the selections has received them."""
    received = (split_options(text.partition("==")[0])[1].get(OPTION) for text in selections)
    if arguments and list(arguments) not in received:
        raise FarmError(
            f"{shlex.join(arguments)}: only an atheris harness, a libFuzzer binary or a cargo-fuzz "
            "target takes arguments: name one by its path, or move the words in front of --"
        )


def in_settings(harness: pathlib.Path) -> Sequence[str]:
    """Return the arguments for the harness itself, or else for the nearest folder around it."""
    project = find_project(pathlib.Path.cwd())
    if project is None:
        return ()
    file, settings = project
    example = 'write "fuzz/fuzz_parse.py" = ["--dialect", "plain"]'
    mistake = f"{file}: {TABLE} must be a table: below [{TABLE}], {example}"
    table = as_table(settings.get("arguments", {}), mistake)
    for name, value in table.items():
        mistake = f"{file}: {name} in [{TABLE}] must be a list of strings: {example}"
        words = as_strings(value, mistake, allows_empty=True)
        if "\0" in "".join((name, *words)):
            raise FarmError(f"{file}: {name!r} in [{TABLE}] contains a NUL character: remove it")
    by_path = {(file.parent / name).resolve(): words for name, words in table.items()}
    path = harness.resolve()
    return next((by_path[it] for it in (path, *path.parents) if it in by_path), ())
