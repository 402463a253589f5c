"""Looks up the code that the stand-alone test of a crash has to run."""

from __future__ import annotations

import dataclasses
import pathlib
from typing import cast

from fuzzfarm.harness.crashes import subject_identity
from fuzzfarm.harness.crashes.crash import Crash, without_secrets
from fuzzfarm.harness.engines.registry import engine_of
from fuzzfarm.harness.failures.demonstration import TEST_REVISION, RegressionTest
from fuzzfarm.harness.failures.fingerprint import title
from fuzzfarm.harness.jobs import replay_cases
from fuzzfarm.harness.support.home import Home, default_root, open_home
from fuzzfarm.harness.workers.instrumentation.sys_monitoring import finds_atheris
from fuzzfarm.targets.discovery import harness_arguments, server_subjects
from fuzzfarm.targets.discovery.own_code import named_in
from fuzzfarm.targets.discovery.patterns import Pattern, parse
from fuzzfarm.targets.discovery.registry import Found, Registry
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.frontends.api.describing import application_entry
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import front_ends, injection, input_sequences, large_growth
from fuzzfarm.targets.toolkit.kinds import Fuzz, Subject, Wire
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings
from fuzzfarm.triage.export import isolated, servers
from fuzzfarm.triage.export.examples import ExportedExample, Replayers, examples_of, not_exportable
from fuzzfarm.triage.export.function_calls import CallSource, call_of
from fuzzfarm.triage.text import direct_command

_DETECTING = "fuzzfarm.harness.workers.injection.standalone:detecting"
_IN_SERVER = "fuzzfarm.harness.workers.server_probes:detecting"
_HARNESS = "fuzzfarm.targets.frontends.pyharness.standalone"


@dataclasses.dataclass(frozen=True, slots=True)
class ExportCase:
    """A crash, with the definitions of the check and the subject that it failed on."""

    crash: Crash
    pattern: Pattern
    found: Found
    check: Fuzz | Wire
    subject: Subject
    harness: str = ""
    """The path of the user's atheris harness, if that is the subject."""
    call: CallSource | None = None
    """The code that replaces the check and the adapter, if the subject is a named function."""
    server: ServerSettings | None = None
    """The entry of the user's server, if that is the subject."""
    examples: tuple[ExportedExample, ...] = ()
    """The test cases, if the check is a Hypothesis test."""
    short: RegressionTest | None = None
    """The test that replaces the check and the adapter, if a built-in target has written one."""

    @property
    def is_of_suite(self) -> bool:
        """Whether the crash is a failure of the user's own Hypothesis tests."""
        return engine_of(self.check).capabilities.tests_project

    @property
    def function(self) -> str:
        """The reference to the check's function, or to the one that makes its state machine."""
        return getattr(self.check, "machine", "") or self.check.check

    @property
    def starts_server(self) -> bool:
        """Whether the test starts a server or an application. It then imports fuzzfarm."""
        return self.server is not None and not self.server.address

    @property
    def arguments(self) -> list[str]:
        """The command-line arguments of the harness."""
        return named_in(self.crash.example.selection)[1].get(harness_arguments.OPTION, [])

    @property
    def is_isolated(self) -> bool:
        """Whether the test needs its own process. A harness runs as `__main__`, so it does."""
        if self.short is not None:
            return False
        if self.server and self.server.app and self.server.has_prerequisites:
            return True  # another test may have imported the application with another database
        return bool(self.harness or (self.call and self.detector)) or isolated.is_wanted(self.crash)

    @property
    def test(self) -> str:
        """The name of the test function."""
        return f"test_{self.crash.id.replace('-', '_')}"

    @property
    def detector(self) -> str:
        """The injection detector that reported the crash, which the test needs too, or ""."""
        return injection.detector_of(self.crash.example.failure.about)

    @property
    def roots(self) -> tuple[str, ...]:
        """The folders that the path detector allows, as the user's project names them."""
        given = named_in(self.crash.example.selection)[1].get("root")
        return tuple(given or self.check.roots)

    @property
    def references(self) -> tuple[str, ...]:
        """The functions that the test calls."""
        usual = () if self.call else (self.function, self.subject.adapter)
        late = [servers.SETTLE] * self.starts_server
        detecting = _IN_SERVER if self.server and self.server.command else _DETECTING
        return (*usual, *[detecting] * bool(self.detector), *late)

    @property
    def is_row(self) -> bool:
        """Whether the crash occurs only after earlier inputs in the same process."""
        return len(input_sequences.split(self.crash.data)) > 1


