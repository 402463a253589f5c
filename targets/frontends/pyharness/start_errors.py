"""Explains why a harness ended before it started fuzzing."""

from __future__ import annotations

import collections
import contextlib
import pathlib
import sys
import traceback
from collections.abc import Callable, Iterator
from typing import Final

from fuzzfarm.targets.discovery.harness_arguments import HOW_TO_PASS
from fuzzfarm.targets.support.errors import FarmError, one_line
from fuzzfarm.targets.support.secrets.masking import mask

SHOWN: Final = 400
"""The number of characters at the end of a harness's output that an error repeats."""
_WRITES: Final = 50
_ADVICE: Final = f"if it needs arguments, {HOW_TO_PASS}"
Printed = collections.deque[str]


@contextlib.contextmanager
def recording() -> Iterator[Printed]:
    """Yield the latest texts that are written to stdout and stderr, which still receive them."""
    printed = Printed(maxlen=_WRITES)

    def noting(write: Callable[[str], int]) -> Callable[[str], int]:
        def noted(text: str) -> int:
            count = write(text)
            printed.append(text)
            return count

        return noted

    # The streams themselves stay, because a harness may keep them, for example in a log handler.
    streams = [it for it in {sys.stdout, sys.stderr} if hasattr(it, "__dict__")]
    for stream in streams:
        vars(stream)["write"] = noting(stream.write)
    try:
        yield printed
    finally:
        for stream in streams:
            vars(stream).pop("write", None)


def failed(path: pathlib.Path, error: BaseException, printed: Printed) -> FarmError:
    """Return the error for a harness that raised an exception or exited."""
    frames = [it for it in traceback.extract_tb(error.__traceback__) if it.filename == str(path)]
    where = f"{path.name}:{frames[-1].lineno}" if frames else path.name
    if isinstance(error, SystemExit):
        code = error.code or 0
        if not isinstance(code, int):  # Python would print it
            printed.append(f"\n{code}")
            code = 1
        return FarmError(
            f"{where} exits with code {code} before it starts fuzzing{_quoted(printed)}: {_ADVICE}"
        )
    advice = f"; {_ADVICE}" if any("argv" in (it.line or "") for it in frames[-1:]) else ""
    cause = f"{type(error).__name__}: {one_line(error)}"
    return FarmError(f"{where} raises {cause} before it starts fuzzing: fix the harness{advice}")


def ended(path: pathlib.Path, printed: Printed) -> FarmError:
    """Return the error for a harness that ran to its end."""
    quoted = _quoted(printed)
    return FarmError(
        f"{path.name} ended without calling atheris.Setup and then atheris.Fuzz{quoted}: call both "
        "when the file is run" + (f"; {_ADVICE}" if quoted else "")
    )


def _quoted(printed: Printed) -> str:
    text = " ".join(mask("".join(printed)).split())
    shown = text if len(text) <= SHOWN else f"…{text[-SHOWN:]}"
    return f', after printing "{shown}"' if text else ""
