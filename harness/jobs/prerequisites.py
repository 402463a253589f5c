"""Something that a job needs from the machine, as `fuzz doctor` lists it."""

from __future__ import annotations

import dataclasses

from fuzzfarm.targets.support.errors import FarmError, MissingError


@dataclasses.dataclass(frozen=True, slots=True)
class Prerequisite:
    """The state of one prerequisite: `ok`, `missing` or `broken`.

    It is `required` if something in the project cannot run without it.
    """

    what: str
    state: str
    detail: str
    remedy: str = ""
    required: bool = False


def of_error(what: str, error: FarmError) -> Prerequisite:
    """Return the prerequisite for an error of a run, whose message includes the fix."""
    state = "missing" if isinstance(error, MissingError) else "broken"
    return Prerequisite(what, state, str(error), required=True)
