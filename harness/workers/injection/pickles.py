"""Examines unpickling, and `marshal`, which can load code objects."""

from __future__ import annotations

from collections.abc import Callable
from types import FrameType
from typing import Any, Final

from fuzzfarm.harness.workers.injection import canaries
from fuzzfarm.harness.workers.injection.evidence import InjectionEvidence, as_bytes
from fuzzfarm.harness.workers.injection.sinks import DangerousCall

_UNPICKLED: Final = ("pickle injection", "the input chooses what unpickling imports and calls")
_UNMARSHALLED: Final = ("marshal injection", "marshal loads the input, which may hold code")


def _find_class(
    evidence: InjectionEvidence, caller: FrameType, module: str, name: str
) -> DangerousCall:
    """Examine a global in a pickle. An unpickler that rejects the global raises no event."""
    text = f"{module}.{name}"
    if name == canaries.NAME and module in (canaries.NAME, "builtins"):
        return DangerousCall(text, (), _UNPICKLED)
    is_suspect = _is_pickled(evidence, module) and _is_pickled(evidence, name)
    return DangerousCall(text, canaries.PICKLES, is_suspect=is_suspect and not _is_approved(caller))


def _is_pickled(evidence: InjectionEvidence, word: str) -> bool:
    """Return whether the input has the word as a line or after its length, as a pickle does."""
    data = as_bytes(word)
    counted = (len(data).to_bytes(4, "little")[:size] + data for size in (1, 4))
    return any(map(evidence.in_input, (data + b"\n", data + b"'\n", *counted)))


def _is_approved(caller: FrameType) -> bool:
    """Return whether a subclass's `find_class` has passed the global on."""
    frames = filter(None, (caller, caller.f_back))
    finders = (frame for frame in frames if frame.f_code.co_name == "find_class")
    return any(frame.f_globals.get("__name__") != "pickle" for frame in finders)


def _unmarshal(_evidence: InjectionEvidence, _caller: FrameType, data: Any) -> DangerousCall:
    proof = _UNMARSHALLED if data.startswith(canaries.MARSHALLED) else None
    return DangerousCall(data, (canaries.MARSHALLED,), proof)


EVENTS: Final[dict[str, Callable[..., DangerousCall | None]]] = {
    "pickle.find_class": _find_class,
    "marshal.loads": _unmarshal,
}
