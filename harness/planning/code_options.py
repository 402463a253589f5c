"""The options of a run that apply to functions and harnesses, such as `--inverse` and `--root`."""

from __future__ import annotations

import pathlib
from collections.abc import Callable, Sequence

from fuzzfarm.harness.jobs import permissions
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.targets.discovery import (
    default_subjects,
    harness_arguments,
    harness_formats,
    patterns,
)
from fuzzfarm.targets.discovery.own_code import has_isolation, named_in, short_form
from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.permissions import ISOLATE


def options_of(request: RunRequest) -> dict[str, Sequence[str]]:
    """Return the options that the request sets, by their names without leading dashes."""
    for root in request.roots:
        if not pathlib.Path(root).is_dir():
            raise FarmError(f"--root {root}: not a folder; name the folder that paths must stay in")
    single = {"inverse": request.inverse, "same-as": request.same_as, "format": request.format}
    options: dict[str, Sequence[str]] = {
        **{name: [value] for name, value in single.items() if value is not None},
        "allow": request.allow,
        "only-allow": request.only_allow,
        "root": [user_code.portable(pathlib.Path(root)) for root in request.roots],
        "no-detect": request.no_detect,
        ISOLATE: ["yes"] if request.isolated else [],
        harness_arguments.OPTION: request.arguments,
    }
    return {name: values for name, values in options.items() if values}


def warn_of_unfit(
    request: RunRequest, selections: Sequence[str], warn: Callable[[str], None]
) -> None:
    """Name each compiled function that `--format` has skipped, among others that take it."""
    for text in selections if request.format else ():
        is_skipped = harness_formats.OPTION not in named_in(text)[1]
        if is_skipped and front_ends.of(text).is_compiled and text not in request.selections:
            warn(f"{short_form(text)} runs without --format, which needs one []byte or string")


def require_use(request: RunRequest, selections: Sequence[str]) -> None:
    """Raise FarmError if an option applies to none of the selections.

    A selection that the user wrote out in full has its own options, so it does not count.
    """
    chosen = [front_ends.of(text) for text in selections if text not in request.selections]
    harness_arguments.require_use(request.arguments, selections)
    if request.isolated:
        _require_isolation(selections)
    for name in options_of(request):
        if name in (harness_arguments.OPTION, ISOLATE) or any(name in it.options for it in chosen):
            continue
        if name in ("allow", "only-allow") and (code := _code_subject(selections)):
            raise FarmError(
                f"--{name} does not apply to {code}: write '{code}?{name}=EXCEPTION', or add "
                f'{name} = ["EXCEPTION"] to its entry in [{default_subjects.TABLE}]'
            )
        takers = [it for it in map(front_ends.named, front_ends.FRONT_ENDS) if name in it.options]
        kinds = sorted({"a function" if it.generates_calls else "a harness" for it in takers})
        raise FarmError(
            f"--{name} applies only to {' or '.join(kinds)}, and none is selected: name one, as in "
            f"fuzz run mylib:parse --{name} ..."
        )


def _require_isolation(selections: Sequence[str]) -> None:
    """Raise FarmError for a selection that `--isolated` would leave with its usual access."""
    for text in selections:
        is_isolated_anyway = patterns.is_code(text) and not permissions.lifted_isolation()
        if not (has_isolation(text) or is_isolated_anyway):
            raise FarmError(
                "--isolated applies only to functions, packages and harnesses, and not to "
                f"{short_form(text)}: leave it out, or run that separately"
            )


def _code_subject(selections: Sequence[str]) -> str:
    """Return the first selection of the form `TARGET@MODULE:NAME`, or an empty string."""
    return next((short_form(text) for text in selections if patterns.is_code(text)), "")
