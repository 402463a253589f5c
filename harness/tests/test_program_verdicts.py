"""The verdicts on a program follow its source: builds, the gate, bisecting, and its mistakes."""

import pathlib
import re
import sys

import psutil
import pytest

from fuzzfarm.harness.revisions.diff import intentions
from fuzzfarm.harness.tests import programs
from fuzzfarm.harness.tests.farm import Farm, pause
from fuzzfarm.harness.tests.programs import commit, replace
from fuzzfarm.targets.toolkit.program.outcomes import UNNAMED

pytestmark = pytest.mark.integration

SHORT = ("--executions", "30", "--jobs", "1")
LIBRARY = programs.SQL_IN_C
DIGITS = "0123456789"


@pytest.fixture
def farm(tmp_path):
    return programs.project_of(tmp_path, LIBRARY)


def gate(farm):
    return farm.fuzz("gate", "--base", "main", *SHORT)


@pytest.mark.core
def test_a_failed_build_is_not_tested_although_an_old_program_is_there(farm):
    assert farm.fuzz("run", "sql:total", *SHORT).code == 0
    replace(farm.project / "keel.c", "size_t end = 0;", "size_t end = ;")
    done = farm.fuzz("run", "sql:total", *SHORT)
    assert done.code == 3
    assert "keel.c:" in done.stdout
    assert "error: expected expression" in done.stdout
    assert "tested 0 of 1" in done.stdout


@pytest.mark.nightly
def test_a_compiled_program_without_a_build_gets_a_remark(farm):
    assert "today's source" not in farm.fuzz("run", "sql:total", *SHORT).stdout
    replace(farm.project / "pyproject.toml", "build = ", "# build = ")
    assert "today's source" in farm.fuzz("run", "sql:total", *SHORT).stdout


@pytest.mark.nightly
def test_a_failed_build_stops_no_other_subject_and_fixes_no_crash(farm):
    replace(farm.project / "keel.c", DIGITS, "")
    assert farm.fuzz("run", "sql:literals", *SHORT).code == 1
    (farm.project / "keel.c").write_text("no C")
    done = farm.fuzz("run", "sql:total", "resp:parse@reference", *SHORT)
    assert (done.code, "resp:parse@reference: " in done.stdout) == (3, True), done.stdout
    assert farm.triage("verify", *farm.crashes).code == 3
    assert {record["state"] for record in farm.crashes.values()} == {"confirmed"}


@pytest.mark.nightly
def test_the_gate_builds_the_base_and_fails_only_for_a_new_bug(farm):
    source = farm.project / "keel.c"
    replace(source, DIGITS, "")
    commit(farm)
    replace(source, "// further calls", "// Only a comment.\n    // further calls")
    done = gate(farm)
    assert (done.code, "sql:literals" in done.stdout) == (0, True), done.stdout
    assert "not tested" not in done.stdout
    assert "old (the base has it too)" in done.stdout
    replace(source, "// further calls", "check_order(sql, size);")
    done = gate(farm)
    assert (done.code, "overflow in check_order" in done.stdout) == (1, True), done.stdout


@pytest.mark.nightly
def test_the_gate_shows_a_changed_answer_in_the_language_of_the_program(farm):
    commit(farm)
    replace(farm.project / "keel.c", "'?'", "'_'")
    done = gate(farm)
    changed = r'fuzz_normalize\(FUZZ_DATA\(".*"\)\): returns ".*_.*", and before: returns ".*\?.*"'
    assert (done.code, bool(re.search(changed, done.stdout))) == (0, True), done.stdout


@pytest.mark.nightly
def test_the_gate_does_not_wait_for_each_repeat_of_a_hang(farm):
    replace(farm.project / "pyproject.toml", "command =", "call-seconds = 0.3\ncommand =")
    commit(farm)
    replace(farm.project / "keel.c", "// further calls", "if (size > 40) for (;;) size++;")
    done = farm.fuzz("gate", "sql:literals", "--base", "main", "--executions", "50000")
    assert (done.code, "hang in normalize" in done.stdout) == (1, True), done.stdout
    assert "many calls hang or fill the memory" in done.stdout


