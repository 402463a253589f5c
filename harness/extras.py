"""Reports a missing optional dependency, with the command that installs it."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from fuzzfarm.targets.discovery.registry import FARM
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.farm_packages import command_for


@contextlib.contextmanager
def needed(extra: str, what: str) -> Iterator[None]:
    """Wrap the imports of packages that come with the extra `fuzzfarm[extra]`.

    Raise MissingError if a package is not installed. `what` names the feature that needs it.
    """
    try:
        yield
    except ModuleNotFoundError as error:
        name = (error.name or "").partition(".")[0]
        if name == FARM:
            raise  # a missing module of fuzzfarm is an internal bug
        raise MissingError(f"{what} needs {name}: {command_for(extra)}") from error
