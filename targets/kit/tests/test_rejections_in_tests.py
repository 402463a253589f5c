"""An exported test accepts the exceptions that a replay takes for rejections, and no others."""

import contextlib
import importlib
import sys
import textwrap

import pytest

from fuzzfarm.harness.workers.demonstrating import running, sources
from fuzzfarm.targets.frontends.pyfunction import describing
from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.call_writer import CallWriter
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.toolkit.owed import Answers, Returns
from fuzzfarm.targets.toolkit.results import RejectionError

HEAD = """\
import functools, json, re
import box_dependency

class Unsupported(Exception):
    pass
"""
DEPENDENCY = """\
class Refused(Exception):
    pass

def refuse():
    raise Refused

def trip():
    return {}["key"]
"""
BODIES = {
    "raise ValueError(text)": True,
    "if text: raise KeyError(text)": True,
    "raise Unsupported(\n    text\n)": True,
    "try:\n    raise ValueError(text)\nfinally:\n    pass": True,
    "json.loads(text)": True,
    "box_dependency.refuse()": True,
    "int(text)": False,
    "{}[text]": False,
    "text.missing": False,
    "assert not text": False,
    "raise AssertionError(text)": False,
    "raise Unsupported(text + 1)": False,
    "raise Undefined(text)": False,
    "try:\n    int(text)\nexcept ValueError:\n    raise": False,
    "re.compile(text)": False,
    "box_dependency.trip()": False,
    "check(text)": False,
}


@pytest.fixture
def code_of(tmp_path, monkeypatch):
    def load(source, name="check", **settings):
        (tmp_path / "box_under_test.py").write_text(HEAD + source)
        (tmp_path / "box_dependency.py").write_text(DEPENDENCY)
        importlib.invalidate_caches()
        described = describing.describe(f"box_under_test:{name}").described
        return Code({**described.settings, **settings})

    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.chdir(tmp_path)
    yield load
    for name in ("box_under_test", "box_dependency"):
        sys.modules.pop(name, None)


def function(body):
    return f"def check(text):\n{textwrap.indent(body, '    ')}\n"


def written(code, owed):
    writer = CallWriter(code)
    return writing.script(writer.spelling.setting(), writer.of_code("("), owed)


def verdicts(code):
    """Return whether the replay and the test take the code's exception for a rejection."""
    is_rejected = False
    with contextlib.suppress(Exception):
        try:
            code("(")
        except RejectionError:
            is_rejected = True
    return is_rejected, not running.fails(sources.test_of(written(code, Answers(may_reject=True))))


@pytest.mark.parametrize("body", BODIES)
def test_both_judge_an_exception_alike(body, code_of):
    assert verdicts(code_of(function(body))) == (BODIES[body], BODIES[body])


@pytest.mark.parametrize(
    ("body", "settings", "is_rejection"),
    [
        ("{}[text]", {"allow": ["KeyError"]}, True),
        ("re.compile(text)", {"allow": ["re.error"]}, True),
        ("raise Unsupported", {"only-allow": ["Unsupported"]}, True),
        ("raise ValueError", {"only-allow": ["Unsupported"]}, False),
        ('"""Raises KeyError."""\n{}[text]', {}, True),
    ],
)
def test_both_follow_the_settings_and_the_docstring(body, settings, is_rejection, code_of):
    assert verdicts(code_of(function(body), **settings)) == (is_rejection, is_rejection)


@pytest.mark.parametrize("allowed", ["allow", "only-allow"])
def test_allowing_every_exception_does_not_excuse_a_wrong_answer(allowed, code_of):
    code = code_of(function("return 1"), **{allowed: ["Exception"]})
    assert running.fails(sources.test_of(written(code, Returns((2,), may_reject=True))))


@pytest.mark.parametrize("name", ["test_value", "TestParser", "open", "result", "contextlib"])
def test_a_name_that_means_something_else_gets_an_alias(name, code_of):
    code = code_of(f"def {name}(text):\n    return 1\n", name)
    writer = CallWriter(code)
    owed = Returns((1,), may_reject=True)
    test = sources.test_of(
        writing.script(writer.spelling.setting(), {"result": writer.of_code("a")}, owed)
    )

    assert f"from box_under_test import {name} as fuzzed_{name}" in test.imports
    assert not running.fails(test)


@pytest.mark.parametrize(
    ("source", "name", "call"),
    [
        (
            "def both(first, text, last): ...\ncheck = functools.partial(both, 1, last=2)",
            "check",
            "",
        ),
        ("class Box:\n    def run(self, text): ...\ncheck = Box().run", "check", ""),
        ("class Box:\n    @classmethod\n    def run(cls, text): ...", "Box.run", 'Box.run("(")'),
        ("class Box:\n    def run(self, text): ...", "Box.run", 'Box().run("(")'),
        (
            "class Box:\n    @functools.cache\n    def run(self, text): ...",
            "Box.run",
            'Box().run("(")',
        ),
        (
            "class Box:\n    def both(self, one, text): ...\n"
            "    run = functools.partialmethod(both, 1)",
            "Box.run",
            'Box().run("(")',
        ),
        ("async def check(text): ...", "check", 'asyncio.run(check("("))'),
    ],
)
def test_each_kind_of_callable_is_written_as_the_user_has_named_it(source, name, call, code_of):
    session = sources.session_of(written(code_of(source, name), Answers()))
    assert session[-1].code == (call or 'check("(")')
