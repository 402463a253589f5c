"""Faults in different functions of an extension once shared an ID, which only one may inherit."""

import dataclasses
import json
import pathlib

import pytest

from fuzzfarm.harness.crashes import rulings, store
from fuzzfarm.harness.crashes.crash import Occurrence
from fuzzfarm.harness.crashes.succession import is_outdated
from fuzzfarm.harness.failures.compiled_calls import with_culprit
from fuzzfarm.harness.failures.failure import as_hang, from_death
from fuzzfarm.harness.failures.fingerprint import title
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.targets.resp.libraries import hiredis as adapter

RUNNER = "/lib/fuzzfarm/targets/frontends/pyfunction/programs/running.py"
OWN = ("hiredis",)


def death(*frames):
    calls = (*frames, ("<string>", 1, "<module>"))
    stack = "".join(f'  File "{file}", line {line} in {name}\n' for file, line, name in calls)
    return from_death("SIGSEGV", f"Stack (most recent call first):\n{stack}")


def in_adapter(code):
    before, _ = pathlib.Path(adapter.__file__).read_text(encoding="utf-8").split(code)
    return adapter.__file__, before.count("\n") + 1, "feed"


def calling(name):
    return RUNNER, 9, f"_call[hiredis:{name}]"


def seen(failure, data):
    return Occurrence("t", "c", "s", "hiredis", None, failure, OWN, data, "run", 1.0, 1, (), 1, 1)


@pytest.mark.parametrize(
    ("frames", "name"),
    [
        ([calling("Reader.gets")], "hiredis.Reader.gets"),
        ([("/lib/python3.11/copy.py", 3, "copy"), calling("Reader")], "hiredis.Reader"),
        ([("/lib/site-packages/hiredis/io.py", 3, "read"), calling("pack")], "hiredis.io.read"),
        ([in_adapter("_reader.feed(")], "hiredis.feed"),
        ([in_adapter("_reader.gets(")], "hiredis.gets"),
        ([(RUNNER, 3, "run")], "hiredis.<unknown>"),
    ],
)
def test_a_fault_or_a_hang_is_named_by_the_called_function(frames, name):
    failure = with_culprit(death(*frames))
    assert title(failure, OWN) == f"SIGSEGV in {name}"
    assert title(as_hang(failure), OWN).startswith(f"hang in {name}")


@pytest.mark.parametrize("order", [("pack", "feed"), ("feed", "pack")])
@pytest.mark.parametrize("place", ["stored", "kept", "lost"])
def test_an_accepted_shared_id_goes_only_to_the_bug_of_its_input(tmp_path, order, place):
    home, before = open_home(tmp_path), seen(death((RUNNER, 9, "_call")), b"pack")
    old = before.crash
    if place == "stored":
        store.record(home, before)
        file = home.crash(old) / "crash.json"
        file.write_text(json.dumps(json.loads(file.read_text()) | {"fingerprint_version": 11}))
        crash = store.load(home, old)
        assert (crash.fingerprint, is_outdated(crash)) == ("v2|death|SIGSEGV|<string>", True)
    for name in order * 2:
        occurrence = seen(with_culprit(death(calling(name))), name.encode())
        if (place, name) == ("kept", "pack"):
            occurrence = dataclasses.replace(occurrence, former_ids=(old,))
        store.record(home, occurrence)
    decided = rulings.Rulings(accepted=(rulings.Accepted(old, "hiredis", "", "known"),))
    assert {crash.title: bool(decided.acceptance(crash)) for crash in store.crashes(home)} == {
        "SIGSEGV in hiredis.pack": place != "lost",
        "SIGSEGV in hiredis.feed": False,
    }
