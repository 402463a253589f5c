"""The gate and `fuzz diff` see the same change, and judge it by the same base."""

import json
import subprocess
import sys

import pytest

from fuzzfarm.harness.changes.changed_files import changes
from fuzzfarm.harness.changes.checkout import checkout_of
from fuzzfarm.harness.engines.programs.tests.shop import write
from fuzzfarm.harness.jobs.plan import make_jobs
from fuzzfarm.harness.planning.obligations import Results
from fuzzfarm.harness.revisions.affected import choose
from fuzzfarm.harness.revisions.changed_code import ChangedCode
from fuzzfarm.harness.revisions.diff.tests.projects import BRIEFLY, edit, events, repository
from fuzzfarm.harness.revisions.interfaces import ImportResults, lost_names
from fuzzfarm.harness.revisions.versions import Base, Pair
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.farm import ROOT, git, named
from fuzzfarm.targets.discovery.own_code import selections_of
from fuzzfarm.targets.discovery.registry import discover

integration = pytest.mark.integration
FIRST = "def first(text: str) -> str:\n    return text[:1]\n"
OTHER = "def size(text: str, unit: int = 1) -> int:\n    return len(text) * unit\n"
BUG = {"[:1]": "[0]"}
LAB = {"pyproject.toml": '[project]\nname = "lab"\nversion = "1"\n', "lab/__init__.py": OTHER}
GATE = ("gate", "--base", "main", "--jobs", "1", "--executions", "300")
DIFF = ("diff", "main", *BRIEFLY, "300")
PROPERTY = """\
from hypothesis import given, strategies as st
import lab

@given(st.text())
def test_size(text):
    assert lab.size(text) >= 0
"""


@pytest.fixture
def changed(tmp_path, monkeypatch):
    """Return a function that makes a change, and returns the package's pair and the code."""

    def make(before, after):
        farm = repository(tmp_path, LAB | before)
        write(farm.project, {name: text for name, text in after.items() if text is not None})
        for name in (name for name, text in after.items() if text is None):
            (farm.project / name).unlink()
        monkeypatch.chdir(farm.project)
        change, registry = changes(farm.project, "main", {}), discover(names=["pyfunction"])
        (job,), _ = make_jobs(selections_of("lab"), registry, open_home(farm.home), (), 1)
        (tmp_path / "scratch").mkdir()
        code = ChangedCode(change, choose([job.selected], (), change))
        return Pair(job, Base.of_commit(change)), code

    return make


@pytest.mark.parametrize(
    ("name", "header"),
    [
        ("lab/t_test.py", ""),
        ("lab/samples/text.py", ""),
        ("lab/setup.py", ""),
        ("_lab/__init__.py", ""),
        ("lab/core.py", "if not TYPE_CHECKING:\n  "),
        ("lab/core.py", "if FAST or TYPE_CHECKING:\n  "),
        ("lab/core.py", "@avoid_overload\n"),
    ],
)
def test_no_name_hides_a_changed_statement(changed, name, header):
    _, code = changed({name: header + FIRST}, {name: header + FIRST.replace("[:1]", "[0]")})
    assert [point.scope for point in code.change.focus.points] == ["first"]


def test_each_changed_file_is_tested_or_has_a_reason(changed):
    names = ("lab/a.py", "lab/b.py", "lab/c.py", "tools/release.py", "tests/test_a.py", "README")
    after = dict.fromkeys(names, FIRST.replace("[:1]", "[0]")) | {"lab/c.py": FIRST + "# note\n"}
    pair, code = changed(dict.fromkeys(names, FIRST), after)
    items = code.items(Results(frozenset([pair.job.name]), frozenset([0])), ())
    assert {it["name"]: (it["tested"], it["detail"].partition(";")[0]) for it in items} == {
        "README": (True, "no executable code changed"),
        "lab/a.py": (True, "1 of 1 changed statement ran"),
        "lab/b.py": (False, "no input was seen to execute it"),
        "lab/c.py": (True, "no executable code changed"),
        "tests/test_a.py": (False, "no job fuzzes this test or example"),
        "tools/release.py": (False, "no job uses it"),
        "lab/a.py:2 (first)": (True, "an input executed it"),
        "lab/b.py:2 (first)": (False, "no input was seen to execute it"),
        "tools/release.py:2 (first)": (False, "no input was seen to execute it"),
    }


