"""Packages that only some commands need: what is missing is said, with the way to get it."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from fuzzfarm.targets.discovery.registry import FARM
from fuzzfarm.targets.support.errors import MissingError


@contextlib.contextmanager
def needed(extra: str, what: str) -> Iterator[None]:
    """Around imports of packages that the extra `fuzzfarm[extra]` brings, for `what`.

    MissingError when one is not installed.
    """
    try:
        yield
    except ModuleNotFoundError as error:
        name = (error.name or "").partition(".")[0]
        if name == FARM:
            raise  # our own bug
        raise MissingError(f"{what} needs {name}: pip install 'fuzzfarm[{extra}]'") from error
