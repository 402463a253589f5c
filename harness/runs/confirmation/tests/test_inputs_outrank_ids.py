"""Runs in which the evidence of an input counts for more than the ID of its crash."""

import shutil

import pytest

from fuzzfarm.harness.corpora import code_changes
from fuzzfarm.harness.jobs.plan import make_jobs
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.farm import Farm, git
from fuzzfarm.targets.discovery.registry import discover

pytestmark = pytest.mark.integration

NEWS = "counts as new, because it now also fails for an input that passed before"
LIBRARY = """
SIZES = [0, 1, 2, 3]
RATES = {"none": 1, "small": 2, "medium": 3}

def price(size):
    if size == 0:
        band = "none"
    elif size == 1:
        band = "small"
    elif size == 2:
        band = "medium"
    else:
        band = "large"
    return 6 // RATES[band]

def quote(text: str, is_urgent: bool):
    return price(len(text))
"""
HARNESS = """
import sys
import atheris
import post

def TestOneInput(data):
    post.price(len(data))

atheris.Setup(sys.argv, TestOneInput)
atheris.Fuzz()
"""
GIVEN = """
from hypothesis import given, strategies as st
import post

@given(st.sampled_from(post.SIZES))
def test_price(size):
    post.price(size)
"""
MACHINE = """
from hypothesis import stateful, strategies as st
import post

class Counter(stateful.RuleBasedStateMachine):
    @stateful.rule(size=st.integers(0, 3))
    def send(self, size):
        post.price(size)

TestCounter = Counter.TestCase
"""
# The order of a set of classes may be the same in two processes, but this differs for certain.
UNORDERED = """
import traceback
import post

IS_REPLAY = any(frame.filename.endswith("workers/replay.py") for frame in traceback.extract_stack())
"""
FILES = {
    "pyproject.toml": '[project]\nname = "post"\nversion = "1"\n',
    ".gitignore": ".hypothesis\n__pycache__\n",
    "conftest.py": "",
    "post/__init__.py": LIBRARY,
    "fuzz_post.py": HARNESS,
    "tests/test_given.py": GIVEN,
    "tests/test_machine.py": MACHINE,
}
SECOND_BUG = ("post/__init__.py", '"small": 2, ', "")
OTHER_ERROR = ("post/__init__.py", '"small": 2', '"small": 2 - 2')


@pytest.fixture
def post(tmp_path):
    farm = Farm(tmp_path / "home", tmp_path / "project")
    for name, text in FILES.items():
        (farm.project / name).parent.mkdir(parents=True, exist_ok=True)
        (farm.project / name).write_text(text)
    return farm


def edit(farm, name, old, new):
    path = farm.project / name
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new))


def run(farm, selection, code, executions=0):
    executions = executions or (150 if selection.startswith("tests") else 2000)
    options = ("--jobs", "1", "--seed", "1", "--fail-on", "new,regressed")
    done = farm.fuzz("run", selection, f"--executions={executions}", *options)
    assert done.code == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def move_to_fresh_machine(farm):
    remote = str(farm.home.parent / "remote")
    assert farm.fuzz("corpus", "push", remote).code == 0
    shutil.rmtree(farm.home / "corpus")
    assert farm.fuzz("corpus", "pull", remote).code == 0


@pytest.mark.nightly
@pytest.mark.parametrize(
    "selection", ["fuzz_post.py", "post:quote", "tests/test_given.py", "tests/test_machine.py"]
)
def test_a_second_bug_under_an_open_id_is_news_once(post, selection):
    run(post, selection, 1)
    ((crash, before),) = post.crashes.items()
    move_to_fresh_machine(post)
    edit(post, *SECOND_BUG)
    edit(post, "tests/test_given.py", "import post", "import post\ndef test_more(): pass")
    output = run(post, selection, 1)
    assert f"{crash} {NEWS}" in output
    assert "KeyError in post.price: 'small'" in output
    move_to_fresh_machine(post)
    assert NEWS not in run(post, selection, 0)
    assert post.crashes[crash]["example"]["sha256"] == before["example"]["sha256"]


NO_NEWS = {
    "harmless edit": ("post:quote", "post/__init__.py", '"small": 2', '"small": 20'),
    "harness": ("fuzz_post.py", "fuzz_post.py", "len(data)", "len(data) + 1"),
    "test": (
        "tests/test_given.py",
        "tests/test_given.py",
        "post.price(size)",
        "post.price(size + 1)",
    ),
    "strategy": ("tests/test_given.py", "post/__init__.py", "[0, 1, 2, 3]", "[3, 2, 1, 0, 0]"),
    "earlier inputs": (
        "post:quote",
        "post/__init__.py",
        "    if size == 0:",
        "    SIZES.append(0)\n    size += 3 * (len(SIZES) == 6)\n    if size == 0:",
    ),
}