def test_the_base_gets_the_local_configuration_but_no_build_result(changed):
    wanted = (".env", "lab/.env.local", "local.ini", "instance/config.py", "keys/site.pem")
    results = ("bundle.js", "build/rules.json", ".cache/.gitignore", ".cache/state.json")
    rules = ".env.local\n*.ini\ninstance/\nkeys/\n*.js\nbuild/\n.cache/\n"
    _, code = changed({".gitignore": rules}, dict.fromkeys((*wanted, *results), "*"))
    folder = checkout_of(code.changes).folder
    assert tuple(name for name in (*wanted, *results) if (folder / name).exists()) == wanted


@pytest.mark.integration
def test_the_modules_that_a_change_breaks(changed, tmp_path):
    before = {
        "lab/core.py": FIRST,
        "lab/user.py": "from lab.core import first\n",
        "lab/_lazy.py": "from lab.core import first\n",
        "lab/cli.py": "from lab.core import first\nprint(1 / 0)\n",
        "lab/optional.py": "import not_installed\n",
        "lab/dying.py": "",
        "lab/worse.py": "import not_installed\n",
    }
    after = {
        "lab/core.py": OTHER,
        "lab/optional.py": "import not_installed_either\n",
        "lab/dying.py": "import os\nos._exit(4)\n",
        "lab/new_optional.py": "import not_installed\n",
        "lab/worse.py": "import not_installed(\n",
        "lab/new_typo.py": "def f(:\n",
    }
    imports = ImportResults()
    imports.check(*changed(before, after), tmp_path / "scratch")
    assert sorted(imports.broken) == [
        f"lab.{it}" for it in ("_lazy", "cli", "dying", "new_typo", "user", "worse")
    ]


@pytest.mark.integration
@pytest.mark.core
def test_the_names_and_keywords_that_a_change_removes(changed, tmp_path):
    cart = "class Cart:\n    def add(self, name): ...\n"
    before = {
        "lab/__init__.py": f"from lab.text import first\nLIMIT = 1\n{OTHER}",
        "lab/text.py": FIRST + "def _hidden(): ...\n",
        "lab/gone.py": cart,
        "lab/carts.py": cart + "    def clear(self): ...\n",
        "lab/moved.py": OTHER,
    }
    after = {
        "lab/__init__.py": OTHER.replace("unit", "scale"),
        "lab/text.py": FIRST.replace("text: str", "**named"),
        "lab/gone.py": None,
        "lab/carts.py": cart.replace("name", "name, /"),
        "lab/_home.py": OTHER,
        "lab/moved.py": "from lab._home import size\n",
    }
    (pair, _), scratch = changed(before, after), tmp_path / "scratch"
    assert sorted(lost_names(pair, pair.side(scratch), scratch)) == [
        ("lab.carts:Cart.add", "name"),
        ("lab.carts:Cart.clear", ""),
        ("lab.gone", ""),
        ("lab:LIMIT", ""),
        ("lab:first", ""),
        ("lab:size", "unit"),
    ]


