"""`fuzz replay`: runs a stored crash or input files again in clean processes."""

from __future__ import annotations

import dataclasses
import enum
import json
import linecache
import os
import pathlib
import re
from collections.abc import Sequence
from typing import Any, Final, NamedTuple

import click

from fuzzfarm.harness.commands.options import (
    completion,
    help_texts,
    libfuzzer_flags,
    selection_options,
)
from fuzzfarm.harness.commands.options.sandbox_option import consent, no_sandbox
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.engines.reproducers import Failing
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.fingerprint import title
from fuzzfarm.harness.failures.masked import Scope, line_of, masked
from fuzzfarm.harness.jobs import input_files, replay_cases, replay_evidence
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import ReplayOutcome
from fuzzfarm.harness.jobs.replay_cases import ReplayCase
from fuzzfarm.harness.output.presentation import presenting, stacks
from fuzzfarm.harness.output.wording import counted, kind_name
from fuzzfarm.harness.support.home import Home, default_root, open_home
from fuzzfarm.harness.support.subcommands import python_option
from fuzzfarm.targets.discovery import harness_arguments
from fuzzfarm.targets.discovery.hypothesis_files import has_tests, is_test
from fuzzfarm.targets.discovery.own_code import (
    Options,
    names_target,
    recognized,
    selection_of,
    selections_of,
    short_form,
    suite_of,
    with_isolation,
)
from fuzzfarm.targets.discovery.registry import Registry, discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit.permissions import ISOLATE

_CRASH: Final = re.compile(r"crash-.*|[0-9a-f]+")
TIMES = "Replay N times, each time in a new process."
PYTEST = "Replay on the Hypothesis tests that pytest collects from PATH, which may have options."
CONVERT = "Rewrite each file that has only a generator's decisions with the values that they give."
VERBOSE = "Also print the decorators that reproduce a Hypothesis test case."


def _complete(ctx: click.Context, parameter: click.Parameter, incomplete: str) -> Any:
    """Complete a crash ID as the first argument, and a selection after it."""
    complete = completion.selections if ctx.params.get("words") else completion.crashes
    return complete(ctx, parameter, incomplete)


@click.command("replay", cls=libfuzzer_flags.WithHarnessFlags, common="times verbose json")
@click.argument(
    "words",
    nargs=-1,
    required=True,
    metavar="CRASH-ID|PATH... [SELECTION]",
    shell_complete=_complete,
)
@click.option("--pytest", "suite", metavar="PATH", help=PYTEST)
@selection_options.declared
@click.option("--times", type=int, default=1, show_default=True, metavar="N", help=TIMES)
@click.option("--with", "with_", multiple=True, metavar="REQUIREMENT", help=help_texts.WITH)
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_OBJECT)
@click.option("--verbose", "-v", "is_verbose", is_flag=True, help=VERBOSE)
@click.option("--convert", is_flag=True, help=CONVERT)
@python_option
@consent
@no_sandbox
def command(
    words: tuple[str, ...],
    suite: str | None,
    times: int,
    with_: tuple[str, ...],
    home: pathlib.Path | None,
    **others: Any,
) -> int:
    """Replay a stored crash, input files or folders of inputs in clean processes.

    \b
    Examples:
      fuzz replay crash-123              # replay a stored crash
      fuzz replay input.bin mylib:parse  # run a function on one file

    CRASH-ID names a stored crash, which runs on the subject and version that it was found on. Each
    PATH is a file with one input, or a folder that is searched recursively. SELECTION is
    TARGET[:CHECK][@SUBJECT[==VERSION]], a harness or a function. It is required for a PATH, and
    overrides the selection of a stored crash. It may also come first, as with libFuzzer.

    Among many files, those that pass share a process, unless --times is above 1. Any other runs
    again in a clean process, which decides.

    Prints the stack trace of each distinct failure, and exits with code 1 if an input fails. Exits
    with code 0 if all inputs pass. Nothing is stored.
    """
    as_json = others["as_json"]
    is_verbose = others["is_verbose"]
    options = selection_options.given(others)
    if times < 1:
        raise FarmError(f"--times {times}: give a number of 1 or more")
    store = open_home(home or default_root())
    registry = discover()
    inputs, selection = (words, suite_of(suite)) if suite else divided_arguments(words)
    if (files := _files(inputs, selection, needs_files=others["convert"])) is not None:
        from fuzzfarm.harness.commands import replay_many

        assigned = assigned_arguments(files, selection or "", options, registry)
        selection_options.require_use(options, list(assigned))
        work = [
            (replay_cases.job_of(ReplayCase(b"", text, with_), registry, store), own)
            for text, own in assigned.items()
        ]
        if others["convert"]:
            replay_many.convert(store, work)
        return replay_many.replay(store, work, times, as_json=as_json, is_verbose=is_verbose)
    case = _case(store, inputs[0], selection, registry, options)
    selection_options.require_use(options, [case.selection])
    if with_:
        case = dataclasses.replace(case, requirements=with_)
    job = replay_cases.job_of(case, registry, store)
    if case.fingerprint is None and job.usual_engine.inputs.review:
        _review(job, input_files.Input(inputs[0], case.data))
    outcomes: list[ReplayOutcome] = []
    for _ in range(times):
        with replay_cases.replaying(store, job) as replays:
            case, outcome = replay_evidence.first_failure(replays, job, case)
            outcomes.append(outcome)
        if not as_json and (len(outcomes) == 1 or outcomes[-1].failure is None):
            _print_outcome(job, case, outcomes[-1], is_verbose=is_verbose)
    failed = sum(outcome.failure is not None for outcome in outcomes)
    if as_json:
        click.echo(json.dumps(_record(job, case, outcomes), indent=2))
    elif times > 1:
        click.echo(f"{failed} of {times} replays failed")
    return 1 if failed else 0


