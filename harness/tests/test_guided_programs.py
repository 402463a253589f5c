"""An adapter is built with coverage by default, keeps a corpus, and shows its lines."""

import json
import pathlib
import subprocess

import pytest

from fuzzfarm.harness.engines import hit_counts
from fuzzfarm.harness.tests import programs
from fuzzfarm.harness.tests.programs import replace
from fuzzfarm.targets.toolkit.servers.coverage.programs import instrumented

pytestmark = pytest.mark.integration

MARK = "// further calls"
SHORT = ("sql:total", "--jobs", "1", "--seed", "1", "--executions", "300")
COMPILED = {
    "rust": programs.SQL_IN_RUST,
    "go": programs.SQL_IN_GO,
    "c": programs.SQL_IN_C,
}
HIDDEN = {
    "rust": 'if sql.starts_with("zebrafinches") { panic!("a bird") }',
    "go": 'if len(sql) >= 12 && sql[:12] == "zebrafinches" { panic("a bird") }',
    "c": 'if (!strncmp(sql, "zebrafinches", 12)) abort();',
}
NEVER = {
    "rust": 'if sql.len() == 987654321 {\nprintln!("never");\n}\nprintln!("always");',
    "go": 'if len(sql) == 987654321 {\nfmt.Println("never")\n}\nfmt.Println("always")',
    "c": 'if (size == 987654321) {\nputs("never");\n}\nputs("always");',
    "javascript": 'if (sql.length > 1e9) {\nconsole.log("never 🐦");\n}\nconsole.log("always");',
}


def edges_of(done):
    events = map(json.loads, done.stdout.splitlines())
    return next(event["edges"] for event in events if event["event"] == "JobFinished")


def hits_in(farm, file, *selection):
    """Return whether the lines that print `never` and `always` have run."""
    done = farm.fuzz("coverage", *selection, "--lcov", "lines.lcov")
    assert done.code == 0, done.stderr
    files = [*hit_counts.from_lcov((farm.project / "lines.lcov").read_text())]
    assert not [it.path for it in files if pathlib.Path(it.path).stem == "fuzzfarm"]
    (own,) = (it for it in files if it.path.endswith(file))
    lines = (farm.project / file).read_text().split("\n")
    numbers = [
        next(number for number, line in enumerate(lines, 1) if f'"{word}' in line)
        for word in ("never", "always")
    ]
    return [own.lines[number] > 0 for number in numbers]


@pytest.mark.nightly_cases("go")
@pytest.mark.parametrize("language", COMPILED)
def test_the_corpus_is_kept_and_travels_to_the_next_machine(tmp_path, language):
    farm = programs.project_of(tmp_path, COMPILED[language])
    before = programs.shell(farm, "git status --short --untracked-files=all")
    done = farm.fuzz("run", *SHORT, "--json")
    assert (done.code, edges_of(done) > 5) == (0, True), done.stderr
    assert programs.shell(farm, "git status --short --untracked-files=all") == before
    assert farm.fuzz("corpus", "push", str(tmp_path / "remote")).code == 0
    other = tmp_path / "other"
    assert farm.fuzz("corpus", "pull", str(tmp_path / "remote"), "--home", str(other)).code == 0
    names = [
        {file.name for file in (home / "corpus/sql/total").iterdir()} for home in (farm.home, other)
    ]
    assert names[0] == names[1] != set()


@pytest.mark.nightly_cases("rust", "go")
@pytest.mark.parametrize("language", COMPILED)
def test_a_constant_that_no_grammar_knows_is_passed(tmp_path, language):
    farm = programs.project_of(tmp_path, COMPILED[language])
    replace(farm.project / COMPILED[language].file, MARK, HIDDEN[language])
    farm.hunt("run", "sql:total", "--minutes", "4", "--jobs", "1", crashes=1)
    (crash,) = farm.crashes
    assert "zebrafinches" in farm.triage("show", crash).stdout


@pytest.mark.nightly_cases("go")
@pytest.mark.parametrize("library", programs.NORMALIZERS, ids=lambda it: it.language)
def test_the_lines_of_a_program_are_shown(tmp_path, library):
    farm = programs.project_of(tmp_path, library)
    replace(farm.project / library.file, MARK, NEVER[library.language])
    assert hits_in(farm, library.file, "sql:total") == [False, True]


