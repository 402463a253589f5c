"""Programs in other languages as the subjects of the eight targets, from `fuzz new` on."""

import dataclasses
import shlex
import tomllib

import pytest

from fuzzfarm.harness.tests import programs
from fuzzfarm.harness.tests.farm import ROOT
from fuzzfarm.harness.tests.programs import replace
from fuzzfarm.harness.tests.test_own_subjects import BLOCK

pytestmark = pytest.mark.integration

ONE_JOB = ("--jobs", "1", "--all")
LIMITS = "memory-mib = 256\ncall-seconds = 0.5\n"


def by_language(library):
    return library.language


def run(farm, selection, executions):
    return farm.fuzz("run", selection, "--executions", str(executions), *ONE_JOB)


def found(farm, selection, crashes=1):
    """Search until a crash is confirmed, and return the reports of all."""
    farm.hunt("run", selection, "--minutes", "4", *ONE_JOB, crashes=crashes)
    assert len(farm.crashes) >= crashes
    return [farm.triage("show", crash).stdout for crash in farm.crashes]


def session_of(farm):
    """Return the statements of the first confirmed crash."""
    record = next(record for record in farm.crashes.values() if record["state"] == "confirmed")
    return [step["code"] for step in record["example"]["failure"]["demonstration"]["session"]]


@pytest.mark.nightly
@pytest.mark.parametrize("library", programs.NORMALIZERS, ids=by_language)
def test_a_wrong_answer_is_a_call_in_the_language_and_a_kept_input_guards_its_fix(
    tmp_path, library
):
    farm = programs.project_of(tmp_path, library)
    source = farm.project / library.file
    done = run(farm, "sql:literals", 30)
    assert (done.code, farm.crashes) == (0, {}), done.stdout
    assert "none of your code" not in done.stdout

    replace(source, "0123456789", "")
    done = run(farm, "sql:literals", 30)
    assert done.code == 1
    call = {
        "go": 'normalize("SELECT a FROM t WHERE b = 12345")\n',
        "c": 'fuzz_normalize(FUZZ_DATA("SELECT a FROM t WHERE b = 12345"));\n',
    }.get(library.language, 'normalize("SELECT a FROM t WHERE b = 12345");\n')
    assert f'{call}  // returns "SELECT a FROM t WHERE b = 12345"' in done.stdout
    assert "fuzz_sql.normalize: the digest reveals a number" in done.stdout
    crash = next(name for name, it in farm.crashes.items() if "a number" in str(it))
    assert f"triage keep {crash}" in farm.triage("export", crash, "--format", "pytest").line

    leaking = source.read_text()
    source.write_text(library.source)
    verified = farm.triage("verify", crash)
    assert (verified.code, "fixed" in verified.stdout) == (0, True), verified.stdout
    assert farm.triage("keep", crash).code == 0
    source.write_text(leaking)
    fresh = dataclasses.replace(farm, home=tmp_path / "another")
    assert crash in run(fresh, "sql:literals", 1).stdout
    assert farm.wait_until_alone(30) == []


@pytest.mark.nightly_cases("rust", "go", "javascript")
@pytest.mark.core_cases("c")
@pytest.mark.parametrize("library", programs.NORMALIZERS, ids=by_language)
def test_a_crash_is_named_after_its_function_and_line_and_its_call_can_be_pasted(tmp_path, library):
    farm = programs.project_of(tmp_path, library)
    arguments = "sql, size" if library.language == "c" else "sql"
    replace(farm.project / library.file, "// further calls", f"check_order({arguments});")
    done = run(farm, "sql:total", 200)
    assert done.code == 1, done.stdout
    assert len(farm.crashes) == 1
    line = next(at for at, it in enumerate(library.source.splitlines(), 1) if '"ORDER"' in it)
    assert "check_order" in done.stdout
    assert f"raised at {library.file}:{line}: " in done.stdout
    assert "because the execution limit was reached" in done.stdout
    again = programs.run_pasted(farm, library, session_of(farm))
    assert (again.returncode != 0, "check_order" in again.stderr) == (True, True)
    assert farm.wait_until_alone(30) == []


@pytest.mark.nightly_cases(
    "rust-grow-memory",
    "go-spin-hang",
    "go-grow-memory",
    "c-spin-hang",
    "c-grow-memory",
    "javascript-spin-hang",
    "rust-spin-hang",
)
@pytest.mark.parametrize(("function", "kind"), [("spin", "hang"), ("grow", "memory")])
@pytest.mark.parametrize("library", programs.NORMALIZERS, ids=by_language)
def test_a_hang_and_too_much_memory_are_named_after_their_function(
    tmp_path, library, function, kind
):
    farm = programs.project_of(tmp_path, library)
    arguments = "sql, size" if library.language == "c" else "sql"
    replace(farm.project / library.file, "// further calls", f"{function}({arguments});")
    replace(farm.project / "pyproject.toml", "command =", f"{LIMITS}command =")
    (report,) = found(farm, "sql:literals")
    (record,) = farm.crashes.values()
    assert record["example"]["failure"]["kind"] == kind
    assert f"{function}" in record["example"]["title"]
    assert f" at {library.file}:" in report
    assert "LIMIT" in "".join(session_of(farm))
    assert farm.wait_until_alone(30) == []


