"""The messages between the coordinator of a distributed run and its nodes.

Each message is bytes: a JSON header and some binary parts. Nothing is pickled, because a node runs
untrusted code and its replies must be safe to parse.
"""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Mapping, Sequence
from typing import Any, Final, Protocol

SLICE_S: Final = 3.0
"""The usual length of a slice, which is the interval between two exchanges with a node."""
MAX_HEADER_BYTES: Final = 16 << 20


class NodeError(Exception):
    """A node cannot take part in the run. The message is one line with the cause and the fix."""


class NodeCall(Protocol):
    """A blocking call of a handler on one node, which runs there as a dask task."""

    def __call__(self, handler: str, message: bytes, timeout_s: float, /) -> bytes:
        """Return the handler's reply. Raise NodeError if it fails or does not come in time."""


@dataclasses.dataclass(frozen=True, slots=True)
class Order:
    """The work of one node for one slice. The first order of a run starts the node's supervisor."""

    run: str
    number: int
    """The position among the node's orders, from 0. A repeated order gets the same report."""
    workspace: str
    """The name of the node's copy of the project."""
    request: Mapping[str, Any]
    """The run request, with the node's own seed and with paths relative to the workspace."""
    weights: Mapping[str, float]
    """The jobs to work on, without lane numbers, and their weights. Other jobs are paused."""
    slice_s: float
    left_s: float
    """The rest of the run's budget."""
    is_last: bool = False
    """Whether the node must stop its supervisor and report everything that is left."""
    findings: bytes = b""
    """The inputs and crashes of other nodes and of the user's state directory."""


@dataclasses.dataclass(frozen=True, slots=True)
class NodeReport:
    """Everything that happened on a node since its previous report."""

    number: int
    events: Sequence[str]
    """The lines of the event log of the node's supervisor."""
    ended_jobs: Sequence[str] = ()
    """The jobs that have no work left on this node, because they are complete or cannot run."""
    has_ended: bool = False
    """Whether the node's supervisor has ended."""
    findings: bytes = b""


def encode(header: Mapping[str, Any], parts: Sequence[bytes] = ()) -> bytes:
    """Return a message with this header and these binary parts."""
    line = json.dumps({"header": header, "sizes": [len(part) for part in parts]})
    return b"".join([line.encode(), b"\n", *parts])


def decode(message: object) -> tuple[dict[str, Any], list[bytes]]:
    """Return the header and the parts of a message. Raise NodeError if it is malformed."""
    if not isinstance(message, bytes) or (end := message.find(b"\n", 0, MAX_HEADER_BYTES)) < 0:
        raise NodeError("it sent a malformed message")
    try:
        record = json.loads(message[:end])
        header, sizes = dict(record["header"]), list(record["sizes"])
    except (ValueError, LookupError, TypeError, RecursionError) as error:
        raise NodeError("it sent a malformed message") from error
    parts, start = [], end + 1
    for size in sizes:
        if type(size) is not int or not 0 <= size <= len(message) - start:
            raise NodeError("it sent an incomplete message")
        parts.append(message[start : start + size])
        start += size
    return header, parts


def encode_order(order: Order) -> bytes:
    """Return an order as a message."""
    return _with_findings(order)


def decode_order(message: bytes) -> Order:
    """Return the order in a message."""
    header, (findings,) = decode(message)
    return Order(**header, findings=findings)


def encode_report(report: NodeReport) -> bytes:
    """Return a report as a message."""
    return _with_findings(report)


def decode_report(message: object) -> NodeReport:
    """Return the report in a message. Raise NodeError unless its fields have the right types."""
    match decode(message):
        case (
            {"number": int(at), "events": [*lines], "ended_jobs": [*jobs], "has_ended": bool(end)},
            [findings],
        ) if all(isinstance(text, str) for text in (*lines, *jobs)):
            return NodeReport(at, tuple(lines), tuple(jobs), end, findings)
    raise NodeError("it sent a malformed report")


def _with_findings(message: Order | NodeReport) -> bytes:
    header = {field.name: getattr(message, field.name) for field in dataclasses.fields(message)}
    return encode(header, [header.pop("findings")])
