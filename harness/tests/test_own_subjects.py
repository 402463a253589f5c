"""The user's code as the subject of a built-in target: its setting, and what commands report."""

import json
import pathlib
import re
import shlex

import pytest

from fuzzfarm.harness.tests.farm import Farm, git

GUIDE = pathlib.Path(__file__).parents[2] / "docs/guides/test-parsers-and-stores.md"
BLOCK = re.compile(r'^```(\w+)(?: title="(.+?)")?\n(.*?)^```', re.MULTILINE | re.DOTALL)
PROJECT = '[project]\nname = "edge"\nversion = "1"\n'
DIGESTS = """import re

LITERAL = re.compile(r"'(?:[^']|'')*'|(?<![\\w.])(?:\\d+\\.?\\d*|\\.\\d+)(?:[eE][+-]?\\d+)?")


def normalize(sql):
    return LITERAL.sub("?", sql)


def count(sql):
    return len(sql)
"""
SHORT = ("--executions", "20", "--jobs", "1")
ACTION = ("--action", f"owner/fuzzfarm@{'1' * 40}")


@pytest.fixture
def farm(tmp_path):
    folder = tmp_path / "project"
    (folder / "edge").mkdir(parents=True)
    (folder / "edge/__init__.py").write_text(DIGESTS)
    (folder / "pyproject.toml").write_text(PROJECT)
    git(folder, "init", "--initial-branch", "main")
    return Farm(tmp_path / "home", folder)


def configure(farm, lines):
    (farm.project / "pyproject.toml").write_text(f"{PROJECT}[tool.fuzzfarm.subjects]\n{lines}\n")


def checks_in(farm):
    return sorted(re.sub("@.*", "", job) for job in farm.said("RunStarted")[0]["jobs"])


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("sql = 1", 'names no code: write "mylib:parse"'),
        ('sql = { dialect = "mysql" }', "names no code"),
        ('sql = "edge:normalise"', "did you mean"),
        ('sql = "egde:normalize"', "unknown module 'egde'"),
        ('sql = { code = "edge:normalize", dialect = "oracle" }', "choose from mysql, postgresql"),
        ('sql = { code = "edge:normalize", dialekt = "mysql" }', "dialekt"),
        ('sql = { code = "edge:normalize", growth = -1 }', "give a number of 0 or more"),
        ('sql = { code = "sqlparse", linear = true }', "only MODULE:NAME takes declarations"),
        ('sqll = "edge:normalize"', "there is no target sqll: write sql"),
        ('canary = "edge:normalize"', "takes no function or class as its subject"),
    ],
)
def test_a_mistake_in_the_setting_gets_one_line(farm, line, message):
    configure(farm, line)
    done = farm.fuzz("run", *SHORT)
    assert done.code == 2
    assert message in done.line


def test_an_option_for_functions_points_to_the_setting(farm):
    done = farm.fuzz("run", "sql@edge:normalize", "--allow", "ValueError")
    assert done.code == 2
    assert 'add allow = ["EXCEPTION"] to its entry' in done.line


@pytest.mark.integration
def test_suggest_proposes_a_subject_until_it_is_written(farm):
    assert "fuzz run sql@edge:normalize" in farm.fuzz("suggest").stdout
    (farm.project / "edge/__init__.py").write_text(f"{DIGESTS}open('imported', 'w')\n")
    assert "fuzz run sql --save" in farm.fuzz("suggest", "--write").stdout
    assert 'sql = "edge:normalize"' in (farm.project / "pyproject.toml").read_text()
    assert not (farm.project / "imported").exists()
    assert json.loads(farm.fuzz("suggest", "--json").stdout)["subjects"] == []


@pytest.mark.integration
def test_suggest_saves_a_file_by_its_path_and_skips_a_rejected_subject(farm):
    configure(farm, '# sql = "edge:normalize"')
    assert json.loads(farm.fuzz("suggest", "--write", "--json").stdout)["written_subjects"] == []
    (farm.project / "tools").mkdir()
    (farm.project / "tools/hiding.py").write_text(DIGESTS)
    for expected in (["sql@tools/hiding.py:normalize"], []):
        done = farm.fuzz("suggest", "tools/hiding.py", "--write", "--json")
        assert json.loads(done.stdout)["written_subjects"] == expected


@pytest.mark.nightly
def test_init_names_the_missing_step(farm):
    def steps():
        return re.findall("fuzz run (.*) --save", farm.fuzz("init", "--print", *ACTION).stderr)

    assert steps() == ["sql@edge:normalize"]
    configure(farm, 'sql = "edge:normalize"')
    assert steps() == ["sql"]
    other = farm.project / "edge/other.py"
    other.write_text(DIGESTS.replace("normalize", "tidy"))
    farm.fuzz("run", "sql:total@edge.other:tidy", *SHORT)
    assert steps() == ["sql@edge.other:tidy", "sql"]
    other.unlink()
    assert steps() == ["sql"]


