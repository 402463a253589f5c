"""Maps, nils and errors of programs get the verdicts that they would get in Python."""

import pytest

from fuzzfarm.harness.tests import programs
from fuzzfarm.harness.tests.programs import replace

pytestmark = pytest.mark.integration

NULL = "return nil, used, nil"
EMPTY = "items := []any{}"
MAPS = """	if data[0] == '%' {
		pairs := map[any]any{}
		for at := 0; at < len(items); at += 2 {
			switch items[at].(type) {
			case []any, map[any]any:
				return nil, 0, errors.New("an aggregate as a key")
			case []byte:
				items[at] = string(items[at].([]byte))
			}
			pairs[items[at]] = items[at+1]
		}
		return pairs, used, nil
	}
	return items, used, nil"""


def run(farm, *selections, executions=100):
    return farm.fuzz("run", *selections, "--executions", str(executions), "--jobs", "1")


@pytest.mark.nightly_cases("both", "empty")
@pytest.mark.parametrize(
    ("null", "empty", "code"),
    [
        pytest.param("return []any(nil), used, nil", EMPTY, 0, id="null"),
        pytest.param(NULL, "var items []any", 0, id="empty"),
        pytest.param("return []any(nil), used, nil", "var items []any", 1, id="both"),
    ],
)
def test_a_nil_slice_means_what_the_parser_uses_it_for(tmp_path, null, empty, code):
    farm = programs.project_of(tmp_path, programs.RESP)
    replace(farm.project / "keel.go", NULL, null)
    replace(farm.project / "keel.go", EMPTY, empty)
    done = run(farm, "resp:roundtrip", "resp:parse")
    assert done.code == code, done.stdout


@pytest.mark.nightly
def test_a_store_may_return_a_nil_slice_for_a_missing_key(tmp_path):
    farm = programs.project_of(tmp_path, programs.KV_IN_GO)
    replace(
        farm.project / "fuzz/fuzz_kv/main.go", "}\n\treturn nil, nil", "}\nreturn []byte(nil), nil"
    )
    done = run(farm, "kv:machine", executions=10)
    assert (done.code, farm.crashes) == (0, {}), done.stdout


@pytest.mark.nightly
def test_a_map_has_no_order_but_each_key_has_its_value(tmp_path):
    farm = programs.project_of(tmp_path, programs.RESP)
    source = farm.project / "keel.go"
    replace(source, "data[0] != '*' ||", "data[0] != '*' && (data[0] != '%' || number < 0) ||")
    replace(source, f"\t{EMPTY}", f"\tif data[0] == '%' {{\nnumber *= 2\n}}\n\t{EMPTY}")
    replace(source, "\treturn items, used, nil", MAPS)
    done = run(farm, "resp:roundtrip", "-v", executions=300)
    assert (done.code, "maps" in done.stdout) == (0, True), done.stdout
    # The sample's two pairs stay right, so that maps are still checked.
    swap = "if len(items) > 4 { items[1], items[3] = items[3], items[1] }\npairs :="
    replace(source, "pairs :=", swap)
    (tmp_path / "seeds").mkdir()
    (tmp_path / "seeds/map").write_bytes(b"%3\r\n+c\r\n:1\r\n+b\r\n:2\r\n+a\r\n:3\r\n")
    done = run(farm, "resp:roundtrip", "--seeds", str(tmp_path / "seeds"), executions=1000)
    assert (done.code, "// returns [{" in done.stdout) == (1, True), done.stdout


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("library", "call", "statement", "kind"),
    [
        pytest.param(
            programs.SQL_IN_RUST,
            "ok(keel::",
            'if sql.contains("ORDER") { sql.parse::<u8>()?; }',
            "ParseIntError",
            id="rust",
        ),
        pytest.param(
            programs.SQL_IN_GO,
            "return keel.",
            'if strings.Contains(sql, "ORDER") { return strings.NewReader(sql).Seek(0, 9) }',
            "errorString",
            id="go",
        ),
    ],
)
def test_only_allow_makes_other_returned_errors_crashes(tmp_path, library, call, statement, kind):
    farm = programs.project_of(tmp_path, library)
    ((_, entry),) = programs.entries(farm)
    replace(farm.project / entry["glue"], call, f"{statement}\n{call}")
    settings = farm.project / "pyproject.toml"
    replace(settings, "command =", f'only-allow = ["{kind}"]\ncommand =')
    done = run(farm, "sql:total")
    assert (done.code, farm.crashes) == (0, {}), done.stdout
    replace(settings, kind, "Other")
    done = run(farm, "sql:total")
    assert (done.code, "ORDER" in done.stdout) == (1, True), done.stdout


