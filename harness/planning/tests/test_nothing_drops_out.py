"""Everything in a project is used or reported, and a gate that loses any of it does not pass."""

import json
import shutil
import subprocess

import pytest

from fuzzfarm.harness.crashes import regressions
from fuzzfarm.harness.tests.farm import Farm, git
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import commit, edit, repository, require
from fuzzfarm.targets.support.renames import Location, earlier

LIBRARY = """\
def parse(text: str):
    if text.startswith("#"):
        return None
    if text == "a rare value\\r\\n".upper()[::-1]:
        return {}[0]
    return text.split(",")
"""
FAILING = b"A RARE VALUE\r\n"[::-1]
HARNESS = """\
import sys
import atheris
import {module}

def test(data):
    {body}

atheris.Setup(sys.argv, test)
atheris.Fuzz()
"""
TEST = """\
from hypothesis import given, strategies as st
import pairs

@given(st.integers(7, 8))
def test_small(number):
    assert len(pairs.parse("," * number)) < 9
"""
FUNCTION = '[[tool.fuzzfarm.functions]]\nname = "{}"\n'


def harness(module="pairs", body='pairs.parse(data.decode("latin-1"))'):
    return HARNESS.format(module=module, body=body)


@pytest.fixture
def farm(tmp_path):
    files = {
        "pyproject.toml": "[tool.fuzzfarm]\n",
        "pairs.py": LIBRARY,
        "other.py": "def size(data):\n    return len(data) if data else 0\n",
        "fuzz/fuzz_pairs.py": harness(),
        "fuzz/fuzz_other.py": harness("other", "other.size(data)"),
    }
    farm = Farm(tmp_path / "home", repository(tmp_path / "project", files))
    commit(farm.project, "Begin")
    return farm


def write(farm, name, text):
    (farm.project / name).parent.mkdir(parents=True, exist_ok=True)
    (farm.project / name).write_text(text)


def add_settings(farm, text):
    with (farm.project / "pyproject.toml").open("a") as file:
        file.write(text)


def gate(farm, *arguments):
    return farm.fuzz("gate", "--base", "HEAD", "--executions", "1", "--jobs", "1", *arguments)


def keep(farm, selection, *decision):
    """Find a selection's crash, commit it as a regression input, and discard all other state."""
    seeds = farm.project.with_name("seeds")
    seeds.mkdir()
    (seeds / "failing").write_bytes(FAILING)
    done = farm.fuzz("run", selection, "--seeds", str(seeds), "--executions", "20", "--jobs", "1")
    assert done.code == 1, done.stdout + done.stderr
    (crash,) = farm.crashes
    kept = farm.triage(*(decision or ("keep",)), crash)
    assert kept.code == 0
    commit(farm.project, "Keep")
    shutil.rmtree(farm.home / "crashes")
    return crash, kept


@pytest.mark.nightly
def test_a_change_that_breaks_an_import_gives_no_verdict(farm):
    git(farm.project, "mv", "pairs.py", "couples.py")
    done = gate(farm)
    assert (done.code, "fuzz_pairs.py imports pairs" in done.stdout) == (3, True)
    commit(farm.project, "Break the harness")
    add_settings(farm, "# a change that affects every target\n")
    assert gate(farm).code == 0


@pytest.mark.nightly
def test_a_new_harness_and_one_that_loses_its_requirement_must_load(farm):
    write(farm, "fuzz/fuzz_new.py", harness("not_installed", "not_installed.f(data)"))
    assert gate(farm).code == 3
    write(farm, "requirements.txt", "click\nnot_installed\n")
    commit(farm.project, "Require it")
    write(farm, "requirements.txt", "click\n")
    assert gate(farm).code == 3


REMOVALS = {
    "deleted": lambda root: (root / "fuzz/fuzz_pairs.py").unlink(),
    "no harness": lambda root: edit(root / "fuzz/fuzz_pairs.py", "atheris.Fuzz()", ""),
    "hidden": lambda root: git(root, "mv", "fuzz/fuzz_pairs.py", "dist"),
    "unlisted": lambda root: edit(
        root / "pyproject.toml", "\n", '\nharnesses = ["fuzz/fuzz_other.py"]\n'
    ),
}


