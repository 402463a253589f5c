"""Represents forms as plain data, and splits an input into its Content-Type line and its body."""

from __future__ import annotations

import dataclasses


@dataclasses.dataclass(frozen=True, slots=True)
class Form:
    """A parsed form: (name, value) fields and (name, file name, content) files.

    They are separate because every implementation keeps the order within each group, but not all
    keep the order between the groups.
    """

    fields: tuple[tuple[bytes, bytes], ...]
    files: tuple[tuple[bytes, bytes, bytes], ...] = ()


def split(data: bytes) -> tuple[bytes, bytes]:
    """Return the Content-Type value, which is the first line of an input, and the body."""
    content_type, _, body = data.partition(b"\n")
    return content_type.removesuffix(b"\r"), body
