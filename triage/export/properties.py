"""Writes the examples of a Hypothesis test as regression tests that plain pytest runs."""

from __future__ import annotations

import base64
import functools
import importlib.resources
import math
import os
import re
import textwrap
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.meaning import Step
from fuzzfarm.harness.workers.protocol.case_log import GivenSite, RuleCall
from fuzzfarm.targets.support.stored_choices import bound_of
from fuzzfarm.targets.toolkit.kinds import Check
from fuzzfarm.triage.export import original_files
from fuzzfarm.triage.export.cases import ends_pytest
from fuzzfarm.triage.export.examples import ExportedExample, call, keywords, not_exportable
from fuzzfarm.triage.export.literals import in_docstring

_STANDARD: Final = (
    "contextlib",
    "functools",
    "importlib.util",
    "inspect",
    "multiprocessing",
    "pathlib",
    "resource",
    "runpy",
    "sys",
    "types",
    "unittest.mock",
)
_FROM_HYPOTHESIS: Final = (
    "from hypothesis import HealthCheck, Phase, given, settings",
    "from hypothesis import strategies as st",
)
_SEARCH: Final = """\
# The original tests are imported from the project around this file or the working directory.
FOLDERS = (*pathlib.Path(__file__).resolve().parents, pathlib.Path.cwd(){root})
ROOT = next((it for it in FOLDERS if (it / {marker!r}).exists()), FOLDERS[-1])
sys.path[:0] = [str(ROOT / name) for name in {names!r}]"""


def suite_parts(crash: Crash, check: Check, examples: Sequence[ExportedExample]) -> list[str]:
    """Return the top-level statements of a file with one test for each example."""
    originals, examples = original_files.with_variables(examples)
    tests = []
    for number, example in enumerate(examples, 1):
        name = crash.id.replace("-", "_") + (f"_{number}" if len(examples) > 1 else "")
        tests.append(_test(crash, check, example, name))
    sites = [example.site for example in examples]
    folders = (os.path.relpath(folder, site.root) for site in sites for folder in site.folders)
    marker = original_files.file_of(examples[0])
    to_root = os.path.relpath(sites[0].root)
    root = "" if to_root == os.curdir else f", pathlib.Path({to_root!r}).resolve()"
    search = _SEARCH.format(marker=marker, root=root, names=list(dict.fromkeys(folders)))
    modules = {name for each in examples for name in (*each.modules, *each.site.modules)}
    own = "\n".join(f"import {module}  # noqa: E402" for module in sorted(modules))
    fixtures = "\n".join(dict.fromkeys(line for site in sites for line in _fixtures(site)))
    imports, helpers = _support("\n".join([search, *originals, fixtures, *tests]))
    return [*filter(None, [imports, search, *helpers, "\n".join(originals), own, fixtures, *tests])]


@functools.cache
def _helpers() -> dict[str, str]:
    path = importlib.resources.files("fuzzfarm.triage.export") / "templates" / "properties.py.txt"
    parts = path.read_text(encoding="utf-8").strip().split("\n\n\n")
    return {re.findall(r"(?:def|class) (\w+)", part)[0]: part for part in parts}


def _support(code: str) -> tuple[str, list[str]]:
    """Return the imports and the helpers that some code needs."""
    helpers = [text for name, text in _helpers().items() if re.search(rf"@{name}|{name}\(", code)]
    code = "\n".join([code, *helpers])
    standard, others = (
        [f"import {name}" for name in names if re.search(rf"(?<![\w.]){name}\.\w", code)]
        for names in (_STANDARD, ("hypothesis", "hypothesis.stateful", "pytest"))
    )
    if "@once" in code:
        others += _FROM_HYPOTHESIS
    elif "with_example(" in code:
        others.append("from hypothesis import given")
    return "\n".join([*standard, "", *others]).strip(), helpers


def _fixtures(site: GivenSite) -> Iterator[str]:
    for conftest, name in site.fixtures:
        if conftest:
            yield f"use_fixtures(ROOT / {os.path.relpath(conftest, site.root)!r}, {name!r})"
        else:
            yield f"{name} = {site.module}.{name}"


def _test(crash: Crash, check: Check, example: ExportedExample, name: str) -> str:
    site, report = example.site, example.log.report
    is_direct = bool(site.machine) if site.is_machine else not site.is_inner
    is_method = site.owner != site.module and not (site.machine and site.name == "runTest")
    parameters = ["self", *site.parameters] if is_method else [*site.parameters]
    decorators, keyword = [*site.marks], "def"
    if ends_pytest(crash):
        decorators.append(f"in_own_process({math.ceil(check.timeout_s) + 1}, {check.memory_mib})")
    if not is_direct:
        body = _inner_call(crash, example)
    elif example.steps is None:
        body = _with_choices(crash, example)
    else:
        decorators.append("once")
        parameters.append("_data")
        keyword = "async def" if site.is_async else keyword
        body = _machine(example, site.machine) if site.is_machine else _call(site, example.steps[0])
    body = f'"""{in_docstring(report.promise or report.test)}"""\n{body}'
    head = [
        *(f"@{text}" for text in decorators),
        f"{keyword} test_{name}({', '.join(parameters)}):",
    ]
    function = "\n".join([*head, _indented(body)])
    if not is_method:
        return function
    return f"@without_inherited_tests\nclass Test_{name}({site.owner}):\n{_indented(function)}"


