r"""The input format of `agree`: a command sequence with one step per line, in `redis-cli` syntax.

    SET s 1 PX 5
    ~ 8
    INCRBY s 0
    2: BLPOP l 0.01
    RPUSH l "a\x00b"

`~ 8` waits for 8 ms. `2:` selects the second connection; the default is the first. `now+500ms` and
`now-2s` become Unix times. Any bytes are a valid input, and lines without a step are ignored.
The module `known` describes lines that begin with `#known`.
"""

from __future__ import annotations

import dataclasses
import re
import time
from collections.abc import Iterable, Sequence
from typing import Final

MAX_STEPS: Final = 80
"""The maximum number of steps that are read from one input."""
MAX_WAITS: Final = 8
MAX_WAIT_MS: Final = 40
CONNECTIONS: Final = 3
LASTING_MS: Final = 2000
"""The time to live from which a key is assumed to outlast its command sequence."""

_WORD: Final = re.compile(rb'"(?P<quoted>(?:[^"\\]|\\.)*)"?|(?P<plain>[^ \t\r]+)', re.DOTALL)
_ESCAPE: Final = re.compile(rb"\\(?:x([0-9A-Fa-f]{2})|(.))", re.DOTALL)
_PLAIN: Final = re.compile(rb"(?!~|[1-9]:)[!#-&(-\[\]-~]+")
_SPEAKER: Final = re.compile(rb"\s*([1-9]):\s*")
_WAIT: Final = re.compile(rb"\s*~\s*(\d{1,4})\s*")
_MOMENT: Final = re.compile(rb"now([+-]\d{1,9})(m?s)")
_UNITS: Final = {
    **dict.fromkeys((b"EXPIRE", b"EXPIREAT", b"SETEX", b"EX", b"EXAT"), 1000),
    **dict.fromkeys((b"PEXPIRE", b"PEXPIREAT", b"PSETEX", b"PX", b"PXAT"), 1),
}
"""For each command or option that is followed by a time, the unit of that time in milliseconds."""
_LETTERS: Final = {b"n": b"\n", b"r": b"\r", b"t": b"\t", b"a": b"\a", b"b": b"\b"}


@dataclasses.dataclass(frozen=True, slots=True)
class Send:
    """A step that sends a command. `speaker` is the number of the connection, starting at 1."""

    words: tuple[bytes, ...]
    speaker: int = 1


@dataclasses.dataclass(frozen=True, slots=True)
class Wait:
    """A step that waits for `ms` milliseconds."""

    ms: int


Step = Send | Wait


def parse(data: bytes) -> list[Step]:
    """Parse an input into at most `MAX_STEPS` steps."""
    steps: list[Step] = []
    waits = 0
    for line in data.split(b"\n"):
        if len(steps) == MAX_STEPS:
            break
        wait = _WAIT.fullmatch(line)
        if wait is not None:
            waits += 1
            if waits <= MAX_WAITS:
                steps.append(Wait(min(int(wait[1]), MAX_WAIT_MS)))
            continue
        speaker = _SPEAKER.match(line)
        words = split(line[speaker.end() :] if speaker else line)
        if words:
            number = 1 + (int(speaker[1]) - 1) % CONNECTIONS if speaker else 1
            steps.append(Send(words, number))
    return steps


def split(line: bytes) -> tuple[bytes, ...]:
    r"""Split a line into words, and decode C-style escapes in quoted words."""
    return tuple(
        found["plain"] if found["plain"] is not None else _ESCAPE.sub(_unescaped, found["quoted"])
        for found in _WORD.finditer(line)
    )


def write(steps: Iterable[Step]) -> bytes:
    """Format steps as an input. This is the inverse of `parse`."""
    return b"".join(line(step) + b"\n" for step in steps)


def line(step: Step) -> bytes:
    """Format one step as a line of an input, without the line end."""
    match step:
        case Wait(ms):
            return b"~ %d" % ms
        case Send(words, speaker):
            return (b"" if speaker == 1 else b"%d: " % speaker) + b" ".join(map(quoted, words))


def quoted(word: bytes) -> bytes:
    """Return a word as it is written in an input, quoted and escaped if necessary."""
    if _PLAIN.fullmatch(word) is not None:
        return word
    return b'"%b"' % b"".join(_escaped(byte) for byte in word)


def lines(data: bytes) -> list[bytes]:
    """Split an input at line feeds, keeping them, so that joining the lines returns the input."""
    return data.splitlines(keepends=True) if b"\r" not in data else _lines(data)


def at(words: Sequence[bytes], now_s: float) -> list[bytes]:
    """Replace relative times such as `now+5s` with Unix times in the same unit."""
    return [word if word[:3] != b"now" else _moment(word, now_s) for word in words]


def now() -> float:
    """Return the Unix time in seconds."""
    return time.time()


def life_ms(words: Sequence[bytes]) -> int:
    """Return the time to live that a command sets, if it is under `LASTING_MS`.

    Otherwise return 0.
    """
    upper = [word.upper() for word in words]
    numbers = [words[2:3]] if upper[0] in (b"PSETEX", b"PEXPIRE", b"HPEXPIRE") else []
    numbers += [words[index + 1 : index + 2] for index, word in enumerate(upper) if word == b"PX"]
    for number in numbers:
        if number and number[0].isdigit() and 0 < float(number[0]) < LASTING_MS:
            return int(number[0][-4:])
    return 0


def lives_ms(words: Sequence[bytes]) -> list[int]:
    """Return each expiry that a command specifies, in milliseconds from now."""
    upper = [word.upper() for word in words]
    named = [(upper[0].removeprefix(b"H"), words[2:3])]
    named += [(word, words[index + 1 : index + 2]) for index, word in enumerate(upper) if index]
    found = []
    for name, text in named:
        if name in _UNITS and text:
            moment = _MOMENT.fullmatch(text[0])
            if moment is not None:
                found.append(int(moment[1]) * (1000 if moment[2] == b"s" else 1))
            elif text[0].isdigit() and len(text[0]) < 10:
                found.append(int(text[0]) * _UNITS[name])
    return found


def _moment(word: bytes, now_s: float) -> bytes:
    found = _MOMENT.fullmatch(word)
    if found is None:
        return word
    unit = 1 if found[2] == b"s" else 1000
    return b"%d" % (int(now_s * unit) + int(found[1]))


def _lines(data: bytes) -> list[bytes]:
    return [part for part in re.split(rb"(?<=\n)", data) if part]


def _unescaped(found: re.Match[bytes]) -> bytes:
    if found[1] is not None:
        return bytes((int(found[1], 16),))
    return _LETTERS.get(found[2], found[2])


def _escaped(byte: int) -> bytes:
    if byte in b'"\\':
        return b"\\" + bytes((byte,))
    return bytes((byte,)) if 32 <= byte < 127 else b"\\x%02x" % byte
