"""Reports the public modules, names and keywords that are gone as differences."""

from __future__ import annotations

from typing import Any, Final

from fuzzfarm.harness.events.events import DifferenceFound
from fuzzfarm.harness.events.records import DiffExample
from fuzzfarm.harness.revisions.diff import intentions

REMOVED: Final = "removed"
"""The direction of such a difference."""


def difference_of(name: str, keyword: str, accepted: list[dict[str, Any]]) -> DifferenceFound:
    """Return the difference for a lost name, or for a lost keyword of that name."""
    kind, dotted = (REMOVED, keyword), name.replace(":", ".")
    return DifferenceFound(
        difference=intentions.id_of(kind, name),
        direction=REMOVED,
        message=keyword,
        title=f"{dotted} no longer takes the keyword {keyword}" if keyword else f"{dotted} is gone",
        status="accepted" if intentions.is_accepted(accepted, kind, name) else "new",
        location="",
        hunks=(name,),
        examples=(_example(name, keyword),),
    )


def _example(name: str, keyword: str) -> DiffExample:
    # A plain import of a name that is gone would keep the other exported tests from loading.
    lookup = f"pkgutil.resolve_name({name!r})"
    if keyword:
        parameters = f"inspect.signature({lookup}).parameters"
        call = f"inspect.signature({lookup}).bind_partial({keyword}=None)"
        return DiffExample(
            code=("import inspect", "import pkgutil", parameters),
            before=f"takes {keyword}",
            after=f"does not take {keyword} by name",
            test_before=(call,),
            test_after=("with pytest.raises(TypeError):", f"    {call}"),
        )
    return DiffExample(
        code=("import pkgutil", lookup),
        before="exists",
        after="is gone",
        test_before=(lookup,),
        test_after=("with pytest.raises((AttributeError, ImportError)):", f"    {lookup}"),
    )
