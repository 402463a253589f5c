"""Inputs that go through the specification: each type, its boundaries and its malformations."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.targets.resp.inputs.samples import ONE_ELEMENT, PING, SAMPLES, SIZED
from fuzzfarm.targets.resp.inputs.valid_frames import KINDS3

_INTEGERS: Final = (0, 1, -1, -2, 10, 1234567890, 2**31, 2**32, 2**53 + 1, 2**63 - 1, -(2**63))
_TEXTS: Final = (b"", b"a", b"Two  words", b" a ", b"-1", b"007", b"a:b:c", b"\xc3\xa9", b"\xff")
_PAYLOADS: Final = (*_TEXTS, b"\r\n", b"a\r\nb", b"a\r", b"\na", b"a\n", b"a\0b", b"$1\r\na")
_ERRORS: Final = (b"", b"ERR", b"ERR a", b"WRONGTYPE not a list", b"Some text", b"ERR \xc3\xa9")
_LINES: Final = {
    b"+": (*_TEXTS, b"OK", b"PONG", b"QUEUED", b"+a+"),
    b"-": (*_ERRORS, b"MOVED 1 localhost:6379", b"LOADING wait", b"NOAUTH log in"),
    b":": (*(b"%d" % number for number in _INTEGERS), b"+5", b"010"),
    b"(": (b"0", b"-1", b"+5", b"%d" % (2**64 + 1), b"%d" % -(3**90)),
    b",": b"0 -0.0 10 -1.5 +1.5 0.1 1e3 1.5E-3 2e+30 3.141592653589793 inf -inf nan".split(),
    b"#": (b"t", b"f"),
}
_ELEMENTS: Final = (
    b"+a\r\n", b"-ERR b\r\n", b":0\r\n", b"$1\r\nc\r\n", b"$0\r\n\r\n", b"$-1\r\n", b"*-1\r\n",
    b"*0\r\n", b"*2\r\n:1\r\n:2\r\n", b"*1\r\n*1\r\n:3\r\n", b"_\r\n", b"#f\r\n", b",0.5\r\n",
    b"(4\r\n", b"!5\r\nERR d\r\n", b"=5\r\ntxt:e\r\n", b"%0\r\n", b"%1\r\n+f\r\n:5\r\n", b"~0\r\n",
    b"~1\r\n:6\r\n", b"|1\r\n+g\r\n:7\r\n+h\r\n", b"$?\r\n;0\r\n", b"*?\r\n.\r\n",
)  # fmt: skip
_NO_NUMBERS: Final = (
    b"", b"-", b"--1", b"1-", b"1.0.", b"/", b":", b"x", b"1x", b"x1", b" 1", b"1 ", b"0_1",
    b"1\r", b"1\n", b"\n1", b"%d" % 2**63, b"%d" % (-(2**63) - 1), b"%d" % (2**64 + 1),
)  # fmt: skip
_NO_LINE_ENDS: Final = (b"\0\0", b"XY", b"\r\0", b"\rX", b"\0\n", b"X\n", b"\n\r", b"X\r\n", b"\n")


def examples(check: str) -> Iterable[bytes]:
    """Return the first inputs of a check."""
    if check == "parse":
        return dict.fromkeys((*valid(), *_incomplete(), *malformed()))
    if check == "chunks":
        return dict.fromkeys(_pipelines())
    # In `roundtrip`, the first byte selects the type, and the length a pair of look-alikes.
    decisions = [bytes([kind, 3, 1]) + b"\x05" * kind for kind in range(KINDS3)]
    return [*decisions, *(limit.encode() for limit in SIZED)]


def _sized(kind: bytes, payload: bytes) -> bytes:
    return b"%b%d\r\n%b\r\n" % (kind, len(payload), payload)


def _command(*words: bytes) -> bytes:
    return b"*%d\r\n" % len(words) + b"".join(_sized(b"$", word) for word in words)


def valid() -> Iterator[bytes]:
    """Yield valid frames, the simple ones first."""
    yield from (sample.frame for sample in SAMPLES.values())
    yield from _ELEMENTS
    for kind, lines in _LINES.items():
        yield from (kind + line + b"\r\n" for line in lines)
    for payload in _PAYLOADS:
        yield _sized(b"$", payload)
        yield _command(b"ECHO", payload)
        yield _sized(b"=", b"mkd:" + payload)
    yield from (_sized(b"!", text) for text in (*_ERRORS, b"ERR a\r\nb"))
    for element in _ELEMENTS:
        yield b"*3\r\n:8\r\n%b:9\r\n" % element
        yield b"%%2\r\n+k\r\n%b+l\r\n:9\r\n" % element
        yield b"%%1\r\n%b:9\r\n" % element
        yield b"~2\r\n%b:9\r\n" % element
    for keys in ("aa", "aab", "aba", "baa", "aaa"):  # each way in which up to three keys repeat
        pairs = (b"+%b\r\n:%d\r\n" % (key.encode(), at) for at, key in enumerate(keys, 1))
        yield b"%%%d\r\n" % len(keys) + b"".join(pairs)
        yield b"~%d\r\n" % len(keys) + b"".join(b"+%b\r\n" % key.encode() for key in keys)
    yield from (b">1\r\n+a\r\n", b">2\r\n+a\r\n*1\r\n:1\r\n", b"|0\r\n:1\r\n")
    yield from (b"PING\r\n", b"get Key\r\n", b"SET  a  1\r\n", _command(b"get", b"Key"))
    for count in (2, 9, 10, 64, 300):
        yield _command(b"DEL", *(b"k%d" % number for number in range(1, count)))
    for size in (9, 10, 100, 256, 1024, 4096, 20_000):
        yield _command(b"ECHO", (b"abcdefg" * size)[:size])
    yield _command(b"ECHO", bytes(range(256)))
    yield from (b"+" + b"a" * size + b"\r\n" for size in (128, 256, 2048))


def _incomplete() -> Iterator[bytes]:
    yield from (PING[:size] for size in range(len(PING)))
    for element in _ELEMENTS:
        yield from (element[:-1], element[:-2])


def _pipelines() -> Iterator[bytes]:
    """Yield frames with others after them, which show a wrong end and any state that is left."""
    for element in _ELEMENTS:
        yield element * 2 + b":9\r\n"
        yield b"*2\r\n%b:8\r\n:9\r\n" % element
    for header in (b"%2", b"~4", b">4", b"|2"):
        yield header + b"\r\n+a\r\n:1\r\n$1\r\nb\r\n:2\r\n:9\r\n"
    yield b"%2\r\n+a\r\n%1\r\n+b\r\n:1\r\n+c\r\n*1\r\n:2\r\n:9\r\n"
    yield from (SAMPLES[form].frame + b":9\r\n" for form in ("$?", "*?", "%?", "~?"))
    yield from (_command(b"GET", key) + PING for key in (b"", b"k", b"a\r\nb", b"\xc3\xa9" * 5))
    yield b"GET a\r\nGET b\r\n" + PING
    # This is more than the buffers of most parsers hold before they are compacted.
    yield b"".join(_command(b"ECHO", bytes([letter]) * 4000) for letter in b"abcde")


def malformed() -> Iterator[bytes]:
    """Yield frames with one flaw each, which a parser that overlooks the flaw can complete."""
    for line in _NO_NUMBERS:
        yield b":%b\r\n" % line
        yield b"*%b\r\n$1\r\na\r\n" % line
        yield b"*1\r\n$%b\r\na\r\n" % line
    for line in (b"", b"x", b"1.0.", b" 1", b"1_0"):
        yield from (kind + line + b"\r\n" for kind in (b",", b"(", b"%", b"~"))
    # A negative length leads back into the stream, or counts from its end.
    for length in (*range(-9, -1), -12, -16):
        yield b"$%d\r\nabcdefghijklmnopq\r\n" % length
        yield b"*1\r\n$%d\r\nabcdefghijklmnopq\r\n" % length
        yield b"*9\r\n$%d\r\n" % length
    for header in (b"$-2", b"!-2", b"=-2", b"*-2", b"*-3", b"*-100", b"%-2", b"~-2", b">-2"):
        yield from (header + b"\r\n", ONE_ELEMENT + header + b"\r\n")
    for end in _NO_LINE_ENDS:
        yield from (b"*1\r\n$1\r\na" + end, b"*2\r\n$1\r\na%b$1\r\nb\r\n" % end)
    for start in (b"$0\r\n", b"*1\r\n$0\r\n", b"$1\r\na", b"!1\r\na", b"=5\r\ntxt:a"):
        yield from (start + b"\0\0", start + b"XY\r\n")
    for kind in (b"\0", b" ", b"&", b")", b"?", b"a", b"\xff", b"+", b":"):
        yield from (kind + b"1\r\n$1\r\na\r\n", ONE_ELEMENT + kind + b"1\r\na\r\n")
    for line in (b"+a\nb", b"+a\rb", b"-a\nb", b"-a\rb", b"", b"*2\r\n?", b"*2\r\n$x"):
        yield line + b"\r\n"
    for line in (b"_a", b"_0", b"_ ", b"#", b"#a", b"#g", b"#x", b"#T", b"#tt", b"#1"):
        yield ONE_ELEMENT + line + b"\r\n"
    yield from (_sized(b"=", payload) for payload in (b"", b"txt", b"txt a", b"txt;a", b"t:abc"))
    for frame in (b"*0\r\n", b"*-1\r\n", b"*1\r\n$-1\r\n", b"*2\r\n$3\r\nGET\r\n$-1\r\n"):
        yield from (frame, frame + PING)
    yield from (ONE_ELEMENT + PING, b"*1\r\n$-1\r\n\r\n", b"*1\n$1\na\n")
