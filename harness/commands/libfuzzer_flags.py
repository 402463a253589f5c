"""Translates libFuzzer's flags on the command line of `fuzz run` into the farm's options."""

from __future__ import annotations

import difflib
import re
from collections.abc import Callable, Collection, Sequence
from typing import Final

import click

from fuzzfarm.targets.support.errors import FarmError

_FLAG: Final = re.compile(r"-([a-z_]{2,})=(.*)", re.DOTALL)
_SAME: Final = {
    "runs": "--executions",
    "atheris_runs": "--executions",
    "max_total_time": "--seconds",
    "seed": "--seed",
    **dict.fromkeys(("jobs", "workers", "fork"), "--jobs"),
}
"""The flags that have an option with the same meaning. libFuzzer reads 0 or -1 as "not set"."""
_ALWAYS: Final = frozenset(
    """ignore_crashes ignore_timeouts ignore_ooms print_final_stats verbosity close_fd_mask reload
    print_funcs print_pcs report_slow_units create_missing_dirs""".split()  # noqa: SIM905 - shorter
)
"""The flags that ask for what the farm does anyway, or that only change libFuzzer's own output."""
_IGNORED: Final = {
    "artifact_prefix": "crashes are stored in the state directory; see `triage list` and --home",
    "exact_artifact_path": "crashes are stored in the state directory; see `triage export`",
    "print_coverage": "`fuzz coverage` shows the lines that the corpus covers",
    "error_exitcode": "a new crash gives exit code 1; see --fail-on",
    "timeout_exitcode": "a new hang gives exit code 1; see --fail-on",
}
_COMMANDS: Final = {
    "merge": "`fuzz corpus prune` keeps the inputs that add coverage; --seeds DIR adds a folder",
    "set_cover_merge": "`fuzz corpus prune` keeps the inputs that add coverage",
    "minimize_crash": "use `triage import FILE` and then `triage minimize CRASH`",
    "cleanse_crash": "use `triage import FILE` and then `triage minimize CRASH`",
    "seed_inputs": "put the files into a folder, and use --seeds DIR",
    "help": "use --help",
}
"""The flags that make libFuzzer do something other than fuzzing, each with our equivalent."""


class Command(click.Command):
    """A command that also accepts libFuzzer's flags, such as `-max_len=100`."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Translate the flags, and parse the result."""
        options = (it for it in self.params if isinstance(it, click.Option) and not it.is_flag)
        with_value = {name for option in options for name in option.opts}
        if not ctx.resilient_parsing:
            args = translated(args, with_value, lambda line: click.echo(line, err=True))
        return super().parse_args(ctx, args)


def translated(
    arguments: Sequence[str], with_value: Collection[str], warn: Callable[[str], None]
) -> list[str]:
    """Return the arguments with options in place of flags. `with_value` names those with a value.

    Raise FarmError for a flag that has no equivalent in a run.
    """
    result: list[str] = []
    for previous, argument in zip(("", *arguments), arguments, strict=False):
        flag = None if previous in with_value else _FLAG.fullmatch(argument)
        result += _options_for(flag[1], flag[2], warn) if flag else [argument]
    return result


def _options_for(name: str, value: str, warn: Callable[[str], None]) -> list[str]:
    from fuzzfarm.targets.toolkit.companions import FLAGS

    if name in FLAGS:
        return [f"--libfuzzer={name}={value}"]
    if name.endswith("runs") and value == "0":
        raise FarmError(f"-{name}=0 only runs the corpus: use `fuzz coverage` or `fuzz gate`")
    if name in _SAME:
        return [] if value in ("0", "-1") else [_SAME[name], value]
    if name in _IGNORED:
        warn(f"-{name} is ignored: {_IGNORED[name]}")
    elif name in _COMMANDS and value != "0":
        raise FarmError(f"-{name}={value} is not part of a run: {_COMMANDS[name]}")
    elif name not in (*_ALWAYS, *_COMMANDS) and not name.startswith("handle_"):
        near = difflib.get_close_matches(name, (*FLAGS, *_SAME), n=1)
        fix = f"did you mean -{near[0]}?" if near else "leave it out"
        raise FarmError(f"-{name}={value}: the farm does not support this libFuzzer flag: {fix}")
    return []
