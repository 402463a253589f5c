"""Translates libFuzzer's flags, and a harness's arguments after `--`, into the farm's options."""

from __future__ import annotations

import difflib
import os
import re
from collections.abc import Callable, Collection, Sequence
from typing import Final

import click

from fuzzfarm.harness.support.help_pages import GroupedOptions
from fuzzfarm.targets.discovery.harness_arguments import END_OF_FLAGS
from fuzzfarm.targets.support.errors import FarmError

_FLAG: Final = re.compile(r"-([a-z_]{2,})=(.*)", re.DOTALL)
_RUNS: Final = ("runs", "atheris_runs")
_SAME: Final = {
    "max_total_time": "--seconds",
    "seed": "--seed",
    **dict.fromkeys(("jobs", "workers", "fork"), "--jobs"),
}
"""The flags that have an option with the same meaning. libFuzzer reads 0 or -1 as "not set"."""
_IGNORED: Final = {
    "artifact_prefix": "crashes are stored in the state directory; see `triage list` and --home",
    "exact_artifact_path": "crashes are stored in the state directory; see `triage export`",
    "print_coverage": "`fuzz coverage` shows the lines that the corpus covers",
    "error_exitcode": "a crash gives exit code 1; see --fail-on",
    "timeout_exitcode": "a hang gives exit code 1; see --fail-on",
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
_UNSUPPORTED: Final = frozenset(
    """analyze_dict collect_data_flow data_flow_trace dump_coverage exit_on_item exit_on_src_pos
    features_dir focus_function fork_corpus_groups merge_control_file mutation_graph_file
    print_corpus_stats print_full_coverage purge_allocator_interval reduce_depth stop_file
    trace_malloc""".split()  # noqa: SIM905 - a list would take one line for each flag
)
"""libFuzzer's other flags, which must not be taken for arguments of a harness."""


class CommandWithFlags(GroupedOptions):
    """A command that also accepts libFuzzer's flags, and the arguments of a harness after `--`."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Translate the flags, and parse the result."""
        options = (it for it in self.params if isinstance(it, click.Option) and not it.is_flag)
        with_value = {name for option in options for name in option.opts}
        if not ctx.resilient_parsing:
            args = self.translated(args, with_value)
        return super().parse_args(ctx, args)

    def translated(self, arguments: Sequence[str], with_value: Collection[str]) -> list[str]:
        """Return the arguments as click has to see them."""
        return translated(arguments, with_value, lambda line: click.echo(line, err=True))


class WithoutFlags(CommandWithFlags):
    """A command that accepts the arguments of a harness after `--`, but no flags of libFuzzer."""

    def translated(self, arguments: Sequence[str], with_value: Collection[str]) -> list[str]:
        """Return the arguments as click has to see them."""
        before, after = _split(arguments, with_value)
        return [*before, *_after_dashes(after, _positional(before, with_value), None)]


class WithHarnessFlags(WithoutFlags):
    """A command that also accepts the flags that belong to a harness, such as `-max_len`."""

    def translated(self, arguments: Sequence[str], with_value: Collection[str]) -> list[str]:
        """Return the arguments as click has to see them."""
        from fuzzfarm.targets.toolkit.binaries.companions import FLAGS

        words = list(arguments)
        before, _ = _split(arguments, with_value)
        for at, (previous, word) in enumerate(zip(("", *before), before, strict=False)):
            flag = _FLAG.fullmatch(word)
            if flag and flag[1] in FLAGS and previous not in with_value:
                words[at] = f"--libfuzzer={flag[1]}={flag[2]}"
        return super().translated(words, with_value)


arguments_option = click.option(
    "--arg",
    "arguments",
    multiple=True,
    metavar="WORD",
    help="Pass this argument to the harness. Can be repeated. The words after -- are passed too.",
)


def translated(
    arguments: Sequence[str], with_value: Collection[str], warn: Callable[[str], None]
) -> list[str]:
    """Return the arguments with options in place of flags and of the words after `--`.

    `with_value` names the options with a value. Raise FarmError for a flag that has no equivalent
    in a run.

    >>> translated(["x.py", "--", "-seed=1", "--mode", "a"], (), print)
    ['x.py', '--seed', '1', '--arg=--mode', '--arg=a']
    """
    before, after = _split(arguments, with_value)
    result: list[str] = []
    for previous, argument in zip(("", *before), before, strict=False):
        flag = None if previous in with_value else _FLAG.fullmatch(argument)
        result += _options_for(flag[1], flag[2], warn) if flag else [argument]
    return [*result, *_after_dashes(after, _positional(before, with_value), warn)]


def _split(
    arguments: Sequence[str], with_value: Collection[str]
) -> tuple[Sequence[str], Sequence[str]]:
    """Return the words before and after the first `--` that is not the value of an option."""
    for at, (previous, word) in enumerate(zip(("", *arguments), arguments, strict=False)):
        if word == "--" and previous not in with_value:
            return arguments[:at], arguments[at + 1 :]
    return arguments, ()


def _positional(words: Sequence[str], with_value: Collection[str]) -> list[str]:
    pairs = zip(("", *words), words, strict=False)
    return [word for previous, word in pairs if previous not in with_value and word[:1] != "-"]


def _is_positional(word: str, earlier: Sequence[str]) -> bool:
    """Return whether a word after `--` is a selection or a corpus folder."""
    if word[:1] == "-":
        return os.path.lexists(word)
    is_folder = os.path.isdir(word)  # noqa: PTH112 - pathlib raises an error for a very long text
    return is_folder or not any(map(_takes_arguments, earlier)) or _takes_arguments(word)


def _takes_arguments(word: str) -> bool:
    from fuzzfarm.targets.discovery.own_code import selections_of
    from fuzzfarm.targets.toolkit import front_ends

    try:
        return front_ends.of(selections_of(word)[0]).takes_arguments
    except FarmError:  # the command reports this if the word is used as a selection
        return False


def _after_dashes(
    words: Sequence[str], earlier: Sequence[str], warn: Callable[[str], None] | None
) -> list[str]:
    """Return the options and positional arguments for the words after `--`.

    libFuzzer's flags keep their meaning unless `warn` is None. So do the selections and folders
    that precede the harness's first argument. All words after a second `--` belong to the harness.
    """
    options: list[str] = []
    positional: list[str] = []
    own: list[str] = []
    for at, word in enumerate(words):
        flag = _FLAG.fullmatch(word)
        if word in ("--", END_OF_FLAGS):
            own += words[at + 1 :]
            break
        if flag and warn and _is_of_libfuzzer(flag[1]):
            options += _options_for(flag[1], flag[2], warn)
        elif not own and _is_positional(word, earlier):
            positional.append(word)
        else:
            own.append(word)
    return [*options, *(f"--arg={it}" for it in own), *(["--", *positional] if positional else ())]


def _is_of_libfuzzer(name: str) -> bool:
    """Return whether a name is that of a libFuzzer flag, or a likely misspelling of one."""
    from fuzzfarm.targets.toolkit.binaries.companions import FLAGS, NEEDLESS_FLAGS

    names = (*FLAGS, *_SAME, *_RUNS, *NEEDLESS_FLAGS, *_IGNORED, *_COMMANDS, *_UNSUPPORTED)
    is_near = bool(difflib.get_close_matches(name, names, n=1, cutoff=0.85))
    return is_near or name.startswith(("handle_", "entropic_"))


def _options_for(name: str, value: str, warn: Callable[[str], None]) -> list[str]:
    from fuzzfarm.targets.toolkit.binaries.companions import FLAGS, NEEDLESS_FLAGS

    if name in FLAGS:
        return [f"--libfuzzer={name}={value}"]
    if name in _RUNS:
        return [f"--libfuzzer=runs={value}"]
    if name in _SAME:
        if _SAME[name] == "--jobs" and not re.fullmatch(r"-1|\d+", value):
            raise FarmError(f"-{name}={value} is invalid: give a whole number of 0 or more")
        return [] if value in ("0", "-1") else [_SAME[name], value]
    if name in _IGNORED:
        warn(f"-{name} is ignored: {_IGNORED[name]}")
    elif name in _COMMANDS and value != "0":
        raise FarmError(f"-{name}={value} is not part of a run: {_COMMANDS[name]}")
    elif name not in (*NEEDLESS_FLAGS, *_COMMANDS) and not name.startswith("handle_"):
        near = difflib.get_close_matches(name, (*FLAGS, *_SAME, *_RUNS), n=1)
        fix = f"did you mean -{near[0]}?" if near else "leave it out"
        raise FarmError(f"-{name}={value}: the farm does not support this libFuzzer flag: {fix}")
    return []
