"""Writes dialogs of a request graph to stdout, until nobody reads them any more.

    python -m fuzzfarm.targets.toolkit.wire MODULE:FUNCTION SEED MOST-BYTES

The first line is a JSON object: what the graph has, or why there will be no dialogs. Each dialog is
the lines of its messages and an empty one. It is a program of its own so that boofuzz, which has
another licence, is no part of the farm's processes.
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

from fuzzfarm.targets.support import old_names
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.toolkit.wire import EXTRA
from fuzzfarm.targets.toolkit.wire.deliveries import delivered, one_by_one
from fuzzfarm.targets.toolkit.wire.dialogs import Message, write

WEB: Final = ("boofuzz.web.app", "tornado.httpserver", "tornado.ioloop", "tornado.wsgi")
"""Modules of boofuzz's web page, which is never shown: half of the time that its import takes."""


def dialogs(walk: Iterable[list[bytes]], rng: random.Random) -> Iterator[list[Message]]:
    """Every dialog twice: as boofuzz sends it, and in another way, maybe beside the one before."""
    before: list[bytes] = []
    for messages in walk:
        yield one_by_one(messages)
        if dialog := delivered(messages, before or messages, rng):
            yield dialog
        before = messages


def serve(reference: str, seed: int, most_bytes: int, out: BinaryIO) -> None:
    """Write all that there is to say. FarmError when the graph cannot be used."""
    sys.modules.update(dict.fromkeys(WEB, mock.MagicMock()))
    try:
        # boofuzz asks for core files of any size when it is imported, and fails if it may not.
        with mock.patch.object(resource, "setrlimit"):
            from fuzzfarm.targets.toolkit.wire.graphs import Walk
    except ModuleNotFoundError as error:
        raise MissingError(f"checks of kind wire need {error.name}: {EXTRA}") from None
    finally:
        for name in WEB:
            del sys.modules[name]
    build: Callable[[object], object] = load(reference)
    try:
        walk = Walk(build, seed, most_bytes)
        _say(out, {"callbacks": walk.callbacks})
        for dialog in dialogs(walk, random.Random(seed)):
            out.write(write(dialog) + b"\n")
    except FarmError as error:
        raise FarmError(f"graph {reference} {error}") from None


def _say(out: BinaryIO, record: dict[str, object]) -> None:
    out.write(json.dumps(record).encode() + b"\n")


def main(arguments: Sequence[str]) -> int:
    """Exit code: 0; what went wrong is said in a line."""
    reference, seed, most_bytes = arguments
    old_names.serve()
    with os.fdopen(os.dup(1), "wb", buffering=1 << 16) as out:
        os.dup2(2, 1)  # whatever the user's code prints is no dialog
        try:
            serve(reference, int(seed), int(most_bytes), out)
        except FarmError as error:
            _say(out, {"refused": str(error), "exit_code": error.exit_code})
        except BrokenPipeError:
            with contextlib.suppress(BrokenPipeError):
                out.close()
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
