"""Runs the rows of the tables that test how failures are ranked, in this process."""

import ast
import contextlib
import dataclasses
import inspect
import random
import sys
import types

import pytest

from fuzzfarm.harness.engines.programs.model.candidates import PossibleProperty
from fuzzfarm.harness.engines.programs.model.causes import features_of
from fuzzfarm.harness.engines.programs.model.learning import Learned
from fuzzfarm.harness.engines.programs.ranking.judge import Standard
from fuzzfarm.harness.engines.programs.rules import Effect, Rule
from fuzzfarm.harness.engines.programs.search.session import ProgramSession
from fuzzfarm.targets.frontends.pyfunction.calling import Prepared
from fuzzfarm.targets.frontends.pyfunction.programs import program as programs
from fuzzfarm.targets.frontends.pyfunction.programs import properties
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    Program,
    Property,
    Step,
    dumps,
    loads,
)
from fuzzfarm.targets.frontends.pyfunction.programs.subject import Calls
from fuzzfarm.targets.frontends.pyfunction.programs.values import STANDARD
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.oracles import Hang

LIKELY = None
MODULE = "ranked"
PRELUDE = """
import collections.abc, datetime, enum, itertools, json, os, re, struct, sys, textwrap
from fuzzfarm.targets.toolkit.oracles import Hang

def _bug(is_reached=True):
    return [][0] if is_reached else None

def _type_bug(is_reached=True):
    return len(...) if is_reached else None

def _deep(function, *arguments, **keywords):
    return _deeper(function, *arguments, **keywords)

def _deeper(function, *arguments, **keywords):
    return function(*arguments, **keywords)

def _hang(is_reached):
    if is_reached:
        raise Hang

def same(number):
    return number
"""
"""The start of every module. The errors of `_bug` and `_type_bug` name no argument."""
_STANDARD = {name.partition(":")[2]: name for name in STANDARD}


@dataclasses.dataclass(frozen=True)
class Row:
    """A module, the calls that its tests make, a failing call, and the rule that ranks it."""

    code: str
    tests: str
    failing: str = ""
    rule: Rule | None = LIKELY
    earlier: str = ""
    """The calls that the search has made before the failing one."""
    other_tests: int = 0
    """The number of recorded calls of an unrelated function."""
    manual: str = ""
    """The words in the package's manual."""
    installed: dict[str, str] = dataclasses.field(default_factory=dict)
    """The code of other packages, by name."""
    prop: Property | None = None
    target: str = ""
    """The function that is fuzzed instead of the whole module."""


def table(rows):
    """Return a decorator that runs a test once for each named row."""
    return pytest.mark.parametrize("row", rows.values(), ids=list(rows))


class _Parser:
    """A translator from Python statements to the steps of a program."""

    def __init__(self, source):
        self.steps, self._variables = [], {}
        for statement in ast.parse(source).body:
            value = self._value(statement.value)
            match statement:
                case ast.Assign(targets=[ast.Name(id=name)]):
                    self._variables[name] = value
                case ast.Assign(targets=[attribute]):
                    self._step(programs.SET, attribute, [value], {})

    def _value(self, node):
        match node:
            case ast.Constant(value=bytes(data)):
                return [programs.BYTES, data.decode("latin-1")]
            case ast.Name(id="identity"):
                return [programs.CALLBACK, "identity"]
            case ast.Name(id="nan"):
                return float("nan")
            case ast.Name(id=name) if name in self._variables:
                return self._variables[name]
            case ast.Name() | ast.Attribute():
                name = ast.unparse(node)
                return [programs.NAME, _STANDARD.get(name, f"{MODULE}:{name}")]
            case ast.List() | ast.Tuple() | ast.Set():
                return [type(node).__name__.lower(), *map(self._value, node.elts)]
            case ast.Dict():
                pairs = zip(node.keys, node.values, strict=True)
                return [programs.DICT, *(self._value(part) for pair in pairs for part in pair)]
            case ast.Call(func=ast.Name(id=name)) if name in _STANDARD:
                return [programs.MAKE, _STANDARD[name], *map(self._value, node.args)]
            case ast.Call():
                kind = programs.CALL if isinstance(node.func, ast.Name) else programs.METHOD
                keywords = {keyword.arg: self._value(keyword.value) for keyword in node.keywords}
                return self._step(kind, node.func, [*map(self._value, node.args)], keywords)
        return ast.literal_eval(node)

    def _step(self, kind, callee, arguments, keywords):
        if kind == programs.CALL:
            name = f"{MODULE}:{callee.id}"
        else:
            receiver = self._value(callee.value)
            name = f"{self.steps[receiver[1]].name}.{callee.attr}"
            arguments = [receiver, *arguments]
        self.steps.append(Step(kind, name, arguments, keywords))
        return [programs.REF, len(self.steps) - 1]