def _review(job: Job, item: input_files.Input) -> None:
    """Print a warning about a file. Raise FarmError if the job cannot use the file."""
    item = input_files.checked(job, item)
    if item.problem:
        raise FarmError(f"{item.name}: {item.problem}")
    if item.warning:
        click.echo(f"{item.name}: {item.warning}", err=True)


def _record(job: Job, case: ReplayCase, outcomes: Sequence[ReplayOutcome]) -> dict[str, object]:
    """Return the object that `--json` prints: the first failure and the number of failures."""
    failing = [outcome for outcome in outcomes if outcome.failure is not None]
    first = failing[0] if failing else ReplayOutcome()
    failure = first.failure and masked(first.failure, Scope(own=_own(job)), case.data)
    return {
        "job": job.name,
        "version": job.subject_version,
        "size_bytes": len(case.data),
        "failed": len(failing),
        "tries": len(outcomes),
        "title": title(failure, _own(job)) if failure else None,
        "kind": failure.kind if failure else None,
        "fingerprint": line_of(failure, _own(job)) if failure else None,
        "same": None if case.fingerprint is None else case.is_shown_by(first),
        "trace": failure.text if failure else None,
    }


def _files(
    inputs: Sequence[str], selection: str | None, *, needs_files: bool
) -> list[pathlib.Path] | None:
    """Return the files of a folder or of several paths, or None for a crash ID or a single file.

    Raise FarmError if a path is missing, and MissingError if the folders are empty.
    """
    first = inputs[0]
    is_folder = is_input(first) and pathlib.Path(first).is_dir()
    if needs_files and not is_input(first):
        raise FarmError(f"--convert takes files, but {first} is none: name regression inputs")
    if len(inputs) == 1 and not (is_folder or needs_files):
        return None
    if selection is None:
        raise _needs_selection(first, "folder" if is_folder else "file")
    for text in inputs:
        if not os.path.lexists(text):
            raise FarmError(
                f"{text} does not exist: name files or folders of inputs, or a single crash ID"
            )
    if files := input_files.files_in(map(pathlib.Path, inputs)):
        return files
    raise MissingError(
        f"there is no input in {', '.join(inputs)}, so nothing was tested: name a folder with files"
    )


def _case(
    store: Home, what: str, selection: str | None, registry: Registry, options: Options
) -> ReplayCase:
    if not os.path.isfile(what):  # noqa: PTH113 - pathlib raises an error for a very long text
        if selection and not may_be_crash(what):
            raise FarmError(f"{what} is no file, folder or crash ID: correct the name")
        crash = crashes.load(store, what)
        if selection:
            selection = selection_of(selection, crash.example.selection, options=options)
        elif options.keys() - {harness_arguments.OPTION, ISOLATE}:
            raise FarmError(
                f"{crash.id} runs with the options that it was found with: name the function or "
                "harness to give others"
            )
        arguments = options.get(harness_arguments.OPTION, ())
        case = replay_cases.of_crash(crash, registry, selection, arguments)
        (chosen,) = with_isolation([case.selection], options)
        return dataclasses.replace(case, selection=chosen)
    if selection is None:
        raise _needs_selection(what, "file")
    item = input_files.read(pathlib.Path(what))
    if item.problem:
        raise FarmError(f"{what}: {item.problem}; name a crash ID or another file")
    return ReplayCase(item.data, selection_of(selection, options=options, data=item.data))


def _needs_selection(path: str, kind: str) -> FarmError:
    return FarmError(
        f"{path} is a {kind}, so it needs a selection to run on, e.g. fuzz replay {path} resp:parse"
    )


def _print_outcome(job: Job, case: ReplayCase, outcome: ReplayOutcome, *, is_verbose: bool) -> None:
    name = short_form(job.name)
    if is_verbose or not _is_shown_as_calls(job, case, outcome):
        name += f" with {counted(len(case.data), 'byte')}"
    if case.found_on not in ("", job.subject_version):
        click.echo(
            f"found on version {case.found_on}, which is not on a package index; "
            f"replayed on the installed version {job.subject_version}"
        )
    if outcome.failure is None:
        click.echo(f"{name}: did not fail")
        return
    failure = masked(outcome.failure, Scope(own=_own(job)), case.data)
    shown = _with_stored_cause(failure, case) if case.is_shown_by(outcome) else failure
    failing = Failing(job.selected.found.name, case.data, shown)
    click.echo(stacks.of_replay(failing, _own(job), is_verbose=is_verbose))
    click.echo(f"{name}: {kind_name(failure.kind)}: {title(failure, _own(job))}")
    if case.fingerprint is not None:
        same = case.is_shown_by(outcome)
        click.echo(
            "this failure matches the stored crash"
            if same
            else "this failure DIFFERS from the stored crash"
        )


