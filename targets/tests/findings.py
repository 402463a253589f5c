"""Replays a failure of a built-in target as a run does, and runs its exported test under pytest."""

import functools
import pathlib
import re
import subprocess
import sys

import pytest

from fuzzfarm.harness.workers.demonstrating import stages
from fuzzfarm.targets.tests import own_code
from fuzzfarm.targets.toolkit import attempts, calls, notes, resource, rules, same_failure
from fuzzfarm.targets.toolkit.explanations import FailedCase
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.references import load


def demonstrated(target, check, data, subject, run, own):
    """Return the demonstration of `run()`, which must fail. Unlike a replay, it hides no error."""
    explainer = load(load(f"fuzzfarm.targets.{target}:TARGET").explainer)
    notes.record_with(lambda _line: None)
    try:
        with rules.watching(), calls.recording() as made:
            run()
    except Exception as error:  # any error is the failure to explain
        failed = FailedCase(check, data, subject, error, made, attempts.latest())
    else:
        raise AssertionError(f"{data!r} passes {check}")
    finally:
        notes.record_with(None)
    return stages.explained(
        stages.assessed(explainer, failed), explainer.explain(failed), failed, own
    )


def demonstrations(target, code, declarations="", executions=100):
    """Return the demonstration of the first failure with each crash key, for checks of bytes."""
    selected, subject = own_code.jobs(target, code, declarations)
    found = {}
    every, resource.every = resource.every, resource.NEVER
    try:
        for job in selected:
            check = load(job.check.check)
            for data in own_code.inputs_of(job, executions):
                key = _key_of(lambda: check(data, subject))  # noqa: B023 - it is called at once
                if key and key not in found:
                    found[key] = demonstrated(
                        target,
                        job.check_name,
                        data,
                        subject,
                        lambda: check(data, subject),  # noqa: B023 - it is called at once
                        [code.__module__],
                    )
    finally:
        resource.every = every
    return found


def first(target, code, declarations="", executions=800, adapts=()):
    """Return the demonstration of the first failure that a search finds, or None."""
    selected, subject = own_code.jobs(target, code, declarations, adapts)
    every, resource.every = resource.every, resource.NEVER
    try:
        for job in selected:
            check = load(job.check.check)
            for data in own_code.inputs_of(job, executions):
                run = functools.partial(check, data, subject)
                if error := same_failure.error_of(run):
                    assert not isinstance(error, Violation) or error.owed, error
                    own = [code.__module__, *adapts]
                    return demonstrated(target, job.check_name, data, subject, run, own)
    finally:
        resource.every = every
    return None


def _key_of(run):
    try:
        run()
    except Exception as error:  # any error is a crash of the sample
        return error.oracle if isinstance(error, Violation) else type(error).__name__
    return ""


def source_of(demonstration, replacing=None):
    """Return the test file. `replacing` is a pair of names: the broken code, and a fix for it."""
    test = demonstration.test
    imports = "\n".join(test.imports)
    if replacing is not None:
        broken, fixed = replacing
        pattern = rf"import {broken}\b(?: as (\w+))?"
        imports, count = re.subn(
            pattern, lambda found: f"import {fixed} as {found[1] or broken}", imports
        )
        assert count, imports
    body = "".join(f"    {line}\n" for line in test.body.splitlines())
    function = f"def test_finding({', '.join(test.fixtures)}):\n{body}"
    return "\n\n\n".join([imports, *test.definitions, function])


def own_lines(source):
    """Return the length of a test without the helper for rejections, which is the same in all."""
    helper = r"(?ms)^@contextlib.contextmanager\ndef unless_rejected[^\n]*\n.*?(?=^\S|\Z)"
    rest, count = re.subn(helper, "", source)
    return len(rest.splitlines()) - 3 * count  # its three imports


def passes(source, request):
    """Return whether a test passes in this process, with the fixtures of a pytest request."""
    namespace = {"__name__": "test_finding"}
    exec(compile(source, "test_finding.py", "exec"), namespace)
    test = namespace["test_finding"]
    values = {"tmp_path": request.getfixturevalue("tmp_path_factory").mktemp("finding").resolve()}
    with pytest.MonkeyPatch.context() as values["monkeypatch"]:
        try:
            test(*(values[name] for name in test.__code__.co_varnames[: test.__code__.co_argcount]))
        except (Exception, pytest.fail.Exception):  # any error fails a test
            return False
    return True


def pytest_code(file: pathlib.Path, project: pathlib.Path) -> int:
    """Run an exported test in a new process, and return pytest's exit code."""
    command = [sys.executable, "-B", "-m", "pytest", "-q", "-p", "no:cacheprovider", str(file)]
    return subprocess.run(command, cwd=project, check=False, timeout=120).returncode
