"""The stored inputs of kits and machines keep their meaning when their generators change."""

import base64
import os
import shutil

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.tests import programs
from fuzzfarm.harness.tests.test_released_data import farm_of, stored
from fuzzfarm.targets.support.stored_choices import choices_to_bytes

pytestmark = pytest.mark.integration

RANGES, QUOTA, STORE = "crash-61043f4c973f", "crash-0b32f25456c8", "crash-d0cfa13529b1"
SHORT = ("--executions", "1", "--jobs", "1")
NARROWED = {
    "ranges": ("range(draw.integer(0, 4))", "range(draw.integer(0, 1))"),
    "quota": ("draw.integer(1, 6)", "draw.integer(0, 0)"),
}
"""For each kit, an edit after which it generates no failing input."""
FIXES = {
    "ranges": ("reached = end", "reached = max(reached, end)"),
    "quota": (
        "self.left -= len(name)\n        return self.left >= 0",
        "fits = len(name) <= self.left\n        self.left -= fits * len(name)\n        return fits",
    ),
    "store": ("if key not in self.entries:", "if self._live(key) is None:"),
}


@pytest.fixture
def farm(tmp_path):
    """Return the project that version 0.4.0 has tested, with kits that are older than that run."""
    farm = farm_of(tmp_path, "0.4-python")
    for file in (farm.project / "fuzz_targets").rglob("*.py"):
        os.utime(file, (1e9, 1e9))
    return farm


def narrow(farm, kit):
    programs.replace(farm.project / "fuzz_targets" / kit / "__init__.py", *NARROWED[kit])
    later_s = max(crash.last_s for crash in stored(farm)) + 1e9
    os.utime(farm.project / "fuzz_targets" / kit / "__init__.py", (later_s, later_s))


def fix(farm, module):
    programs.replace(farm.project / "edge" / f"{module}.py", *FIXES[module])


def verified(farm, crash, code=0):
    done = farm.triage("verify", crash, "--times", "1", "--executions", "50")
    assert done.code == code, done.stdout + done.stderr
    return store.load(Home(farm.home), crash)


def with_other_decisions(content, choices):
    """Return a test case as a version of Hypothesis would see it that reads other choices."""
    values, marker, _ = content.partition(b"# search from: ")
    return values + marker + base64.b64encode(choices_to_bytes(choices))


@pytest.mark.nightly
@pytest.mark.parametrize(("kit", "crash"), [("ranges", RANGES), ("quota", QUOTA)], ids=NARROWED)
def test_a_converted_crash_fails_whatever_its_kit_generates(farm, kit, crash):
    assert all(witness.meaning for witness in verified(farm, crash, code=1).witnesses)
    assert farm.triage("keep", crash).code == 0
    shutil.copy(farm.home / "crashes" / crash / "input", farm.project / "copy")
    narrow(farm, kit)
    assert verified(farm, crash, code=1).state == "confirmed"
    shutil.rmtree(farm.home)
    assert farm.fuzz("replay", "copy", kit).code == 1
    assert farm.fuzz("run", kit, *SHORT).code == 1
    shutil.rmtree(farm.home)
    farm.triage("import", "copy", "--on", kit)
    assert [each.id for each in stored(farm)] == [crash]
    fix(farm, kit)
    assert farm.fuzz("replay", "copy", kit).code == 0


@pytest.mark.parametrize(("kit", "crash"), [("ranges", RANGES), ("quota", QUOTA)])
def test_decisions_of_an_edited_kit_are_not_tested(farm, kit, crash):
    narrow(farm, kit)
    with (farm.project / "edge" / f"{kit}.py").open("a") as module:
        module.write("UNRELATED = 1\n")
    now = verified(farm, crash, code=3)
    assert now.is_open
    assert "an input was not tested" in now.gap.reason
    done = farm.fuzz("run", kit, *SHORT)
    assert (done.code, "--convert" in done.stdout) == (3, True), done.stdout


@pytest.mark.nightly_cases("store-crash-d0cfa13529b1")
@pytest.mark.parametrize(
    ("module", "crash"), [("ranges", RANGES), ("quota", QUOTA), ("store", STORE)]
)
def test_a_fix_of_a_released_crash_is_recognized(farm, module, crash):
    fix(farm, module)
    assert verified(farm, crash).state == "fixed"
    selection = "kv:machine" if module == "store" else module
    done = farm.fuzz("run", selection, *SHORT)
    assert done.code == 0, done.stdout


@pytest.mark.nightly
def test_a_converted_regression_input_guards_the_fix(farm):
    source = (farm.project / "edge" / "ranges.py").read_text()
    fix(farm, "ranges")
    shutil.rmtree(farm.home / "crashes" / RANGES)
    folder = ".fuzzfarm/ranges/regressions/rules"
    assert farm.fuzz("replay", folder, "ranges", "--convert").code == 0
    assert "[[2, 8], [7, 10], [3, 7]]" in (farm.project / folder / RANGES).read_text()
    narrow(farm, "ranges")
    assert farm.fuzz("run", "ranges", *SHORT).code == 0
    (farm.project / "edge" / "ranges.py").write_text(source)
    assert farm.fuzz("run", "ranges", *SHORT).code == 1


@pytest.mark.nightly
def test_a_history_keeps_a_value_that_has_left_its_list(farm):
    verified(farm, QUOTA, code=1)
    kit = farm.project / "fuzz_targets" / "quota" / "__init__.py"
    programs.replace(kit, "[3, 8]", "[1000]")
    assert farm.fuzz("replay", QUOTA).code == 1
    programs.replace(kit, "def take(", "def use(")
    programs.replace(farm.project / "edge" / "quota.py", "def take(", "def use(")
    done = farm.fuzz("replay", str(farm.home / "crashes" / QUOTA / "input"), "quota")
    assert (done.code, "no method `take`" in done.stderr) == (3, True), done.stderr


@pytest.mark.core
def test_a_machine_replays_calls_whatever_its_choices_give(farm):
    verified(farm, STORE, code=1)
    content = (farm.home / "crashes" / STORE / "input").read_bytes()
    assert b"set('b', 'x', 2)\nwait(3.0)\nexpire('b', 1)\n" in content
    inputs = farm.project / "inputs"
    inputs.mkdir()
    content = with_other_decisions(content, (False, b"", 0, 0, 0, False))
    (inputs / "other").write_bytes(content)
    (inputs / "none").write_bytes(content.partition(b"#")[0])
    (inputs / "unknown").write_bytes(content.replace(b"expire(", b"ttl("))
    done = farm.fuzz("replay", "inputs", "kv:machine")
    assert "2 of 3 inputs failed" in done.stdout, done.stdout
    assert "unknown: not run: the stored call ttl('b', 1) cannot be made" in done.stdout
    fix(farm, "store")
    (inputs / "unknown").unlink()
    assert farm.fuzz("replay", "inputs", "kv:machine").code == 0


def test_the_last_calls_do_not_depend_on_whether_a_store_shares_its_data(farm):
    """Version 0.3.0 has made these calls only on a store that it took for a shared one."""
    programs.replace(
        farm.project / "edge" / "store.py",
        "was_live = self._live(key) is not None",
        "was_live = key in self.entries and len(self._live(key)) >= 0",
    )
    unusual_keys, outlive = 29, 22
    choices = (False, b"", unusual_keys, 0, 0, False, False, 0, outlive, False, 0, 0, 0, True)
    (farm.project / "old").write_bytes(choices_to_bytes(choices))
    done = farm.fuzz("replay", "old", "kv:machine")
    assert (done.code, "TypeError" in done.stdout) == (1, True), done.stdout
