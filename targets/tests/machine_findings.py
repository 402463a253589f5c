"""Searches for the failures of a state machine, and runs their scripts as a user would."""

import os
import subprocess
import sys
import textwrap

from fuzzfarm.harness.workers.demonstrating import stages
from fuzzfarm.targets.tests import machines, own_code
from fuzzfarm.targets.toolkit import attempts, notes, rules, same_failure, stored_calls
from fuzzfarm.targets.toolkit.explanations import FailedCase
from fuzzfarm.targets.toolkit.oracles import Hang
from fuzzfarm.targets.toolkit.references import load

MOST_LINES = 50
"""The lines that a script may take of the 60 of an exported test."""


def machine_of(target, code, declarations=""):
    """Return the state machine for a sample, and its subject."""
    jobs, subject = own_code.jobs(target, code, declarations)
    (job,) = (job for job in jobs if job.check.is_state_machine)
    return load(job.check.machine)(subject), subject


def searched(target, code, declarations="", seed=1, examples=300):
    """Return the demonstration of the first failure that a search finds."""
    machine, subject = machine_of(target, code, declarations)

    def search():
        machines.run(machine, examples, seed)

    return demonstrated(target, subject, search)


def played(target, code, declarations, steps):
    """Return the demonstration of some steps, each of which is a method's name and arguments."""
    machine, subject = machine_of(target, code, declarations)

    def play():
        state = machine()
        try:
            for name, *arguments in steps:
                getattr(state, name)(*arguments)
        finally:
            state.teardown()

    return demonstrated(target, subject, play)


def demonstrated(target, subject, run):
    """Return the demonstration of the failure that a function raises."""
    explainer = load(load(f"fuzzfarm.targets.{target}:TARGET").explainer)
    notes.record_with(lambda _line: None)
    try:
        with rules.watching():
            run()
    except (Exception, Hang) as error:  # any error is the failure to explain
        failed = FailedCase("machine", b"", subject, error, attempt=attempts.latest())
    else:
        raise AssertionError("the code passes")
    finally:
        notes.record_with(None)
    assessment = stages.assessed(explainer, failed)
    demonstration = stages.explained(assessment, explainer.explain(failed), failed, ())
    require_stored_calls_to_fail(target, failed)
    return demonstration


def require_stored_calls_to_fail(target, failed):
    """Write the calls of a failure as text, and require that playing them fails in the same way."""
    checks = load(f"fuzzfarm.targets.{target}:TARGET").checks.values()
    for player in (load(check.player) for check in checks if getattr(check, "player", "")):
        lines = [*map(str, player.calls_in(failed.subject, failed.attempt))]
        if lines and same_failure.can_repeat(failed.error):
            calls = [*map(stored_calls.parsed, lines)]
            again = same_failure.error_of(player.play, failed.subject, calls)
            assert same_failure.is_same(again, failed.error), (again, failed.error, lines)


def transcript(demonstration):
    """Return the session in the form of a doctest."""
    lines = []
    for code, outcome in demonstration.session:
        first, *rest = [line for line in code.splitlines() if line.strip()]
        lines += [f">>> {first}", *(f"... {line}" for line in rest), *filter(None, [outcome])]
    return "\n".join(lines)


_PASTE = """
    import sys
    namespace = {}
    *earlier, last = %r
    for code in earlier:
        exec(code, namespace)
    try:
        print(repr(eval(last, namespace)))
    except Exception as error:
        print(f"{type(error).__name__}: {error}".removesuffix(": "))
"""


def pasted(demonstration, **variables):
    """Run the session in a new interpreter, and return the outcome of its last statement."""
    program = textwrap.dedent(_PASTE) % [step.code for step in demonstration.session]
    done = subprocess.run(
        [sys.executable, "-c", program],
        env=os.environ | variables,
        capture_output=True,
        text=True,
        check=False,
        timeout=120,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


_RUN = """
    import os, sys, pytest

    class Variables:
        def pytest_runtest_setup(self, item):
            os.environ[%r] = item.module.__name__.split("_")[1]

    sys.exit(pytest.main(["-q", "-rA", "--tb=line", "-p", "no:cacheprovider"], [Variables()]))
"""


def verdicts(folder, variable, tests, without=("hypothesis",)):
    """Run tests under a new pytest, and return whether each passes.

    `tests` has a source for each pair of a name and a value of the environment variable. The
    packages in `without` cannot be imported.
    """
    for (name, value), source in tests.items():
        (folder / f"test_{value}_{name}.py").write_text(source)
    for package in without:
        (folder / f"{package}.py").write_text("raise ImportError")
    done = subprocess.run(
        [sys.executable, "-c", textwrap.dedent(_RUN) % variable],
        cwd=folder,
        env=os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True,
        text=True,
        check=False,
        timeout=300,
    )
    assert done.returncode in (0, 1), done.stdout + done.stderr
    return {(name, value): f"PASSED test_{value}_{name}.py" in done.stdout for name, value in tests}
