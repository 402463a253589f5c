"""`fuzz diff`: what it reports, what it leaves out, and what a maintainer does with a group."""

import subprocess
import sys
import zipfile

import pytest

from fuzzfarm.harness.events.events import DifferenceFound, DiffFinished
from fuzzfarm.harness.revisions.diff import report
from fuzzfarm.harness.revisions.diff.tests.projects import (
    BRIEFLY,
    FILES,
    HARMLESS,
    VISIBLE,
    edit,
    events,
    repository,
)
from fuzzfarm.harness.tests.farm import LIMIT_S, git

pytestmark = pytest.mark.integration

SOURCE = "src/shop/__init__.py"
# The package uses a clock and random numbers, so its search differs in each run.
RARE_CALLS = """
def test_rare_calls():
    shop.stamped("tea ")
    shop.initials("Ada\\tLovelace")
"""


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    files = FILES | {"tests/test_shop.py": FILES["tests/test_shop.py"] + RARE_CALLS}
    farm = repository(tmp_path_factory.mktemp("diff"), files)
    edit(farm, SOURCE, HARMLESS | VISIBLE)
    edit(farm, "src/shop/rates.json", {"20": "21"})
    edit(farm, "tests/test_shop.py", {"hello-world": "hello_world"})
    done = farm.fuzz("diff", "main", *BRIEFLY, "8000")
    log = farm.journals()[-1].read_text()
    found = {}
    for group in events(log, "DifferenceFound"):
        suffix = " for other calls" if group["intended_part"] else ""
        found[group["title"] + suffix] = group
    return farm, done, found, log


def test_each_visible_change_has_a_group_and_no_other_has(run):
    _, done, found, _ = run
    assert {
        title: group["location"].removeprefix("src/shop/") for title, group in found.items()
    } == {
        "initials now crashes": "__init__.py:9 (initials)",
        "initials returns another result": "__init__.py:9 (initials)",
        "rate returns another result": "rates.json",
        "stamped returns another result": "__init__.py:20 (stamped)",
        "tidy leaves an object in another state": "__init__.py:17 (tidy)",
        "Cart.add leaves an object in another state": "__init__.py:27 (Cart.add)",
        "slug returns another result for other calls": "__init__.py:6 (slug)",
        "slug returns another result": "__init__.py:6 (slug)",
    }, done.stdout


def test_a_new_crash_comes_first_is_stored_and_fails_the_run(run):
    farm, done, found, _ = run
    first = next(iter(found.values()))
    assert (done.code, first["is_crash"], [*farm.crashes]) == (1, True, [first["crash"]])
    assert "    initials('')\n    # before: ''\n    # after:  raises IndexError" in done.stdout


def test_only_what_an_edited_test_expects_is_intended_and_last(run):
    statuses = {title: group["status"] for title, group in run[2].items()}
    assert statuses.popitem() == ("slug returns another result", "intended")
    assert set(statuses.values()) == {"new"}


def test_the_report_says_what_was_not_reached_or_not_listed(run):
    _, done, _, log = run
    (extent,) = events(log, "DiffFinished")
    assert extent["unreached"] == [f"{SOURCE}:40 (rare)"]
    assert (extent["reworded"] > 0, "shop:rate" in extent["callables"]) == (True, True)
    assert done.stdout.endswith("1 intended; reached 10 of 11 changed statements\n")