def test_a_source_map_leads_to_the_lines_of_the_source(tmp_path):
    farm = programs.project_of(tmp_path, programs.SQL_IN_JAVASCRIPT)
    lines = ["export function normalize(sql) {", *NEVER["javascript"].split("\n"), "return 'a'; }"]
    (farm.project / "index.ts").write_text("\n".join(("// a comment", *lines)))
    # The script has one line, in which each part comes from the next line of the source.
    vlq = "ACEGIKMOQSUWYace"
    sizes = [len(line.encode("utf-16-le")) // 2 for line in lines[:-1]]
    steps = (f"{'gikmoqsuwy02468+'[size % 16]}{'ABCD'[size // 16]}" for size in sizes)
    mappings = ",".join(f"{step}A{vlq[1]}A" for step in ("A", *steps))
    source_map = {"version": 3, "sources": ["index.ts"], "names": [], "mappings": mappings}
    (farm.project / "index.map").write_text(json.dumps(source_map))
    (farm.project / "index.mjs").write_text(f"{''.join(lines)}\n//# sourceMappingURL=index.map\n")
    assert hits_in(farm, "index.ts", "sql:total") == [False, True]


@pytest.mark.parametrize(
    ("setting", "of_program", "of_object"),
    [("", True, False), ("coverage = true", True, True), ("coverage = false", False, False)],
)
def test_only_the_setting_instruments_object_files(tmp_path, setting, of_program, of_object):
    farm = programs.project_of(tmp_path, programs.SQL_IN_C)
    (farm.project / "part.c").write_text("int part(int a) { return a > 1; }\n")
    replace(farm.project / "pyproject.toml", 'build = "', f'{setting}\nbuild = "cc -c part.c && ')
    assert farm.fuzz("run", *SHORT).code == 0
    symbols = subprocess.check_output(["nm", farm.project / "part.o"], text=True)
    program = instrumented(str(farm.project / "fuzz/bin/fuzz_sql"))
    assert (bool(program), "__sanitizer_cov" in symbols) == (of_program, of_object)


def test_a_build_that_fails_only_with_coverage_runs_without_it(tmp_path):
    farm = programs.project_of(tmp_path, programs.SQL_IN_C)
    with (farm.project / "keel.c").open("a") as file:
        file.write("void __sanitizer_cov_trace_pc_guard(unsigned *guard) {}\n")
    done = farm.fuzz("run", *SHORT)
    assert done.code == 0
    assert "was built without coverage, which fails with" in done.stderr
    assert "unguided" in done.stdout


def test_the_projects_rust_flags_and_its_recursion_are_kept(tmp_path):
    farm = programs.project_of(tmp_path, programs.SQL_IN_RUST)
    (farm.project / ".cargo").mkdir()
    (farm.project / ".cargo/config.toml").write_text('build.rustflags = ["--cfg", "deep"]\n')
    replace(farm.project / "src/lib.rs", MARK, "if cfg!(deep) { descend(sql); }")
    farm.hunt("run", "sql:total", "--minutes", "4", "--jobs", "1", crashes=1)
    (crash,) = farm.crashes
    assert "stack-overflow in keel::descend" in farm.triage("show", crash).stdout


@pytest.mark.nightly
def test_a_debug_build_of_rust_keeps_its_overflow_checks(tmp_path):
    farm = programs.project_of(tmp_path, programs.SQL_IN_RUST)
    replace(farm.project / "src/lib.rs", MARK, 'if sql.contains("LIMIT") { sql.len() - 99_999; }')
    farm.hunt("run", "sql:total", "--minutes", "4", "--jobs", "1", crashes=1)
    (crash,) = farm.crashes
    assert "subtract with overflow" in farm.triage("show", crash).stdout


@pytest.mark.parametrize(
    "entry",
    [
        '[tool.fuzzfarm.subjects.sql]\ncommand = ["./keel"]',
        '[tool.fuzzfarm.servers.keel]\ntarget = "kv"\ncommand = ["./keel", "{port}"]',
    ],
)
def test_coverage_needs_a_build(tmp_path, entry):
    farm = programs.empty_project(tmp_path, "c")
    (farm.project / "pyproject.toml").write_text(f"{entry}\ncoverage = true\n")
    done = farm.fuzz("run")
    assert (done.code, done.stderr.count("\n")) == (2, 1)
    assert "coverage changes how `build` compiles: add that command" in done.stderr