@pytest.mark.nightly
def test_a_finding_names_the_class_of_the_error_that_rejects_a_valid_input(tmp_path):
    farm = programs.project_of(tmp_path, programs.NEXT_TIME)
    rejection = 'if (expression.includes("-")) throw new (class NoRanges extends Error {})();'
    replace(farm.project / "fuzz/fuzz_next_time.mjs", "return mylib.", f"{rejection} return mylib.")
    done = run(farm, "scheduler:expressions")
    assert (done.code, "is rejected with NoRanges" in done.stdout) == (1, True), done.stdout


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("library", "statement"),
    [
        (programs.SQL_IN_JAVASCRIPT, "setTimeout(check_order, 300, sql);"),
        (programs.SQL_IN_GO, "go func() { _ = strings.Repeat(sql, 20000); check_order(sql) }()"),
        (
            programs.SQL_IN_RUST,
            "let text = sql.to_string(); std::thread::spawn(move || check_order(&text));",
        ),
    ],
    ids=["timer", "goroutine", "thread"],
)
def test_a_late_error_belongs_to_the_call_that_has_started_it(tmp_path, library, statement):
    farm = programs.project_of(tmp_path, library)
    replace(farm.project / library.file, "// further calls", statement)
    done = run(farm, "sql:total", executions=200)
    (record,) = farm.crashes.values()
    assert (record["state"], "check_order" in done.stdout) == ("confirmed", True), done.stdout


@pytest.mark.nightly
@pytest.mark.parametrize("function", ["check_order", "spin"])
def test_a_failure_in_a_dependency_that_the_glue_calls_is_named_after_that(tmp_path, function):
    farm = programs.project_of(tmp_path, programs.SQL_IN_JAVASCRIPT)
    replace(farm.project / "index.mjs", "// further calls", f"{function}(sql);")
    (farm.project / "node_modules/keel").mkdir(parents=True)
    (farm.project / "index.mjs").rename(farm.project / "node_modules/keel/index.mjs")
    replace(farm.project / "fuzz/fuzz_sql.mjs", "../index.mjs", "keel/index.mjs")
    replace(farm.project / "pyproject.toml", "command =", "call-seconds = 0.5\ncommand =")
    farm.hunt("run", "sql:total", "sql:literals", "--minutes", "4", "--jobs", "1", crashes=1)
    report = farm.triage("show", next(iter(farm.crashes))).stdout
    assert f"in {function}" in report
    assert " at node_modules/keel/index.mjs:" in report


@pytest.mark.nightly
def test_typescript_runs_through_tsx_whose_pipe_hides_no_wrong_answer(tmp_path):
    farm = programs.with_registries(programs.empty_project(tmp_path, "javascript"))
    programs.shell(farm, "npm init --yes && npm install --save-dev --save-exact tsx@4.20.6")
    source = programs.SQL_IN_JAVASCRIPT.source.replace("(sql)", "(sql: string)", 1)
    (farm.project / "index.mts").write_text(source.replace("0123456789", ""))
    replace(programs.add_glue(farm, programs.SQL_IN_JAVASCRIPT), "index.mjs", "index.mts")
    done = run(farm, "sql:literals", executions=30)
    assert (done.code, "reveals a number" in done.stdout) == (1, True), done.stdout
    assert "sandbox" not in done.stdout + done.stderr
