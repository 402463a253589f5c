"""Detects when a failure parsed from text may get a different fingerprint than the live one."""

from __future__ import annotations

import re

from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.frames import Sieve
from fuzzfarm.harness.failures.native.sanitizers import UBSAN
from fuzzfarm.harness.failures.native.stacks import UNKNOWN
from fuzzfarm.harness.failures.origin import origin, resolved
from fuzzfarm.harness.failures.tracebacks.unmarked import is_guess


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
    if is_unmarked and is_guess(source, f"{link.type}: {link.message}"):
        return "nothing marks which part of the line has failed"
    return ""


def _native_doubt(failure: Failure) -> str:
    if not failure.frames:
        return "the report has no stack with function names"
    if failure.frames[-1].function != UNKNOWN:
        return ""
    setting = "UBSAN_OPTIONS=print_stacktrace=1" if failure.tool == UBSAN else "RUST_BACKTRACE=1"
    return f"the report names no function; run the program with {setting}"
