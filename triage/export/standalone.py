"""Exports a crash as one test file, which fails until the bug is fixed.

The test calls the user's code, harness or Hypothesis test, and then needs no fuzzfarm. If only
fuzzfarm's checks, limits or detectors show the crash, the test runs `fuzz replay` instead.
"""

from __future__ import annotations

import os
import pathlib
import textwrap

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.output.presentation import layout
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.discovery import descriptions
from fuzzfarm.targets.discovery.registry import DESCRIPTIONS, Registry
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.targets.toolkit import notes
from fuzzfarm.triage.export import harness_tests, printable, properties, replay_tests, short_tests
from fuzzfarm.triage.export.cases import ExportCase, case_of
from fuzzfarm.triage.export.literals import as_docstring


def pytest_file(crash: Crash, registry: Registry, home: Home | None = None) -> str:
    """Return the source of a test file for `crash`. Raise FarmError if it can have none.

    `home` has the environments of pinned versions.
    """
    if described := os.environ.get(DESCRIPTIONS):
        return descriptions.recorded_test(pathlib.Path(described), crash.id)
    return source_of(case_of(crash, registry, home))


def source_of(case: ExportCase) -> str:
    """Return the source of the test file for a case, like `pytest_file`."""
    source = published(_unmasked_source(case))
    try:
        compile(source, file_name(case.crash), "exec")
    except (SyntaxError, ValueError) as error:
        raise FarmError(
            f"{case.crash.id} cannot be exported as a test: its code does not compile: {error}"
        ) from error
    return printable.python(source)


def file_name(crash: Crash) -> str:
    """Return a name for the crash's test file that pytest collects."""
    return f"test_{crash.id.replace('-', '_')}.py"


def _unmasked_source(case: ExportCase) -> str:
    crash = case.crash
    if case.short is not None:
        return short_tests.source_of(crash, case.short, case.subject, case.test)
    if case.examples:
        return _file(crash, [], properties.suite_parts(crash, case.check, case.examples))
    if case.call is not None:
        function = f"def {case.test}():\n{textwrap.indent(case.call.body, '    ')}"
        return _file(crash, [], [*case.call.top, function])
    if case.harness:
        values = notes.split(crash.example.failure.text)[0][: layout.BRIEF.steps]
        return _file(crash, [*values, harness_tests.NEEDS], harness_tests.parts(case))
    return _file(crash, [replay_tests.NEEDS], replay_tests.parts(case))


def _file(crash: Crash, remarks: list[str], parts: list[str]) -> str:
    origin = f"Fuzzing found {crash.id}"
    if crash.versions:
        origin += f" in {crash.package} {', '.join(crash.versions)}"
    replay = f"To replay it with fuzzfarm: {crash.replay}"
    docstring = as_docstring([crash.title, f"{origin}.", *remarks, replay])
    return f"{docstring}\n\nfrom __future__ import annotations\n\n" + "\n\n\n".join(parts) + "\n"
