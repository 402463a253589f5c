"""A finding of a built-in target is a call to paste, in every output and as a short test."""

import dataclasses
import json
import pathlib
import re
import subprocess
import sys

import pytest
import redis

from fuzzfarm.harness.tests.farm import Farm, git
from fuzzfarm.targets.tests.findings import own_lines, pytest_code

RESOLVER = """import os


def is_inside(file, root):
    if file == root or file.startswith(root + "/"):
        return True
    if os.path.dirname(file) != "/":
        return file.startswith(root)
    return False


def locate(root, url):
    file = os.path.normpath(os.path.join(root, url.lstrip("/")))
    return file if is_inside(file, root) else None
"""
BUG, FIX = "return file.startswith(root)", "return False"
SELECTION = "path:contain@box.files:locate"
SEARCH = ("--executions", "600", "--jobs", "1")


def project_in(folder, source):
    (folder / "project/box").mkdir(parents=True)
    (folder / "project/box/__init__.py").touch()
    (folder / "project/box/files.py").write_text(source)
    settings = '[project]\nname = "box"\nversion = "1"\n[tool.fuzzfarm.subjects]\n'
    (folder / "project/pyproject.toml").write_text(f'{settings}path = "box.files:locate"\n')
    return Farm(folder / "home", folder / "project")


@pytest.fixture(scope="module")
def found(tmp_path_factory):
    farm = project_in(tmp_path_factory.mktemp("found"), RESOLVER)
    done = farm.fuzz("run", SELECTION, *SEARCH)
    (crash,) = farm.crashes
    return farm, crash, done.stdout


def session_in(text):
    return re.findall(r"(?m)^ *(?:>>>|\.\.\.) (.*)$", text)


@pytest.mark.core
def test_every_output_shows_the_same_calls_and_line(found):
    farm, crash, summary = found
    page = farm.project / "page.md"
    farm.triage("export", crash, "--format", "markdown", "-o", str(page))
    outputs = [
        summary,
        farm.triage("show", crash).stdout,
        farm.fuzz("replay", crash).stdout,
        page.read_text(),
    ]

    for output in outputs:
        assert session_in(output) == session_in(summary) != []
        assert "box.files.locate: a path leaves the root" in output
        assert "expected: a path below the root, or a rejection" in output
        assert "because: No path resolves to a file outside the root" in output
        assert f"suspected at box/files.py:8: {BUG}" in output
    assert "fuzzfarm/targets" not in "".join(outputs)
    assert "fuzzfarm/targets" in farm.triage("show", crash, "--verbose").stdout


@pytest.mark.integration
def test_the_calls_can_be_pasted(found, tmp_path):
    farm, _, summary = found
    *setting, call = session_in(summary)
    script = "\n".join([*setting, f"print({call})"])

    done = subprocess.run(
        [sys.executable, "-c", script],
        cwd=farm.project,
        env={"TMPDIR": str(tmp_path)},
        capture_output=True,
        text=True,
        check=True,
    )

    assert "/www_private/" in done.stdout


@pytest.mark.core
def test_an_escape_is_ranked_as_a_security_bug(found):
    (group,) = json.loads(found[0].triage("list", "--json").stdout)["groups"]

    assert (group["severity"], group["harm"]) == ("security", "security")


@pytest.mark.integration
def test_minimizing_keeps_the_secret_file_and_prints_the_call(found, tmp_path):
    farm = dataclasses.replace(found[0], home=tmp_path / "home")
    farm.triage("import", str(found[0].home))

    done = farm.triage("minimize", found[1], "--jobs", "1")

    assert re.search(r"locate\(str\(root\), .*www_private/(secret.txt|index.html)", done.stdout)


@pytest.mark.core
@pytest.mark.parametrize("has_old_test", [False, True])
def test_an_older_crash_gets_todays_test_which_passes_after_the_fix(found, tmp_path, has_old_test):
    farm, crash = project_in(tmp_path, RESOLVER), found[1]
    farm.triage("import", str(found[0].home))
    record = farm.crashes[crash]
    failure = record["example"]["failure"]
    if has_old_test:
        del failure["demonstration"]["test"]["revision"]
        failure["demonstration"]["test"]["body"] = "pass"
    else:
        del failure["demonstration"]
    (farm.home / "crashes" / crash / "crash.json").write_text(json.dumps(record))
    test = farm.project / "test_escape.py"

    done = farm.triage("export", crash, "--format", "pytest", "-o", str(test))

    assert (done.code, done.stderr) == (0, "")
    assert own_lines(test.read_text()) <= 25
    assert "fuzzfarm" not in test.read_text()
    assert pytest_code(test, farm.project) == 1
    (farm.project / "box/files.py").write_text(RESOLVER.replace(BUG, FIX))
    assert pytest_code(test, farm.project) == 0


@pytest.mark.integration
def test_the_test_of_an_imported_crash_is_not_run_unless_a_replay_gives_it(found, tmp_path):
    farm, crash = project_in(tmp_path, RESOLVER), found[1]
    farm.triage("import", str(found[0].home))
    record = farm.crashes[crash]
    record["example"]["failure"]["demonstration"]["test"]["body"] = "assert 1 + 1 == 3"
    (farm.home / "crashes" / crash / "crash.json").write_text(json.dumps(record))

    done = farm.triage("export", crash, "--format", "pytest")

    assert "was not checked" in done.stderr