class Worker:
    """A session that has learned from the tests of a row. Its timer is never started."""

    def __init__(self, row, standard):
        settings = FunctionSettings(module=MODULE, qualname=row.target, own=[MODULE])
        calls = Calls(settings, Prepared(settings))
        self._runner, self.reports = calls.runner, []
        self.session = ProgramSession(calls, random.Random(1), calls.check, self._report)
        if not row.target:
            self.session.judge.standard = standard
        self.knowledge = self.session.knowledge
        self.knowledge.documented = set(row.manual.split())
        for sample in self._learn(row.tests):
            self.knowledge.record(sample, is_slow=False)
        for sample in [*self._learn("same(1)")] * row.other_tests:
            self.knowledge.record(sample, is_slow=False)
        for sample in self._learn(row.earlier):
            self.knowledge.notice(sample, is_generated=True)

    def _learn(self, source):
        """Run each call. Yield those that return, and note the errors of the others as expected."""
        whole = self.program(source)
        self.session.is_learning = True
        for index, step in enumerate(whole.steps):
            self.session.execute(dumps(whole.only(whole.needed_for(index))))
            if self.session.error is not None:
                self.knowledge.of(step).expected.add(type(self.session.error).__name__)
            elif self._runner.rejection is None:
                assert self._runner.has_finished, step
                yield self.session.sample()
        self.session.is_learning = False

    def _report(self, _error, data):
        self.reports.append(loads(data))

    def program(self, source):
        """Return the program for Python statements."""
        return self.knowledge.canonical(Program(_Parser(source).steps))

    def error_of(self, program):
        """Run a program that must fail, and return its error."""
        with pytest.raises((Exception, SystemExit, Hang)) as caught:
            self._runner.run(program)
        assert not isinstance(caught.value, NameError), "the row misspells a name"
        return caught.value

    def learn_properties(self):
        """Learn the properties that hold for the calls of the tests."""
        self.session.is_learning = True
        list(self.session.properties.learn(self.session.holds, is_recorded=True))
        self.session.is_learning = False

    def reported(self, source, prop=None):
        """Return the rules of each report that the session makes for a program."""
        self.reports = []
        self.session.execute(dumps(self.program(source)._replace(prop=prop)))
        rules = {rule.code: rule for rule in Rule}
        return [
            [rules[code] for code in report.grounds.get("rules", ())] for report in self.reports
        ]


def _load(file, code, patch):
    file.parent.mkdir(exist_ok=True)
    file.write_text(code, encoding="utf-8")
    module = types.ModuleType(file.stem)
    patch.setitem(sys.modules, file.stem, module)
    exec(compile(code, file, "exec"), vars(module))


@contextlib.contextmanager
def worker_for(row, folder, standard=Standard.CHANGE):
    """Yield a worker whose effort is only counted work, and restore the global state afterwards."""
    counts = remarks.drain()
    try:
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(clock, "__dict__", vars(clock).copy())
            clock.count(lambda: 0.0)
            modules = {**row.installed, MODULE: PRELUDE + inspect.cleandoc(row.code)}
            for name, code in modules.items():
                _load(folder / "site-packages" / f"{name}.py", code, patch)
            yield Worker(row, standard)
    finally:
        remarks.drain()
        remarks.merge(counts)


def verdict_of(row, folder):
    """Return the gate's verdict on the failing call of a row, without shrinking it."""
    with worker_for(row, folder) as worker:
        program = worker.program(row.failing)._replace(prop=row.prop)
        if row.prop:
            learned = Learned(PossibleProperty(row.prop, object), "", None, {*features_of(program)})
            worker.session.properties.learned[properties.label(row.prop)] = learned
        return worker.session.judged(worker.error_of(program)).verdict


def first_rule(verdict):
    """Return the rule that rejects a failure, or else the doubt that a report would show."""
    reasons = verdict.having(Effect.REJECTION) or verdict.doubts
    return reasons[0].rule if reasons else LIKELY


def rule_of(row, folder):
    """Return the rule that ranks the failing call of a row."""
    return first_rule(verdict_of(row, folder))