@pytest.mark.integration
@pytest.mark.parametrize(
    "how", ["deleted", *(pytest.param(it, marks=pytest.mark.nightly) for it in [*REMOVALS][1:])]
)
def test_a_harness_of_the_base_that_is_gone_gives_no_verdict_unless_it_is_ignored(farm, how):
    (farm.project / "dist").mkdir()
    REMOVALS[how](farm.project)
    done = gate(farm)
    assert done.code == 3
    assert "(fuzz/fuzz_pairs.py): this ran on the base" in done.stdout
    add_settings(farm, 'ignore = ["fuzz/fuzz_pairs.py"]\n')
    done = gate(farm)
    assert (done.code, "left out" in done.stdout) == (0, False)


@pytest.mark.integration
@pytest.mark.core
def test_a_function_and_a_target_of_the_base_must_still_run(farm):
    (farm.project / "pyproject.toml").write_text("")
    assert farm.fuzz("new", "rows").code == 0
    add_settings(farm, FUNCTION.format("pairs:parse"))
    commit(farm.project, "Add targets")
    edit(farm.project / "pyproject.toml", FUNCTION.format("pairs:parse"), "")
    write(farm, "fuzz_targets/rows/__init__.py", "raise RuntimeError\n")
    done = gate(farm)
    (line,) = (it for it in done.stdout.splitlines() if "ran on the base" in it)
    assert (done.code, "rows:" in line, "pairs:parse" in line) == (3, True, True)


@pytest.mark.nightly
def test_a_target_that_cannot_be_loaded_is_owed_unless_the_base_has_it_too(farm):
    add_settings(farm, 'targets = ["prices"]\n')
    write(farm, "prices/__init__.py", "import renamed_helper\n")
    done = gate(farm)
    assert (done.code, "not tested: prices: " in done.stdout) == (3, True)
    commit(farm.project, "Add a broken target")
    assert gate(farm).code == 0

    write(farm, "fuzz/fuzz_pairs.py", "import atheris\natheris.Setup((")
    assert farm.fuzz("run", "--executions", "1", "--jobs", "1").code == 3
    (account,) = farm.said("Accounted")
    gaps = {item["name"]: item["exit_code"] for item in account["items"] if not item["tested"]}
    assert gaps == {"prices": 3, "fuzz/fuzz_pairs.py": 0}
    done = farm.fuzz("nightly", "--job", "prices")
    assert (done.code, "renamed_helper" in done.stdout) == (3, True)


@pytest.mark.nightly
def test_a_renamed_harness_keeps_its_regression_inputs_and_its_corpus(farm):
    crash, _ = keep(farm, "fuzz/fuzz_pairs.py")
    (corpus,) = farm.home.glob("corpus/pyharness/atheris-*")
    (farm.project / "fuzz/fuzz_pairs.py").rename(farm.project / "fuzz_lines.py")
    done = gate(farm, "--fail-on-old")
    assert (done.code, crash in done.stdout, "left out" in done.stdout) == (1, True, False)
    (copy,) = farm.home.glob("corpus/pyharness/atheris-fuzz_lines-*")
    assert {it.name for it in copy.iterdir()} == {it.name for it in corpus.iterdir()} != set()

    subprocess.run(
        done.stderr.split(", run: ")[1].split("\n")[0], shell=True, cwd=farm.project, check=True
    )
    done = gate(farm, "--fail-on-old")
    assert (done.code, "earlier name" in done.stderr) == (1, False)


@pytest.mark.nightly
def test_an_accepted_crash_stays_accepted_after_its_function_is_renamed_and_moved(farm):
    shutil.rmtree(farm.project / "fuzz")
    add_settings(farm, FUNCTION.format("pairs:parse"))
    keep(farm, "pairs:parse", "accept", "--reason", "harmless")
    edit(farm.project / "pairs.py", "def parse(", "def read(")
    edit(farm.project / "pyproject.toml", "pairs:parse", "pairs:read")
    done = gate(farm)
    assert (done.code, "accepted, confirmed" in done.stdout) == (0, True)
    commit(farm.project, "Rename")
    assert farm.fuzz("run", "--executions", "1").code == 0  # the state directory now has the crash
    git(farm.project, "mv", "pairs.py", "couples.py")
    edit(farm.project / "pyproject.toml", "pairs:read", "couples:read")
    done = gate(farm)
    assert (done.code, "accepted, confirmed" in done.stdout) == (0, True)


