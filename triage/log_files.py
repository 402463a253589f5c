"""Reads the end of a log, and explains when the fingerprint of its failure is uncertain."""

from __future__ import annotations

import os
import pathlib
import re
from typing import Final

from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.frames import Sieve
from fuzzfarm.harness.failures.native.sanitizers import UBSAN
from fuzzfarm.harness.failures.native.stacks import UNKNOWN
from fuzzfarm.harness.failures.origin import origin, resolved
from fuzzfarm.targets.support.text_encoding import text_of

MAX_BYTES: Final = 8 * 1024 * 1024
"""The number of bytes that are read from the end of a file, where the last failure is."""


def end(file: pathlib.Path) -> str:
    """Return the last `MAX_BYTES` of a log as text, or the first ones of a pipe.

    Raise OSError if the file cannot be read, or does not begin with text. Later bytes may be
    invalid, because programs log their inputs.
    """
    with file.open("rb") as stream:
        if {"\0", "\N{REPLACEMENT CHARACTER}"} & set(text_of(stream.peek(), "replace")[:8]):
            raise OSError(None, "it is not UTF-8 text: unpack it, or save it as UTF-8")
        if stream.seekable():
            stream.seek(max(stream.seek(0, os.SEEK_END) - MAX_BYTES, 0))
        return text_of(stream.read(MAX_BYTES), "replace")


def doubt(failure: Failure, text: str) -> str:
    """Return why the fingerprint of a failure parsed from `text` is uncertain; empty if it is
    not."""
    if failure.tool:
        return _native_doubt(failure)
    whole = resolved(failure)
    sieve = Sieve(whole, ())
    link = origin(whole, sieve)
    calls = sieve.names(link.frames)
    if link.kind == "death" and not calls:
        return "the stack of the crashed thread is missing"
    if link.kind != "exception" or not calls:
        return ""
    last = text.rpartition("(most recent call last)")[2]
    if not any(it.type.rpartition(".")[2] in last for it in (failure, link, *failure.members)) and (
        text.count("(most recent call last)") > 1 + len(failure.chain)
    ):
        return "a later traceback is cut off"
    source = calls[-1].source
    if not source:
        return "the failing line is not shown"
    if re.match(r"raise .* from (?!None)\w+$", source) and not failure.chain:
        return "the error has a cause that is not shown"
    is_unmarked = "^^" not in text and "~^" not in text and calls[-1] is link.frames[-1]
    if is_unmarked and not source.startswith(("raise", "assert")):
        return "nothing marks which part of the line has failed"
    return ""


def _native_doubt(failure: Failure) -> str:
    if not failure.frames:
        return "the report has no stack with function names"
    if failure.frames[-1].function != UNKNOWN:
        return ""
    setting = "UBSAN_OPTIONS=print_stacktrace=1" if failure.tool == UBSAN else "RUST_BACKTRACE=1"
    return f"the report names no function; run the program with {setting}"
