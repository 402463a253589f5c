"""The symptom of a historic bug, which distinguishes it from other bugs of the same release."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Iterator

from fuzzfarm.harness.failures.failure import Failure


@dataclasses.dataclass(frozen=True, slots=True)
class Symptom:
    """Regular expressions that a failure must match. An empty one matches anything."""

    failure: str
    """The whole name of the exception's class without its module, such as `Violation` or `Hang`,
    or the signal that ended the process."""
    place: str = ""
    """A part of `module.function` of any frame on the stack."""
    words: str = ""
    """A part of the message. A violation's key comes before it, on a line of its own."""
    input: str = ""
    """A part of the input, read as Latin-1. It separates bugs that are reported in equal words."""

    def matches(self, failure: Failure, data: bytes) -> bool:
        """Return whether the failure of the input `data` has this symptom.

        A check may wrap the subject's exception in a violation, so the causes count too.
        """
        if not re.search(self.input, data.decode("latin-1")):
            return False
        return any(self._describes(link) for link in _links(failure))

    def _describes(self, link: Failure) -> bool:
        places = [f"{frame.module}.{frame.function}" for frame in link.frames] or [""]
        text = f"{link.about}\n{link.message}".strip()
        return (
            re.fullmatch(self.failure, link.type.rpartition(".")[2]) is not None
            and any(re.search(self.place, place) for place in places)
            and re.search(self.words, text) is not None
        )


def _links(failure: Failure) -> Iterator[Failure]:
    yield failure
    yield from failure.chain
    for member in failure.members:
        yield from _links(member)