@pytest.mark.nightly
def test_the_gate_takes_the_contract_from_the_program_of_the_base(farm):
    commit(farm)
    rejection = 'if (strstr(sql.data, "LIMIT")) return fuzz_reject("a limit");\n    size_t size ='
    replace(farm.project / "fuzz/fuzz_sql.c", "size_t size = normalize", f"{rejection} normalize")
    done = gate(farm)
    assert done.code == 1
    assert "rejects valid input that it used to accept" in done.stdout


@pytest.mark.nightly
def test_the_gate_quotes_the_error_of_the_bases_build(farm):
    replace(farm.project / "keel.c", "size_t end = 0;", "size_t end = ;")
    commit(farm)
    replace(farm.project / "keel.c", "size_t end = ;", "size_t end = 0;")
    done = gate(farm)
    assert (done.code, "error: expected expression" in done.stdout) == (0, True), done.stdout
    log = pathlib.Path(re.search(r"see its log (\S+)", done.stdout)[1])
    assert "expected expression" in log.read_text()


def test_the_doctor_names_a_build_tool_that_is_missing(farm):
    replace(farm.project / "pyproject.toml", "&& cc ", "&& clang-999 ")
    done = farm.fuzz("doctor")
    assert (done.code, "clang-999" in done.stdout) == (3, True), done.stdout


@pytest.mark.nightly
def test_the_change_that_adds_the_glue_does_not_fail_for_an_old_bug(tmp_path):
    farm = programs.empty_project(tmp_path, "c")
    (farm.project / "keel.c").write_text(LIBRARY.source.replace(DIGITS, ""))
    commit(farm)
    programs.add_glue(farm, LIBRARY)
    done = gate(farm)
    assert (done.code, "old (the base has it too)" in done.stdout) == (0, True), done.stdout


@pytest.mark.nightly
def test_bisect_builds_each_commit_even_one_that_is_older_than_the_glue(tmp_path):
    farm = programs.empty_project(tmp_path, "c")
    (farm.project / "keel.c").write_text(LIBRARY.source)
    good = commit(farm)
    replace(farm.project / "keel.c", DIGITS, "")
    bad = commit(farm, "forget the numbers")
    programs.add_glue(farm, LIBRARY)
    commit(farm)
    assert farm.fuzz("run", "sql:literals", *SHORT).code == 1
    done = farm.triage("bisect", next(iter(farm.crashes)), "--good", good)
    assert (done.code, bad[:7] in done.stdout) == (0, True), done.stdout + done.stderr


@pytest.mark.nightly
def test_diff_shows_a_call_whose_result_has_changed(farm):
    commit(farm)
    replace(farm.project / "keel.c", "sql[end] = '?'", "sql[end] = '$'")
    done = farm.fuzz("diff", "main", "sql")
    assert "returns another result" in done.stdout, done.stdout + done.stderr
    assert "import" not in done.stdout
    assert "--export" not in done.stdout
    done = farm.fuzz("diff", "--export", re.search(r"diff-\w+", done.stdout)[0])
    assert (done.code, done.stdout, "has no pytest test" in done.stderr) == (2, "", True)


@pytest.mark.nightly
def test_diff_names_no_class_of_ours_and_keeps_what_was_accepted_under_one(farm):
    commit(farm)
    replace(farm.project / "keel.c", "// further calls", "check_order(sql, size);")
    rejection = 'if (strstr(sql.data, "LIMIT")) return fuzz_reject("no limit");\n    size_t size ='
    replace(farm.project / "fuzz/fuzz_sql.c", "size_t size = normalize", f"{rejection} normalize")
    output = farm.fuzz("diff", "main", "sql").stdout
    assert "after:  the program died" in output
    assert not re.search("InputError|ProgramCrash", output)
    former = {"direction": "rejects", "message": "InputError: no limit", "hunks": ["a"]}
    assert intentions.is_accepted([former], ("rejects", f"{UNNAMED}: no limit"), "a")


def test_the_program_is_confined(farm):
    writing = 'FILE *file = fopen("escaped", "w");\n    if (file) fclose(file);'
    replace(farm.project / "keel.c", "// further calls", writing)
    assert farm.fuzz("run", "sql:total", *SHORT).code == 0
    assert not (farm.project / "escaped").exists()


def is_running(farm, name):
    pids = farm.children()
    return any(it.pid in pids and it.info["name"] == name for it in psutil.process_iter(["name"]))


