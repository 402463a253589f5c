"""Decides whether Go's nil slices and maps stand for a null or for an empty value.

Both meanings are common, so the answer comes from calls whose result has to be a null.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.toolkit.program.operations import CLOSE, NEW, Operation
from fuzzfarm.targets.toolkit.program.wire import Request

MARK: Final = b" nil:"
_EMPTY: Final = {b"nil:bytes": b"x", b"nil:list": b"[ ]", b"nil:map": b"{ }"}
_SPARE_OBJECT: Final = 0xFFFF


def probes(operation: Operation, request: Request) -> list[Request]:
    """Return the calls that reveal the nulls of an operation, and disturb no object in use."""
    found: list[Request] = []
    for sample in operation.null_samples:
        probe = request._replace(arguments=(sample,))
        if operation.reads_stream:
            probe = probe._replace(number=_SPARE_OBJECT)
            creation, closing = (
                probe._replace(operation=f"{operation.owner}.{method}", arguments=())
                for method in (NEW, CLOSE)
            )
            found += (creation, probe, closing)
        else:
            found.append(probe)
    return found


def resolved(reply: bytes, request: Request, nulls: Callable[[], frozenset[bytes]]) -> bytes:
    """Return a reply without nils. `nulls` returns the words in the replies to the probes.

    >>> nulls = lambda: frozenset([b"nil:bytes"])
    >>> resolved(b"ok [ nil:bytes nil:list ]", Request("parse", 0, ()), nulls)
    b'ok [ null [ ] ]'
    """
    if request.number is None and reply == b"ok nil:list":
        return b"ok null"  # no function has an empty list as its result
    for word, empty in _EMPTY.items():
        reply = reply.replace(word, b"null" if word in nulls() else empty)
    return reply
