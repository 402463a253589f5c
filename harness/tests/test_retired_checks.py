"""The crashes of retired checks and subjects still open, and a replay names their last version."""

import json

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.tests.test_released_data import farm_of, stored
from fuzzfarm.targets.discovery import retired
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import FarmError

LAST = "fuzzfarm 0.4.0 is the last version that can run it"
GONE = ["resp:differential@hiredis", "resp:parse@fakeredis", "formats:agree@ujson"]


def crash_on(farm, selection):
    (crash,) = (it for it in stored(farm) if it.example.selection.partition("==")[0] == selection)
    return crash


@pytest.mark.parametrize(
    "selection", [*GONE, "formats", "resp@fakeredis==2.30.0", "wasm:limits@reference"]
)
def test_a_selection_of_something_retired_names_its_last_version(selection):
    with pytest.raises(FarmError, match=f"is retired: {LAST}"):
        select([selection], discover())


@pytest.mark.parametrize("target", retired.PARTS)
def test_nothing_that_exists_is_listed_as_retired(target):
    today = discover(names=[target]).found[target].target
    parts = retired.PARTS[target]
    assert today.checks.keys().isdisjoint(parts.checks.split())
    assert today.subjects.keys().isdisjoint(parts.subjects.split())
    for name in parts.adapted.split():
        assert all(item.subject.shipped for item in select([f"{target}@{name}"], discover()))


@pytest.mark.integration
@pytest.mark.core_cases(GONE[0])
@pytest.mark.parametrize("selection", GONE)
def test_a_crash_lists_shows_and_exports_but_has_no_replay(tmp_path, selection):
    farm = farm_of(tmp_path, "0.4-libraries")
    crash = crash_on(farm, selection)
    assert crash.id in farm.triage("list", "--all").stdout
    shown = farm.triage("show", crash.id)
    assert (shown.code, crash.id in shown.stdout) == (0, True), shown.stderr
    exported = farm.triage("export", crash.id, "--format", "json")
    assert exported.code == 0, exported.stderr
    assert json.loads(exported.stdout)
    as_test = farm.triage("export", crash.id, "--format", "pytest")
    assert (as_test.code, LAST in as_test.stderr) == (2, True), as_test.stderr
    replayed = farm.fuzz("replay", crash.id)
    assert (replayed.code, LAST in replayed.stderr) == (2, True), replayed.stderr
    verified = farm.triage("verify", crash.id)
    assert (verified.code, LAST in verified.stderr) == (3, True), verified.stderr
    assert store.load(Home(farm.home), crash.id).is_open


@pytest.mark.integration
def test_a_pass_on_a_librarys_adapter_is_no_fix_of_what_its_own_check_saw(tmp_path):
    farm = farm_of(tmp_path, "0.4-libraries")
    crash = crash_on(farm, "resp:chunks@redis-py")
    done = farm.triage("verify", crash.id, "--on", "resp:chunks@redis-py")
    assert (done.code, LAST in done.stdout) == (3, True), done.stdout + done.stderr
    assert store.load(Home(farm.home), crash.id).is_open
