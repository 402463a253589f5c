"""The row of a machine's table of operations. A target derives its own row for further columns."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Mapping, Sequence

from fuzzfarm.targets.toolkit.program.operations import Kind, Operation
from fuzzfarm.targets.toolkit.program.wire import Argument


@dataclasses.dataclass(frozen=True, slots=True)
class Request:
    """The form in which a program offers an operation. See `program.operations.Operation`."""

    parameters: Mapping[str, Kind]
    task: str
    has_alternative: bool = False
    null_samples: Sequence[Argument] = ()


@dataclasses.dataclass(frozen=True)
class Row:
    """The facts about one operation of a store, a node or a scheduler."""

    name: str
    """The key in the setting `methods`. Stored test cases and requests have it too."""
    _: dataclasses.KW_ONLY
    sure_names: tuple[str, ...] = ()
    """The names that methods have for it, and that have no other meaning."""
    guessed_names: tuple[str, ...] = ()
    """The names that count only if the method does the right thing on a sample."""
    phrase: str = ""
    """The words for it in the title of a finding."""
    request: Request | None = None
    is_required: bool = False

    @property
    def trait(self) -> str:
        """The word with which a contract states that the code has the operation."""
        return self.name.replace("_", "-")


def requests(owner: str, rows: Iterable[Row]) -> list[Operation]:
    """Return the operations that a program may offer for a kind of object, such as `store`."""
    return [
        Operation(
            f"{owner}.{row.name}",
            row.request.parameters,
            row.request.task,
            is_optional=not (row.is_required or row.request.has_alternative),
            has_alternative=row.request.has_alternative,
            null_samples=row.request.null_samples,
        )
        for row in rows
        if row.request is not None
    ]
