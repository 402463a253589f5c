"""`fuzz suggest` in projects without Python code, and the commands that lead to it."""

import json
import shlex

import pytest

from fuzzfarm.harness.tests.farm import Farm, git
from fuzzfarm.targets.frontends.pyfunction.suggesting import programs

pytestmark = pytest.mark.integration

CRATE = '[package]\nname = "keel"\nversion = "0.1.0"\nedition = "2021"\n'
NORMALIZER = "/// Hides the literals.\npub fn normalize(sql: &str) -> String {\n    todo!()\n}\n"
STORE = """package keel

type Cache struct{ items map[string]string }

func (c *Cache) Get(key string) string { return c.items[key] }
func (c *Cache) Set(key, value string) { c.items[key] = value }
func (c *Cache) Delete(key string)     { delete(c.items, key) }
"""
CRON = "export class CronTable {\n  nextRun(after: Date): Date {\n    return after;\n  }\n}\n"
RESOLVER = """static int join(const char *root, const char *path) { return 0; }

char *resolve_url(const char *root,
                  const char *url)
{
    return realpath(url, 0);
}
"""


def project_with(folder, files):
    farm = Farm(folder / "home", folder / "project")
    for name, text in files.items():
        (farm.project / name).parent.mkdir(parents=True, exist_ok=True)
        (farm.project / name).write_text(text)
    git(farm.project, "init")
    return farm


def suggested(farm):
    done = farm.fuzz("suggest", "--json")
    assert done.code == 0, done.stderr
    return {fit["command"]: fit["code"] for fit in json.loads(done.stdout)["programs"]}


@pytest.mark.parametrize(
    ("files", "arguments", "code"),
    [
        (
            {"Cargo.toml": CRATE, "src/lib.rs": NORMALIZER, "tests/all.rs": NORMALIZER},
            "sql --language rust",
            "normalize (src/lib.rs:2)",
        ),
        (
            {"go.mod": "module keel\n", "keel.go": STORE, "keel_test.go": STORE},
            "kv --language go",
            "Cache (keel.go:3)",
        ),
        (
            {"package.json": "{}", "src/table.ts": CRON, "node_modules/cron/index.js": CRON},
            "scheduler --language javascript --operation next_time",
            "nextRun (src/table.ts:2)",
        ),
        ({"src/files.c": RESOLVER}, "path --language c", "resolve_url (src/files.c:3)"),
    ],
    ids=["rust", "go", "typescript", "c"],
)
def test_the_suggested_command_works_and_is_then_left_out(tmp_path, files, arguments, code):
    farm = project_with(tmp_path, files)
    assert suggested(farm) == {f"fuzz new {arguments}": [code]}
    done = farm.fuzz("new", *shlex.split(arguments))
    assert done.code == 0, done.stderr
    assert suggested(farm) == {}


def test_the_command_for_a_workspace_runs_in_the_folder_of_the_crate(tmp_path):
    crate = {"crates/sql/Cargo.toml": CRATE, "crates/sql/src/lib.rs": NORMALIZER}
    farm = project_with(tmp_path, {"Cargo.toml": '[workspace]\nmembers = ["crates/*"]\n', **crate})
    for arguments in ((), ("crates/sql",), ("--write",)):
        done = farm.fuzz("suggest", *arguments)
        assert "  (cd crates/sql && fuzz new sql --language rust)\n" in done.stdout, done.stderr
    assert not (farm.project / "pyproject.toml").exists()


def test_a_project_in_which_nothing_fits_gets_the_next_steps(tmp_path):
    vectors = "pub fn normalize(vector: &[f64]) -> f64 {\n    0.0\n}\n"
    farm = project_with(tmp_path, {"Cargo.toml": CRATE, "src/lib.rs": vectors})
    done = farm.fuzz("suggest")
    assert done.code == 0
    assert "`fuzz new TARGET --language rust`" in done.stdout
    assert "cargo fuzz init" in done.stdout
    assert all(rule.target in done.stdout for rule in programs._RULES)
    for command in ("run", "init"):
        done = farm.fuzz(command)
        assert done.code == 2
        assert "`fuzz suggest`" in done.line
        assert "--language rust" in done.line
    done = farm.fuzz("run", "sql:total", "--executions", "1", "--jobs", "1")
    assert "to test yours: fuzz new sql --language rust" in done.stdout + done.stderr
