"""Which error of a chain or group identifies a crash."""

import dataclasses
import functools
import itertools
import types
from collections.abc import Callable
from concurrent.futures.process import _RemoteTraceback
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.harness.failures.failure import Failure, Frame, from_exception
from fuzzfarm.harness.failures.fingerprint import fingerprint

OWN = ("subject",)


def stack(*functions: str) -> tuple[Frame, ...]:
    """Return frames of the named functions, outermost first, each on a different line."""
    return tuple(Frame("subject", name, line) for line, name in enumerate(functions, 10))


names = st.sampled_from(["parse", "Reader.read", "Reader._value", "number", "text", "skip"])
own_frames = st.builds(Frame, st.sampled_from(["subject", "subject.lexer"]), names, st.just(1))


def at(function: str, statement: str, type: str = "ValueError", message: str = "") -> Failure:
    """Return a failure of this statement in a function that has callers."""
    frames = (*stack("main", "parse"), Frame("subject", function, 99, "", statement))
    return Failure("exception", type, message, frames=frames)


def written(folder: Path, source: str, name: str = "subject") -> types.ModuleType:
    """Write and import a module whose source can be looked up."""
    file = folder / f"{name}.py"
    file.write_text(source, encoding="utf-8")
    module = types.ModuleType(name)
    exec(compile(source, str(file), "exec"), module.__dict__)
    return module


def raised(call: Callable[[], object]) -> Failure:
    """Return the failure that the call raises."""
    try:
        call()
    except BaseException as error:  # any exception is under test
        return from_exception(error)
    raise AssertionError("nothing was raised")


@pytest.mark.integration
@given(st.lists(own_frames, max_size=4), own_frames, st.lists(own_frames, max_size=3))
def test_the_call_path_does_not_matter(way: list[Frame], last: Frame, around: list[Frame]) -> None:
    """A bug is the same through other callers, and whether or not its error is wrapped."""
    plain = Failure("exception", "KeyError", frames=(last,))
    called = dataclasses.replace(plain, frames=(*way, last))
    assert fingerprint(plain, OWN) == fingerprint(called, OWN)
    wrapped = Failure(
        "exception",
        "subject.Error",
        frames=tuple(around),
        chain=(dataclasses.replace(called, via="cause"),),
    )
    assert fingerprint(plain, OWN) == fingerprint(wrapped, OWN)
    group = Failure("exception", "ExceptionGroup", frames=tuple(around), members=(wrapped,))
    assert fingerprint(plain, OWN) == fingerprint(group, OWN)


HANDLING = """
class Bad(Exception): pass
def item(rows): return rows[3].cells
def fail(): raise Bad("no such row")
def told(rows):
    try: return item(rows)
    except IndexError: raise Bad("no such row")
def called(rows):
    try: return item(rows)
    except IndexError: fail()
def broke(rows):
    try: return item(rows)
    except IndexError: return len(rows).bits
def deeper(rows):
    try: return item(rows)
    except IndexError: return other(rows)
def other(rows): return len(rows).bits
"""


def test_an_error_while_another_is_handled_is_its_own(tmp_path: Path) -> None:
    """An error that the handler raises reports the first one.

    An accidental one is a separate bug.
    """
    subject = written(tmp_path, HANDLING)
    lines = {
        name: fingerprint(raised(functools.partial(getattr(subject, name), [])), OWN)
        for name in ("item", "told", "called", "broke", "deeper", "other")
    }
    assert lines["item"] == lines["told"] == lines["called"]
    assert lines["broke"] == lines["deeper"] == lines["other"] != lines["item"]


def test_members_of_a_group_come_in_any_order() -> None:
    """Tasks finish in any order. Cancelled members and those without subject code are ignored."""
    bugs = [at("read", "self.a + 1", "TypeError"), at("skip", "self.b.c", "AttributeError")]
    noise = [
        Failure("exception", "asyncio.CancelledError", frames=stack("parse")),
        Failure("exception", "A", frames=(Frame("click", "run", 1),)),
    ]
    lines = {
        fingerprint(Failure("exception", "ExceptionGroup", members=members), OWN)
        for members in itertools.permutations([*bugs, *noise])
    }
    assert lines == {fingerprint(bugs[1], OWN)}


def test_an_error_from_another_process_is_where_it_was_raised(tmp_path: Path) -> None:
    """A process pool sends the error without a traceback, and the traceback as text."""
    subject = written(tmp_path, HANDLING)
    wanted = raised(lambda: subject.item([]))
    text = "\n".join(
        f'  File "{frame.file}", line {frame.line}, in {frame.function}\n    {frame.source}\n'
        + " " * (4 + frame.source.index(frame.statement))
        + "^" * len(frame.statement)
        for frame in wanted.frames
    )
    sent: Any = f"\nTraceback (most recent call last):\n{text}\nIndexError: no"
    error = IndexError("list index out of range")
    error.__cause__ = _RemoteTraceback(sent)
    assert fingerprint(from_exception(error), OWN) == fingerprint(wanted, OWN)
