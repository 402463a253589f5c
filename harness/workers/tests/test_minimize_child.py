"""The child that runs candidates gives verdicts, whatever they do to its process."""

from __future__ import annotations

import dataclasses
import json
import pathlib
import select
import struct
import sys
import time
from collections.abc import Iterator
from typing import Any

import pytest

from fuzzfarm.harness.engines.python_program import PythonProgram
from fuzzfarm.harness.jobs.worker import Worker
from fuzzfarm.harness.tests.farm import PATIENCE_S, Example, write_project
from fuzzfarm.harness.workers import minimize
from fuzzfarm.harness.workers.protocol.batches import (
    CANCELLED,
    HEADER,
    LEAVE,
    TRY,
    TRY_APART,
    WANT,
    WantedFailure,
)
from fuzzfarm.harness.workers.protocol.messages import Other, Ready, Refused, Tried
from fuzzfarm.harness.workers.protocol.spec import Spec

EXAMPLES = {
    "birds": Example(
        """
        import itertools
        import os
        import threading

        calls = 0

        def make():
            def one(data):
                raise ValueError("one")

            def other(data):
                raise ValueError("other")

            def subject(data):
                global calls
                calls += 1
                if data == b"late":
                    threading.Event().wait(1.6)
                if data in (b"one", b"late"):
                    one(data)
                if data == b"other":
                    other(data)
                if data == b"quit":
                    os._exit(7)
                if data == b"count" and calls > 1:
                    one(data)
                while data == b"loop":
                    pass
                if data == b"sum":
                    sum(itertools.repeat(0))
            return subject
        """
    ),
    "absent": Example("def make():\n    import absent_package_q\n"),
}


class Child:
    """The child as its caller sees it."""

    def __init__(self, folder: pathlib.Path, project: pathlib.Path, name: str = "birds") -> None:
        self._folder = folder / name
        self._folder.mkdir()
        self.cancel_below(0)
        roots = (str(project),)
        spec = Spec(name, f"examples.{name}", "read", "own", str(self._folder), sys_path=roots)
        self.worker = Worker(
            PythonProgram(minimize.__name__, pathlib.Path(sys.executable)), spec, requests=True
        )
        self._number = 0
        self._trying = False
        self.others: list[tuple[int, str]] = []

    def cancel_below(self, number: int) -> None:
        """Cancel all batches with smaller numbers."""
        (self._folder / CANCELLED).write_bytes(struct.pack("<Q", number))

    def want(self, want: WantedFailure) -> None:
        """Set the failure to look for."""
        text = json.dumps(dataclasses.asdict(want)).encode()
        self._leave()
        self.worker.request_bytes(HEADER.pack(WANT, 0, 0, len(text), 0) + text)

    def tried(
        self, *cases: bytes, until: bool = True, apart: bool = False
    ) -> tuple[int | None, int]:
        """Return the first candidate with the verdict `until`, and how many were tried."""
        self._number += 1
        if apart:
            self._leave()
        self._trying = not apart
        body = struct.pack(f"<{len(cases)}I", *map(len, cases)) + b"".join(cases)
        order = TRY_APART if apart else TRY
        header = HEADER.pack(order, until, len(cases), len(body), self._number)
        self.worker.request_bytes(header + body)
        reply = self.receive(Tried)
        assert reply.batch == self._number
        return reply.found, reply.tried

    def receive(self, kind: type[Any]) -> Any:
        """Return the next message of this kind."""
        end_s = time.monotonic() + PATIENCE_S
        while time.monotonic() < end_s:
            for message in self.worker.messages():
                if isinstance(message, Other):
                    self.others.append((message.candidate, message.fingerprint))
                elif isinstance(message, kind):
                    return message
                else:
                    assert isinstance(message, Ready), message
            select.select([self.worker.fds[0]], [], [], 0.1)
        raise AssertionError(f"no {kind} in {PATIENCE_S} s")

    def _leave(self) -> None:
        if self._trying:
            self.worker.request_bytes(HEADER.pack(LEAVE, 0, 0, 0, 0))
        self._trying = False


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """Create a project with the subject of these tests."""
    return write_project(tmp_path_factory.mktemp("project"), EXAMPLES)


@pytest.fixture
def child(tmp_path: pathlib.Path, project: pathlib.Path) -> Iterator[Child]:
    """Yield a running child that looks for the failure of `one`."""
    child = Child(tmp_path, project)
    yield child
    child.worker.close()


