"""The request to the process that compares failing with passing inputs, and that process's answer.

Both are JSON files in the process's folder. The answer is replaced as the work proceeds, so that a
process that is killed leaves its results so far.
"""

from __future__ import annotations

import json
import pathlib
from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

_REQUEST: Final = "spectra-request.json"
_ANSWER: Final = "spectra.json"
CURRENT: Final = "current-crash"
"""The file with the ID of the crash whose input or variant is running."""


class CrashToExamine(NamedTuple):
    """A crash to examine. `input` is the path of its input, which fails `check`."""

    crash: str
    check: str
    input: str
    fingerprint: str


class SpectraRequest(NamedTuple):
    """The crashes of one subject, and corpus inputs, each as its check and its path."""

    failing: Sequence[CrashToExamine]
    corpus: Sequence[tuple[str, str]]
    loaders: Mapping[str, str]
    """The value of `Spec.loader` for each check."""
    until_s: float
    """The monotonic time at which the process must have answered."""


class Jump(NamedTuple):
    """A step from line `after` to line `line` in one call. `after` is 0 at the start of the call.

    `passing` is the number of passing inputs that take the step, and `code` is the text of `line`.
    """

    module: str
    after: int
    line: int
    passing: int
    file: str
    code: str


class Spectrum(NamedTuple):
    """The jumps and words that all failing variants of one crash's input have in common.

    Only those that few passing inputs have are listed, with the rarest first.
    """

    passing: int = 0
    """The number of passing inputs that were traced."""
    jumps: Sequence[Jump] = ()
    words: Sequence[tuple[str, int]] = ()
    """The words of the input, each with the number of passing inputs that contain it."""
    is_complete: bool = True
    """Whether all variants were tried before the time ran out."""


def spectrum_of(record: Mapping[str, Any]) -> Spectrum:
    """Convert `Spectrum._asdict` back. Raise KeyError, TypeError or ValueError if it is damaged."""
    jumps = tuple(
        Jump(str(module), int(after), int(line), abs(int(passing)), str(file), str(code))
        for module, after, line, passing, file, code in record["jumps"]
    )
    words = tuple((str(word), abs(int(passing))) for word, passing in record["words"])
    return Spectrum(abs(int(record["passing"])), jumps, words, bool(record["is_complete"]))


def write_request(folder: pathlib.Path, request: SpectraRequest) -> None:
    """Write the request to the folder of the process."""
    (folder / _REQUEST).write_text(json.dumps(request), encoding="ascii")


def read_request(folder: pathlib.Path) -> SpectraRequest:
    """Read the request from the folder of the process."""
    failing, corpus, loaders, until_s = json.loads((folder / _REQUEST).read_bytes())
    return SpectraRequest([CrashToExamine(*item) for item in failing], corpus, loaders, until_s)


def write_answer(folder: pathlib.Path, spectra: Mapping[str, Spectrum]) -> None:
    """Replace the answer with these spectra, which are keyed by crash ID."""
    draft = folder / f"{_ANSWER}.next"
    records = {crash: spectrum._asdict() for crash, spectrum in spectra.items()}
    draft.write_text(json.dumps(records), encoding="ascii")
    draft.replace(folder / _ANSWER)


def read_answer(folder: pathlib.Path) -> dict[str, Spectrum]:
    """Return the latest answer, which is empty if the process has not written a valid one."""
    try:
        records = json.loads((folder / _ANSWER).read_bytes())
        return {crash: spectrum_of(record) for crash, record in records.items()}
    except (OSError, KeyError, TypeError, ValueError, AttributeError, OverflowError):
        return {}