@pytest.mark.core
def test_exported_tests_fail_now_and_pass_on_the_base(run, tmp_path):
    farm, _, found, _ = run
    new = [group for group in found.values() if group["status"] == "new"]
    options = (word for group in new for word in ("--export", group["difference"]))
    (tmp_path / "test_exported.py").write_text(farm.fuzz("diff", *options).stdout)
    git(tmp_path, "clone", "-q", str(farm.project), "base")
    count = sum(len(group["examples"]) for group in new)
    for project, outcome in ((farm.project, "failed"), (tmp_path / "base", "passed")):
        done = subprocess.run(
            [sys.executable, "-Bm", "pytest", "-qp", "no:cacheprovider", "test_exported.py"],
            cwd=tmp_path,
            env={"PYTHONPATH": str(project / "src"), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.stdout.splitlines()[-1].startswith(f"{count} {outcome} in"), done.stdout


@pytest.mark.core
def test_the_report_of_the_run_can_be_built(run):
    farm, _, found, _ = run
    page = farm.launch("build", room="reports").communicate(timeout=LIMIT_S)[0]
    assert all(group["difference"] in page for group in found.values())


LOOSE = {"words.py": "def clean(text: str):\n    return text.strip()\n"}


@pytest.mark.nightly
def test_an_accepted_difference_passes_until_its_code_changes_again(tmp_path):
    farm = repository(tmp_path, LOOSE)
    edit(farm, "words.py", {"strip": "lstrip"})
    strictly = ("diff", "HEAD", "--fail-on", "differences", *BRIEFLY, "600")
    done = farm.fuzz(*strictly)
    assert done.code == 1
    assert farm.fuzz("diff", "--accept", done.stdout.split()[0]).code == 0
    done = farm.fuzz(*strictly)
    assert (done.code, "no difference left, 1 accepted" in done.stdout) == (0, True)
    edit(farm, "words.py", {"lstrip": "rstrip"})
    assert farm.fuzz(*strictly).code == 1


@pytest.mark.core
def test_a_change_without_code_runs_nothing(tmp_path):
    farm = repository(tmp_path, LOOSE)
    edit(farm, "words.py", {"(text: str):": '(text: str) -> str:\n    """Clean."""'})
    done = farm.fuzz("diff", "main")
    assert (done.code, done.stderr) == (0, "")
    assert done.stdout.startswith("no difference: the code and the data files are those of main")


@pytest.mark.core
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["mian"], "mian is not a revision of"),
        (["main", "resp"], "fuzz diff compares packages"),
        (["--accept", "diff-1"], "has shown diff-1"),
    ],
)
def test_a_mistake_gets_one_line(tmp_path, arguments, message):
    done = repository(tmp_path, LOOSE).fuzz("diff", *arguments)
    assert (done.code, message in done.line) == (2, True)


COSTS = """\
import ctypes, time

def steps(n: int) -> int:
    count = 0
    while n > 0:
        n, count = n // 2, count + 1
    return count

def settle(n: int) -> int:
    while n == 7:
        time.sleep(1)
    return n

def peek(text: str) -> int:
    return len(text)
"""


@pytest.mark.nightly
def test_the_last_executions_are_compared_too(tmp_path):
    farm = repository(tmp_path, {"answers.py": "def answer():\n    return 41\n"})
    edit(farm, "answers.py", {"41": "42"})
    done = farm.fuzz("diff", "main", "--json", *BRIEFLY, "2")
    found = [event["direction"] for event in events(done.stdout, "DifferenceFound")]
    assert found == ["result"]


@pytest.mark.nightly
def test_a_new_hang_a_slowdown_and_a_death_each_have_their_group(tmp_path):
    source = "import ctypes\n" + "".join(
        f"def {name}():\n    return {name!r}\n" for name in ("spin", "count", "peek")
    )
    farm = repository(tmp_path, {"costs.py": source})
    changes = {
        "return 'spin'": "while True: pass",
        "'count'": "sum(range(10**7)) and 'count'",
        "'peek'": "ctypes.string_at(0)",
    }
    edit(farm, "costs.py", changes)
    done = farm.fuzz("diff", "main", "--json", *BRIEFLY, "60")
    found = {
        group["title"]: group["is_private"] for group in events(done.stdout, "DifferenceFound")
    }
    expected = {"peek now crashes": True, "spin now hangs": False, "count is much slower": False}
    assert (done.code, found) == (1, expected)


@pytest.mark.nightly
def test_new_hangs_and_deaths_are_found_and_old_hangs_are_not(tmp_path):
    farm = repository(tmp_path, {"costs.py": COSTS})
    deadly = 'len(ctypes.string_at(0) if text == "boom" else text)'
    edit(farm, "costs.py", {"n > 0": "n != 0", "len(text)": deadly, "n == 7": "n in (7,)"})
    done = farm.fuzz("diff", "main", "--json", *BRIEFLY, "5000")
    found = {
        group["title"]: group["is_private"] for group in events(done.stdout, "DifferenceFound")
    }
    assert (done.code, found) == (1, {"peek now crashes": True, "steps now hangs": False})


@pytest.mark.nightly
def test_a_slowdown_that_needs_a_long_input_is_found(tmp_path):
    quick = 'len(set(text.split(",")))'
    slow = 'sum(it not in text.split(",")[:at] for at, it in enumerate(text.split(",")))'
    farm = repository(tmp_path, {"costs.py": f"def unique(text: str):\n    return {quick}\n"})
    edit(farm, "costs.py", {quick: slow})
    done = farm.fuzz("diff", "main", "--json", *BRIEFLY, "25000")
    titles = [event["title"] for event in events(done.stdout, "DifferenceFound")]
    assert titles == ["unique is much slower"]


