"""A project with packages from its registry goes through a run, a fix, an upgrade and the gate.

Each project has a bug of its own. Each dependency has a real bug, which a later release has fixed.
Moving to the faulty release stands for a bad upgrade.
"""

from typing import NamedTuple

import pytest

from fuzzfarm.harness.tests import programs
from fuzzfarm.harness.tests.programs import Library, commit, replace, shell

pytestmark = pytest.mark.integration

SHORT = ("--executions", "100", "--jobs", "1")


class Project(NamedTuple):
    library: Library
    files: dict[str, str]
    install: str
    """The command that moves the dependency to the release `{}`."""
    releases: tuple[str, str, str]
    """The first release, a harmless upgrade, and the faulty release."""
    checks: str
    """The project's own tests and linters."""
    selection: str
    own_bug: str
    """The statement that the fix removes."""
    own_crash: str
    regression: str
    declarations: str = ""


RUST = Project(
    Library(
        "scheduler",
        "rust",
        "src/lib.rs",
        ("ok(keel::next(expression, after_ms)?)",),
        operation="next_time",
    ),
    {
        "Cargo.toml": """[package]
name = "keel"
version = "0.1.0"
edition = "2021"

[dependencies]
chrono = { version = "=0.4.41", default-features = false, features = ["now"] }

[lints.rust]
unsafe_code = "forbid"
""",
        ".gitignore": "/target\n",
        "src/lib.rs": """pub fn next(expression: &str, after_ms: i64) -> Result<i64, String> {
    assert!(!expression.contains(','), "lists come later");
    let after = chrono::DateTime::from_timestamp_millis(after_ms).ok_or("no time")?;
    let due = cron_parser::parse(expression, &after).map_err(|error| error.to_string())?;
    Ok(due.timestamp_millis())
}
""",
    },
    "cargo add --quiet cron-parser@={} && cargo generate-lockfile --quiet",
    ("0.9.0", "0.9.1", "0.8.1"),
    "cargo test --quiet && if cargo clippy -V; then cargo clippy --all-targets -- -D warnings; fi",
    "scheduler:expressions",
    """assert!(!expression.contains(','), "lists come later");""",
    "panic in next: lists come later",
    "index out of bounds",
)
GO = Project(
    Library(
        "sql",
        "go",
        "keel.go",
        ("return keel.Digest(sql), nil",),
        programs.SQL_IN_GO.edits,
    ),
    {
        "keel.go": """package keel

import "github.com/DataDog/go-sqllexer"

func Digest(sql string) string {
	_ = sql[len(sql)/60*99:]
	lexer := sqllexer.WithDBMS(sqllexer.DBMSMySQL)
	digest, _, _ := sqllexer.ObfuscateAndNormalize(
		sql, sqllexer.NewObfuscator(), sqllexer.NewNormalizer(), lexer)
	return digest
}
""",
    },
    "go get github.com/DataDog/go-sqllexer@{}",
    ("v0.1.9", "v0.1.10", "v0.1.8"),
    "go vet ./... && go test ./...",
    "sql:literals",
    "_ = sql[len(sql)/60*99:]",
    "panic in keel.Digest",
    "double",
    'hides = ["double-quotes"]\n',
)
TYPESCRIPT = Project(
    Library(
        "scheduler",
        "javascript",
        "src/index.ts",
        ("return mylib.next(expression, afterMs, zone);",),
        (("// const mylib", "const mylib"),),
        operation="next_time",
    ),
    {
        "package.json": """{
  "type": "module",
  "main": "dist/index.js",
  "scripts": {
    "build": "tsc src/index.ts --module nodenext --skipLibCheck --sourceMap --outDir dist",
    "test": "npm run build && node --test"
  },
  "devDependencies": { "typescript": "5.9.3" }
}
""",
        ".gitignore": "/node_modules\n/dist\n",
        "src/index.ts": """import { parseCronExpression } from "cron-schedule";

type Milliseconds = number;

export async function next(expression: string, after: Milliseconds): Promise<Milliseconds> {
  if (expression.includes(",")) expression.split(",")[99].trim();
  return parseCronExpression(expression).getNextDate(new Date(after)).getTime();
}
""",
    },
    "npm install --silent --save-exact cron-schedule@{}",
    ("5.0.4", "6.0.0", "5.0.3"),
    "npm test",
    "scheduler",
    """if (expression.includes(",")) expression.split(",")[99].trim();""",
    "raised at src/index.ts:6:",
    "@monthly",
)


@pytest.mark.nightly
@pytest.mark.parametrize("project", [RUST, GO, TYPESCRIPT], ids=lambda each: each.library.language)
def test_the_gate_passes_a_harmless_upgrade_and_fails_for_a_bad_one(tmp_path, project):
    library = project.library
    farm = programs.with_registries(programs.empty_project(tmp_path, library.language))
    for name, text in project.files.items():
        (farm.project / name).parent.mkdir(exist_ok=True)
        (farm.project / name).write_text(text)
    first, harmless, faulty = project.releases
    shell(farm, project.install.format(first))
    programs.add_glue(farm, library)
    replace(farm.project / "pyproject.toml", "command =", f"{project.declarations}command =")
    commit(farm)

    done = farm.fuzz("run", project.selection, *SHORT, "--all")
    assert (done.code, project.own_crash in done.stdout) == (1, True), done.stdout + done.stderr
    shell(farm, project.checks)
    assert shell(farm, "git status --porcelain") == ""

    crash = next(
        name for name in farm.crashes if project.own_crash in farm.triage("show", name).stdout
    )
    replace(farm.project / library.file, project.own_bug, "")
    done = farm.triage("verify", crash, "--executions", "20")
    assert (done.code, "fixed" in done.stdout) == (0, True), done.stdout + done.stderr
    commit(farm)

    shell(farm, project.install.format(harmless))
    done = farm.fuzz("gate", "--base", "main", *SHORT)
    assert (done.code, "unknown" in done.stdout) == (0, False), done.stdout + done.stderr

    shell(farm, project.install.format(faulty))
    done = farm.fuzz("gate", "--base", "main", *SHORT)
    assert (done.code, project.regression in done.stdout) == (1, True), done.stdout + done.stderr
