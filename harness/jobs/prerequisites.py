"""The result of one check of `fuzz doctor`."""

from __future__ import annotations

import dataclasses

from fuzzfarm.targets.support.errors import FarmError, MissingError


@dataclasses.dataclass(frozen=True, slots=True)
class Finding:
    """The state of one prerequisite: `ok`, `missing` or `broken`.

    It is `required` if something in the project cannot run without it.
    """

    what: str
    state: str
    detail: str
    remedy: str = ""
    required: bool = False


def of_error(what: str, error: FarmError) -> Finding:
    """Return the finding for an error that a run would report. Its message includes the fix."""
    state = "missing" if isinstance(error, MissingError) else "broken"
    return Finding(what, state, str(error), required=True)
