"""A failure that an earlier release named differently continues its stored crash."""

import dataclasses

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.tests.test_crashes import seen
from fuzzfarm.harness.failures.failure import from_exception
from fuzzfarm.harness.failures.fingerprint import crash_id
from fuzzfarm.harness.failures.native import stacks
from fuzzfarm.harness.failures.native_reports import failure_from_output
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.targets.toolkit.oracles import Violation

REPORT = """==7==ERROR: AddressSanitizer: SEGV on unknown address 0x7 (pc 0x1 bp 0x2 sp 0x3 T0)
    #0 0x55 in __strstr_generic ../string/strstr.c:84
    #1 0x55 in __interceptor_strstr libsanitizer/a.inc:9
    #2 0x55 in find_name src/keel.c:13
    #3 0x55 in main src/main.c:5
"""


def occurrence(failure, data, run):
    return dataclasses.replace(seen(data, run=run), failure=failure)


def wrong_reply(name):
    violation = Violation("the reply to an unknown command is wrong", repr(name))
    violation.former_key = f"serve: the reply to ?{name.decode()} is wrong"
    with pytest.raises(Violation) as caught:
        raise violation
    return from_exception(caught.value)


def test_the_crashes_for_each_unknown_command_become_one(tmp_path):
    home = open_home(tmp_path)
    names = (b"a\n", b"b\n")
    old_ids = []
    for name in names:
        key = f"serve: the reply to ?{name.decode()} is wrong"
        old = dataclasses.replace(wrong_reply(name), about=key, former_key="")
        old_ids.append(store.record(home, occurrence(old, name, "old"))[0].id)
    assert len(set(old_ids)) == 2
    for name in names:
        _, is_new = store.record(home, occurrence(wrong_reply(name), name, "new"))
        assert not is_new
    (crash,) = store.crashes(home)
    assert {*old_ids} <= {*crash.aliases}


def test_a_former_key_does_not_take_the_crash_of_another_input(tmp_path):
    home = open_home(tmp_path)
    renamed = wrong_reply(b"a\n")
    other = dataclasses.replace(renamed, about=renamed.former_key, former_key="")
    first, _ = store.record(home, occurrence(other, b"other", "old"))
    second, is_new = store.record(home, occurrence(renamed, b"a\n", "new"))
    assert is_new
    assert first.id not in second.aliases
    assert len(list(store.crashes(home))) == 2


def parsed_report():
    return dataclasses.replace(failure_from_output(REPORT), text=REPORT)


def test_a_crash_that_was_named_after_glibc_keeps_that_id_as_an_alias(tmp_path):
    new = occurrence(parsed_report(), b"a", "new")
    # This is the fingerprint that release 0.2.0 gives the report.
    line = "v2|death|AddressSanitizer SEGV|native strstr.__strstr_generic"
    crash, _ = store.record(open_home(tmp_path), new)
    assert "find_name" in crash.title
    assert crash_id(new.target, new.package, line) in crash.aliases


def test_a_stored_crash_that_was_named_after_glibc_is_continued(tmp_path, monkeypatch):
    home = open_home(tmp_path)
    with monkeypatch.context() as patch:
        patch.setattr(stacks, "_without_glibc", list)
        old, _ = store.record(home, occurrence(parsed_report(), b"a", "old"))
    assert "__strstr_generic" in old.title
    crash, is_new = store.record(home, occurrence(parsed_report(), b"a", "new"))
    assert (is_new, old.id in crash.aliases, "find_name" in crash.title) == (False, True, True)
    assert list(store.crashes(home)) == [crash]
