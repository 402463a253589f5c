"""The records with which a target declares the operations that a program may offer it.

They are the one source of the stand-ins that the checks call, and of the glue of `fuzz new`.
"""

from __future__ import annotations

import dataclasses
import enum
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Final, cast

from fuzzfarm.targets.toolkit.program.wire import Argument

NEW: Final = "new"
OPEN: Final = "open"
CLOSE: Final = "close"
CONSTRUCTORS: Final = (NEW, OPEN)
"""The methods that make an object: without files, and on the files in a folder."""


class Kind(enum.Enum):
    """The types of arguments."""

    TEXT = enum.auto()
    BYTES = enum.auto()
    NUMBER = enum.auto()
    TIME = enum.auto()
    """A number of milliseconds since 1970."""
    TEXTS = enum.auto()
    """Any number of texts, which are the last arguments."""


@dataclasses.dataclass(frozen=True, slots=True)
class Operation:
    """A function or a method of a program."""

    name: str
    """The word in a request. That of a method begins with its kind of object, as in `store.get`."""
    parameters: Mapping[str, Kind]
    task: str
    """The sentences that document it, beginning with a verb."""
    is_optional: bool = False
    returns_time: bool = False
    has_alternative: bool = False
    """Whether an optional operation may take its place, which the target's adapter decides."""
    is_poll: bool = False
    """Whether it only returns a list of what has happened since its last call."""
    null_samples: Sequence[Argument] = ()
    """The arguments for which the result is a null, or has one."""
    reads_stream: bool = False
    """Whether each call continues the input of the one before it."""

    @property
    def owner(self) -> str:
        """The kind of object, which is empty for a function."""
        return self.name.rpartition(".")[0]

    @property
    def method(self) -> str:
        """The name without the kind of object."""
        return self.name.rpartition(".")[2]

    def checked(self, arguments: Sequence[object]) -> tuple[Argument, ...]:
        """Return the arguments as they are sent. Raise TypeError if they have other types.

        A target's samples try many shapes, and the program must see none of the wrong ones.
        """
        found: list[Argument] = []
        for kind, argument in zip(self.parameters.values(), arguments, strict=True):
            if type(argument) is TYPES.get(kind):
                found.append(cast("Argument", argument))
            elif kind is Kind.TEXTS and isinstance(argument, list):
                found += map(str, argument)
            else:
                raise TypeError(f"{self.name} takes no {type(argument).__name__}")
        return tuple(found)


TYPES: Final = {Kind.TEXT: str, Kind.BYTES: bytes, Kind.NUMBER: int, Kind.TIME: int}


@dataclasses.dataclass(frozen=True, slots=True)
class Interface:
    """One function, or one kind of object, that a target can test."""

    operations: Sequence[Operation]
    stand_in: Callable[..., object] | None = None
    """The Python code with a shape that the target knows.

    This is a function whose first parameter takes a `Remote`, or a subclass of `RemoteObject`.
    A function that would only pass its arguments on needs none.
    """
    has_clock: bool = False
    """Whether the results depend on the time of the requests."""
    has_maps: bool = False
    """Whether a result may hold maps, and not only records."""

    @property
    def name(self) -> str:
        """The name of the function or of the kind of object."""
        return self.operations[0].name.partition(".")[0]

    @property
    def is_object(self) -> bool:
        """Whether the operations are methods."""
        return bool(self.operations[0].owner)

    def missing(self, listed: Collection[str]) -> list[str]:
        """Return the operations that a program has to list, and does not.

        `open` takes the place of `new`, and an object need not be closed.
        """
        has_open = f"{self.name}.{OPEN}" in listed
        excused = (CLOSE, NEW) if has_open else (CLOSE,)
        needed = (
            operation.name
            for operation in self.operations
            if not (
                operation.is_optional or operation.has_alternative or operation.method in excused
            )
        )
        return [name for name in needed if name not in listed]

    def operation(self, name: str) -> Operation:
        """Return the operation with a name."""
        return next(operation for operation in self.operations if operation.name == name)
