"""The entry of `fuzz new` works for a package in a workspace of Node.js, in a fresh clone too."""

import dataclasses
import json

import pytest

from fuzzfarm.harness.tests import programs
from fuzzfarm.harness.tests.programs import replace, shell

pytestmark = pytest.mark.integration

SHORT = ("--executions", "20", "--jobs", "1")


def write(farm, files):
    for name, content in files.items():
        (farm.project / name).parent.mkdir(parents=True, exist_ok=True)
        (farm.project / name).write_text(
            content if isinstance(content, str) else json.dumps(content)
        )


def add_glue(farm, folder):
    inside = dataclasses.replace(farm, project=farm.project / folder)
    assert inside.fuzz("new", "sql", "--language", "javascript").code == 0
    glue = farm.project / folder / "fuzz/fuzz_sql.mjs"
    replace(glue, "// const mylib", "const mylib")
    replace(glue, "return unfilled();", "return mylib.normalize(sql);")


def test_a_package_is_built_after_those_of_its_workspace_that_it_uses(tmp_path):
    farm = programs.empty_project(tmp_path, "javascript")
    built = {"main": "dist.mjs", "version": "1.0.0", "scripts": {"build": "cp src.mjs dist.mjs"}}
    files = {
        "package.json": {"workspaces": ["core", "sql", "other"]},
        "core/package.json": {"name": "core", **built},
        "core/src.mjs": programs.SQL_IN_JAVASCRIPT.source,
        "sql/package.json": {"name": "sql", "dependencies": {"core": "*"}, **built},
        "sql/src.mjs": 'export * from "core";',
        "other/package.json": {"name": "other", "scripts": {"build": "false"}},
    }
    write(farm, files)
    shell(farm, "npm install --offline")
    add_glue(farm, "sql")
    done = farm.fuzz("run", "sql:total", *SHORT)
    assert done.code == 0, done.stdout


@pytest.mark.nightly
def test_tsx_and_its_settings_are_found_in_the_folder_of_the_package(tmp_path):
    farm = programs.with_registries(programs.empty_project(tmp_path, "javascript"))
    package = {"type": "module", "main": "index.ts", "scripts": {"build": "true"}}
    files = {
        "web/package.json": package | {"devDependencies": {"tsx": "4.19.2"}},
        "web/tsconfig.json": {"compilerOptions": {"paths": {"@/*": ["./src/*"]}}},
        "web/index.ts": 'export * from "@/digests";',
        "web/src/digests.ts": "export const normalize = (sql: string) => sql;",
    }
    write(farm, files)
    shell(farm, "cd web && npm install")
    add_glue(farm, "web")
    done = farm.fuzz("run", "sql:total", *SHORT)
    assert done.code == 0, done.stdout


@pytest.mark.nightly
def test_the_projects_linter_accepts_the_glue(tmp_path):
    farm = programs.with_registries(programs.empty_project(tmp_path, "javascript"))
    write(farm, {"package.json": {"devDependencies": {"standard": "17.1.2"}}})
    shell(farm, "npm install")
    assert farm.fuzz("new", "kv", "--language", "javascript").code == 0
    assert shell(farm, "npx standard") == ""
