"""Computes a cheap key that shows whether a failure repeats one whose fingerprint is known."""

from __future__ import annotations

import traceback
from collections.abc import Iterator

from fuzzfarm.harness.failures.failure import quick_key
from fuzzfarm.harness.failures.fingerprint import fingerprint, template
from fuzzfarm.harness.workers import servers

MAX_PATHS = 10_000
"""The maximum number of failure keys for which one process caches the fingerprint."""
MAX_LINKS = 50
"""The maximum number of causes, contexts and group members of an exception that go into its key."""
MAX_CHARACTERS = 200
"""The maximum number of characters of a message that go into the key."""
_ENGINES = ("fuzzfarm.harness.", "fuzzfarm.targets.support.libraries.", "hypothesis.")


def path_of(error: BaseException) -> object:
    """Return a key made of the error's code locations and message templates.

    Two errors with equal keys have the same fingerprint.
    """
    if servers.is_failure(error):  # all of them are raised on one code path
        return fingerprint(servers.failure_of(error), ()), error.oracle
    if servers.is_program_crash(error):
        return fingerprint(servers.failure_of(error), ())
    if error.__context__ is None and not isinstance(error, BaseExceptionGroup):
        return quick_key(error), _message_template(error)
    keys: list[object] = []
    waiting: list[BaseException | None] = [error]
    seen: set[int] = set()
    while waiting and len(keys) < MAX_LINKS:
        link = waiting.pop()
        if link is None or id(link) in seen:
            continue
        seen.add(id(link))
        keys.append((quick_key(link), _message_template(link)))
        waiting += [link.__cause__, None if link.__suppress_context__ else link.__context__]
        if isinstance(link, BaseExceptionGroup):
            waiting += link.exceptions
    return tuple(keys)


def _message_template(error: BaseException) -> str:
    """Return the constant part of the error's message, which can distinguish two bugs in one
    function.
    """
    message = message_of(error)
    return message if isinstance(error, NameError) else template(message)


def origin_of(error: BaseException) -> object:
    """Return a key that is equal for errors that differ at most in their messages."""
    is_plain = error.__context__ is None and not isinstance(error, BaseExceptionGroup)
    if not is_plain or servers.is_failure(error) or servers.is_program_crash(error):
        return path_of(error)
    kind, about, *_ = quick_key(error)
    return kind, about, *calls_of(error)


def calls_of(error: BaseException) -> Iterator[tuple[str, int]]:
    """Yield each function in the error's stack, with the line counted from its beginning."""
    for frame, line in traceback.walk_tb(error.__traceback__):
        if not str(frame.f_globals.get("__name__")).startswith(_ENGINES):
            yield frame.f_code.co_name, (line or 0) - frame.f_code.co_firstlineno


def message_of(error: BaseException) -> str:
    """Return the beginning of the error's message."""
    try:
        return str(error)[:MAX_CHARACTERS]
    except Exception:  # the subject's `__str__` may raise; see `from_exception`
        return "?"