def test_a_branch_is_compared_where_the_working_tree_has_left_it(tmp_path):
    farm = repository(tmp_path, LOOSE)
    git(farm.project, "branch", "work")
    edit(farm, "words.py", {"strip": "upper"})
    git(farm.project, "commit", "-qam", "Shout")
    git(farm.project, "tag", "v2")
    git(farm.project, "switch", "-q", "work")
    assert farm.fuzz("diff", "main").stdout.startswith("no difference: the code")
    assert "clean returns another result" in farm.fuzz("diff", "v2", *BRIEFLY, "600").stdout


def release(folder, version, code):
    """Write a wheel of the distribution `word-tools`, and return the variables that find it."""
    about = f"word_tools-{version}.dist-info"
    files = {
        "words/__init__.py": code,
        f"{about}/METADATA": f"Metadata-Version: 2.1\nName: word-tools\nVersion: {version}\n",
        f"{about}/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
    }
    files[f"{about}/RECORD"] = "".join(f"{name},,\n" for name in (*files, f"{about}/RECORD"))
    with zipfile.ZipFile(folder / f"word_tools-{version}-py3-none-any.whl", "w") as wheel:
        for name, text in files.items():
            wheel.writestr(name, text)
    return {"UV_FIND_LINKS": str(folder), "UV_OFFLINE": "1", "UV_CACHE_DIR": str(folder / "cache")}


def test_a_release_is_compared_with_the_working_tree(tmp_path):
    code = LOOSE["words.py"] + "def gone():\n    pass\n"
    variables = release(tmp_path, "1.0", code)
    new = {"words/__init__.py": LOOSE["words.py"].replace("strip", "lstrip")}
    done = repository(tmp_path, new, **variables).fuzz("diff", "word-tools==1.0", *BRIEFLY, "600")
    assert (done.code, "clean returns another result" in done.stdout) == (0, True), done.stderr
    assert "words.gone is gone" in done.stdout


def test_two_releases_are_compared(tmp_path):
    release(tmp_path, "1.0", LOOSE["words.py"])
    variables = release(tmp_path, "2.0", LOOSE["words.py"].replace("strip", "lstrip"))
    farm = repository(tmp_path, {"README": ""}, **variables)
    done = farm.fuzz("diff", "word-tools==1.0", "word-tools==2.0", *BRIEFLY, "600")
    assert "changed: words/__init__.py:2 (clean)" in done.stdout, done.stderr


LIBRARY = """\
class Malformed(Exception):
    pass

def split(text, separator):
    if not text:
        raise Malformed
    if text.startswith("magic:"):
        return [text]
    return text.split(separator)
"""
WRAPPER = 'import words\n\ndef fields(text: str):\n    return words.split(text, ",")\n'


@pytest.mark.parametrize(
    "pin", ["HEAD", pytest.param("word-tools==1.0", marks=pytest.mark.nightly)]
)
def test_same_as_follows_a_local_wrapper_into_its_library(tmp_path, pin):
    farm = repository(
        tmp_path, {"src/words/__init__.py": LIBRARY}, **release(tmp_path, "1.0", LIBRARY)
    )
    edit(farm, "src/words/__init__.py", {"return [text]": "return [text[1:]]"})
    (farm.project / "wrap.py").write_text(WRAPPER)
    done = farm.fuzz(
        "run", "wrap.py:fields", "--same-as", f"wrap.py:fields@{pin}", *BRIEFLY, "3000"
    )
    (crash,) = farm.crashes.values()
    assert (done.code, "a string differs" in crash["title"]) == (1, True), done.stderr


def test_only_a_complete_report_has_the_examples_of_many_groups():
    example = {"code": ["name()"], "before": "'before'", "after": "'later'"}
    group = DifferenceFound("diff-1", "result", "", "name differs", "new", "", (), (example,))
    found, extent = [group] * (report.IN_FULL + 1), DiffFinished("main", 1, 1)
    for is_complete, shown in ((False, report.IN_FULL), (True, len(found))):
        text = "\n".join(report.lines(found, extent, [], is_complete=is_complete))
        assert (text.count("name differs"), text.count("'before'")) == (len(found), shown)
