"""Reports that a library's private names no longer work as its adapter expects."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.support.errors import ChangedLibraryError

_MAX_CAUSE: Final = 120


class MismatchError(Exception):
    """A library does not behave as a self-test expects."""


def expect(holds: object, what: str) -> None:
    """Raise MismatchError unless a condition holds."""
    if not holds:
        raise MismatchError(f"{what} does not work")


def reason_of(error: BaseException, library: str) -> str:
    """Return the cause and the fix for an error from a changed private name."""
    first_line = f"{type(error).__name__}: {error}".partition("\n")[0]
    cause = re.sub(r" \(/.*", "", first_line)  # an ImportError ends with the module's path
    return (
        f"its internals have changed ({cause[:_MAX_CAUSE]}); "
        f"upgrade fuzzfarm or pin an earlier {library}"
    )


@contextlib.contextmanager
def refusing(library: str, version: str) -> Iterator[None]:
    """Raise ChangedLibraryError for any error of a block that runs no code of the user."""
    try:
        yield
    except (ChangedLibraryError, MemoryError):
        raise
    except Exception as error:  # a changed name can cause an error of any type
        reason = reason_of(error, library)
        raise ChangedLibraryError(f"{library} {version} cannot be used: {reason}") from error
