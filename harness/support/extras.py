"""Reports a missing optional dependency, with the command that installs it."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from fuzzfarm.targets.discovery.registry import FARM
from fuzzfarm.targets.support.errors import MissingError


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
        from fuzzfarm.targets.support import install_advice

        raise MissingError(f"{what} needs {name}: {install_advice.for_extra(extra)}") from error
