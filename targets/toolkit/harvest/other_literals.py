"""Extracts the strings and the byte arrays from tests in languages other than Python."""

from __future__ import annotations

import functools
import itertools
import re
import time
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.support.secrets.secret_detector import is_secret_identifier

LEXERS: Final = {
    **dict.fromkeys((".c", ".cc", ".cpp", ".cxx", ".h", ".hpp"), "cpp"),
    **dict.fromkeys((".js", ".mjs", ".cjs", ".jsx"), "javascript"),
    **dict.fromkeys((".ts", ".mts", ".cts", ".tsx"), "typescript"),
    **{".rs": "rust", ".go": "go", ".java": "java", ".kt": "kotlin", ".cs": "csharp"},
    **{".rb": "ruby", ".swift": "swift", ".zig": "zig"},
}
"""The name of Pygments's lexer for each suffix."""
LIMIT_S: Final = 3.0
"""The CPU time at which the rest of a file is left out. Only malformed code takes that long."""
_LITERAL: Final = re.compile(
    rb'''(?s)r(\#*)"(?P<rust>.*?)"\1|R"([^(]*)\((?P<cpp>.*?)\)\3"'''
    rb'''|(?<!\\)("""|["'`])(?P<quoted>(?:[^\\]|\\.)*?)\5'''
)
_ESCAPE: Final = re.compile(
    rb"(?s)\\(?:x(?P<hex>[0-9a-fA-F]{1,2})|(?P<octal>[0-3][0-7]{2}|[0-7]{1,2})|\r?\n\s*"
    rb"|(?P<code>u\{[0-9a-fA-F]{1,6}\}|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8})|(?P<letter>.))"
)
_LETTERS: Final = bytes.maketrans(b"abefnrtv", b"\a\b\x1b\f\n\r\t\v")
_NO_INPUT: Final = re.compile(
    r"\b(?:from|import|require|describe|it|test|Run|(?:Error|Fatal|Log|Skip)f?|f?printf|panic"
    r"|e?println|include_\w+|env|feature|reason)[\s!(=]*(?:stderr,\s*)?$"
)
"""The code before the name of a module or a test, or before a message."""
_NAME: Final = re.compile(r"""(\w+)["'\]]*\s*(?::[ \w&']*|string\s*)?[:=,]+\s*$""")
"""The name of the variable, field or key that the next literal is the value of."""
_GO_PLUMBING: Final = re.compile(r"(?ms)^import \(.*?\)|^func Fuzz(?:[^\n]*\}$|.*?^\})")
_LONG_RUN: Final = re.compile(r"\b(?:\w++[\s*&]++){100,}+|\b\w{200,}+(?=[\s(])|\s{500,}+")
"""Texts on which the lexers for C and JavaScript take quadratic time."""


@functools.lru_cache(maxsize=1024)  # the harnesses of a project read the same tests
def in_source(text: str, suffix: str) -> tuple[bytes, ...]:
    r"""Return the literals in source code. Those that are joined count as one.

    >>> in_source('f("a\\n" "b", x); uint8_t d[] = {0x00, 97, 0x73, 0x6d};', ".c")
    (b'a\nb', b'\x00asm')
    """
    if suffix == ".go":
        text = _GO_PLUMBING.sub("", text)
    text = _LONG_RUN.sub(" ", text)
    found = []
    for kind, group in itertools.groupby(_tokens(text, suffix), key=lambda token: token[0]):
        _, starts, words = zip(*group, strict=True)
        if not kind or (kind == "numbers" and len(words) < 7):
            continue
        before = text[max(starts[0] - 60, 0) : starts[0]]
        name = _NAME.search(before)
        if _NO_INPUT.search(before) or (name and is_secret_identifier(name[1])):
            continue
        code = "".join(words)
        found.append(_string(code.encode(), suffix) if kind == "string" else _array(code))
    return tuple(filter(None, found))


def _tokens(text: str, suffix: str) -> Iterator[tuple[str, int, str]]:
    """Yield each token with the kind of literal that it may be a part of, and its offset."""
    from pygments.lexers import get_lexer_by_name  # only a harvest that is not cached needs it
    from pygments.token import Comment, Number, String

    until_s = time.process_time() + LIMIT_S
    for start, kind, word in get_lexer_by_name(LEXERS[suffix]).get_tokens_unprocessed(text):
        # Lexers take quadratic time on a comment or a string that is never closed.
        if word in ("/", '"', "'") and time.process_time() > until_s:
            return
        if kind in String and kind not in (String.Doc, String.Char, String.Regex):
            yield "string", start, word
        elif kind in Number or word == ",":
            yield "numbers", start, word
        elif word.strip() not in ("", "+", "u8") and kind not in Comment:
            yield "", start, word


def _string(code: bytes, suffix: str) -> bytes:
    parts = []
    for found in _LITERAL.finditer(code):
        is_raw = found.lastgroup != "quoted" or (suffix == ".go" and found[0].startswith(b"`"))
        content = found[found.lastgroup or 0]
        parts.append(content if is_raw else _ESCAPE.sub(_unescaped, content))
    return b"".join(parts)


def _unescaped(found: re.Match[bytes]) -> bytes:
    if found["hex"] or found["octal"]:
        return bytes([int(found["hex"], 16) if found["hex"] else int(found["octal"], 8)])
    if found["code"]:
        code = min(int(found["code"][1:].strip(b"{}"), 16), 0x10FFFF)
        return chr(code).encode("utf-8", "surrogatepass")
    return (found["letter"] or b"").translate(_LETTERS)


def _array(code: str) -> bytes:
    """Return the bytes in a list of numbers. Without a hexadecimal one, it is hardly an input."""
    try:
        return bytes(int(it, 0) for it in code.strip(",").split(",")) if "0x" in code else b""
    except ValueError:
        return b""