@pytest.mark.nightly
def test_each_panic_and_an_overflow_of_the_stack_are_crashes_of_their_own(tmp_path):
    farm = programs.project_of(tmp_path, programs.SQL_IN_RUST)
    calls = 'check_order(sql);\n if sql.contains("1") { check_list(sql) }\n descend(sql);'
    replace(farm.project / "src/lib.rs", "// further calls", calls)
    for number, text in enumerate(("a ORDER", "b ORDER BY", "LIMIT 1", "c LIMIT 11", "LIMIT")):
        (tmp_path / str(number)).write_text(text)
    titles = []
    for number in range(5):
        done = farm.fuzz("replay", str(tmp_path / str(number)), "sql:total")
        assert done.code == 1, done.stderr
        titles.append(next(filter(lambda it: " in " in it, done.stdout.splitlines())))
    names = ("check_order", "check_order", "check_list", "check_list", "descend")
    assert all(name in title for name, title in zip(names, titles, strict=True)), titles


@pytest.mark.nightly
def test_a_panic_in_another_thread_is_a_crash(tmp_path):
    farm = programs.project_of(tmp_path, programs.SQL_IN_RUST)
    call = "std::thread::scope(|scope| drop(scope.spawn(|| check_order(sql)).join()));"
    replace(farm.project / "src/lib.rs", "// further calls", call)
    done = run(farm, "sql:total", 200)
    assert (done.code, "panic in check_order" in done.stdout) == (1, True), done.stdout


FAULTS = {
    "resp": (programs.RESP, "return number, used", "return int32(number), used", 'parse([]byte(":'),
    "resp-parser": (programs.RESP_PARSER, "this.at + size + 2)", "this.at + size)", "parser.feed("),
    "path": (programs.PATH, "`${root}/`", "root", 'resolve("/tmp/site/www", "/../www_private/'),
    "mysql": (programs.MYSQL, "4 + *size", "3 + *size", "overflow in fuzz_read_packet"),
    "wasm": (programs.WASM, r"\x01\0\0\0", "", r'load(b"\x00asm'),
    "gossip": (programs.GOSSIP, "< 5000", "< 5e9", '// cluster.kill("'),
    "scheduler": (programs.SCHEDULER, "this.jobs.delete(name);", "", "scheduler.runDue();"),
    "next-time": (programs.NEXT_TIME, "+ MINUTE_MS;", ";", "which is 20"),
}


@pytest.mark.nightly
@pytest.mark.parametrize("name", FAULTS)
def test_each_target_passes_correct_code_and_shows_a_fault_as_calls(tmp_path, name):
    library, right, wrong, shown = FAULTS[name]
    farm = programs.project_of(tmp_path, library)
    done = run(farm, library.target, 10)
    assert (done.code, farm.crashes) == (0, {}), done.stdout
    replace(farm.project / library.file, right, wrong)
    reports = found(farm, library.target)
    assert any(shown in report for report in reports), reports


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("library", "removal"),
    [
        pytest.param(programs.TIMERS_IN_GO, "close(s[name])", id="go"),
        pytest.param(programs.TIMERS_IN_JAVASCRIPT, "this.jobs.delete(name);", id="javascript"),
    ],
)
def test_a_scheduler_may_run_its_jobs_on_its_own_timers(tmp_path, library, removal):
    farm = programs.project_of(tmp_path, library)
    done = run(farm, "scheduler", 40)
    assert (done.code, farm.crashes) == (0, {}), done.stdout
    assert farm.said("ContractChecked")[0]["shape"].endswith(", timers")
    replace(farm.project / library.file, removal, "")
    reports = found(farm, "scheduler")
    assert any('// returns [["' in report for report in reports), reports
    assert not any("// returns []" in report for report in reports), reports
    assert programs.run_pasted(farm, library, session_of(farm)).returncode == 0


def test_a_run_without_its_time_is_a_mistake_in_the_glue(tmp_path):
    farm = programs.project_of(tmp_path, programs.TIMERS_IN_JAVASCRIPT)
    replace(farm.project / "fuzz/fuzz_scheduler.mjs", "[name, nowMs()]", "name")
    done = run(farm, "scheduler", 5)
    assert (done.code, farm.crashes) == (2, {})
    assert "reports the run 'a': let scheduler.runs return" in done.stdout


@pytest.mark.nightly
def test_a_node_that_declares_a_secret_has_to_check_it(tmp_path):
    farm = programs.project_of(tmp_path, programs.GOSSIP)
    glue = farm.project / "fuzz/fuzz_gossip.mjs"
    check = "if (!data.subarray(0, this.secret.length).equals(this.secret)) return [];"
    signing = ".map(([peer, data]) => [peer, Buffer.concat([this.secret, data])])"
    replace(farm.project / "pyproject.toml", "command =", "secret = true\ncommand =")
    replace(glue, "{ this.node =", "{ this.secret = secret; this.node =")
    replace(glue, "this.node.tick()", f"this.node.tick(){signing}")
    receiving = 'return this.node.receive(data.subarray(data.indexOf("[")))'
    replace(glue, "return this.node.receive(data)", f"{check} {receiving}")
    done = run(farm, "gossip", 20)
    assert (done.code, farm.crashes) == (0, {}), done.stdout
    replace(glue, check, "")
    assert any("stranger" in report for report in found(farm, "gossip"))


