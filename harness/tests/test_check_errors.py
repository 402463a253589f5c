"""An exception of a built-in check is a bug of fuzzfarm, and never a crash of the subject."""

import linecache
import zlib

import pytest

from fuzzfarm.harness.failures.check_errors import check_error
from fuzzfarm.harness.tests.farm import Farm

CHECK = "fuzzfarm.targets.shop.checks.total"
REFERENCE = "fuzzfarm.targets.shop.reference.parser"
ORACLES = """
def depth(value, subject):
    subject(b"")
    return 1 + depth(value, subject)

def first_word(text):
    return text.split()[0]

def reject(text):
    raise ValueError(text)
"""


def module(name, source, **names):
    space = {"__name__": name, **names}
    file = f"/src/{name}.py"
    linecache.cache[file] = (0, None, source.splitlines(keepends=True), file)
    exec(compile(source, file, "exec"), space)
    return space


def nested(depth=200_000):
    value = []
    for _ in range(depth):
        value = [value]
    return value


def blames_check(statement, subject, name=CHECK, own=("shop",)):
    source = f"{ORACLES}\ndef check(data, subject):\n    {statement}"
    check = module(name, source, nested=nested)["check"]
    try:
        check(b"x", subject)
    except Exception as error:  # each sample raises another class
        error.__traceback__ = error.__traceback__.tb_next  # a worker has no frame of a test
        return check_error(error, own) is not None
    pytest.fail("the statement raised nothing")


def shop(body):
    return module("shop", f"def parse(data):\n    {body}")["parse"]


@pytest.mark.parametrize(
    ("statement", "subject", "expected"),
    [
        ("depth(data, subject)", len, True),
        ("depth(data, subject)", shop("return data"), True),
        ("nested() == nested()", len, True),
        ("value = nested(); repr(value)", len, True),
        ("digits = data.replace(b'x', b'1' * 5000); int(digits)", len, True),
        ("misspelled(data)", len, True),
        ("first_word('')", len, True),
        ("subject(data)", shop("return parse(data)"), False),
        ("subject(data)", shop("return misspelled"), False),
        ("subject(data)", zlib.decompress, False),
        ("subject(data)", int, False),
        ("subject(nested())", repr, False),
        ("subject(data * 0 + b'1' * 5000)", int, False),
        ("list(subject(data))", shop("return map(int, ['x'])"), False),
        ("subject(data)[0]", shop("return []"), False),
        ("first_word(subject(data))", shop("return None"), False),
        ("reject(subject(data))", shop("return 'garbage'"), False),
    ],
)
def test_only_errors_that_no_subject_can_cause_are_the_checks(statement, subject, expected):
    assert blames_check(statement, subject) is expected


@pytest.mark.parametrize(
    ("name", "own", "expected"),
    [
        (REFERENCE, ("shop",), True),
        (REFERENCE, (REFERENCE,), False),
        (f"{REFERENCE}_faults", (REFERENCE,), False),
        ("examples.shop.checks.total", ("shop",), False),
    ],
)
def test_a_reference_may_be_the_subject_and_a_users_check_is_not_ours(name, own, expected):
    assert blames_check("first_word('')", len, name, own) is expected


BREAK_CHECK = """
from fuzzfarm.targets.sql.checks import total
exec("def is_dear(body):\\n    return body.startswith(b'boom') and is_dear(body)", vars(total))
"""


@pytest.fixture
def farm(tmp_path):
    """Return a project in whose processes a function of `sql:total` recurses without end."""
    (project := tmp_path / "project").mkdir()
    (project / "pyproject.toml").write_text('[project]\nname = "shop"\nversion = "1"\n')
    (project / "sitecustomize.py").write_text(BREAK_CHECK)
    (project / "inputs").mkdir()
    for name in ("boom 1", "boom 22", "SELECT 1"):
        (project / "inputs" / name).write_text(name)
    farm = Farm(tmp_path / "home", project)
    path = f"{project}:{farm.environment()['PYTHONPATH']}"
    return Farm(farm.home, project, variables={"PYTHONPATH": path})


@pytest.mark.nightly_cases("fuzz-arguments0")
@pytest.mark.integration
@pytest.mark.parametrize(
    ("room", "arguments"),
    [
        ("fuzz", ("run", "sql:total", "--seeds", "inputs", "--executions", "400")),
        ("fuzz", ("replay", "sql:total@reference", "inputs/boom 1")),
        ("triage", ("import", "inputs/boom 1", "inputs/SELECT 1", "--on", "sql:total@reference")),
    ],
)
def test_commands_report_the_error_and_store_no_crash(farm, room, arguments):
    done = getattr(farm, room)(*arguments)
    output = done.stdout + done.stderr
    assert (done.code, farm.crashes) == (70, {}), output
    assert output.count("this is a bug in fuzzfarm") == 1, output
    assert "RecursionError in fuzzfarm.targets.sql.checks.total.is_dear" in output
    if arguments[0] == "run":
        assert sum(it["executions"] for it in farm.said("JobFinished")) >= 400
