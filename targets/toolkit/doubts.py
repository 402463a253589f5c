"""Reads from a failing input whether it shows only a possible bug, and on what grounds.

The search writes that into a program, so it travels with the input to every store and machine.
"""

from __future__ import annotations

import json
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.toolkit import input_sequences

HEAD: Final = b'{"program":1,'
"""The beginning of every stored program, with the version of the format."""
UNSTEADY: Final = "it depends on earlier calls, or on chance"
STOPPED: Final = "it had to be stopped inside compiled code, which may only be slow"
UNRANKED: Final = 8
"""The weakness of a possible bug that no rules have weighed, which puts it behind most others."""
_NATIVE_CRASH: Final = "native-crash"
"""The rule for a memory fault, which no earlier call excuses."""
_WEAKEST: Final = 64
_PENALTY: Final = 1 << 24
"""A size that exceeds that of any program."""


class Grounds(NamedTuple):
    """The reasons for the rank of a failure. Inputs of earlier versions have none."""

    rules: tuple[str, ...] = ()
    """The names of the rules that apply."""
    evidence: str = ""
    """The reason why a package run calls the bug likely."""
    weakness: int = 0
    """The weight of the doubts, by which possible bugs are ordered."""


def _record(data: bytes) -> dict[str, Any]:
    """Return the fields of the last program in an input, or none if it is no program."""
    last = input_sequences.split(data)[-1]
    if not last.startswith(HEAD):
        return {}
    try:
        return dict(json.loads(last.decode(errors="surrogatepass")))
    except ValueError:
        return {}


def of(data: bytes) -> str:
    """Return the reason for which a failing input shows only a possible bug, or ""."""
    record = _record(data)
    if record.get("doubt"):
        return str(record["doubt"])
    is_sequence = bool(record) and len(input_sequences.split(data)) > 1
    if is_sequence and _NATIVE_CRASH not in grounds_of(data, "").rules:
        return UNSTEADY
    return ""


def grounds_of(data: bytes, doubt: str) -> Grounds:
    """Return the grounds of a failing input, given its doubt, which a replay may have added."""
    try:
        stored = _record(data)["grounds"]
        rules, evidence = tuple(map(str, stored["rules"])), str(stored["evidence"])
        weakness = int(stored["weakness"])
    except (LookupError, TypeError, ValueError, OverflowError):
        rules = ()
        evidence = ""
        weakness = 0
    if not doubt:
        return Grounds(rules, evidence)
    return Grounds(rules, weakness=min(weakness, _WEAKEST) if weakness > 0 else UNRANKED)


def without_rank(data: bytes) -> bytes:
    """Return an input whose last program has lost its rank, which was about another failure."""
    record = _record(data)
    if record.keys().isdisjoint(("doubt", "grounds")):
        return data
    kept = {key: value for key, value in record.items() if key not in ("doubt", "grounds")}
    last = json.dumps(kept, separators=(",", ":")).encode()
    earlier = input_sequences.split(data)[:-1]
    return input_sequences.joined([*earlier, last]) if earlier else last


def property_of(data: bytes) -> str:
    """Return a text that identifies the property which a program checks, or ""."""
    match _record(data).get("law"):
        case [kind, subject, partners, *_]:
            return f"{kind} {subject} {partners}"
    return ""


def size(data: bytes) -> int:
    """Return the size by which inputs are compared, in which a less doubtful one is far smaller."""
    if doubt := of(data):
        return len(data) + (_PENALTY << grounds_of(data, doubt).weakness)
    return len(data)
