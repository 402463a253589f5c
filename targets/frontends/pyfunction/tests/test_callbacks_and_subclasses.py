"""Callbacks, subclasses, copies and warnings in programs: stored, run, printed and recorded."""

import sys
import textwrap
import types
import warnings

import pytest

from fuzzfarm.targets.frontends.pyfunction.programs import callbacks, outcomes, source
from fuzzfarm.targets.frontends.pyfunction.programs.api import Api
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    Program,
    Step,
    dumps,
    loads,
    subclass_of,
    uses_stand_in,
)
from fuzzfarm.targets.frontends.pyfunction.programs.recording import stored
from fuzzfarm.targets.frontends.pyfunction.programs.recording.wrappers import Recorder
from fuzzfarm.targets.frontends.pyfunction.programs.running import Runner
from fuzzfarm.targets.frontends.pyfunction.programs.shrinking import Shrinker
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.frontends.pyfunction.source_code import Writer

PACKAGE = """
import pickle, warnings
def call(function, *arguments): return function(*arguments)
def echo(value): return value
def loader(): return pickle.loads
def helper(): return echo
def tagged(tag):
    def decorate(function): return function
    return decorate
def warn(category, text): warnings.warn(text, __builtins__[category])
class Fields(type):
    def __new__(meta, name, bases, body):
        body["fields"] = [body.pop(key) for key in [*body] if key.startswith("field_")]
        return super().__new__(meta, name, bases, body)
class Box(metaclass=Fields):
    def __init__(self, size=0): self.size = size
    def __repr__(self): return f"{type(self).__qualname__}({vars(self)}, {self.unit()})"
    def unit(self): return "m"
    @classmethod
    def empty(cls): return cls()
"""
FIRST, SECOND = ["ref", 0], ["ref", 1]
BOX = subclass_of(
    "boxes:Box", {"unit": ["callback", "constant", "cm"], "__init__": ["callback", "extended_init"]}
)


@pytest.fixture
def runner(monkeypatch):
    module = types.ModuleType("boxes")
    monkeypatch.setitem(sys.modules, "boxes", module)
    exec(PACKAGE, vars(module))
    return Runner(FunctionSettings(module="boxes", own=("boxes",)), {})


def calling(name, *arguments):
    return [Step("call", "boxes:call", [["callback", name], *arguments])]


_OTHERS = ("plus", "extended_init", "failing", "failing_lookup", "failing_twice")
RETURNING = {
    **{name: calling(name, 3) for name in callbacks.SOURCES if name not in _OTHERS},
    "plus": calling("plus", 1, 2),
    "one function in two steps": calling("counting") * 2,
    "a name that the package has too": [
        Step("call", "boxes:echo", [["callback", "echo"]]),
        Step("apply", "boxes:echo()", [FIRST, 1], {"a": 2}),
    ],
    "a decorator with options": [
        Step("call", "boxes:tagged", ["a"]),
        Step("apply", "boxes:tagged()", [FIRST, ["callback", "documented"]]),
        Step("apply", "boxes:tagged()()", [SECOND, 1]),
    ],
    "a second subclass": [
        Step("inherited", "boxes:Box", [BOX]),
        Step("inherited", "boxes:Box.empty", [subclass_of("boxes:Box", {})]),
    ],
    **{
        way: [Step("inherited", "boxes:Box", [BOX, 2]), Step("copy", f"boxes:Box.{way}", [FIRST])]
        for way in ("__copy__", "__deepcopy__", "__reduce__")
    },
}


@pytest.mark.parametrize("steps", RETURNING.values(), ids=list(RETURNING))
def test_each_run_of_a_program_gives_the_result_of_its_source(steps, runner, monkeypatch):
    program, writer = loads(dumps(Program(steps))), Writer()
    runner.run(program)
    runner.run(program)
    assert (runner.has_finished, uses_stand_in(program)) == (True, True)
    *earlier, last = source.source_of(program._replace(lazy=runner.lazy), writer)
    module = types.ModuleType("exported")
    monkeypatch.setitem(sys.modules, "exported", module)
    lines = ("def test():", *writer.imports, *earlier, f"return {last}")
    exec("\n    ".join(lines), vars(module))
    assert repr(module.test()) == repr(runner.results[-1])


@pytest.mark.parametrize(
    "steps", [calling("failing_lookup"), calling("negated", "a"), calling("plus")]
)
def test_the_error_of_a_callback_is_a_rejection(steps, runner):
    runner.run(Program(steps))
    assert runner.rejection is not None


