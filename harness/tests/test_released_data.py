"""The crashes, contracts and glue that earlier releases really wrote keep working.

Each folder of `released/` has a project and its state directory. Only the paths of the machine
were replaced in them.
"""

import pathlib
import shutil

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.tests import programs
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require

RELEASED = pathlib.Path(__file__).with_name("released")
SHORT = ("--executions", "20", "--jobs", "1")


def farm_of(tmp_path, name, **options):
    shutil.copytree(RELEASED / name, tmp_path / name)
    return Farm(tmp_path / name / "home", tmp_path / name / "project", **options)


def stored(farm, check=""):
    crashes = list(store.crashes(Home(farm.home)))
    assert all(isinstance(crash, Crash) for crash in crashes), crashes
    return [crash for crash in crashes if check in ("", *crash.checks)]


def open_crash_of(farm, old):
    """Return the crash that an old ID names now, which must still be open."""
    crash = store.load(Home(farm.home), old.id)
    assert crash.is_open, crash.title
    assert crash.runs.keys() > old.runs.keys(), "it has not been seen again"
    return crash


@pytest.mark.parametrize("name", sorted(folder.name for folder in RELEASED.glob("0.*")))
def test_stored_crashes_open_under_their_ids(tmp_path, name):
    farm = farm_of(tmp_path, name)
    folders = {folder.name for folder in (farm.home / "crashes").glob("crash-*")}
    assert folders
    assert {crash.id for crash in stored(farm)} == folders


@pytest.mark.integration
@pytest.mark.core
def test_the_ids_of_one_raise_become_aliases_of_one_crash(tmp_path):
    farm = farm_of(tmp_path, "0.3-python")
    before = stored(farm, "call")
    assert len(before) == 3
    done = farm.fuzz("run", "edge.headers:check_name", *SHORT)
    assert "0 new crashes, 1 known" in done.stdout, done.stdout
    (now,) = stored(farm, "call")
    assert {open_crash_of(farm, old).id for old in before} == {now.id}


@pytest.mark.nightly
def test_a_saved_contract_of_a_store_still_applies(tmp_path):
    farm = farm_of(tmp_path, "0.3-python")
    before = stored(farm, "machine")
    farm.fuzz("run", "kv:machine", *SHORT)
    assert [open_crash_of(farm, old).id for old in before] == [old.id for old in before]
    programs.replace(farm.project / "edge" / "store.py", "def __len__", "def _count")
    done = farm.fuzz("run", "kv:machine", *SHORT)
    assert (done.code, "length" in done.stdout) == (1, True), done.stdout


@pytest.mark.nightly
def test_the_crashes_of_a_normalizer_stay_with_the_bugs_of_their_inputs(tmp_path):
    farm = farm_of(tmp_path, "0.3-python")
    before = stored(farm, "literals")
    farm.fuzz("run", "sql:literals", *SHORT)
    assert all("given" in open_crash_of(farm, old).fingerprint for old in before)


@pytest.mark.nightly
@pytest.mark.parametrize("command", ["verify", "minimize"])
def test_triage_follows_an_id_that_newer_rules_have_changed(tmp_path, command):
    farm = farm_of(tmp_path, "0.3-python")
    for old in (stored(farm, "literals")[0], stored(farm, "call")[0]):
        assert farm.fuzz("replay", old.id).code == 1
        farm.triage(command, old.id)
        now = store.load(Home(farm.home), old.id)
        assert (now.is_open, now.gap, old.id in now.aliases) == (True, None, True)


@pytest.mark.integration
def test_an_accepted_id_covers_its_crash_in_a_new_state_directory(tmp_path):
    farm = farm_of(tmp_path, "0.2-python")
    (old,) = stored(farm, "parse")
    assert farm.triage("accept", old.id, "--reason", "a proxy limits the size").code == 0
    (tmp_path / "input").write_bytes(old.data)
    shutil.rmtree(farm.home)
    farm.triage("import", str(tmp_path / "input"), "--on", "resp:parse")
    (now,) = stored(farm)
    assert old.id in now.aliases


@pytest.mark.integration
@pytest.mark.parametrize("selection", ["resp:parse", "mysql:packets"])
def test_a_large_frame_and_a_long_select_keep_their_ids(tmp_path, selection):
    farm = farm_of(tmp_path, "0.2-python")
    (old,) = stored(farm, selection.partition(":")[2])
    farm.fuzz("run", selection, *SHORT)
    open_crash_of(farm, old)


@pytest.mark.nightly_cases("rust", "c")
@pytest.mark.integration
@pytest.mark.core_cases("javascript")
@pytest.mark.parametrize("language", programs.TOOLS)
def test_glue_is_built_and_shows_its_stored_crash(tmp_path, language):
    require(programs.TOOLS[language])
    farm = farm_of(tmp_path, f"0.3-{language}", variables=programs.toolchain_variables())
    (old,) = stored(farm)
    (glue,) = (path for path in farm.project.rglob("*.*") if "fuzzfarm 1 " in path.read_text())
    programs.replace(glue, "fuzzfarm 1 ", "fuzzfarm 2 ")  # the changelog's upgrade step
    done = farm.fuzz("run", "sql:total", "--executions", "1", "--jobs", "1")
    assert (done.code, "0 new crashes, 1 known" in done.stdout) == (1, True), done.stdout
    assert open_crash_of(farm, old).id == old.id
