"""Stores and replays single test cases through an example database.

Hypothesis saves a failing test case in the database that its settings name, and replays what it
finds there. The farm supplies that database, so it needs to know nothing about the values.
"""

from __future__ import annotations

import base64
import contextlib
import functools
import io
import sys
import unittest
from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from hypothesis import Phase, Verbosity, reject
from hypothesis import strategies as st
from hypothesis.database import ExampleDatabase
from hypothesis.errors import HypothesisException, UnsatisfiedAssumption

from fuzzfarm.harness.engines.choices import guidance
from fuzzfarm.harness.engines.choices.unguided.calls import GIVEN, GivenCall
from fuzzfarm.harness.workers import uncaught_errors
from fuzzfarm.harness.workers.instrumentation.changed_statements import Watching
from fuzzfarm.targets.frontends.pytest.watcher import first_line
from fuzzfarm.targets.support import hypothesis_setup
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.libraries.hypothesis_internals import inspection
from fuzzfarm.targets.support.stored_choices import (
    Bound,
    bound_of,
    choices_from_bytes,
    choices_to_bytes,
)
from fuzzfarm.targets.support.unpatched import Patches
from fuzzfarm.targets.toolkit import caveats

if TYPE_CHECKING:
    from fuzzfarm.harness.workers.injection.watch import Detectors

Emit = Callable[[object], None]
GENERATING: Final = (Phase.reuse, Phase.generate, Phase.shrink)
"""The phases of a round. The first one only reveals the test's key in the database."""


class StopEngine(BaseException):
    """The signal that ends Hypothesis's engine. Hypothesis does not take it for a failure."""


class FailedError(Exception):
    """The exception by which Hypothesis learns that a test case is to be saved and shrunk."""


class Database(ExampleDatabase):
    """An example database for one call, which offers `values` and passes on what is saved."""

    def __init__(self, on_save: Callable[[bytes], None], values: Iterable[bytes] = ()) -> None:
        super().__init__()
        self.key: bytes | None = None
        """The test's key. Hypothesis uses further keys for test cases that are not the best."""
        self._on_save = on_save
        self._values = list(values)

    def fetch(self, key: bytes) -> Iterable[bytes]:
        """Return the values if this is the test's key, which is the first that is asked for."""
        self.key = key if self.key is None else self.key
        return self._values if key == self.key else []

    def save(self, key: bytes, value: bytes) -> None:
        """Pass on a value that is saved under the test's key."""
        if key == self.key:
            self._on_save(bytes(value))

    def delete(self, key: bytes, value: bytes) -> None:
        """Do nothing, because the farm decides itself what it keeps."""


class Seeded(NamedTuple):
    """A test case as its position in a round, which is known before the test case runs.

    One that kills its process is stored like this. A change to the code can change what the seed
    generates, so only a test case with stored values can show a fix.
    """

    seed: int
    max_examples: int
    position: int

    def encoded(self) -> bytes:
        """Return the bytes to store."""
        return Bound(guidance.version(), b"%d %d %d" % self, is_seed=True).encoded()


@functools.cache
def has_usual_format() -> bool:
    """Return whether Hypothesis's database holds the choices that the guided engine stores."""
    if guidance.is_old():
        return False
    hypothesis_setup.pass_over_own_modules()
    values = st.tuples(st.integers(300, 999), st.floats(1, 2), st.binary(min_size=1), st.booleans())

    seen: list[object] = []

    def probe(value: object) -> None:
        seen.append(value)
        raise StopEngine

    decorator = GIVEN(values)
    database = Database(lambda _: None, [choices_to_bytes((301, 1.5, b"x", True))])
    # Hypothesis skips a test if it cannot read the only value that it is to run.
    with contextlib.suppress(StopEngine, HypothesisException, unittest.SkipTest):
        call = GivenCall(decorator(probe), decorator, (), {})
        call.run(probe, 0, phases=[Phase.reuse], database=database)
    return seen == [(301, 1.5, b"x", True)]


def stored_of(value: bytes) -> bytes:
    """Return the bytes to store for a value from Hypothesis's database."""
    return value if has_usual_format() else Bound(guidance.version(), value).encoded()


def value_of(stored: bytes) -> bytes | Seeded | None:
    """Return the database value or the position of a stored test case; None if it is invalid.

    Raise MissingError if the installed Hypothesis cannot replay it.
    """
    bound = bound_of(stored)
    installed = guidance.version()
    if bound is None and has_usual_format():
        return None if choices_from_bytes(stored) is None else stored
    if bound is None or bound.version != installed:
        needed = f"Hypothesis {bound.version}" if bound else "a Hypothesis that fuzzfarm can guide"
        raise MissingError(
            f"Hypothesis {installed} cannot replay this test case, which is stored in another "
            f"format; install {needed}"
        )
    if not bound.is_seed:
        return bound.payload
    try:
        return Seeded(*map(int, bound.payload.split()))
    except (TypeError, ValueError):
        return None


class Body:
    """Runs the bodies of tests, and separates their failures from Hypothesis's own signals."""

    def __init__(self, detectors: Detectors | None, patches: Patches | None = None) -> None:
        self._detectors = detectors
        self._patches = patches
        self.skipped = ""
        """The reason for the most recent skip."""

    def failure(self, test: Any, arguments: Any, named: Any) -> BaseException | None:
        """Run one test case and return its failure. A rejected test case raises an exception."""
        try:
            with self._patches.applied() if self._patches else contextlib.nullcontext(), Watching():
                if self._detectors is None:
                    test(*arguments, **named)
                else:
                    values = (*arguments, *named.values())
                    self._detectors.run_test(lambda: test(*arguments, **named), lambda: values)
            if uncaught_errors.noted:
                uncaught_errors.raise_first()
        except skips() as skip:
            self.skipped = str(skip).strip().partition("\n")[0] or type(skip).__name__
        except BaseException as error:  # every other exception from the test is a finding
            if _is_signal(error):
                raise
            return error
        else:
            return None
        return reject()