@pytest.mark.parametrize(
    "step",
    [
        Step("call", "a:f", [["callback", "lambda: 1"]]),
        Step("call", "a:f", [["callback", "constant"]]),
        Step("call", "a:f", [["callback"]]),
        Step("call", "a:f", [["subclass", "a:B", "x"]]),
        Step("call", "a:f", [["subclass", "a:B", "x;y", 1]]),
        Step("call", "a:f", [["subclass", "a:B()", ""]]),
        Step("call", "a:f", [["subclass", "a:B", "__reduce__", 1]]),
        Step("inherited", "a:B", [1]),
        Step("apply", "a:f()", [["name", "a:g"]]),
        Step("copy", "pickle:loads", [["bytes", "N."]]),
    ],
)
def test_a_program_with_a_malformed_stand_in_is_none(step):
    assert loads(dumps(Program([step]))) is None


@pytest.mark.parametrize("name", ["boxes:loader", "boxes:helper"])
def test_a_foreign_or_skipped_function_is_not_called_as_a_result(name, runner):
    runner.forbidden.add("boxes:echo")
    runner.run(Program([Step("call", name), Step("apply", f"{name}()", [FIRST, ["bytes", "N."]])]))
    assert (len(runner.results), runner.rejection) == (1, None)


@pytest.mark.parametrize(
    ("needed", "lines"),
    [
        (b"boxes:Box", ["Box()"]),
        (b"unit", ["class MyBox(Box):", "    unit = lambda *args, **kwargs: ''", "MyBox()"]),
    ],
)
def test_shrinking_removes_the_parts_of_a_subclass_that_do_not_matter(needed, lines):
    start = Program([Step("inherited", "boxes:Box", [BOX, 2])])
    shrinker = Shrinker(start, lambda program: needed in dumps(program), lambda *_: [])
    shrinker.run()
    assert source.lines_of(dumps(shrinker.best))[1:] == lines


@pytest.mark.parametrize("action", ["ignore", "error", "once"])
@pytest.mark.parametrize(
    ("category", "direction"),
    [("DeprecationWarning", "warns"), ("UserWarning", None), ("ResourceWarning", None)],
)
def test_only_a_new_category_of_warning_differs(category, direction, action, runner):
    observer = outcomes.Observer(runner, ["boxes"])

    def outcome(*arguments):
        with observer.watching():
            runner.run(Program([Step("call", "boxes:warn", arguments)]))
        return observer.outcome(None, 0.0)

    with warnings.catch_warnings(action=action):
        for _ in range(2):
            found = outcomes.compared(outcome("UserWarning", "old"), outcome(category, "new"))
            assert (found and found.direction) == direction


@pytest.fixture
def record(runner, tmp_path, monkeypatch):
    """Return a function that runs the body of an edited test, and returns its calls."""
    monkeypatch.setattr(sys, "setrecursionlimit", lambda _: None)

    def calls_of(body):
        lines, file = [], tmp_path / "test_boxes.py"
        recorder = Recorder(lines.append, lambda: 0)
        recorder.install(Api("boxes", ["boxes"], is_whole=False))
        file.write_text(f"from boxes import *\ndef test():\n{textwrap.indent(body, ' ')}\ntest()")
        recorder.is_paused = False
        exec(compile(file.read_text(), file, "exec"), {"__name__": "test_boxes", "pytest": pytest})
        recorder.end_test(stored.EDITED, has_passed=True)
        return stored.parse(lines).calls

    return calls_of


@pytest.mark.parametrize(
    ("body", "line"),
    [
        ("call(lambda n: n + 1, 2)", "call(first_argument, 2)"),
        ("call(lambda: 7)", "call(lambda *args, **kwargs: 7)"),
        ("call([].append, 2)", "call(listener, 2)"),
        ("@tagged('a')\nasync def work(): pass", "function(async_echo)"),
        ("class Big(Box): pass\nBig(9).unit()", "box = MyBox(9)"),
        ("class Big(Box): field_a = Box(1)\nBig.empty()", "    field_a = box"),
        ("@echo\nclass Plain: size: int", "    __annotations__ = {'size': int}"),
    ],
)
def test_the_code_of_a_test_is_recorded_as_a_stand_in_that_expects_nothing(body, line, record):
    call = record(body)[-1]
    assert line in source.lines_of(dumps(call.program))
    assert (call.origin, call.check) == (stored.TESTS, None)


def test_an_error_with_a_stand_in_is_not_expected(record):
    assert record("with pytest.raises(IndexError): call(lambda: [][0])") == []


@pytest.mark.parametrize(
    ("body", "aspects"),
    [
        ("assert echo(1) == 1", ["value"]),
        ("found = echo([1])\nassert found[0] == 1", ["value"]),
        ("echo(1)", []),
        ("found = echo(1)\nfound = 2\nassert found == 2", []),
        ("assert echo(1) is not None", []),
        ("assert len(echo('a')) > 0", []),
        ("assert echo(1)", ["truth"]),
        ("assert isinstance(echo(1), int)", ["type"]),
        ("with pytest.warns(UserWarning): warn('UserWarning', 'a')", ["warning"]),
    ],
)
def test_the_recording_has_what_an_edited_test_checks(body, aspects, record):
    (call,) = record(body)
    assert call.check.aspects == aspects