def fingerprint_of(child: Child, case: bytes, limit_s: float = PATIENCE_S) -> str:
    """Return the fingerprint of a candidate's failure."""
    child.want(WantedFailure(limit_s=limit_s))
    child.others.clear()
    assert child.tried(case) == (None, 1)
    ((_, fingerprint),) = child.others
    child.others.clear()
    return fingerprint


@pytest.mark.integration
def test_the_first_that_fails_as_wanted_is_found(child: Child) -> None:
    """Later candidates are not tried. Each different failure is reported once."""
    fingerprint = fingerprint_of(child, b"one")
    child.want(WantedFailure(fingerprint, PATIENCE_S))
    assert child.tried(b"", b"other", b"other", b"one", b"one") == (3, 4)
    assert [index for index, _ in child.others] == [1]
    assert child.tried(b"one", b"one", b"", b"one", until=False) == (2, 3)
    assert child.tried(b"x", b"") == (None, 2)


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize("apart", [False, True])
def test_a_death_is_a_verdict_like_any_other(child: Child, apart: bool) -> None:
    """A process crash may or may not be the wanted failure. Later candidates still run."""
    death, failure = fingerprint_of(child, b"quit"), fingerprint_of(child, b"one")
    assert "exit 7" in death
    child.want(WantedFailure(failure, PATIENCE_S))
    assert child.tried(b"quit", b"x", b"quit", b"one", apart=apart) == (3, 4)
    child.want(WantedFailure(death, PATIENCE_S))
    assert child.tried(b"one", b"quit", b"x", apart=apart) == (1, 2)
    assert child.tried(b"quit", b"quit", b"x", until=False, apart=apart) == (2, 3)
    assert child.tried(b"x", b"quit", apart=apart) == (1, 2)


@pytest.mark.integration
@pytest.mark.core
def test_clean_processes_know_nothing_of_each_other(child: Child) -> None:
    """A candidate can affect later ones only if they share a process."""
    child.want(WantedFailure(fingerprint_of(child, b"one"), PATIENCE_S))
    assert child.tried(b"count", b"count", b"count") == (1, 2)
    assert child.tried(b"count", b"count", b"count", apart=True) == (None, 3)


@pytest.mark.parametrize("apart", [False, True])
@pytest.mark.parametrize("case", [b"loop", b"sum"])
@pytest.mark.nightly
def test_a_hang_ends_at_the_limit_that_was_given(child: Child, case: bytes, apart: bool) -> None:
    """A hang does not block later candidates, and has one fingerprint to search for.

    This includes a hang in C code, which only killing the process ends.
    """
    hang, failure = fingerprint_of(child, case, 0.3), fingerprint_of(child, b"one")
    assert hang.endswith(".subject")
    child.want(WantedFailure(failure, limit_s=0.1))
    assert child.tried(case, b"one", apart=apart) == (1, 2)
    child.want(WantedFailure(hang, limit_s=0.1))
    assert child.tried(b"x", case, apart=apart) == (1, 2)


@pytest.mark.integration
@pytest.mark.parametrize("apart", [False, True])
def test_a_cancelled_batch_is_not_finished(child: Child, apart: bool) -> None:
    """The reply reports how far the batch got."""
    child.want(WantedFailure(fingerprint_of(child, b"one"), PATIENCE_S))
    child.cancel_below(1000)
    assert child.tried(b"x", b"one", apart=apart) == (None, 0)


@pytest.mark.integration
def test_a_candidate_may_wait_within_its_limit_before_it_fails(child: Child) -> None:
    child.want(WantedFailure(fingerprint_of(child, b"one"), PATIENCE_S))
    assert child.tried(b"late", apart=True) == (0, 1)


@pytest.mark.integration
def test_the_child_exits_at_the_end_of_stdin(child: Child) -> None:
    """The forks exit too."""
    assert child.tried(b"x") == (None, 1)
    process: Any = child.worker._process
    process._process.stdin.close()
    assert child.worker.wait(PATIENCE_S)
    assert child.worker.ended() == 0


@pytest.mark.integration
def test_a_subject_that_cannot_be_loaded_is_rejected(
    tmp_path: pathlib.Path, project: pathlib.Path
) -> None:
    """One line gives the reason, which also determines the exit code."""
    child = Child(tmp_path, project, "absent")
    try:
        reply = child.receive(Refused)
    finally:
        child.worker.close()
    assert reply.exit_code == 3
    assert "absent_package_q" in reply.message
