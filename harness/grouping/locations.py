"""Finds crashes that begin in the same line of the subject, or as related errors near it."""

from __future__ import annotations

import collections
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures import databases
from fuzzfarm.harness.failures.failure import NATIVE, Frame
from fuzzfarm.harness.failures.fingerprint import blamed, template
from fuzzfarm.harness.failures.frames import Sieve, is_test_code, qualified_place
from fuzzfarm.harness.failures.origin import origin, replaced_error, resolved
from fuzzfarm.harness.failures.ownership import INSTALLED_FILE, is_under_test
from fuzzfarm.harness.failures.statement import raises
from fuzzfarm.harness.grouping.clues import Clue, ids, sharing

NEAR: Final = 5
"""The maximum distance in lines between two statements that one missing check could explain."""
_CAUSES: Final = {
    **dict.fromkeys(
        ("IndexError", "KeyError", "StopIteration", "struct.error"), "a missing element"
    ),
    **dict.fromkeys(("AttributeError", "TypeError"), "a value of the wrong type"),
    **dict.fromkeys(("ValueError", "OverflowError", "ZeroDivisionError"), "a value out of range"),
}
"""The usual cause of each exception type."""


class Site(NamedTuple):
    """The frame in which a crash began, and the type and constant words of its error."""

    frame: Frame
    type: str
    message: str

    @property
    def place(self) -> str:
        """The qualified name of the function."""
        return qualified_place(self.frame).removeprefix(NATIVE)

    @property
    def cause(self) -> str | None:
        """The usual cause of such an error, if it has one."""
        return _CAUSES.get(self.type)


def site_of(crash: Crash) -> Site | None:
    """Return where a crash began. A violation is raised by its check, so it has no site."""
    failure, own = resolved(crash.example.failure), crash.example.own
    if error := replaced_error(failure):
        frame = blamed(failure, own)
        # A framework rejects the different mistakes of all handlers in one `raise`.
        return Site(frame, error.type, "") if frame and not raises(frame.source) else None
    if crash.kind == "oracle":
        return None
    if crash.kind != "exception" or failure.tool:
        frame = blamed(failure, own)
        return Site(frame, failure.type, "") if frame else None
    sieve = Sieve(failure, own)
    link = origin(failure, sieve)
    names = sieve.names(link.frames)
    frame = databases.sender(link, names) or next(reversed(names), None)
    if frame is None or (not own and is_test_code(frame)):  # tests only notice a bug
        return None
    return Site(frame, link.type, template(link.message))


def same_location(crashes: Sequence[Crash]) -> Iterator[Clue]:
    """Yield the clues from the stacks of crashes."""
    sites = {crash.id: site for crash in crashes if (site := site_of(crash))}
    inexact = {crash.id for crash in crashes if not _is_of_request(crash)}

    def facts(crash: Crash) -> Iterator[tuple[str, float]]:
        site = sites[crash.id]
        if is_in_framework(crash, site.frame):
            # One line passes on each handler's status, headers and body, whatever is wrong.
            yield f"raise {site.type} in line {site.frame.line} of {site.place}", 3.0
        elif site.frame.source:
            yield f"begin in the line `{site.frame.source}` of {site.place}", 3.0
        elif site.frame.line:
            yield f"begin in line {site.frame.line} of {site.place}", 3.0
        if crash.id in inexact and site.message and site.type != "AssertionError":
            yield f'raise {site.type} "{site.message}" in {site.place}', 2.0
        if crash.kind == "exception" and site.type != "AssertionError":
            # One function often has several bugs, so this only supports other evidence.
            yield f"begin in the function {site.place}", 0.0

    located = [crash for crash in crashes if crash.id in sites]
    for (fact, weight), members in sharing(located, facts):
        yield Clue(ids(members), fact, weight)
    yield from _near({crash: site for crash, site in sites.items() if crash in inexact})


def _is_of_request(crash: Crash) -> bool:
    """Return whether a server or a web application has raised an exception for a request.

    Only the very same line joins such crashes, because one function may serve many operations.
    """
    failure = crash.example.failure
    is_logged = failure.server and crash.kind == "exception"
    return bool(is_logged or failure.application or replaced_error(failure))


def is_in_framework(crash: Crash, frame: Frame) -> bool:
    """Return whether a request has failed in installed code that is not the application's own."""
    if not _is_of_request(crash) or not INSTALLED_FILE.search(frame.file):
        return False
    own = (*crash.example.own, *crash.example.failure.application)
    return not is_under_test(frame.module, frame.file, own)


def _near(sites: dict[str, Site]) -> Iterator[Clue]:
    """Yield a clue for each stretch of `NEAR` lines in which related errors begin."""
    related: dict[tuple[str, str], dict[int, list[str]]] = collections.defaultdict(dict)
    for crash, site in sites.items():
        if site.cause:
            related[site.place, site.cause].setdefault(site.frame.line, []).append(crash)
    for (place, cause), lines in related.items():
        for first in sorted(lines):
            stretch = range(first, first + NEAR + 1)
            near = {crash: line for line in stretch for crash in lines.get(line, ())}
            if (last := max(near.values())) > first:
                fact = f"begin in lines {first} to {last} of {place}, and suggest {cause}"
                yield Clue(frozenset(near), fact, 2.2)
