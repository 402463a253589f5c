"""A library whose private names have changed is named by `fuzz doctor`, and by a run."""

import importlib.util
import pathlib
import re
import shutil

import pytest

from fuzzfarm.harness.commands.doctor import libraries
from fuzzfarm.harness.engines.choices.tests.test_unguided import with_packages
from fuzzfarm.harness.tests.farm import ROOT, Farm
from fuzzfarm.harness.workers.instrumentation import sys_monitoring
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.libraries import coverage_internals

SUITE = """
from hypothesis import given, strategies

@given(strategies.integers())
def test_number(number):
    pass
"""
HARNESS = """
import sys, atheris

@atheris.instrument_func
def check(data):
    if data:
        raise KeyError

atheris.Setup(sys.argv, check)
atheris.Fuzz()
"""


def renamed(folder, package, name):
    """Copy an installed package, rename something throughout it, and return the copy's parent."""
    spec = importlib.util.find_spec(package)
    if spec is None:
        pytest.skip(f"{package} is not installed")
    copy = folder / ".packages" / package
    shutil.copytree(pathlib.Path(spec.origin).parent, copy)
    total = 0
    for path in copy.rglob("*.py"):
        text, count = re.subn(rf"{name}\b", f"{name}_2", path.read_text(encoding="utf-8"))
        total += count
        if count:
            path.write_text(text, encoding="utf-8")
    assert total
    return copy.parent


def nightly(*values):
    return pytest.param(*values, marks=pytest.mark.nightly)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("package", "name", "consequence"),
    [
        ("hypothesis", "_seen_modules", "ignoring the constants of a module does not work"),
        nightly("_pytest", "_read_pyc", "rejecting stale bytecode does not work"),
        nightly("hypothesis", "_add_results_to_targets", "without direct execution"),
        nightly("hypothesis", "_given_kwargs", "reading a test's strategies does not work"),
        nightly("_pytest", "evaluate_xfail_marks", "cannot be used"),
        nightly("coverage", "translate_arcs", "cannot be used"),
        nightly("schemathesis", "iter_links", "reading links does not work"),
    ],
)
def test_the_doctor_names_the_consequence(tmp_path, monkeypatch, package, name, consequence):
    monkeypatch.setenv("PYTHONPATH", f"{renamed(tmp_path, package, name)}:{ROOT}")
    library = package.removeprefix("_")
    lines = libraries.of_slow_libraries([library], everything=False)
    (broken,) = [line for line in lines if line.state != "ok"]
    assert broken.what == library
    assert consequence in broken.detail
    assert "pin an earlier" in broken.detail


@pytest.mark.integration
@pytest.mark.parametrize(
    ("package", "name", "selection"),
    [
        ("_pytest", "teardown_exact", ["test_a.py"]),
        ("schemathesis", "inject_links", ["api@reference"]),
        nightly("_pytest", "_prepareconfig", []),
        nightly("_pytest", "name2fixturedefs", []),
        nightly("schemathesis", "OpenApiLink", ["api@reference"]),
    ],
)
def test_a_run_without_a_fallback_refuses(tmp_path, package, name, selection):
    (tmp_path / "pyproject.toml").touch()
    (tmp_path / "test_a.py").write_text(SUITE, encoding="utf-8")
    farm = with_packages(Farm(tmp_path / ".fuzz", tmp_path), renamed(tmp_path, package, name))
    done = farm.fuzz("run", *selection, "--jobs", "1", "--executions", "5")
    output = done.stdout + done.stderr
    assert (done.code, "Traceback" in output) == (3, False), output
    assert re.search(f"cannot be used: .*{name}.*pin an earlier", output), output


@pytest.mark.integration
@pytest.mark.skipif(not sys_monitoring.finds_atheris(), reason="atheris is not installed")
def test_an_atheris_that_ignores_our_counters_gives_way_to_the_tracer(tmp_path, monkeypatch):
    packages = renamed(tmp_path, "atheris", "_generate_trace_branch_invocation")
    (tmp_path / "fuzz_a.py").write_text(HARNESS, encoding="utf-8")
    farm = with_packages(Farm(tmp_path / ".fuzz", tmp_path), packages)
    done = farm.fuzz("run", "fuzz_a.py", "--jobs", "1", "--executions", "50")
    assert done.code == 1, done
    assert f"{sys_monitoring.MECHANISM} instead of atheris" in " ".join(done.stdout.split())
    monkeypatch.setenv("PYTHONPATH", f"{packages}:{ROOT}")
    line = libraries.of_atheris()
    assert (line.state, "tracing branches does not work" in line.remedy) == ("broken", True)


def test_a_coverage_that_translates_no_arcs_is_rejected(monkeypatch):
    coverage_internals.self_test.cache_clear()
    monkeypatch.setattr(
        "coverage.python.PythonFileReporter.translate_arcs", lambda _, arcs: {*arcs}
    )
    with pytest.raises(MissingError, match="translating arcs does not work"):
        coverage_internals.arc_translator(__file__)
