"""Writes message sequences from a boofuzz request graph to stdout until the reader closes it.

Usage: `python -m fuzzfarm.targets.toolkit.wire MODULE:FUNCTION SEED MAX_BYTES`

The first line is a JSON object with either the number of callbacks in the graph or an error. Each
sequence follows as one line per message, and ends with an empty line. This is a separate program so
that boofuzz, which has a different licence, is never loaded into the farm's processes.
"""

from __future__ import annotations

import contextlib
import json
import os
import random
import resource
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import BinaryIO, Final
from unittest import mock

from fuzzfarm.targets.support import install_advice
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.toolkit.wire.deliveries import delivered, one_by_one
from fuzzfarm.targets.toolkit.wire.dialogs import Message, write

WEB: Final = ("boofuzz.web.app", "tornado.httpserver", "tornado.ioloop", "tornado.wsgi")
"""The modules of boofuzz's unused web interface, which account for half of its import time."""


def dialogs(walk: Iterable[list[bytes]], rng: random.Random) -> Iterator[list[Message]]:
    """Yield each message sequence twice: as boofuzz sends it, and with a random delivery pattern.

    A pattern with two clients uses the previous sequence for the second client.
    """
    before: list[bytes] = []
    for messages in walk:
        yield one_by_one(messages)
        if dialog := delivered(messages, before or messages, rng):
            yield dialog
        before = messages


def serve(reference: str, seed: int, most_bytes: int, out: BinaryIO) -> None:
    """Write the header and endless sequences to `out`. Raise FarmError if the graph is unusable."""
    sys.modules.update(dict.fromkeys(WEB, mock.MagicMock()))
    try:
        # On import, boofuzz lifts the size limit of core files, and fails if that is not allowed.
        with mock.patch.object(resource, "setrlimit"):
            from fuzzfarm.targets.toolkit.wire.graphs import Walk
    except ModuleNotFoundError as error:
        command = install_advice.for_extra("wire")
        raise MissingError(
            f"wire checks need {error.name}, which is not installed: {command}"
        ) from None
    finally:
        for name in WEB:
            del sys.modules[name]
    build: Callable[[object], object] = load(reference)
    try:
        walk = Walk(build, seed, most_bytes)
        _send(out, {"callbacks": walk.callbacks})
        for dialog in dialogs(walk, random.Random(seed)):
            out.write(write(dialog) + b"\n")
    except FarmError as error:
        raise FarmError(f"graph {reference} {error}") from None


def _send(out: BinaryIO, record: dict[str, object]) -> None:
    out.write(json.dumps(record).encode() + b"\n")


def main(arguments: Sequence[str]) -> int:
    """Run the generator and return exit code 0.

    A FarmError is reported as a JSON line on stdout.
    """
    reference, seed, most_bytes = arguments
    with os.fdopen(os.dup(1), "wb", buffering=1 << 16) as out:
        os.dup2(2, 1)  # keep the output of the user's code out of the message stream
        try:
            serve(reference, int(seed), int(most_bytes), out)
        except FarmError as error:
            _send(out, {"refused": str(error), "exit_code": error.exit_code})
        except BrokenPipeError:
            with contextlib.suppress(BrokenPipeError):
                out.close()
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
