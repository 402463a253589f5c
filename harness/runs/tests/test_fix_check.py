"""A fix has to pass all witnesses and a search, on each kind of code."""

import dataclasses
import json
import zlib

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.revisions.gate.tests.test_old_crashes import (
    HARNESS,
    TEST,
    assert_new,
    commit,
    committed,
    gate,
)
from fuzzfarm.harness.support.home import Home

pytestmark = pytest.mark.integration
LIBRARY = 'def parse(text: str):\n    if {}:\n        return None\n    return text.split(",")[1]\n'
FILES = {
    "pyproject.toml": "",
    "rows.py": LIBRARY.format("False"),
    "fuzz_rows.py": HARNESS,
    "test_rows.py": TEST,
}


def run(farm, selection, *more):
    return farm.fuzz("run", selection, "--executions", "200", "--jobs", "1", *more)


def guard(farm, condition):
    (farm.project / "rows.py").write_text(LIBRARY.format(condition))


def forget_witnesses(farm, crash):
    store.change(Home(farm.home), crash, lambda known: dataclasses.replace(known, witnesses=()))


@pytest.mark.nightly_cases("test_rows.py", "rows")
@pytest.mark.parametrize("selection", ["fuzz_rows.py", "test_rows.py", "rows"])
def test_only_a_whole_fix_is_accepted(tmp_path, selection):
    farm = committed(tmp_path, FILES)
    run(farm, selection)
    (crash,) = (each for each in store.crashes(Home(farm.home)) if "IndexError" in each.title)
    assert len({witness.data for witness in crash.witnesses} - {crash.data}) >= 2
    assert all(bool(each.meaning) == (selection == "test_rows.py") for each in crash.witnesses)

    guard(farm, "len(text) < 3")
    forget_witnesses(farm, crash.id)  # as in a crash that an earlier version has stored
    done = farm.triage("verify", crash.id, "--times", "1")
    assert "confirmed (incomplete fix): 1 of 1" in done.stdout, done
    assert "this input still fails: " in done.stdout
    assert store.load(Home(farm.home), crash.id).data != crash.data

    guard(farm, '"," not in text')
    done = farm.triage("verify", crash.id, "--times", "1", "--executions", "500", "--json")
    result = json.loads(done.stdout)
    assert (result["state"], result["incomplete"], result["searched"] > 0) == ("fixed", False, True)


@pytest.mark.nightly
def test_a_run_owes_a_crash_that_no_search_finds_and_replays_each_witness(tmp_path):
    farm = committed(tmp_path, FILES)
    names = ("voucher", "a longer voucher")
    checksum = "__import__('zlib').crc32(text.encode())"
    first, second = (f"{checksum} != {zlib.crc32(name.encode())}" for name in names)
    guard(farm, f"{first} and {second}")
    for name in names:
        (tmp_path / name).write_text(name)
        assert farm.triage("import", str(tmp_path / name), "--on", "fuzz_rows.py").code in (0, 1)
    (crash,) = farm.crashes
    done = run(farm, "fuzz_rows.py", "--fail-on", "known")
    assert (done.code, "1 of 1 open crash" in done.stdout) == (1, True), done

    guard(farm, second)
    done = run(farm, "fuzz_rows.py", "--fail-on", "known")
    assert (done.code, "1 fixed" in done.stdout) == (1, False), done
    assert "incomplete fix; this input still fails: 'a longer voucher'" in done.stderr

    commit(farm.project, "Fix a part")
    guard(farm, f"{first} and {second}")
    assert_new(gate(farm), "passes on the base: 'voucher'")

    guard(farm, "True")
    done = farm.triage("verify", crash, "--times", "1", "--executions", "0")
    assert "2 stored inputs passed; the verdict rests on replays" in done.stdout, done

    guard(farm, first)
    done = run(farm, "fuzz_rows.py")
    assert (done.code, ", 1 regressed" in done.stdout) == (1, True), done
