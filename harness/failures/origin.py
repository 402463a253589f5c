"""Finds where a failure began: the link of its chain, or the member of a group, that identifies it.

An error that is caught and re-raised as another is still the same bug, so the earliest cause
identifies it. An independent error that occurs while another one is handled is a separate bug.
"""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Iterator, Sequence

from fuzzfarm.harness.failures.failure import Failure, Frame, is_remote
from fuzzfarm.harness.failures.frames import Sieve
from fuzzfarm.harness.failures.statement import raises

_OF_OPERATION = re.compile(r"[A-Z]+ /.*: (\w+)")


def links(failure: Failure) -> Iterator[Failure]:
    """Yield the failure, its causes and contexts, and the members of its groups, nearest first."""
    yield failure
    for link in (*failure.chain, *failure.members):
        yield from links(link)


def resolved(failure: Failure) -> Failure:
    """Replace each remote traceback in the chain with the error that it describes, with the remote
    frames.
    """
    chain = list(failure.chain)
    for at, link in enumerate(chain):
        if is_remote(link.type) and link.frames:
            effect = chain[at - 1] if at else failure
            chain[at] = dataclasses.replace(effect, frames=link.frames, chain=(), via="cause")
    return dataclasses.replace(failure, chain=tuple(chain))


def origin(failure: Failure, sieve: Sieve) -> Failure:
    """Return the link that identifies the failure: the earliest cause with a frame that `sieve`
    selects.
    """
    for kind in ("hang", "oracle"):  # these win, whatever they were re-raised as
        found = next((link for link in links(failure) if link.kind == kind), None)
        if found is not None:
            return found
    # Handlers near the limit hit it again, so only the deepest stack shows where the recursion is.
    limits = [link for link in links(failure) if link.type == "RecursionError"]
    if limits:
        return max(limits, key=lambda link: len(link.frames))
    return _furthest(failure, sieve)


def replaced_error(failure: Failure) -> Failure | None:
    """Return the exception behind a violation with the key `METHOD /PATH: TYPE`, or None.

    A web application has such a crash for each operation in which only libraries have failed.
    """
    found = _OF_OPERATION.fullmatch(failure.about)
    if found is None or not failure.chain:
        return None
    error = dataclasses.replace(failure.chain[0], chain=failure.chain[1:], via="")
    types = (link.type.rpartition(".")[2] for link in links(error))
    return error if found[1] in types else None


def with_group_calls(failure: Failure, member: Failure) -> Failure:
    """Return a member of an exception group with the calls that led to its groups before its own.

    A member's traceback begins where it was caught. Any other link is returned as it is.
    """
    groups = _groups_around(failure, member) or []
    outer = [frame for group in groups for frame in group.frames]
    return dataclasses.replace(member, frames=(*outer, *member.frames)) if outer else member


def causes(failure: Failure) -> Iterator[Failure]:
    """Yield the errors inside a failure's exception groups, at any depth, without the groups."""
    group = next((link for link in (failure, *failure.chain) if link.members), None)
    for member in group.members if group else ():
        yield from causes(member) if member.members else (member,)


def _groups_around(failure: Failure, wanted: Failure) -> list[Failure] | None:
    """Return the groups that contain a link, outermost first; None if the failure lacks it."""
    for link in (failure, *failure.chain):
        if link is wanted:
            return []
        for member in link.members:
            if (inner := _groups_around(member, wanted)) is not None:
                return [link, *inner]
    return None


def _furthest(failure: Failure, sieve: Sieve) -> Failure:
    best = outer = failure
    for link in (failure, *failure.chain):
        if link.via == "context" and _is_new(outer, link, sieve):
            break
        outer = link
        if link.members:
            return _first([_furthest(member, sieve) for member in link.members], sieve)
        if sieve.names(link.frames):
            best = link
    return best


def _first(members: Sequence[Failure], sieve: Sieve) -> Failure:
    """Return the member that identifies a group.

    The choice ignores their order, because tasks finish in any order.
    """

    def rank(member: Failure) -> tuple[object, ...]:
        functions = [(frame.module, frame.function) for frame in member.frames[-1:]]
        cancelled = member.type.endswith("CancelledError")
        return (not sieve.names(member.frames), cancelled, member.type, functions, member.message)

    return min(members, key=rank)


def _is_new(outer: Failure, inner: Failure, sieve: Sieve) -> bool:
    """Return whether `outer` is an independent error that occurred while `inner` was being handled.

    `outer` merely reports `inner` if the handler raised it, directly or through a function that
    only raises.
    """
    names = sieve.names(outer.frames, also_raisers=True)
    if not names or not inner.frames:
        return False
    last = names[-1].statement
    reach = 0 if not last else 1 if raises(last) else -1
    handler = _call(inner.frames[0])
    after = next(
        (n for n, frame in enumerate(reversed(outer.frames)) if _call(frame) == handler), None
    )
    if after is None:
        return False
    return sum(map(sieve.ours, outer.frames[len(outer.frames) - after :])) > reach


def _call(frame: Frame) -> tuple[str, str, str]:
    return frame.module, frame.function, frame.file
