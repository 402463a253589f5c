"""A home whose crashes are to be damaged, and how every command has to end on it."""

from __future__ import annotations

from pathlib import Path

from fuzzfarm.harness.crashes.crash import Crash, Occurrence
from fuzzfarm.harness.crashes.store import crashes, record
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.home import Home, open_home
from fuzzfarm.triage.tests.barrage import Ended

MEMORY_MIB = 400
"""What no command needs more of, whatever it reads."""
TIME_S = 20.0
"""What no command takes longer for, on a machine that is busy."""
PRINTED = "\n\t"
"""All that is not printable and still may be printed."""


def occurrence(data: bytes, function: str, message: str = "bad", text: str = "") -> Occurrence:
    """A KeyError in the subject of the target `once`."""
    frame = Frame("examples.once.subject", function, 5, "examples/once/subject.py")
    failure = Failure("exception", "KeyError", message, frames=(frame,), text=text or message)
    own = ("examples.once.subject",)
    return Occurrence("once", "read", "own", "own", None, failure, own, data, "run-1", 1.7e9)


def new_home(root: Path) -> Home:
    """A home with three crashes, of which one is to be damaged."""
    home = open_home(root)
    for data, function in ((b"once", "subject"), (b"twice", "second"), (b"thrice", "third")):
        record(home, occurrence(data, function))
    return home


def ids(home: Home) -> list[str]:
    """The crashes of `new_home`, the one to be damaged last."""
    found = [crash for crash in crashes(home) if isinstance(crash, Crash)]
    return [crash.id for crash in sorted(found, key=lambda crash: len(crash.data))]


def check(ended: Ended, told: str) -> None:
    """However a command ended, it ended in order."""
    assert ended.code in (0, 1, 2, 3), f"{told}: {ended.code}\n{ended.stderr}"
    assert "Traceback (most recent call last)" not in ended.stderr, told
    assert ended.wall_s < TIME_S, told
    assert ended.peak_mib < MEMORY_MIB, told
    odd = {letter for letter in ended.stdout + ended.stderr if not letter.isprintable()}
    assert odd <= set(PRINTED), told