@pytest.mark.integration
def test_regression_inputs_that_nothing_replays_give_no_verdict(farm):
    crash, kept = keep(farm, "pairs:parse")
    assert "add it to [[tool.fuzzfarm.functions]]" in kept.stderr
    done = gate(farm)
    assert (done.code, crash in done.stdout) == (3, True)


@pytest.mark.nightly
def test_the_regression_input_of_a_test_follows_it_or_is_missed(farm):
    shutil.rmtree(farm.project / "fuzz")
    write(farm, "test_pairs.py", TEST)
    crash, _ = keep(farm, "test_pairs.py")
    git(farm.project, "mv", "test_pairs.py", "test_sizes.py")
    edit(farm.project / "test_sizes.py", "test_small", "test_few")
    commit(farm.project, "Rename")
    done = gate(farm, "--fail-on-old")
    assert (done.code, "not fuzzed" in done.stdout, "test_few" in done.stdout) == (1, True, True)
    write(farm, "test_sizes.py", TEST.partition("def ")[0] + "def test_other(n):\n    pass\n")
    commit(farm.project, "Remove the test")
    done = gate(farm)
    assert (done.code, f"{crash}): the test no longer exists" in done.stdout) == (3, True)


@pytest.mark.nightly
def test_a_renamed_go_function_keeps_its_regression_inputs(tmp_path):
    require("go")
    test = 'package m\n\nimport "testing"\n\nfunc FuzzFirst(f *testing.F) {\n'
    test += "\tf.Fuzz(func(t *testing.T, data []byte) { _ = data[len(data)] })\n}\n"
    files = {"go.mod": "module example.test/m\n\ngo 1.22\n", "m_test.go": test}
    caches = json.loads(subprocess.check_output(["go", "env", "-json", "GOCACHE", "GOPATH"]))
    farm = Farm(tmp_path / "home", repository(tmp_path / "project", files), variables=caches)
    assert farm.fuzz("run", "--executions", "50").code == 1
    assert farm.triage("keep", *farm.crashes).code == 0
    shutil.rmtree(farm.home / "crashes")
    commit(farm.project, "Keep")
    edit(farm.project / "m_test.go", "FuzzFirst", "FuzzHead")
    commit(farm.project, "Rename")
    done = gate(farm, "--fail-on-old")
    assert (done.code, "not fuzzed" in done.stdout, "earlier name" in done.stderr) == (
        1,
        True,
        True,
    )


@pytest.mark.integration
def test_a_kept_input_reaches_a_clone_unchanged_whatever_git_is_set_to(farm):
    write(farm, ".gitattributes", "* text eol=lf ident\n")
    write(farm, ".gitignore", "crash-*\n")
    git(farm.project, "config", "core.autocrlf", "true")
    crash, kept = keep(farm, "fuzz/fuzz_pairs.py")
    assert kept.stderr == ""
    git(farm.project.parent, "clone", "--quiet", "-c", "core.autocrlf=true", "project", "clone")
    (path,) = farm.project.with_name("clone").rglob(crash)
    assert path.read_bytes() == FAILING


@pytest.mark.parametrize(
    ("file", "rule", "advice"),
    [
        (".gitignore", ".fuzz*", "git add --force"),
        (".git/info/attributes", "* ident", "check-attr"),
    ],
)
def test_a_rule_of_git_that_cannot_be_overridden_is_named(farm, file, rule, advice):
    write(farm, file, f"{rule}\n")
    write(farm, ".fuzzfarm/mine/regressions/check/crash-0", "$Id: 1 $")
    assert advice in regressions.git_problem(next(farm.project.rglob("crash-0")))


