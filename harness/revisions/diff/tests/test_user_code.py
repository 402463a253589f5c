"""`fuzz diff`, the gate and triage with callbacks, subclasses, copies, warnings and intentions."""

import subprocess
import sys

import pytest

from fuzzfarm.harness.revisions.diff import report
from fuzzfarm.harness.revisions.diff.tests import user_code_project as kit
from fuzzfarm.harness.revisions.diff.tests.projects import BRIEFLY, edit, events, repository
from fuzzfarm.harness.tests.farm import Farm, git

pytestmark = pytest.mark.integration


def summary_of(test_file, project):
    """Run an exported file against a project, and return pytest's counts."""
    done = subprocess.run(
        [sys.executable, "-Bm", "pytest", "-qp", "no:cacheprovider", "--tb=no", test_file.name],
        cwd=test_file.parent,
        env={"PYTHONPATH": str(project), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True,
        text=True,
        check=False,
    )
    return done.stdout.splitlines()[-1].partition(" in ")[0].partition(", ")[0]


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    farm = repository(tmp_path_factory.mktemp("kit"), kit.FILES)
    edit(farm, "kit/__init__.py", kit.REGRESSIONS | kit.HARMLESS)
    (farm.project / "tests/test_kit.py").write_text(kit.TESTS + kit.ADDED_TESTS)
    done = farm.fuzz("diff", "main", "--all", *BRIEFLY, "15000")
    return farm, done, events(farm.journals()[-1].read_text(), "DifferenceFound")


def scope_of(group):
    return group["location"].partition("(")[2].rstrip(")") or group["title"].split()[0]


def test_each_regression_has_a_new_group_and_no_harmless_change_has(run):
    _, done, found = run
    new = {(scope_of(group), group["direction"]) for group in found if group["status"] == "new"}
    assert new >= {
        ("keep", "result"),
        ("relay", "result"),
        ("guarded", "accepts"),
        ("logged", "result"),
        ("memoize.decorate.cached", "result"),
        ("Signal.send", "state"),
        ("Shape.cost", "result"),
        ("Greeter.greet", "result"),
        ("Token.make", "result"),
        ("Bag.__deepcopy__", "result"),
        ("Missing.__init__", "rejects"),
        ("halve", "warns"),
    }, done.stdout
    assert not [scope for scope, _ in new if scope.startswith(("traced", "Greeter.ask", "old"))]
    assert done.code == 0, done.stdout


def test_all_shows_the_examples_that_a_long_report_leaves_out(run):
    _, done, found = run
    assert len(found) > report.IN_FULL
    assert done.stdout.count("# before:") == sum(len(group["examples"]) for group in found)


def test_a_call_is_intended_only_if_its_test_checks_it_and_fails_on_the_base(run):
    _, done, found = run
    (intended,) = (group for group in found if group["status"] == "intended")
    assert [example["code"][-1] for example in intended["examples"]] == ["label(2)"]
    assert {"width", "sign"} <= {*map(scope_of, found)}
    (rest,) = (group for group in found if group["intended_part"])
    assert rest["examples"][0]["code"][-1].startswith("label(-")
    assert f"also has an intended change ({intended['difference']})" in done.stdout


def test_exported_tests_fail_now_and_pass_on_the_base(run, tmp_path):
    farm, _, found = run
    new = [group for group in found if group["status"] == "new"]
    options = (word for group in new for word in ("--export", group["difference"]))
    (file := tmp_path / "test_exported.py").write_text(farm.fuzz("diff", *options).stdout)
    git(tmp_path, "clone", "-q", str(farm.project), "base")
    count = sum(len(group["examples"]) for group in new)
    assert summary_of(file, farm.project) == f"{count} failed"
    assert summary_of(file, tmp_path / "base") == f"{count} passed"


DECORATOR = """\
def logged(function):
    \"""Remember the first argument of each call.\"""
    def wrapper(*args, **kwargs):
        wrapper.first = args[:1]
        return function(*args, **kwargs)
    return wrapper
"""


@pytest.mark.nightly
def test_the_gate_fails_for_a_decorated_function_whose_crash_can_be_exported(tmp_path):
    files = {
        "pyproject.toml": '[project]\nname = "kit"\nversion = "1"\n',
        "kit/__init__.py": DECORATOR,
    }
    farm = repository(tmp_path, files)
    edit(farm, "kit/__init__.py", {"args[:1]": "len(args or None)"})
    done = farm.fuzz("gate", "--base", "main", "--executions", "1500")
    assert done.code == 1, done.stdout + done.stderr
    farm = Farm(farm.home / "gate", farm.project)
    (crash,) = farm.crashes
    file = tmp_path / "test_exported.py"
    for command in (["minimize"], ["export", "--format", "pytest"]):
        done = farm.triage(*command, crash)
        assert done.code == 0, done.stderr
    file.write_text(text := done.stdout)
    assert summary_of(file, farm.project) == "1 failed", text
    git(farm.project, "checkout", "-q", ".")
    assert summary_of(file, farm.project) == "1 passed", text
