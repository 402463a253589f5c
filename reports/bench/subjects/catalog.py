"""Reads the sets of packages, and the faults that are frozen for them."""

from __future__ import annotations

import dataclasses
import enum
import json
import pathlib
import tomllib
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.support.errors import FarmError

SETS: Final = ("report", "tuning")
_FOLDER: Final = pathlib.Path(__file__).with_name("sets")


class Driver(enum.StrEnum):
    """The ways in which a plain harness passes its bytes to the code."""

    BYTES = "bytes"
    TEXT = "text"
    PATH = "path"
    FEED = "feed"
    STREAM = "stream"
    ASYNCIO = "asyncio"
    CALLS = "calls"
    ASYNC_CALLS = "async-calls"
    CLUSTER = "cluster"
    """These three read the bytes as a history of calls."""


@dataclasses.dataclass(frozen=True, slots=True)
class Package:
    """A release whose files become the code of a small project."""

    name: str
    version: str
    target: str
    code: str
    """The subject, as `MODULE:NAME`."""
    driver: Driver
    mutated: Sequence[str]
    """The files that get faults."""
    copied: Sequence[str] = ()
    """Patterns for the further files that those import."""
    adapter: str = ""
    """The source of the project's `adapter.py`."""
    needs: Sequence[str] = ()
    getter: str = ""
    """The method that returns the next value, if the driver is `feed`."""
    rejections: Sequence[str] = ()
    """The names of the exception classes that the plain harness ignores."""
    tests: str = ""
    """The tests of the mutated files in the source distribution, if they run without a server."""
    test_needs: Sequence[str] = ()
    calls: Sequence[str] = ()
    """The expressions that histories consist of. `histories` defines the names in them."""
    features: Mapping[str, object] = dataclasses.field(default_factory=dict)
    """The settings that a maintainer would declare, because no run can learn them."""

    def __post_init__(self) -> None:
        if bool(self.calls) != (self.driver in (Driver.CALLS, Driver.ASYNC_CALLS, Driver.CLUSTER)):
            problem = "takes no" if self.calls else "needs"
            raise ValueError(f"the driver of {self.name} {problem} `calls`")

    @property
    def pin(self) -> str:
        """The requirement for this release."""
        return f"{self.name}=={self.version}"

    def is_rejection(self, error: BaseException) -> bool:
        """Return whether a plain harness ignores an error."""
        return any(kind.__name__ in self.rejections for kind in type(error).__mro__)


class FrozenFault(NamedTuple):
    """A fault without the package's code, and an input for which it changes the result."""

    key: str
    """`FILE:LINE:DIGEST`, with a digest of the new line."""
    witness: str
    """The input, with one character for each byte."""


@dataclasses.dataclass(frozen=True, slots=True)
class PackageSet:
    """A TOML file of packages. The JSON file of the same name has their faults."""

    path: pathlib.Path

    @classmethod
    def named(cls, name: str) -> PackageSet:
        """Return one of `SETS`, or else the set in the file with this name."""
        if name in SETS:
            return cls(_FOLDER / f"{name}.toml")
        return cls(pathlib.Path(name).resolve())

    def packages(self, names: Sequence[str] = ()) -> list[Package]:
        """Return all packages, or those with these names or targets. Raise FarmError for others."""
        try:
            tables = tomllib.loads(self.path.read_text("utf-8-sig"))
            found = [
                Package(name, **{**table, "driver": Driver(table.get("driver"))})
                for name, table in tables.items()
            ]
        except (OSError, TypeError, ValueError) as error:
            raise FarmError(
                f"--set {self.path}: {error}: choose {' or '.join(SETS)}, or a file like "
                f"{_FOLDER / 'tuning.toml'}"
            ) from None
        known = dict.fromkeys((*(package.target for package in found), *tables))
        for name in names:
            if name not in known:
                raise FarmError(f"{self.path.name} has no {name}: choose from {', '.join(known)}")
        return [one for one in found if not names or one.name in names or one.target in names]

    def faults(self) -> dict[str, list[FrozenFault]]:
        """Return the frozen faults by the pins of their packages."""
        file = self.path.with_suffix(".json")
        stored = json.loads(file.read_bytes()) if file.exists() else {}
        return {pin: [*map(FrozenFault._make, own.items())] for pin, own in stored.items()}

    def freeze(self, faults: Mapping[str, Sequence[FrozenFault]]) -> None:
        """Store the faults of further packages."""
        stored = {pin: dict(own) for pin, own in {**self.faults(), **faults}.items()}
        self.path.with_suffix(".json").write_text(json.dumps(stored, indent=1) + "\n", "utf-8")
