"""Programs: their stored form, their source, their reduction, and the names of packages."""

import datetime as dt
import decimal
import io

import pytest

from fuzzfarm.targets.discovery.own_code import selections_of
from fuzzfarm.targets.frontends.pyfunction import package_names
from fuzzfarm.targets.frontends.pyfunction.programs import properties, source
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    Program,
    Property,
    Step,
    dumps,
    loads,
)
from fuzzfarm.targets.frontends.pyfunction.programs.recording import encoding
from fuzzfarm.targets.frontends.pyfunction.programs.running import Runner
from fuzzfarm.targets.frontends.pyfunction.programs.shrinking import Shrinker
from fuzzfarm.targets.frontends.pyfunction.programs.values import Builder
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import doubts
from fuzzfarm.targets.toolkit.oracles import Violation

STORED = (
    b'{"program":1,"steps":[["call","fractions:Fraction",[1,3],{}],'
    b'["method","fractions:Fraction.__sub__",[["ref",0],["make","fractions:Fraction",1,2]],{}]]}'
)


def runner(*own):
    return Runner(FunctionSettings(module=own[0], own=own), {})


def test_format_1_runs_and_prints_as_python():
    program, running = loads(STORED), runner("fractions")
    running.run(program)
    assert (dumps(program), str(running.results[-1])) == (STORED, "-1/6")
    assert source.lines_of(STORED) == [
        "from fractions import Fraction",
        "fraction = Fraction(1, 3)",
        "fraction - Fraction(1, 2)",
    ]


@pytest.mark.parametrize(
    "data", [STORED[:-9], STORED.replace(b'"ref",0', b""), b'{"program":1,"steps":[]}', b"", b"{}"]
)
def test_a_damaged_program_is_none(data):
    assert (loads(data), source.lines_of(data), doubts.of(data)) == (None, [], "")


@pytest.mark.parametrize(
    "thing",
    [
        {"a": [1, (2.5, None)], b"\xff": {True}},
        dt.datetime(2020, 2, 29, 1, tzinfo=dt.timezone(dt.timedelta(hours=-3))),
        decimal.Decimal("1.10"),
        range(2, 9, 3),
        "\ud800",
    ],
    ids=lambda thing: type(thing).__name__,
)
def test_a_recorded_value_is_built_again(thing):
    stored = dumps(Program([Step("call", "a:b", [encoding.encode(thing, lambda _: None)])]))
    assert Builder(()).build(loads(stored).at((0, 0)), []) == thing


def test_secrets_and_unknown_objects_are_not_recorded():
    value = encoding.encode({"password": "hunter2", "file": io.BytesIO(b"a")}, lambda _: None)
    assert value[1:3] == ["password", encoding.PLACEHOLDER]
    with pytest.raises(encoding.UnrecordableError):
        encoding.encode(lambda: None, lambda _: None)


def test_a_program_cannot_call_other_code(tmp_path):
    running = runner("fractions")
    running.run(Program([Step("call", "os:mkdir", [str(tmp_path / "made")])]))
    assert (running.missing, [*tmp_path.iterdir()]) == (
        "os:mkdir is not part of the code under test",
        [],
    )


def test_a_broken_property_fails_alike_in_the_runner_and_in_its_source():
    steps = [Step("call", "fractions:Fraction", [1]), Step("call", "fractions:Fraction", [2])]
    steps.append(Step("method", "fractions:Fraction.__sub__", [["ref", 0], ["ref", 1]]))
    program = Program(steps, Property("commutativity", steps[-1].name, evidence="held for all 3"))
    with pytest.raises(Violation, match=r"(?s)is commutative.*held for all 3.*false-properties"):
        runner("fractions").run(program)
    with pytest.raises(AssertionError):
        exec("\n".join(source.lines_of(dumps(program))), {})


def test_shrinking_keeps_the_cause_and_restores_the_values_of_the_tests():
    last = Step("call", "a:f", ["some text with a ; inside", "x9#"], {"width": 70})
    start = Program([Step("call", "a:g", [["list", 1, 2]]), last])

    def fails(program):
        arguments = program.steps[-1].arguments
        return len(arguments) == 2 and ";" in arguments[0]

    shrinker = Shrinker(start, fails, lambda _, path: ["left"] if path[1] == 1 else [])
    shrinker.run()
    assert source.lines_of(dumps(shrinker.best))[1:] == ["f(';', 'left')"]


def test_an_ordinary_input_counts_as_smaller_than_any_doubtful_one():
    doubtful = dumps(Program([Step("call", "a:f")], doubt="it needs nan"))
    assert doubts.of(doubtful) == "it needs nan"
    assert doubts.size(STORED + b" " * 9000) < doubts.size(doubtful)


@pytest.fixture
def project(tmp_path, monkeypatch):
    names = "pyproject.toml src/mylib/__init__.py src/mylib/dates.py src/acme/tools/__init__.py"
    for name in (*names.split(), "tests/__init__.py", "other/plug/__init__.py", "run.py"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text("")
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    ("text", "argument"),
    [
        ("mylib", "mylib"),
        ("src/mylib/", "mylib"),
        ("mylib.dates", "mylib.dates"),
        ("other/plug", "plug?in=other"),
        ("fractions", "fractions"),
        ("Some-Lib==1.2", "some_lib?package=some-lib==1.2"),
        ("yaml@PyYAML==6.0", "yaml?package=pyyaml==6.0"),
    ],
)
def test_a_package_becomes_a_selection(project, text, argument):
    assert selections_of(text) == (f"pyfunction:package@name://{argument}",)


def test_targets_tests_and_unknown_names_are_no_packages(project):
    assert [selections_of(text)[0] for text in ("resp", "tests", "no_such_name")] == [
        "resp",
        "pytest:tests@suite://tests",
        "no_such_name",
    ]
    with pytest.raises(FarmError, match="--inverse applies to one function"):
        selections_of("mylib", {"inverse": ["dumps"]})


def test_a_project_runs_its_packages_but_not_its_scripts_or_a_whole_namespace(project):
    assert [*package_names.own_packages()] == ["acme.tools", "mylib"]


@pytest.mark.parametrize("kind", [properties.EQUALITY, properties.EQUAL_HASHES, properties.ORDER])
@pytest.mark.parametrize("arguments", [[], [1]])
def test_a_property_of_pairs_needs_two_objects(kind, arguments):
    with pytest.raises(properties.MISFITS):
        properties.claim_of([Step("call", "shop:Price", arguments)], Property(kind, "shop:Price"))
