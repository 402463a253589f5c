"""When an ID splits or a failing statement is edited, the ID stays with the bug of its input."""

import dataclasses
import json

import pytest

from fuzzfarm.harness.crashes import rulings, store
from fuzzfarm.harness.crashes.crash import Issue, Occurrence
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.fingerprint import title
from fuzzfarm.harness.failures.native.blame import in_loop
from fuzzfarm.harness.failures.native_reports import failure_from_output, parsed_output
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.workers.servers import failure_of
from fuzzfarm.targets.toolkit.servers.failures import of_report

SOURCE = """\
int read_row(const char *text) {
  int first = text[20];
  return first + lookup(text)->size;
}
"""
FIRST, SECOND = 2, 3


@pytest.fixture
def home(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "rows.c").write_text(SOURCE)
    return open_home(tmp_path / "home")


def seen(line, data, parse=failure_from_output, **changes):
    report = (
        "==1==ERROR: AddressSanitizer: SEGV on unknown address 0x10\n"
        f"    #0 0x1 in read_row /elsewhere/rows.c:{line}:3\n"
    )
    failure = parse(report)
    occurrence = Occurrence("libfuzzer", "fuzz", "s", "native", None, failure, (), data, "run", 1.0)
    return dataclasses.replace(occurrence, failed=1, tries=1, **changes)


@pytest.fixture
def old(home):
    """Return the ID of a version 9 crash that has an issue. Its input triggers `SECOND`."""
    crash, _ = store.record(home, seen(SECOND, b"stored", parsed_output))
    issues = {"owner/name": Issue(7, "url", 1.0)}
    store.change(home, crash.id, lambda it: dataclasses.replace(it, issues=issues))
    file = home.crash(crash.id) / "crash.json"
    file.write_text(json.dumps(json.loads(file.read_text()) | {"fingerprint_version": 9}))
    return crash.id


def accepting(crash):
    return rulings.Rulings(accepted=(rulings.Accepted(crash, "native", "", "known"),))


@pytest.mark.parametrize("order", [(FIRST, SECOND), (SECOND, FIRST)])
@pytest.mark.parametrize("data", [b"stored", b"another input"])
def test_an_old_id_keeps_its_issue_and_decisions_with_the_bug_of_its_input(home, old, order, data):
    inputs = {FIRST: b"new bug", SECOND: data}
    found = {line: store.record(home, seen(line, inputs[line])) for line in (*order, *order[::-1])}
    new, heir = found[FIRST][0], found[SECOND][0]
    assert {crash.id for crash in store.crashes(home)} == {new.id, heir.id}
    assert store.load(home, old).id == heir.id
    assert (list(heir.issues), list(new.issues)) == (["owner/name"], [])
    assert accepting(old).acceptance(heir)
    assert not accepting(old).acceptance(new)


def test_only_the_other_bug_is_new(home, old):
    assert store.record(home, seen(FIRST, b"new bug"))[1]
    assert not store.record(home, seen(SECOND, b"stored"))[1]


def test_a_merge_decision_does_not_swallow_the_other_bug(home, old):
    decided = rulings.Rulings(merged=(rulings.Merged(old, "crash-000000000000"),))
    assert store.record(home, seen(FIRST, b"new bug"), decided)[0].id != "crash-000000000000"


def test_without_a_stored_input_an_old_id_goes_to_one_bug(home):
    old = seen(FIRST, b"", parsed_output).crash
    crashes = [store.record(home, seen(line, b"%d" % line))[0] for line in (FIRST, SECOND)]
    assert [old in crash.aliases for crash in crashes] == [True, False]


def test_the_id_of_a_regression_input_is_not_taken_by_another_bug(home):
    old = seen(FIRST, b"", parsed_output).crash
    other, _ = store.record(home, seen(FIRST, b"new bug", taken_ids=(old,)))
    heir, _ = store.record(home, seen(SECOND, b"kept", taken_ids=(old,), former_ids=(old,)))
    assert (old in other.aliases, old in heir.aliases) == (False, True)


@pytest.mark.parametrize("edit", [SOURCE.replace("text[20]", "*(text + 20)"), ""])
def test_a_crash_follows_its_input_when_the_statement_is_edited_or_missing(home, tmp_path, edit):
    before, _ = store.record(home, seen(FIRST, b"stored"))
    (tmp_path / "rows.c").write_text(edit)
    after, is_new = store.record(home, seen(FIRST, b"stored"))
    assert after.id != before.id
    assert not is_new
    assert store.load(home, before.id).id == after.id


def test_a_wrong_reply_keeps_its_id_when_the_log_explains_it(home):
    log = "TypeError: no\n    at release (/srv/cart.js:2:4)\n"
    logged = seen(FIRST, b"stored", failure=failure_of(of_report(log)))
    before, _ = store.record(home, seen(FIRST, b"stored", failure=Failure("oracle", "", "", "500")))
    store.record(home, dataclasses.replace(logged, data=b"found first"))
    after, _ = store.record(home, logged)
    assert [crash.id for crash in store.crashes(home)] == [after.id]
    assert before.id in after.aliases


def test_two_loops_below_one_call_are_two_crashes(home, tmp_path):
    loop = "void {}(void) {{\n  while (more())\n    step();\n}}\n"
    (tmp_path / "scan.c").write_text(
        loop.format("blanks") + loop.format("digits") + "void more(void) {\n  step();\n}\n"
    )

    def hang(*calls):
        stack = (*calls, "scan rows.c:1", "parse rows.c:1", "LLVMFuzzerTestOneInput rows.c:1")
        lines = (f"#{number} 0x1 in {call}" for number, call in enumerate(stack))
        report = "\n".join(("==1== ERROR: libFuzzer: timeout after 1 seconds", *lines))
        return title(in_loop(failure_from_output(report)), ()).partition(":")[0]

    assert hang("more scan.c:10", "blanks scan.c:2") == hang("blanks scan.c:3") == "hang in blanks"
    assert hang("digits scan.c:7") == "hang in digits"


def test_a_fixed_input_that_reaches_a_known_bug_does_not_merge_the_two(home):
    first, second = (store.record(home, seen(line, b"%d" % line))[0] for line in (FIRST, SECOND))
    store.record(home, seen(SECOND, first.data))
    assert {crash.id for crash in store.crashes(home)} == {first.id, second.id}