@integration
def test_a_removal_fails_on_request_and_can_be_exported_and_accepted(tmp_path):
    farm = repository(tmp_path, LAB | {"lab/__init__.py": OTHER + FIRST})
    write(farm.project, {"lab/__init__.py": OTHER.replace("unit", "scale")})
    done = farm.fuzz(*DIFF, "--fail-on", "differences", "--json")
    found = {it["title"]: it["difference"] for it in events(done.stdout, "DifferenceFound")}
    expected = ["lab.size no longer takes the keyword unit", "lab.first is gone"]
    assert (done.code, [*found]) == (1, expected)
    options = [f"--{option}={name}" for name in found.values() for option in ("accept", "export")]
    calls = "for name in dir():\n    name.startswith('test_') and print(globals()[name]())\n"
    script = farm.fuzz("diff", *options).stdout + calls
    assert (
        subprocess.check_output([sys.executable, "-Bc", script], cwd=farm.project).count(b"\n") == 2
    )
    assert farm.fuzz(*DIFF, "--fail-on", "differences").code == 0


@integration
def test_a_broken_import_fails_both_commands(tmp_path):
    farm = repository(tmp_path, LAB | {"lab/tax.py": "from lab import size\n"})
    edit(farm, "lab/tax.py", {"size": "sise"})
    for command in (DIFF, (*GATE, "--junit", str(tmp_path / "junit.xml"))):
        done = farm.fuzz(*command)
        assert done.code == 1, done
        assert "broken: lab.tax: its import now fails with ImportError" in done.stdout
        assert "1 module cannot be imported" in done.stdout.splitlines()[-1]
    assert 'errors="1"' in (tmp_path / "junit.xml").read_text()


@pytest.mark.nightly
def test_a_crash_of_the_change_fails_the_gate_until_it_is_accepted(tmp_path):
    rare = "def rare(text: str):\n    if hash(text) == 5:\n        return 1\n"
    farm = repository(tmp_path, LAB | {"lab/script.py": FIRST, "test_laws.py": PROPERTY})
    edit(farm, "lab/script.py", {"[:1]\n": f"[0]\n{rare}"})
    assert farm.fuzz(*DIFF).code == 1
    done = farm.fuzz(*GATE)
    assert (done.code, named(done)) == (1, [*farm.crashes]), done
    assert done.stdout.endswith("    lab/script.py:5 (rare)\nfailed: 1 new crash, 0 known\n")
    assert farm.triage("accept", *named(done), "--reason", "later").code == 0
    done = farm.fuzz(*GATE)
    assert (done.code, "1 of 1 kept input" in done.stdout) == (0, True), done


@pytest.mark.core
@integration
def test_an_old_crash_stays_old_in_a_renamed_function_of_a_moved_module(tmp_path):
    farm = repository(tmp_path, LAB | {"lab/text.py": FIRST.replace("[:1]", "[0]")})
    git(farm.project, "mv", "lab/text.py", "lab/t_test.py")
    edit(farm, "lab/t_test.py", {"first": "initial"})
    done = farm.fuzz(*GATE)
    assert (done.code, "the base has it too" in done.stdout) == (0, True), done


@integration
def test_diff_follows_an_import_into_another_member_of_the_workspace(tmp_path):
    files = {
        "pyproject.toml": '[tool.uv.workspace]\nmembers = ["*"]\n',
        "a/pyproject.toml": "",
        "a/src/words/__init__.py": FIRST,
        "b/pyproject.toml": "",
        "b/src/front/__init__.py": "import words\ndef badge(s: str):\n    return words.first(s)\n",
    }
    farm = repository(tmp_path, files, PYTHONPATH=f"{ROOT}:{tmp_path}/project/a/src")
    edit(farm, "a/src/words/__init__.py", BUG)
    done = farm.fuzz(*DIFF, "front")
    assert (done.code, "badge now crashes" in done.stdout) == (1, True), done


DOCUMENT = {
    "openapi": "3.0.3",
    "info": {"title": "lab", "version": "1"},
    "paths": {"/share": {"get": {"responses": {"200": {"description": "done"}}}}},
}
APPLICATION = f"""\
def app(environ, start_response):
    start_response("200 OK", [("Content-Type", "application/json")])
    if environ["PATH_INFO"] == "/openapi.json":
        return [{json.dumps(DOCUMENT).encode()!r}]
    return [b"%d" % (100 // 1)]
"""


