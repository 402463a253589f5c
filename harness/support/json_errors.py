"""Prints the error that ends a command as one line of JSON, if the command was asked for JSON."""

from __future__ import annotations

import contextlib
import itertools
import json
import sys
from collections.abc import Mapping, Sequence

from fuzzfarm.targets.support.output_streams import printable
from fuzzfarm.targets.support.secrets.masking import mask

_partial_result: dict[str, object] = {}


def is_wanted(program: str, arguments: Sequence[str]) -> bool:
    """Return whether a command line asks for JSON. It need not be valid.

    >>> is_wanted("fuzz", ["run", "--typo", "--json"])
    True
    >>> is_wanted("fuzz", ["run", "harness.py", "--format", "json", "--", "--json"])
    False
    """
    words = [*itertools.takewhile(lambda word: word != "--", arguments)]
    if "--json" in words or "--compact" in words:
        return True
    if program == "fuzz":  # its --format is that of the inputs
        return False
    return "--format=json" in words or ("--format", "json") in itertools.pairwise(words)


def include(result: Mapping[str, object]) -> None:
    """Add the result of a failing command to its error, so that stdout has only one document."""
    _partial_result.update(result)


def report(message: str, exit_code: int, trace: str = "") -> None:
    """Print an error on stdout. `trace` is the traceback of a bug in fuzzfarm."""
    record: dict[str, object] = {"error": mask(message), "exit_code": exit_code}
    if trace:
        record["traceback"] = mask(trace)
    record |= _partial_result
    _partial_result.clear()
    with contextlib.suppress(OSError):  # stderr and the exit code still report the error
        sys.stdout.write(printable(json.dumps(record)) + "\n")
        sys.stdout.flush()


def is_error(line: str) -> bool:
    """Return whether `report` has printed a line."""
    return line.startswith('{"error": ')
