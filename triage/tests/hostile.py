"""A state directory whose crashes the tests damage, and how commands must end on it."""

from __future__ import annotations

from pathlib import Path

from fuzzfarm.harness.crashes.crash import Crash, Occurrence
from fuzzfarm.harness.crashes.store import crashes, record
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.harness.tests.farm import PATIENCE_S
from fuzzfarm.triage.tests.barrage import Ended

MEMORY_MIB = 400
"""The memory limit of any command, whatever it reads."""
PRINTED = "\n\t"
"""The only unprintable characters that output may contain."""


def occurrence(data: bytes, function: str, message: str = "bad", text: str = "") -> Occurrence:
    """Return an occurrence of a KeyError in the subject of the target `once`."""
    frame = Frame("examples.once.subject", function, 5, "examples/once/subject.py")
    failure = Failure("exception", "KeyError", message, frames=(frame,), text=text or message)
    own = ("examples.once.subject",)
    return Occurrence("once", "read", "own", "own", None, failure, own, data, "run-1", 1.7e9)


def new_home(root: Path) -> Home:
    """Create a state directory with three crashes, one of which the tests damage."""
    home = open_home(root)
    for data, function in ((b"once", "subject"), (b"twice", "second"), (b"thrice", "third")):
        record(home, occurrence(data, function))
    return home


def ids(home: Home) -> list[str]:
    """Return the IDs of the crashes of `new_home`, with the one to damage last."""
    found = [crash for crash in crashes(home) if isinstance(crash, Crash)]
    return [crash.id for crash in sorted(found, key=lambda crash: len(crash.data))]


def check(ended: Ended, context: str) -> None:
    """Check that a command ended cleanly, whatever its result."""
    assert ended.code in (0, 1, 2, 3), f"{context}: {ended.code}\n{ended.stderr}"
    assert "Traceback (most recent call last)" not in ended.stderr, context
    assert ended.wall_s < PATIENCE_S, context
    assert ended.peak_mib < MEMORY_MIB, context
    odd = {letter for letter in ended.stdout + ended.stderr if not letter.isprintable()}
    assert odd <= set(PRINTED), context