@pytest.mark.integration
def test_init_repeats_no_subject_that_does_not_run(farm):
    (farm.project / "edge/__init__.py").write_text(DIGESTS.replace('LITERAL.sub("?", sql)', "[]"))
    assert "--save" not in farm.fuzz("init", "--print", *ACTION).stderr
    configure(farm, 'sql = "edge:normalize"')
    output = farm.fuzz("init", "--print", *ACTION).stderr
    assert "--save" not in output
    assert "sql@edge:normalize does not run" in output


@pytest.mark.integration
def test_the_matrix_has_a_job_for_each_target_with_own_code(farm):
    configure(farm, 'sql = "edge:normalize"\nresp = "hiredis"')
    jobs = json.loads(farm.fuzz("matrix", "--json").stdout)["include"]
    assert [job["name"] for job in jobs] == ["sql"]


@pytest.mark.integration
@pytest.mark.core
def test_init_states_whose_code_is_tested(farm):
    output = farm.fuzz("init", "sql", *ACTION).stdout
    assert "none of your code" in output
    assert "fuzz run sql@MODULE:NAME --save" in output
    (farm.project / ".github/workflows/fuzz.yml").unlink()
    configure(farm, 'sql = "edge:normalize"')
    output = farm.fuzz("init", "sql", *ACTION).stdout
    assert "your code" in output
    assert "none of your code" not in output


@pytest.mark.integration
def test_a_run_on_the_reference_points_to_a_harness_of_the_same_name(farm):
    (farm.project / "fuzz").mkdir()
    harness = "import atheris, sys\natheris.Setup(sys.argv, len)\natheris.Fuzz()\n"
    (farm.project / "fuzz/sql.py").write_text(harness)
    output = farm.fuzz("run", "sql:bounds", *SHORT).stdout
    assert "tested fuzzfarm's reference and sqlparse, but none of your code" in output
    assert "your harness sql runs with: fuzz run fuzz/sql.py" in output


@pytest.mark.integration
def test_the_setting_decides_a_bare_run_and_its_features_add_checks(farm):
    configure(farm, 'sql = { code = "edge:normalize", idempotent = true }')
    output = farm.fuzz("run", *SHORT, "-v").stdout
    assert checks_in(farm) == ["sql:bounds", "sql:idempotent", "sql:literals", "sql:total"]
    assert "none of your code" not in output
    assert output.count("the promises of sql@edge:normalize") == 1
    assert "keeps-names = true" in output
    assert "idempotent = true" not in output


@pytest.mark.integration
def test_a_wrong_shape_is_reported_once(farm):
    done = farm.fuzz("run", "sql@edge:count", *SHORT)
    assert done.code == 2
    assert (done.stdout + done.stderr).count("does not fit") == 1
    assert "tested your code" not in done.stdout


@pytest.mark.nightly
def test_a_withdrawn_declaration_fixes_no_crash(farm):
    configure(farm, 'sql = { code = "edge:normalize", ignores = ["case"] }')
    farm.fuzz("run", "sql:literals", *SHORT)
    (crash,) = (name for name, record in farm.crashes.items() if "case" in record["title"])
    configure(farm, 'sql = "edge:normalize"')
    done = farm.triage("verify", crash)
    assert 'the declaration `ignores = ["case"]` is not active' in done.stdout + done.stderr
    assert farm.crashes[crash]["state"] != "fixed"


@pytest.mark.integration
def test_an_outline_becomes_an_adapter(farm):
    configure(farm, re.search("sql = .*", farm.fuzz("new", "sql").stderr)[0])
    adapter = farm.project / "fuzz_targets/sql_adapter.py"
    outline = adapter.read_text().replace("# import mylib", "import edge")
    adapter.write_text(re.sub("raise NotImplementedError.*", "return edge.normalize(sql)", outline))
    done = farm.fuzz("run", "sql", *SHORT)
    assert done.code in (0, 1)
    assert "none of your code" not in done.stdout
    assert "sql:total@fuzz_targets/sql_adapter.py:normalize: " in done.stdout
    assert all(job["executions"] for job in farm.said("JobFinished"))


@pytest.mark.nightly
def test_the_guide_works_as_it_is_written(farm):
    printed = ""
    for language, name, content in BLOCK.findall(GUIDE.read_text(encoding="utf-8")):
        if name:
            (farm.project / name).write_text(content)
        elif language == "text":
            assert [line for line in content.splitlines() if line not in printed] == []
        for line in content.splitlines() if language == "sh" else ():
            _, *arguments = shlex.split(line, comments=True)
            done = farm.fuzz(*arguments, "--jobs", "1")
            assert done.code == 1
            printed = done.stdout
    assert "digests.normalize: the digest " in printed