@pytest.mark.integration
@pytest.mark.core
def test_a_bare_run_finds_or_names_everything_in_the_project(farm):
    entry = "int LLVMFuzzerTestOneInput(const char *data, long size) { return 0; }\n"
    write(farm, ".clusterfuzzlite/fuzz_hidden.py", harness())
    write(farm, ".clusterfuzzlite/png_fuzzer.c", entry)
    write(farm, "tools/fuzz_unlisted.py", harness())
    write(farm, "vendor/fuzz_theirs.py", harness())
    for name in ("fuzz_pair_seed_corpus/a", "corpus/fuzz_gone/a", "fuzz_others.dict", "words.dict"):
        write(farm, f"fuzz/{name}", "")
    add_settings(farm, 'harnesses = ["fuzz", ".clusterfuzzlite"]\nignore = ["vendor"]\n')
    add_settings(farm, '[tool.fuzzfarm.servers.live]\ntarget = "wire"\naddress = "127.0.0.1:9"\n')
    add_settings(farm, '[tool.fuzzfarm.clusters.mine]\ncommand = ["x"]\npromises = ["durable"]\n')
    assert farm.fuzz("run", "--executions", "1", "--jobs", "1").code == 0
    assert len(farm.said("JobFinished")) == 3
    assert {name for it in farm.said("LeftOut") for name in it["names"]} == {
        ".clusterfuzzlite/png_fuzzer.c",
        "tools/fuzz_unlisted.py",
        "wire@live",
        "cluster@mine",
        "fuzz/fuzz_pair_seed_corpus",
        "fuzz/corpus/fuzz_gone",
        "fuzz/fuzz_others.dict",
        "pairs",
        "other",
    }


@pytest.mark.integration
@pytest.mark.core
def test_the_setting_harnesses_keeps_the_binaries_of_the_builds(farm):
    add_settings(farm, 'harnesses = ["fuzz"]\n')
    add_settings(farm, '[[tool.fuzzfarm.builds]]\ncommand = "true"\nbinaries = ["out/fuzz_c"]\n')
    assert "fuzz run out/fuzz_c" in farm.fuzz("list").stdout


@pytest.mark.integration
def test_earlier_names_are_found_through_several_changes(farm):
    root = farm.project
    edit(root / "pairs.py", "def parse(", "def read(")
    commit(root, "Rename the function")
    (root / "lib").mkdir()
    git(root, "mv", "pairs.py", "lib/pairs.py")
    commit(root, "Move the file")
    write(farm, "other.py", (root / "other.py").read_text() + (root / "lib/pairs.py").read_text())
    write(farm, "lib/pairs.py", "def unrelated():\n    raise SystemExit(2)\n")
    assert list(earlier(root, Location("other.py", "read"))) == [
        ("lib/pairs.py", "read"),
        ("pairs.py", "read"),
        ("pairs.py", "parse"),
    ]
    assert list(earlier(root, Location("lib/pairs.py", "unrelated"))) == []
    assert list(earlier(root, Location("fuzz/fuzz_other.py"))) == []


PROVIDER = "fdp = atheris.FuzzedDataProvider(data); "
REST = "; pairs.parse(fdp.ConsumeUnicodeNoSurrogates(9))"


@pytest.mark.integration
@pytest.mark.parametrize(
    ("body", "code", "text"),
    [
        ("try: pairs.parse(data.text)\n    except Exception: pass", 3, "executions called pairs"),
        (
            f"{PROVIDER}fdp.ConsumeBytes(len(data)){REST}",
            0,
            "ConsumeBytes at fuzz_pairs.py:6 takes",
        ),
        (f"{PROVIDER}fdp.ConsumeBytes(500){REST}", 0, ""),
        pytest.param(
            f"{PROVIDER}fdp.ConsumeBytes(fdp.ConsumeIntInRange(0, len(data))){REST}",
            0,
            "",
            marks=pytest.mark.nightly,
        ),
        pytest.param(
            f"{PROVIDER}fdp.ConsumeBytes(500); fdp.ConsumeBytes(fdp.ConsumeUInt(1)){REST}",
            0,
            "",
            marks=pytest.mark.nightly,
        ),
    ],
    ids=["never called", "drained", "short inputs", "some bytes left", "a size of zero"],
)
def test_a_harness_that_does_not_feed_its_package_is_named(farm, body, code, text):
    write(farm, "fuzz/fuzz_pairs.py", harness(body=body))
    done = farm.fuzz("run", "fuzz/fuzz_pairs.py", "--executions", "3000", "--jobs", "1")
    assert (done.code, text in done.stdout) == (code, True)
    assert ("never has a byte" in done.stdout) == ("takes" in text)