@pytest.mark.nightly
def test_the_gate_tests_an_application_without_an_entry_or_names_it(tmp_path):
    pytest.importorskip("schemathesis")
    farm = repository(tmp_path, LAB | {"lab/main.py": APPLICATION})
    edit(farm, "lab/main.py", {"// 1": "// 0"})
    done = farm.fuzz(*GATE, "--executions", "20")
    assert (done.code, "ZeroDivisionError" in done.stdout) == (1, True), done
    edit(farm, "lab/main.py", {"// 0": "// 2", "/openapi.json": "/elsewhere"})
    done = farm.fuzz(*GATE, "--executions", "20")
    assert (done.code, "lab.main:app: did not run" in done.stdout) == (3, True), done


@integration
def test_the_package_job_allows_what_the_entry_of_a_function_allows(tmp_path):
    farm = repository(tmp_path, LAB)
    entry = '[[tool.fuzzfarm.functions]]\nname = "lab:first"\nallow = ["IndexError"]\n'
    source = OTHER + FIRST.replace("[:1]", "[0]")
    write(
        farm.project, {"pyproject.toml": LAB["pyproject.toml"] + entry, "lab/__init__.py": source}
    )
    done = farm.fuzz(*GATE)
    assert (done.code, "tested 2 of 2 jobs" in done.stdout) == (0, True), done


@integration
def test_a_function_of_a_private_sibling_is_called_and_its_fix_counts(tmp_path):
    files = {"lab/__init__.py": "from _lab import first\n", "_lab/__init__.py": FIRST}
    farm = repository(tmp_path, LAB | files)
    edit(farm, "_lab/__init__.py", BUG)
    (crash,) = named(farm.fuzz("run", *BRIEFLY, "300"))
    assert "IndexError in _lab.first" in farm.crashes[crash]["title"]
    git(farm.project, "checkout", ".")
    assert f"{crash}  fixed" in farm.triage("verify", crash).stdout


def test_a_package_in_a_namespace_hides_no_module_of_its_name_on_the_base(changed):
    name = "space/functools/__init__.py"
    _, code = changed({name: FIRST}, {name: OTHER})
    checkout = checkout_of(code.changes)
    assert checkout.import_path() == [str(checkout.folder)]


@integration
def test_an_unrelated_target_does_not_stand_in_for_the_package(tmp_path):
    settings = LAB["pyproject.toml"] + '[[tool.fuzzfarm.functions]]\nname = "html:escape"\n'
    source = f"import not_installed\n{FIRST}"
    farm = repository(tmp_path, {"pyproject.toml": settings, "lab/__init__.py": source})
    write(farm.project, {"lab/__init__.py": source.replace("[:1]", "[0]")})
    done = farm.fuzz(*GATE)
    assert (done.code, "not_installed" in done.stdout + done.stderr) == (3, True)
    git(farm.project, "branch", "--move", "main", "unusual")
    git(farm.project, "commit", "--all", "--amend", "--no-edit")
    assert "tested 1 of 2 jobs" in farm.fuzz("gate", "--executions", "10").stdout


@integration
def test_a_package_that_only_reexports_another_is_listed_and_does_not_stop_a_diff(tmp_path):
    farm = repository(tmp_path, LAB | {"labs/__init__.py": "from lab import size\n"})
    write(farm.project, {"lab/__init__.py": OTHER.replace("len(text) * unit", "unit * len(text)")})
    done = farm.fuzz(*DIFF)
    assert done.code == 0, done.stdout + done.stderr
    assert "not tested: labs: it defines no public function or class" in done.stdout
    write(farm.project, LAB | {"labs/__init__.py": "from lab import size\nsize = len\n"})
    assert farm.fuzz(*DIFF).code == 3