def case_of(
    crash: Crash, registry: Registry, home: Home | None, shared: Replayers | None = None
) -> ExportCase:
    """Return what the test of a crash runs. Raise FarmError if it cannot be exported."""
    _require_usable_input(crash)
    stored = crash
    crash = subject_identity.followed(crash)
    pattern = parse(crash.example.selection)
    found = registry.found.get(pattern.target)
    if found is None:
        broken = [item.error for item in registry.broken if item.name == pattern.target]
        raise FarmError(
            f"{crash.id} cannot be exported as a test: "
            + (str(broken[0]) if broken else f"target {pattern.target!r} was not found")
        )
    if pattern.fault:
        raise FarmError(
            f"{crash.id} is caused by the injected bug {pattern.fault}, which exists only in "
            f"fuzzfarm, so it cannot be exported: replay it with 'fuzz replay {crash.id}'"
        )
    check = found.target.checks.get(pattern.check or "")
    subject = found.target.subjects.get(pattern.subject or "")
    if check is None or subject is None:
        raise FarmError(
            f"{crash.id} cannot be exported as a test: target {found.name} no longer has the "
            f"check or subject of {crash.example.selection}"
        )
    _require_python(crash, found)
    is_server = pattern.subject == server_subjects.SUBJECT and bool(subject.describe)
    is_repeatable = not engine_of(check).capabilities.repeats_trials
    if subject.of_target:
        (item,) = select([crash.example.selection.partition("==")[0]], registry)
        subject = item.subject
        check = item.check
        if item.program is not None:
            raise FarmError(
                f"{crash.id} is a crash of a program, which has no pytest test: store it as a "
                f"regression input with 'triage keep {crash.id}', or paste the calls that "
                f"'triage show {crash.id}' prints into a test of your own"
            )
    has_moved = crash.example.selection != stored.example.selection
    is_in_process = subject.of_target or not subject.argument
    if found.target.explainer and is_in_process and (has_moved or not _is_explained(crash)):
        crash = _demonstrated_again(crash, registry, home or open_home(default_root()))
    demonstration = crash.example.failure.demonstration
    if demonstration and demonstration.test:
        short = demonstration.test
        return ExportCase(crash, pattern, found, cast("Fuzz", check), subject, short=short)
    if engine_of(check).inputs.is_choices and not front_ends.named(found.name).generates_calls:
        case = ExportCase(crash, pattern, found, cast("Fuzz", check), subject)
        return _with_examples(case, registry, home or open_home(default_root()), shared)
    if subject.of_target:
        return ExportCase(crash, pattern, found, cast("Fuzz", check), subject)
    if found.runs_named_code and not is_server and is_repeatable:
        return _named_case(crash, pattern, registry, home)
    if what := engine_of(check).not_exportable:
        raise FarmError(
            f"{crash.id} is {what}, so it cannot be exported as a test: replay it with 'fuzz "
            f"replay {crash.id}', or store it as a regression input with 'triage keep {crash.id}'"
        )
    server = server_subjects.entry_named(pattern.argument) if is_server else None
    if found.built_in and pattern.subject == server_subjects.APPLICATION and subject.describe:
        server = application_entry(pattern.argument)
    return ExportCase(crash, pattern, found, cast("Fuzz | Wire", check), subject, server=server)


def _require_python(crash: Crash, found: Found) -> None:
    command = direct_command(crash, pathlib.Path("INPUT"), pathlib.Path.cwd())
    if command and front_ends.named(found.name).is_compiled:
        raise FarmError(
            f"{crash.id} is a crash of native code, which has no pytest test: store it as a "
            f"regression input with 'triage keep {crash.id}', or run its input with: {command}"
        )


def _is_explained(crash: Crash) -> bool:
    found = crash.example.failure.demonstration
    return found is not None and (found.test is None or found.test.revision == TEST_REVISION)


def _demonstrated_again(crash: Crash, registry: Registry, home: Home) -> Crash:
    """Return a crash with the demonstration of a new replay, if that fails in the same way.

    The crash may be older than today's tests, or its subject may have moved.
    """
    example = crash.example
    try:
        job = replay_cases.job_of(replay_cases.of_crash(crash, registry), registry, home)
    except FarmError:  # the subject is not installed here, which only a short test would need
        return crash
    with replay_cases.replaying(home, job) as replayer:
        failure = replayer.run(crash.data).failure
    stored = example.failure
    if failure is None or failure.type != stored.type or failure.about != stored.about:
        return crash
    failure = dataclasses.replace(stored, demonstration=failure.demonstration)
    example = dataclasses.replace(example, failure=failure, title=title(failure, example.own))
    return without_secrets(dataclasses.replace(crash, example=example))


def _require_usable_input(crash: Crash) -> None:
    if crash.kind == "leak":
        raise FarmError(
            f"{crash.id} is a leak, which a single execution cannot show: use "
            f"`triage keep {crash.id}`, so that every run checks it"
        )
    if crash.example.has_secret:
        raise FarmError(
            f"{crash.id} cannot be exported as a test, because its input contains a secret: "
            "replay it with "
            f"'fuzz replay {crash.id}'"
        )


def _with_examples(
    case: ExportCase, registry: Registry, home: Home, shared: Replayers | None
) -> ExportCase:
    """Return the case of a Hypothesis test with its examples, which takes a replay."""
    crash = case.crash
    is_own = case.is_of_suite or case.subject.of_target
    if not is_own and (case.found.built_in or case.subject.describe):
        raise not_exportable(crash, "it is a Hypothesis test case of a built-in target or a server")
    if case.detector:
        raise not_exportable(crash, f"only fuzzfarm's detector for {case.detector} shows it")
    with Replayers() as own:
        replayer = (shared or own).of(crash, registry, home)
        return dataclasses.replace(case, examples=tuple(examples_of(crash, replayer)))


def _named_case(
    crash: Crash, pattern: Pattern, registry: Registry, home: Home | None
) -> ExportCase:
    """Return the case that runs the user's function or harness without fuzzfarm."""
    (item,) = select([crash.example.selection.partition("==")[0]], registry)
    check = cast("Fuzz", item.check)
    if front_ends.named(item.found.name).generates_calls:
        call = call_of(crash, registry, home or open_home(default_root()))
        return ExportCase(crash, pattern, item.found, check, item.subject, call=call)
    name = "time_harness" if large_growth.requested(crash.example.data) else "call_harness"
    check = dataclasses.replace(check, check=f"{_HARNESS}:{name}")
    load = "load_harness" if finds_atheris() else "load_harness_anywhere"
    subject = dataclasses.replace(item.subject, adapter=f"{_HARNESS}:{load}")
    return ExportCase(crash, pattern, item.found, check, subject, named_in(item.name)[0])