@pytest.mark.nightly
@pytest.mark.parametrize("library", programs.STORES, ids=by_language)
def test_code_that_reads_the_real_clock_runs_in_virtual_time(tmp_path, library):
    farm = programs.project_of(tmp_path, library)
    done = run(farm, "kv", 20)
    assert (done.code, farm.crashes) == (0, {}), done.stdout
    assert "set-ttl" in farm.said("ContractChecked")[0]["provides"]
    replace(farm.project / library.file, "1 * ttl_ms", "2 * ttl_ms")
    reports = found(farm, "kv")
    assert any(" s later" in report for report in reports), reports
    assert programs.run_pasted(farm, library, session_of(farm)).returncode == 0


@pytest.mark.nightly
def test_the_calls_before_the_crash_of_an_object_are_reduced(tmp_path):
    farm = programs.project_of(tmp_path, programs.KV_IN_RUST)
    check = "assert!(self.0.remove(key).is_none() || was_there);"
    replace(farm.project / "src/lib.rs", "self.0.remove(key);", check)
    (report,) = found(farm, "kv")
    assert "panic in Store::delete" in report
    calls = [line.partition("(")[0] for line in session_of(farm) if "set_time" not in line]
    assert calls == ["let mut store = Store::new", "store.set_with_ttl", "store.delete"]
    assert (
        "Store::delete" in programs.run_pasted(farm, programs.KV_IN_RUST, session_of(farm)).stderr
    )


@pytest.mark.nightly
def test_save_adds_the_contract_to_the_entry_and_a_lost_feature_is_a_crash(tmp_path):
    farm = programs.project_of(tmp_path, programs.RESP)
    assert farm.fuzz("run", "resp", "--save", "--executions", "20", *ONE_JOB).code == 0
    settings = tomllib.loads((farm.project / "pyproject.toml").read_text())
    entry = settings["tool"]["fuzzfarm"]["subjects"]["resp"]
    assert entry["command"] == ["fuzz/bin/fuzz_resp"]
    assert (entry["shape"], entry["max-depth"]) == ("parse(bytes) -> value, count", 100)
    assert not {"code", "linear"} & entry.keys()
    replace(farm.project / "keel.go", "depth > 100", "depth > 200")
    assert "deep" in found(farm, "resp")[0]


@pytest.mark.nightly
def test_the_seeds_of_a_program_without_coverage_are_mutated(tmp_path):
    farm = programs.project_of(tmp_path, programs.SQL_IN_C)
    replace(farm.project / "pyproject.toml", "glue =", "coverage = false\nglue =")
    seed = "SELECT zebrafinches FROM aviaries"
    hidden = f'if (strstr(sql, "zebrafinches") && strcmp(sql, "{seed}")) abort();'
    replace(farm.project / "keel.c", "// further calls", hidden)
    (tmp_path / "seeds").mkdir()
    (tmp_path / "seeds/birds").write_text(seed)
    # The seed is one of about 50 parents, and half of all runs of 3,000 executions miss the bug.
    options = ("--seeds", str(tmp_path / "seeds"), "--executions", "30000", "--seed", "1")
    done = farm.fuzz("run", "sql:total", *options, *ONE_JOB)
    assert (done.code, "zebrafinches" in done.stdout) == (1, True), done.stdout


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("heading", "language"),
    [("Go", "go"), ("TypeScript", "javascript"), ("Async Rust", "rust")],
)
def test_the_guide_works_as_it_is_written(tmp_path, heading, language):
    farm = programs.with_registries(programs.empty_project(tmp_path, language))
    printed = ""
    guide = (ROOT / "docs/guides/test-another-language.md").read_text(encoding="utf-8")
    section = guide.partition(f"## {heading}\n")[2].partition("\n## ")[0]
    for kind, name, content in BLOCK.findall(section):
        if kind == "diff":
            for hunk in content.split("@@\n"):
                lines = hunk.splitlines(keepends=True)
                old, new = ("".join(it[1:] for it in lines if it[0] != sign) for sign in "+-")
                replace(farm.project / name, old, new)
        elif name:
            (farm.project / name).parent.mkdir(exist_ok=True)
            (farm.project / name).write_text(content)
        elif kind == "text":
            assert [line for line in content.splitlines() if line not in printed] == [], printed
        else:
            for line in content.splitlines():
                if not line.startswith("fuzz "):
                    programs.shell(farm, line)
                    continue
                done = farm.fuzz(*shlex.split(line, comments=True)[1:])
                assert done.code == int("exits with code 1" in line), done.stdout + done.stderr
                printed = done.stdout
    assert farm.crashes