def test_a_killed_run_leaves_no_program_behind(farm):
    replace(farm.project / "keel.c", "// further calls", "spin(sql, size);")
    process = farm.start("run", "sql:literals", "--minutes", "4")
    try:
        while process.poll() is None and not is_running(farm, "fuzz_sql"):
            pause(0.05)
    finally:
        process.kill()
        process.communicate()
    assert farm.wait_until_alone(60) == []


SCRIPT = """import os
requests = open(os.environ["FUZZFARM_REQUESTS"])
replies = open(os.environ["FUZZFARM_REPLIES"], "w", buffering=1)
print({greeting!r}, file=replies)
for number, line in enumerate(requests):
    print({reply} if number >= {after} else "ok s" + b"select a from t".hex(), file=replies)
"""


def scripted(tmp_path, *, greeting="fuzzfarm 2 python normalize", reply="''", after=0, keys=""):
    (tmp_path / "edge.py").write_text(SCRIPT.format(greeting=greeting, reply=reply, after=after))
    entry = f"command = [{sys.executable!r}, 'edge.py']\nname = 'edge'\n{keys}"
    (tmp_path / "pyproject.toml").write_text(f"[tool.fuzzfarm.subjects.sql]\n{entry}\n")
    return Farm(tmp_path / "home", tmp_path)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        pytest.param({"reply": "'fine'"}, "begins with 'fine'", id="malformed"),
        pytest.param({"reply": "'error s21'", "after": 20}, "cannot answer", id="late"),
        pytest.param({"greeting": "fuzzfarm 1 c normalize"}, "write `fuzzfarm 2`", id="version"),
        pytest.param({"greeting": "fuzzfarm 2 c parse"}, "needs normalize", id="operation"),
        pytest.param({"keys": "linear = true"}, "only Python code", id="feature"),
        pytest.param({"keys": "build = 1"}, "build = 1 has the wrong type", id="setting"),
    ],
)
def test_a_mistake_gives_one_clear_error_and_no_crash(tmp_path, options, message):
    farm = scripted(tmp_path, **options)
    done = farm.fuzz("run", "sql:total", "--executions", "200", "--jobs", "1")
    output = done.stdout + done.stderr
    assert (done.code, farm.crashes, "Traceback" in output) == (2, {}, False), output
    assert message in output
    assert done.stdout.count(message) <= 1


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("reply", "title"),
    [("'ok sz'", "malformed reply"), ("'ok x' + '00' * 60_000_000", "huge reply")],
)
def test_an_unreadable_reply_to_one_input_is_a_crash_with_its_call(tmp_path, reply, title):
    usual = "'ok s' + b'select a from t'.hex()"
    farm = scripted(tmp_path, reply=f"{reply} if b'RARE'.hex() in line else {usual}")
    (tmp_path / "seeds").mkdir()
    (tmp_path / "seeds" / "rare").write_text("SELECT RARE")
    done = farm.fuzz("run", "sql:total", "--seeds", "seeds", "--executions", "1", "--jobs", "1")
    assert (done.code, len(farm.crashes)) == (1, 1), done.stdout + done.stderr
    assert title in done.stdout
    assert 'normalize("SELECT RARE")' in done.stdout


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("fault", "title"),
    [("abort();", "ABRT in normalize"), ("for (;;) size++;", "hang in normalize")],
)
def test_a_program_that_fails_on_its_sample_is_a_crash_on_first_contact(farm, fault, title):
    replace(farm.project / "keel.c", "// further calls", fault)
    done = farm.fuzz("run", "sql:total", "--executions", "2", "--jobs", "1")
    assert (done.code, title in done.stdout) == (1, True), done.stdout
    assert 'fuzz_normalize(FUZZ_DATA("SELECT a FROM t WHERE b = 1"));' in done.stdout


def test_an_answer_of_another_kind_names_the_operation(tmp_path):
    done = scripted(tmp_path, reply="'ok 7'").fuzz("run", "sql:total", *SHORT)
    assert done.code == 2
    assert "does not fit `normalize` in docs/reference/programs.md\n  tried: " in done.stdout
    assert "\n  it returned 7\n  next: correct the calls" in done.stdout
