"""The work that a later run is spared: replaying its corpus, and examining its known crashes."""

import shutil

import pytest

from fuzzfarm.harness.corpora import history_files
from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.harness.workers.corpus.corpus_backlog import SPOT_CHECKS
from fuzzfarm.harness.workers.protocol import feature_files

pytestmark = pytest.mark.integration

WAYS = 40
# Each way has its own function, so that two processes number the branches differently.
LIBRARY = (
    "import os, time\n"
    + "".join(f"def way{way}():\n    return {way}\n" for way in range(WAYS))
    + f"""
def read(data: bytes):
    time.sleep(float(os.environ.get("DELAY_S", 0)))
    return globals()["way%d" % (sum(data[:1]) % {WAYS})]()

def fragile(data: bytes):
    if len(data) >= int(os.environ.get("LIMIT", 2)):
        return 1 // 0
"""
)
SUITE = """
from hypothesis import given, strategies as st
from hypothesis.stateful import RuleBasedStateMachine, rule
import box

@given(st.binary(max_size=3))
def test_read(data):
    box.read(data)

@given(st.binary(max_size=8))
def test_fragile(data):
    box.fragile(data)

class Steps(RuleBasedStateMachine):
    @rule()
    def step(self):
        box.way0()

TestSteps = Steps.TestCase
"""


@pytest.fixture
def farm(tmp_path):
    (tmp_path / "project").mkdir()
    for name, text in {"pyproject.toml": "", "box.py": LIBRARY, "test_box.py": SUITE}.items():
        (tmp_path / "project" / name).write_text(text)
    return Farm(tmp_path / "home", tmp_path / "project")


def night(farm, selection, executions, until=lambda: True):
    """Run with a time limit until so many executions are done, and return `JobFinished`."""
    earlier = len(farm.journals())

    def is_done():
        reports = farm.said("Progress") if len(farm.journals()) > earlier else ()
        return any(event["executions"] >= executions for event in reports) and until()

    farm.hunt("run", selection, "--jobs", "1", "--minutes", "4", until=is_done)
    (end,) = farm.said("JobFinished")
    return end


def night_until_recurrence(farm, selection):
    """Run until a known crash is reported. Return `JobFinished` and the clean processes."""
    replayers = []

    def has_recurred():
        replayers.extend(farm.home.glob("runs/*/trials/replayer-*"))
        return any(not event["new"] for event in farm.said("CrashFound"))

    return night(farm, selection, 2000, has_recurred), replayers


def measured(farm):
    files = farm.home.glob("corpus/*/.claims/*/.*.features")
    return [each for file in files for each in feature_files.decode(file.read_bytes()).inputs]


@pytest.mark.nightly_cases(
    "test_box.py::test_read-on", "test_box.py::test_read-off", "box:read-off"
)
@pytest.mark.parametrize("atheris", ["on", "off"])
@pytest.mark.parametrize("selection", ["box:read", "test_box.py::test_read"])
def test_another_machine_has_all_branches_without_replaying(farm, tmp_path, selection, atheris):
    farm.variables["FUZZ_ATHERIS"] = atheris
    first = night(farm, selection, 5000, lambda: len(measured(farm)) >= WAYS - 1)
    remote = tmp_path / "remote"
    assert farm.fuzz("corpus", "push", str(remote)).code == 0
    other = Farm(tmp_path / "other-home", shutil.copytree(farm.project, tmp_path / "other/project"))
    other.variables.update(FUZZ_ATHERIS=atheris, DELAY_S="0.1")
    assert other.fuzz("corpus", "pull", str(remote)).code == 0
    second = night(other, selection, 25, lambda: any(it.generation > 1 for it in measured(other)))
    assert second["edges"] == first["edges"] > WAYS
    assert sum(each.generation == 1 for each in measured(other)) >= WAYS - 2 * SPOT_CHECKS
    assert other.fuzz("corpus", "push", str(remote)).code == 0
    assert len([*remote.glob("*.features")]) == 1


@pytest.mark.nightly_cases("test_box.py::test_fragile")
@pytest.mark.parametrize("selection", ["box:fragile", "test_box.py::test_fragile"])
def test_a_known_crash_is_accounted_for_without_a_clean_process(farm, selection):
    assert farm.fuzz("run", selection, "--executions", "1000").code == 1
    end, replayers = night_until_recurrence(farm, selection)
    spent_s = {activity["name"]: activity["spent_s"] for activity in end["activities"]}
    assert spent_s["shrinking"] == spent_s["tracing"] == 0 < spent_s["search"]
    assert not replayers
    assert end["crashes"] == 1
    assert farm.said("CrashFound")[-1]["state"] == "confirmed"


@pytest.mark.nightly_cases("elsewhere")
@pytest.mark.parametrize(
    ("changed", "is_examined"),
    [(LIBRARY + "LATER = 1\n", False), ("EARLIER = 1\n" + LIBRARY, True)],
    ids=["elsewhere", "moved"],
)
def test_after_a_change_only_a_crash_that_looks_different_is_examined(farm, changed, is_examined):
    selection = "box:fragile"
    assert farm.fuzz("run", selection, "--executions", "1000").code == 1
    (farm.project / "box.py").write_text(changed)
    end, replayers = night_until_recurrence(farm, selection)
    assert end["crashes"] == 1
    assert bool(replayers) == is_examined


@pytest.mark.nightly
@pytest.mark.parametrize("selection", ["box:fragile", "test_box.py::test_fragile"])
def test_a_run_with_a_time_limit_notices_a_fix(farm, selection):
    assert farm.fuzz("run", selection, "--executions", "1000").code == 1
    (farm.project / "box.py").write_text(LIBRARY.replace("1 // 0", "0"))
    assert farm.fuzz("run", selection, "--jobs", "1", "--seconds", "5").code == 0
    (crash,) = store.crashes(Home(farm.home))
    assert crash.state == "fixed"


@pytest.mark.nightly
@pytest.mark.parametrize("selection", ["box:fragile", "test_box.py::test_fragile"])
@pytest.mark.parametrize(("limit", "fails"), [("6", True), ("9999999", False)])
def test_a_known_crash_whose_example_passes_is_examined_again(farm, selection, limit, fails):
    assert farm.fuzz("run", selection, "--executions", "1000").code == 1
    farm.variables["LIMIT"] = limit
    farm.fuzz("run", selection, "--jobs", "1", "--seconds", "5")
    assert bool(farm.said("RunFinished")[-1]["known_crashes"]) == fails
    (crash,) = farm.home.glob("crashes/crash-*")
    assert (farm.fuzz("replay", crash.name).code == 1) == fails


@pytest.mark.nightly
def test_a_history_shows_whether_its_job_has_a_state_machine(farm):
    for test in ("TestSteps", "test_read"):
        farm.fuzz("run", f"test_box.py::{test}", "--executions", "20")
    histories = history_files.read_all(Home(farm.home))
    has_states = {name.rpartition("::")[2]: bool(one.states) for name, one in histories.items()}
    assert has_states == {"TestSteps": True, "test_read": False}