def _is_shown_as_calls(job: Job, case: ReplayCase, outcome: ReplayOutcome) -> bool:
    """Return whether the output shows calls, whose arguments have other sizes than the input."""
    if job.usual_engine.inputs.is_choices:
        return True
    if outcome.failure is None:
        return False
    failing = Failing(job.selected.found.name, case.data, outcome.failure)
    return presenting.of_failure(failing).reproducer.is_encoded


def _with_stored_cause(failure: Failure, case: ReplayCase) -> Failure:
    """Add the suspected lines, which only a run can find, unless they have been edited since."""
    stored = case.crash.example.failure.case if case.crash else None
    if failure.case is None or stored is None or stored.cause is None:
        return failure
    if any(linecache.getline(at.file, at.line).strip() != at.code for at in stored.cause.lines):
        return failure
    return dataclasses.replace(failure, case=dataclasses.replace(failure.case, cause=stored.cause))


def _own(job: Job) -> tuple[str, ...]:
    return job.selected.subject.instrument


class ReplayArguments(NamedTuple):
    """A crash ID or the paths of inputs, and the selection to run them on, if one was given."""

    inputs: tuple[str, ...]
    selection: str | None


class _Likeness(enum.IntEnum):
    """The strength of the evidence that an argument is a selection and not an input."""

    NONE = 0
    UNUSABLE_CODE = 1
    TESTS = 2
    CERTAIN = 3


def divided_arguments(words: Sequence[str]) -> ReplayArguments:
    """Return the inputs and the selection, which comes last unless the first word is clearly one.

    Raise FarmError if there are several paths but no selection.
    """
    first, last = words[0], words[-1]
    if len(words) == 1:
        return ReplayArguments((first,), None)
    if len(words) == 2 and not is_input(first) and may_be_crash(first):
        return ReplayArguments((first,), last)
    of_last = _likeness(last)
    if of_last < _Likeness.CERTAIN and _likeness(first) > of_last:  # libFuzzer's order
        return ReplayArguments(tuple(words[1:]), first)
    is_path = os.path.lexists(last) and not last.endswith(".py") and not names_target(last)
    if of_last is _Likeness.NONE and is_path and not _has_python_tests(pathlib.Path(last)):
        raise FarmError(
            f"{last} is no harness, function or test, so the inputs need a selection to run on, "
            f"e.g. fuzz replay {first} fuzz/fuzz_parse.py"
        )
    return ReplayArguments(tuple(words[:-1]), last)


def assigned_arguments(
    files: Sequence[pathlib.Path], text: str, options: Options, registry: Registry
) -> dict[str, list[pathlib.Path]]:
    """Return the files for each selection that the text stands for.

    There may be several only if each file lies in the folder of one of them, such as
    `testdata/fuzz/NAME` of a Go function. Otherwise raise FarmError.
    """
    texts = selections_of(text)
    owners: dict[pathlib.Path, str] = {}
    for one in texts if texts[1:] and not options else ():
        described = select([one], registry)[0].subject.described
        if described is not None and described.regressions:
            owners[pathlib.Path(described.regressions).resolve()] = one
    found: dict[str, list[pathlib.Path]] = {}
    for file in files:
        owner = owners.get(file.parent.resolve())
        if owner is None:
            data = input_files.read(files[0]).data
            return {selection_of(text, options=options, data=data): list(files)}
        found.setdefault(owner, []).append(file)
    return found


def may_be_crash(word: str) -> bool:
    """Return whether a word has the form of a crash ID, or of the start of one."""
    return _CRASH.fullmatch(word.strip().lower()) is not None


def is_input(word: str) -> bool:
    """Return whether a word is the path of an input or a folder of inputs."""
    return os.path.lexists(word) and not os.path.lexists(f"{word}/crash.json")


def _likeness(word: str) -> _Likeness:
    exists = os.path.lexists(word)
    if not exists and (":" in word or "@" in word or names_target(word)):
        return _Likeness.CERTAIN
    try:
        if recognized(word):
            return _Likeness.CERTAIN
    except FarmError:  # such as an executable without libFuzzer, which may also be an input
        return _Likeness.UNUSABLE_CODE
    path = pathlib.Path(word)
    is_suite = exists and (has_tests(path) if path.is_dir() else is_test(path))
    return _Likeness.TESTS if is_suite else _Likeness.NONE


def _has_python_tests(path: pathlib.Path) -> bool:
    """Return whether a folder has Python files, which may get Hypothesis through a helper."""
    return path.is_dir() and any(path.rglob("*.py"))
