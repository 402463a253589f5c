"""Estimates whether a text in a dangerous call comes from the input or from the code.

Nothing tracks the flow of data. A text counts as the input's if the input contains it and the
constants of the calling code do not. That is enough to withhold a call, but never to report one.
"""

from __future__ import annotations

import binascii
import contextlib
import functools
import itertools
import re
import urllib.parse
from collections.abc import Iterable, Iterator
from types import CodeType, FrameType, FunctionType
from typing import Any, Final

SEVEN_BITS: Final = bytes(range(128)) * 2
"""The table with which `FuzzedDataProvider` turns bytes into ASCII text."""
_BASE64: Final = re.compile(rb"[\w+/-]{12,}")
_URL_SAFE: Final = bytes.maketrans(b"-_", b"+/")
_MAX_MATCH: Final = 64
_MAX_ITEMS: Final = 2000
_MAX_DEPTH: Final = 4

_of_modules: Final[dict[str, str]] = {}


def as_bytes(text: str | bytes) -> bytes:
    """Return text as UTF-8, whatever surrogates it has."""
    if isinstance(text, bytes):
        return text
    try:
        return text.encode("utf-8", "surrogateescape")
    except UnicodeEncodeError:
        return text.encode("utf-8", "surrogatepass")


class InjectionEvidence:
    """The input of an execution, and the frames of the code under test that make a call."""

    def __init__(self, values: Iterable[object], frames: list[FrameType]) -> None:
        self._values, self._frames = values, frames

    @functools.cached_property
    def _input(self) -> bytes:
        """The input in each of its usual decodings, in lower case."""
        data = b"\xff".join(map(as_bytes, _texts(tuple(self._values), 0)))
        narrow = data.translate(SEVEN_BITS)
        views = [data, narrow, data.replace(b"\0", b""), urllib.parse.unquote_to_bytes(narrow)]
        views.append(narrow.replace(b"\\", b"/").replace(b"....//", b"../"))
        if data.startswith(b'{"'):  # requests are stored as JSON, and their bodies are JSON again
            views += [once := _unescaped(data), _unescaped(once)]
        for run, skipped in itertools.product(_BASE64.findall(narrow), range(4)):
            with contextlib.suppress(binascii.Error):
                views.append(binascii.a2b_base64(run[skipped:].translate(_URL_SAFE) + b"=="))
        return b"\xff".join(views).lower()

    @functools.cached_property
    def constants(self) -> str:
        """The strings in the calling functions and in their modules, separated by NUL."""
        codes = {frame.f_code for frame in self._frames}
        modules = {frame.f_code.co_filename: frame.f_globals for frame in self._frames}
        for file, names in modules.items():
            if file not in _of_modules:
                _of_modules[file] = _joined(it for name, it in names.items() if name[:2] != "__")
        return "\0".join([*map(_of_code, codes), *(_of_modules[file] for file in modules)])

    def in_input(self, text: str | bytes) -> bool:
        """Return whether the input contains the text."""
        return as_bytes(text).lower() in self._input

    def is_foreign(self, text: str) -> bool:
        """Return whether the input contains the text and the code does not."""
        return self.in_input(text) and text not in self.constants

    def is_foreign_word(self, word: str) -> bool:
        """Return whether the input contains the word, and the code has it at most inside others."""
        if not self.in_input(word):
            return False
        return not re.search(rf"(?<!\w){re.escape(word)}(?!\w)", self.constants)

    def start_in_input(self, text: str) -> str:
        """Return the longest start of the text that the input contains, up to a limit."""
        length = 0
        while length < min(len(text), _MAX_MATCH) and self.in_input(text[: length + 1]):
            length += 1
        return text[:length]


def _unescaped(data: bytes) -> bytes:
    return re.sub(rb'\\(["\\/n])', lambda it: it[1].replace(b"n", b"\n"), data)


@functools.lru_cache(maxsize=1024)
def _of_code(code: CodeType) -> str:
    return _joined([code])


def _joined(values: Iterable[object]) -> str:
    texts = (text for value in list(values) for text in _texts(value, 0))
    return "\0".join(it if isinstance(it, str) else it.decode(errors="replace") for it in texts)


def _texts(value: Any, depth: int) -> Iterator[str | bytes]:
    """Yield the strings in a value. No method of the code under test is called."""
    kind = type(value)
    parts: Iterable[object] = ()
    if kind is str or kind is bytes:
        yield value
    elif kind is FunctionType:
        parts = (value.__code__, value.__defaults__)
    elif kind is CodeType:
        parts = value.co_consts
    elif kind is dict:
        parts = itertools.chain(*value.items())
    elif kind in (tuple, list, set, frozenset):
        parts = value
    elif issubclass(kind, type):
        parts = [it for name, it in vars(value).items() if name != "__doc__"]
    if depth < _MAX_DEPTH:
        for part in list(itertools.islice(parts, _MAX_ITEMS)):
            yield from _texts(part, depth + 1)