def _supplied(site: GivenSite) -> list[str]:
    """Return the arguments that pytest gives to the original test."""
    named = [f"{name}={name}" for name in site.parameters]
    return ["self", *named] if site.takes_self else named


def _call(site: GivenSite, step: Step) -> str:
    original = f"{site.owner}.{site.name}"
    function = f"await coroutine_of({original})"
    if not site.is_async:
        function = f"{original}.hypothesis.inner_test"
    return call(function, [*_supplied(site), *_arguments(step, site.data)])


def _arguments(step: Step, data: Sequence[str]) -> list[str]:
    """Return the arguments of a step. All parameters in `data` share one sequence of draws."""
    arguments = keywords(step.arguments)
    if len(data) == 1:
        arguments.append(f"{data[0]}={_draws(step)}")
    elif data:
        arguments.append(f"**dict.fromkeys({list(data)!r}, {_draws(step)})")
    return arguments


def _draws(step: Step) -> str:
    return f"Draws(_data, [{', '.join(value.source for value in step.draws)}])"


def _machine(example: ExportedExample, machine: str) -> str:
    """Return the steps of a state machine as plain calls."""
    calls = example.log.calls
    lines = [_invariants(is_initialized=not (calls and calls[0].initializers))]
    for step, facts in zip(example.steps or (), calls, strict=True):
        arguments = _arguments(step, facts.data)
        text = _assignment(step, facts) + call(f"state.{step.rule}", arguments)
        if facts.has_precondition and not step.results:  # a fix may rule out the step
            text = f"if is_enabled(state, {step.rule!r}):\n{_indented(text)}"
        lines += [text, _invariants(is_initialized=facts.initializers <= 1)]
    steps = _indented("\n".join(lines))
    return f"state = {machine}()\ntry:\n{steps}\nfinally:\n    state.teardown()"


def _invariants(*, is_initialized: bool) -> str:
    return f"check_invariants(state{'' if is_initialized else ', initialized=False'})"


def _assignment(step: Step, facts: RuleCall) -> str:
    if not step.results or not facts.unpacks:
        return "".join(f"{name} = " for name in step.results)
    size = len(step.results) // facts.bundles
    groups = (step.results[at : at + size] for at in range(0, len(step.results), size))
    return "".join(f"[{', '.join(group)}] = " for group in groups)


def _inner_call(crash: Crash, example: ExportedExample) -> str:
    """Return statements that run a plain test, whose `@given` function gets an example."""
    site = example.site
    if site.is_machine:
        raise not_exportable(crash, "its state machine is not a class at the top of a module")
    if example.steps is None or site.data:
        raise not_exportable(crash, "an @example cannot give its values to the inner function")
    values = keywords(example.steps[0].arguments)
    module, name = f"sys.modules[{site.own_module!r}]", site.own_name.rpartition(".")[2]
    if site.own_module == site.module:
        module = site.module
    original = call(f"{site.owner}.{site.name}", _supplied(site))
    if "<locals>" not in site.own_name:
        return f"{call('hypothesis.example', values)}({module}.{site.own_name})\n{original}"
    return f"with {call('with_example', [module, repr(name), *values])}:\n{_indented(original)}"


def _with_choices(crash: Crash, example: ExportedExample) -> str:
    """Return statements that replay the choices, for values that have no source code."""
    site, report, choices = example.site, example.log.report, example.data.partition(b"\0")[2]
    if site.is_async or bound_of(choices) is not None:
        raise not_exportable(crash, "one of its values has no source code")
    test = site.machine or f"{site.owner}.{site.name}"
    run = call(test, _supplied(site))
    if site.machine:
        run = f"hypothesis.stateful.run_state_machine_as_test({test})"
    arguments = [test, repr(base64.b64encode(b"\0" + choices))]
    if site.data:
        arguments.append("draws_as_it_runs=True")
    shown = "\n".join([*report.arguments, *report.steps]).splitlines()
    comments = [f"# {line}" for line in ("These values cannot be written as source code:", *shown)]
    return "\n".join([*comments, f"with {call('with_choices', arguments)}:", _indented(run)])


def _indented(text: str) -> str:
    return textwrap.indent(text, "    ")
