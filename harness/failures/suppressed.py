"""Finds the exception that a check has replaced with `raise Violation(...) from None`."""

from __future__ import annotations


def suppressed_by(error: BaseException, most_links: int) -> BaseException | None:
    """Return the nearest exception, other than a violation, that a violation's chain hides."""
    link, is_hidden = error, False
    for _ in range(most_links):
        if not isinstance(getattr(link, "oracle", None), str):
            return link if is_hidden else None
        is_hidden |= link.__suppress_context__ and link.__cause__ is None
        earlier = link.__context__ if link.__cause__ is None else link.__cause__
        if earlier is None:
            break
        link = earlier
    return None