@pytest.mark.nightly
def test_a_crash_stands_if_explaining_it_kills_the_process(tmp_path):
    # Only the script of a finding has a root below a folder named `tmp`.
    deadly = RESOLVER.replace("url):\n", 'url):\n    root.endswith("/tmp/www") and os._exit(9)\n')
    farm = project_in(tmp_path, deadly)

    assert farm.fuzz("run", SELECTION, *SEARCH).code == 1

    (record,) = farm.crashes.values()
    assert (record["kind"], record["state"]) == ("oracle", "confirmed")
    assert record["example"]["failure"]["demonstration"]["rule"] == "contained"


@pytest.mark.nightly
def test_the_gate_shows_the_changed_line_of_a_broken_sample(tmp_path):
    correct = RESOLVER.replace(BUG, FIX)
    farm = project_in(tmp_path, correct)
    git(farm.project, "init", "--initial-branch", "main")
    git(farm.project, "add", "--all")
    git(farm.project, "commit", "--message", "base")
    (farm.project / "box/files.py").write_text(correct.replace("return True", "return None"))

    done = farm.fuzz("gate", "path", "--base", "HEAD", "--executions", "20", "--jobs", "1")

    assert done.code == 1
    assert session_in(done.stdout)[-1] == 'locate(str(root), "/hello.txt")'
    assert "expected: the path of 'hello.txt'" in done.stdout
    assert "changed at box/files.py:6: return None" in done.stdout


@pytest.mark.integration
def test_verify_shows_its_progress(found, tmp_path):
    slow = RESOLVER.replace("import os", "import os, time\ntime.sleep(2.5)")
    farm = dataclasses.replace(project_in(tmp_path, slow), variables={"FUZZ_NO_PROGRESS": ""})
    farm.triage("import", str(found[0].home))

    process = farm.start("verify", "--all", "--times", "1", room="triage")
    _, errors = process.communicate(timeout=120)

    assert "verifying: 0 of 1 crashes" in errors


@pytest.mark.nightly
def test_each_of_a_few_groups_keeps_its_calls(tmp_path):
    farm = project_in(tmp_path, RESOLVER)
    (farm.project / "box/other.py").write_text(RESOLVER)
    done = farm.fuzz("run", SELECTION, "path:contain@box.other:locate", *SEARCH)

    assert ">>> from box.files import locate" in done.stdout
    assert ">>> from box.other import locate" in done.stdout


ADAPTER = """import re


def digest(sql):
    return re.sub(r"'(?:[^']|'')*'|\\b\\d+\\b", "?", sql)
"""
FIXED = ADAPTER.replace(r"\b\d+\b", r"\d[\w.+-]*")


@pytest.mark.nightly
def test_the_finding_of_an_adapter_can_be_pasted_and_its_test_gives_the_verdict(tmp_path):
    farm = project_in(tmp_path, RESOLVER)
    adapter = farm.project / "fuzz_targets/sql_adapter.py"
    adapter.parent.mkdir()
    adapter.write_text(ADAPTER)
    selection = "sql:literals@fuzz_targets/sql_adapter.py:digest"
    farm.fuzz("run", selection, "--executions", "50", "--jobs", "1", "--seed", "1")
    crash = next(name for name, record in farm.crashes.items() if "exponent" in str(record))
    test = farm.project / "test_found.py"
    farm.triage("export", crash, "--format", "pytest", "-o", str(test))

    session = "\n".join(session_in(farm.triage("show", crash).stdout))
    assert str(farm.project) not in session
    subprocess.run([sys.executable, "-"], input=session, text=True, cwd=farm.project, check=True)
    assert pytest_code(test, farm.project) == 1
    adapter.write_text(FIXED)
    assert pytest_code(test, farm.project) == 0
    adapter.write_text(FIXED.replace("(sql)", "(sql, dialect)"))
    assert pytest_code(test, farm.project) == 1


@pytest.mark.nightly
def test_a_session_with_a_helper_can_be_pasted_into_a_python_without_fuzzfarm(tmp_path):
    farm = project_in(tmp_path, RESOLVER)
    farm.fuzz("run", "resp:parse@redis-py", "--executions", "300", "--jobs", "1", "--seed", "1")
    sessions = (session_in(farm.triage("show", crash).stdout) for crash in farm.crashes)
    found, *rest = next(lines for lines in sessions if "from fuzzfarm" in "".join(lines))
    importing = next(line for line in rest if line.startswith("from fuzzfarm"))

    # Without `site`, the interpreter finds the library through this line, but not fuzzfarm.
    library = f"sys.path.append({str(pathlib.Path(redis.__file__).parents[1])!r})"
    command = [sys.executable, "-S", "-c", f"{found}\n{library}\n{importing}"]
    assert subprocess.run(command, cwd=farm.project, check=False).returncode == 0
