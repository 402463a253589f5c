"""A project whose RESP parser is its subject of the target `resp`.

The target's seeds show each bug, so that every search finds them without luck.
"""

from __future__ import annotations

import dataclasses
import enum
import pathlib

PLACES = ("lab.wire:parse", "lab.frames:parse", "lab.wire:decode")
LIMIT_BYTES = 8192
"""A limit that the rules allow, so that only the comparison with a base can object to it."""
_PARSER = r"""import re


def {name}(data):
    {first_statement}
    try:
        value, end = _frame(data, 0, 0)
    except EOFError:
        return None
    if value is not None and data[0] in {rejected_types!r}:
        raise ValueError("unwanted reply")
    return value, {progress}


def _frame(data, start, depth):
    stop = data.find(b"\r\n", start)
    if stop < 0:
        raise EOFError
    kind, line, end = data[start : start + 1], data[start + 1 : stop], stop + 2
    if depth > 40 or not re.fullmatch(rb"[-+][^\r\n]*|:-?\d+|[$*](-1|\d+)", kind + line):
        raise ValueError("bad header")
    if kind in b"+-":
        return line, end
    if len(line) > 20 or not -(2**63) <= int(line) < 2**63:
        raise ValueError("bad number")
    number = int(line)
    if kind == b":":
        return number, end
    if number < 0:
        return None, end
    if kind == b"*":
        items = []
        for _ in range(number):
            item, end = _frame(data, end, depth + 1)
            items.append(item)
        return items, end
    if number > {limit}:
        raise ValueError("long string")
    if len(data) < end + number + 2:
        raise EOFError
    if not data.startswith(b"\r\n", end + number):
        raise ValueError("bad ending")
    return data[end : end + number], end + number + 2
"""


class Sample(enum.Enum):
    """The parser's reaction to every input, and so to its sample. The value is its code."""

    ANSWERED = "data = bytes(data)"
    RAISES = "data = bytes(buffer)"
    REJECTED = "raise ValueError('closed')"


class Replies(enum.Enum):
    """The types of top-level frames that the parser wrongly rejects.

    It always reads a null, because a misread null has a crash ID of its own.
    """

    READ = b""
    SOME_REJECTED = b":"
    ALL_REJECTED = b":+$"
    """On first contact, this looks like a correct parser of commands."""


@dataclasses.dataclass(frozen=True)
class Version:
    sample: Sample = Sample.ANSWERED
    replies: Replies = Replies.READ
    has_limit: bool = False
    declares_limit: bool = False
    declares_strict: bool = False
    """Whether it declares a feature that always holds, and that no bug needs."""
    returns_rest: bool = False
    place: str = PLACES[0]

    @property
    def features(self) -> tuple[bool, ...]:
        return self.declares_limit, self.declares_strict

    @property
    def ignores_limit(self) -> bool:
        return self.declares_limit and not self.has_limit

    def rejects_more_replies_than(self, other: Version) -> bool:
        return set(self.replies.value) > set(other.replies.value)


def write(version: Version, folder: pathlib.Path) -> None:
    """Replace the parser and its settings."""
    module, name = version.place.split(":")
    (folder / "lab").mkdir(exist_ok=True)
    for file in folder.glob("lab/*.py"):
        file.unlink()
    (folder / "lab/__init__.py").touch()
    source = _PARSER.format(
        name=name,
        first_statement=version.sample.value,
        rejected_types=version.replies.value,
        progress="data[end:]" if version.returns_rest else "end",
        limit=LIMIT_BYTES if version.has_limit else "2**63",
    )
    (folder / f"{module.replace('.', '/')}.py").write_text(source)
    entry = f'code = "{version.place}"'
    if version.declares_limit:
        entry += f", max-bulk-bytes = {LIMIT_BYTES}"
    if version.declares_strict:
        entry += ", strict = true"
    (folder / "pyproject.toml").write_text(
        f'[project]\nname = "lab"\nversion = "1"\n\n[tool.fuzzfarm.subjects]\nresp = {{{entry}}}\n'
    )