def skips() -> tuple[type[BaseException], ...]:
    """Return the exception types that mean "skipped" or "expected failure"."""
    pytest = sys.modules.get("pytest")
    return unittest.SkipTest, *((pytest.skip.Exception, pytest.xfail.Exception) if pytest else ())


def _is_signal(error: BaseException) -> bool:
    """Return whether Hypothesis has raised the error to end a test case."""
    if isinstance(error, BaseExceptionGroup):
        return all(map(_is_signal, error.exceptions))
    return type(error).__module__.partition(".")[0] == "hypothesis"


class _Replay:
    """One replay, which runs test cases up to the wanted one and then stops Hypothesis."""

    def __init__(self, call: GivenCall, body: Body, position: int, emit: Emit | None) -> None:
        self._call = call
        self._body = body
        self._position = position
        self._emit = emit
        self.count = 0
        self.shows_arguments = True
        self.has_ended = False
        self.error: BaseException | None = None
        self._is_inside = False
        self._heading: object = ""

    def run(self, number: int, **options: Any) -> None:
        verbosity = Verbosity.quiet if self._emit is None else Verbosity.debug
        with _reports(self._report), contextlib.suppress(StopEngine):
            self._call.run(self._execute, number, verbosity=verbosity, **options)

    def _report(self, line: object) -> None:
        """Emit the lines of the wanted test case. Its arguments come just before its body."""
        if self._is_inside and self._emit is not None:
            self._emit(line)
        self._heading = line

    def _execute(self, /, *arguments: Any, **named: Any) -> None:
        self.count += 1
        if self.count > self._position:
            raise StopEngine
        self._is_inside = self.count == self._position
        if self.shows_arguments:
            self._report(self._heading)
        try:
            error = self._body.failure(self._call.test, arguments, named)
        except UnsatisfiedAssumption:
            caveats.not_run("the test skips the input, or rejects it with `assume`: let it run")
            raise
        finally:
            self._is_inside = False
        if self.count == self._position:
            self.error = error
            self.has_ended = True
            raise StopEngine


@contextlib.contextmanager
def _reports(emit: Emit) -> Iterator[None]:
    """Pass Hypothesis's output to a function."""
    with inspection.reports_sent_to(emit) or contextlib.redirect_stdout(_Lines(emit)):
        yield


class _Lines(io.TextIOBase):
    def __init__(self, emit: Emit) -> None:
        self._emit = emit

    def write(self, text: str) -> int:
        if text.strip():
            self._emit(text)
        return len(text)


def replay(call: GivenCall, body: Body, value: bytes, emit: Emit | None = None) -> bool:
    """Run the test case in a database value, and raise its failure.

    Return whether the test case has reached the test. `emit` receives its arguments or steps.
    Raise MissingError if Hypothesis rejects the test.
    """
    saved: list[bytes] = []
    once = _Replay(call, body, 1, emit)
    try:
        once.run(0, phases=[Phase.reuse], database=Database(saved.append, [value]))
    except skips():
        return bool(once.count)
    except Exception as error:  # Hypothesis may reject a stored case with any exception
        if saved:  # a strategy has failed, outside the test's body
            raise
        raise MissingError(
            f"Hypothesis {guidance.version()} cannot replay the input: "
            f"{type(error).__name__}: {first_line(error)}"
        ) from error
    # Hypothesis extends a test case that runs out of choices. The result is another test case.
    sizes = [len(choices_from_bytes(it) or ()) for it in (value, *saved[:1])]
    if once.error is not None and not (has_usual_format() and sizes[-1] > sizes[0]):
        raise once.error
    return bool(once.count)


def rebuild(call: GivenCall, body: Body, emit: Emit) -> None:
    """Run any test case, whose values a recorder replaces, and raise its failure."""
    hypothesis_setup.pass_over_own_modules()
    once = _Replay(call, body, 1, emit)
    once.shows_arguments = False
    with contextlib.suppress(HypothesisException):  # the caveat below reports it
        once.run(0, phases=[Phase.generate], database=None)
    if once.error is not None:
        raise once.error
    if not once.has_ended:
        caveats.not_run("the test rejects the stored values: let it run")


def replay_stored(call: GivenCall, body: Body, stored: bytes, emit: Emit | None) -> None:
    """Run a stored test case, and raise its failure. Ignore bytes that are not a test case.

    Raise MissingError if it cannot be replayed, so that its crash does not count as fixed.
    """
    value = value_of(stored)
    hypothesis_setup.pass_over_own_modules()
    if isinstance(value, Seeded):
        once = _Replay(call, body, value.position, emit)
        with contextlib.suppress(HypothesisException):
            database = Database(lambda _: None)
            once.run(
                value.seed, phases=GENERATING, max_examples=value.max_examples, database=database
            )
        # A change to the code can change what a seed generates, so a pass proves nothing.
        raise MissingError(
            "the input neither passed nor failed: it is a random seed, and the test case that "
            f"Hypothesis {guidance.version()} generates from it does not end the process"
        )
    if value is not None and not replay(call, body, value, emit) and emit is not None:
        raise MissingError(
            f"the input neither passed nor failed: Hypothesis {guidance.version()} did not run it"
        )


def reproduce_failure(stored: bytes) -> str:
    """Return the decorator that replays a test case in plain Hypothesis; empty for a seed."""
    value = value_of(stored)
    if not isinstance(value, bytes):
        return ""
    blob = base64.b64encode(b"\0" + value)
    return f"@reproduce_failure({guidance.version()!r}, {blob!r})"