@pytest.mark.nightly_cases("harness", "test", "strategy")
@pytest.mark.parametrize("name", NO_NEWS)
def test_other_changes_leave_the_crash_known(post, name):
    selection, *change = NO_NEWS[name]
    run(post, selection, 1)
    edit(post, *change)
    assert NEWS not in run(post, selection, 0)


def test_a_failure_that_depends_on_the_machine_is_no_news_on_the_same_code(post):
    edit(post, "post/__init__.py", 'band = "small"', 'band = __import__("os").environ["BAND"]')
    post.variables["BAND"] = "small"
    run(post, "post:quote", 1)
    post.variables["BAND"] = "lost"
    assert NEWS not in run(post, "post:quote", 0)


@pytest.mark.nightly
def test_an_input_that_now_ends_its_process_is_news(post):
    fatal = "if band not in RATES: __import__('os').abort()\n    return 6"
    edit(post, "post/__init__.py", "return 6", fatal)
    edit(post, "post/__init__.py", "size == 2", "size != 3")
    run(post, "fuzz_post.py", 1, executions=200)
    edit(post, *SECOND_BUG)
    assert NEWS in run(post, "fuzz_post.py", 1, executions=50)


@pytest.mark.nightly
def test_a_job_without_a_crash_is_not_excused_by_that_of_another(post):
    edit(post, "tests/test_given.py", "post.SIZES", "[0, 1, 2]")
    run(post, "tests/test_machine.py", 1)
    run(post, "tests/test_given.py", 0)
    edit(post, *SECOND_BUG)
    assert NEWS in run(post, "tests/test_given.py", 1)


def test_declared_features_and_our_version_are_conditions_of_a_baseline(post, monkeypatch):
    def conditions(options=""):
        selection = f"kv:machine@code://post:Store{options}"
        (job,), _ = make_jobs([selection], discover(), open_home(post.home), (), 1)
        return code_changes.conditions_of(job)

    edit(post, "post/__init__.py", "def quote", "class Store(dict): pass\ndef quote")
    monkeypatch.chdir(post.project)
    usual = conditions()
    assert conditions() == usual
    assert conditions("?precision=0") != usual
    monkeypatch.setattr(code_changes, "installed", lambda _name: "99")
    assert conditions() != usual


@pytest.mark.nightly
def test_a_new_id_in_the_line_of_an_open_crash_stays_new(post):
    run(post, "post:quote", 1)
    edit(post, *OTHER_ERROR)
    assert "counts as known" not in run(post, "post:quote", 1)


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("change", "code", "text"),
    [(SECOND_BUG, 0, "is accepted, but now also"), (OTHER_ERROR, 1, "1 new crash")],
    ids=["accepted itself", "inferred"],
)
def test_only_the_acceptance_of_the_very_crash_excuses_an_input(post, change, code, text):
    run(post, "post:quote", 1)
    assert post.triage("accept", *post.crashes, "--group", "--reason", "later").code == 0
    git(post.project, "init")
    git(post.project, "add", ".")
    git(post.project, "commit", "-m", "base")
    edit(post, *change)
    gate = post.fuzz("gate", "post:quote", "--base", "HEAD", "--jobs", "1", "--executions", "2000")
    assert gate.code == code
    assert text in gate.stdout + gate.stderr
    assert text in run(post, "post:quote", code)
    assert "passed before" not in run(post, "post:quote", 0)


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("file", "strategy"),
    [
        ("tests/test_given.py", "st.sampled_from(post.SIZES)"),
        ("tests/test_machine.py", "st.integers(0, 3)"),
    ],
)
def test_a_failure_is_confirmed_by_its_values_if_the_choices_give_others(post, file, strategy):
    edit(post, file, "import post", UNORDERED)
    edit(post, file, strategy, "st.sampled_from([1, 0] if IS_REPLAY else [0, 3])")
    run(post, file, 1)
    ((crash, record),) = post.crashes.items()
    assert record["state"] == "confirmed"
    assert post.fuzz("replay", crash).code == 1


def test_a_sampled_object_without_a_source_is_found_at_its_new_position(post):
    file = "tests/test_given.py"
    edit(post, file, "import post", UNORDERED)
    edit(post, file, "post.SIZES", "[lambda: 0, lambda: 3][::-1 if IS_REPLAY else 1]")
    edit(post, file, "post.price(size)", "post.price(size())")
    run(post, file, 1)
