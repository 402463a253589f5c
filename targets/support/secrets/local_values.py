"""Recognizes the values of local files in other text, unless the project's own files have them."""

from __future__ import annotations

import binascii
import collections
import contextlib
import functools
import pathlib
import re
from collections.abc import Callable, Iterable, Iterator
from typing import Final

from fuzzfarm.targets.support.secrets import file_values, local_files, secret_spellings
from fuzzfarm.targets.support.secrets.local_files import Boundary
from fuzzfarm.targets.support.secrets.matches import Found, folded
from fuzzfarm.targets.support.secrets.secret_detector import (
    SHORTEST,
    Suspicion,
    embedded,
    is_common,
    is_credential,
    is_ordinary,
    keys_in,
    suspicion_of,
)

SHORTEST_PART: Final = 8
"""The length from which a text counts if it occurs anywhere in a local file."""
MOST_SECRETS: Final = 256
"""The number of one file's values that are masked. Every command has to index them."""
LONGEST_SECRET: Final = 4096
FEW_BYTES: Final = 50_000
"""The size up to which the local files are searched before the project, which may be large."""
_VERSION: Final = r"v?\d+\.\d+[\w.]*[+-]"
_WORD: Final = r"[^\W_]+"


class PublicText:
    """The content of the project's own files, which is read when it is first needed."""

    def __init__(self, files: Callable[[], Iterable[str]]) -> None:
        self._files = files
        self.has = functools.cache(self._has)
        """Return whether the files contain a text, in any case."""

    @functools.cached_property
    def _text(self) -> str:
        parts, left_bytes = [], local_files.MOST_BYTES
        for file in self._files():
            data = local_files.content(file, min(left_bytes, file_values.MOST_PARSED_BYTES))
            left_bytes -= len(data)
            parts.append(folded(data.decode(errors="replace")))
            if not left_bytes:
                break
        return "\0".join(parts)

    @functools.cached_property
    def _words(self) -> set[str]:
        return set(re.findall(_WORD, self._text))

    def _has(self, text: str) -> bool:
        text = folded(text)
        # The index costs as much as some hundred searches.
        if self.has.cache_info().currsize > 200:
            if text in self._words:
                return True
            if not self._words.issuperset(re.findall(_WORD, text)):
                return False
        return text in self._text


class LocalValues:
    """The values in some local files."""

    def __init__(self, boundary: Boundary, public: PublicText | None = None) -> None:
        self._boundary = boundary
        self.public = public or PublicText(lambda: local_files.tracked_files(boundary))
        self._values: dict[str, list[file_values.Value]] = {}
        self._contents: dict[str, bytes] = {}
        self._allowed: set[str] = set()
        self._lengths: dict[str, set[int]] = collections.defaultdict(set)
        """The lengths of the indexed values, by their first characters."""
        self._files: dict[str, str] = {}
        """The file of each indexed value."""

    def read(self, path: str) -> None:
        """Take in a file, so that `secrets` and `index` can be called for it."""
        data = local_files.content(path)
        values = file_values.of(path, data)
        if data.startswith(file_values.SQLITE):  # the latest rows are only in the log
            log = local_files.content(f"{path}-wal")
            data, values = data + log, values + file_values.of("", log)
        self._allowed |= {value.text for value in values if self._boundary.allows(value.name)}
        self._values[path] = [value for value in values if value.text not in self._allowed]
        if sum(map(len, self._contents.values())) < local_files.MOST_BYTES:
            self._contents[path] = data

    def secrets(self, path: str) -> tuple[str, ...]:
        """Return the values of a file that are so distinctive that they can be masked anywhere."""
        is_outside = not pathlib.Path(path).is_relative_to(self._boundary.root)
        named: list[str] = []
        others: list[str] = []
        for name, text, is_in_code in self._values[path]:
            # A program outside the project is usually the harness or the code under test.
            if not (is_in_code and is_outside) and SHORTEST <= len(text) <= LONGEST_SECRET:
                if is_credential(text, suspicion_of(name)) and not is_ordinary(text):
                    named.append(text)
                elif len(others) < MOST_SECRETS:
                    others += _unnamed_secrets(name, text)
        texts = list(dict.fromkeys(named + others))[:MOST_SECRETS]
        return tuple(text for text in texts if not self.public.has(text))

    def index(self, path: str, *, with_code: bool) -> None:
        """Let `find` recognize a file's values. Without `with_code`, programs give only secrets."""
        texts = list(self.secrets(path))
        for name, text, is_in_code in self._values[path]:
            is_word = len(text) < SHORTEST_PART and text.isalpha()
            if (with_code or not is_in_code) and not (is_word or is_common(text)):
                texts.append(text.strip())
            elif text.isdigit() and suspicion_of(name) >= Suspicion.LIKELY:
                texts.append(text)
        for text in texts:
            as_bytes = text.encode(errors="replace").decode("latin-1")
            for form in {folded(text), folded(as_bytes)}:
                if len(text) >= SHORTEST:
                    self._lengths[form[:SHORTEST]].add(len(form))
                    self._files[form] = path

    def find(self, text: str) -> Iterator[Found]:
        """Yield the indexed values in a text, each with the path of its file."""
        text = folded(text)
        for start in range(len(text) - SHORTEST + 1):
            for length in self._lengths.get(text[start : start + SHORTEST], ()):
                value = text[start : start + length]
                if value in self._files and not self.public.has(value):
                    yield Found(start, start + len(value), self._files[value])

    def trace(self, text: str) -> list[Found]:
        """Return the results of `find`, and the parts that were cut from a file or recoded."""
        found = list(self.find(text))
        covered = {at for start, end, _ in found for at in range(start, end)}
        for pattern in (r"[^\W_]{8,}", r"[\w+/%.~-]{8,}=*", r"(?s)\A.{8,}"):
            for part in re.finditer(pattern, text):
                if covered.isdisjoint(range(*part.span())) and (file := self._origin(part[0])):
                    found.append(Found(*part.span(), file))
                    if part[0].isalnum() and not keys_in(text):
                        continue  # the word may be only one of a longer value
                    covered.update(range(*part.span()))
        return found

    def _origin(self, text: str) -> str:
        if sum(map(len, self._contents.values())) < FEW_BYTES and not self._file_with(text):
            return ""
        if len(set(text)) <= 3 or is_common(text) or self.public.has(text):
            return ""
        if any(text in allowed for allowed in self._allowed):
            return ""
        return self._file_with(text)

    def _file_with(self, text: str) -> str:
        for form in _recodings(text):
            for path, data in self._contents.items():
                if len(form) >= SHORTEST_PART and form in data:
                    return path
            for found in self.find(form[:LONGEST_SECRET].decode("latin-1")):
                return found.variable
        return ""


def _unnamed_secrets(name: str, text: str) -> list[str]:
    # Build tools write the version and the commit to an ignored module, and reports need both.
    is_version = re.search(r"(?i)version|commit|revision", name) or re.match(_VERSION, text)
    if is_version or is_ordinary(text):
        return list(embedded(text))
    return [*embedded(text), *keys_in(text)]


def _recodings(text: str) -> Iterator[bytes]:
    """Yield the forms that a text may have had in a file."""
    yield from (reading.encode(errors="replace") for reading in secret_spellings.readings(text))
    with contextlib.suppress(ValueError):
        yield bytes.fromhex(text)
    with contextlib.suppress(ValueError):
        standard = text.replace("-", "+").replace("_", "/").rstrip("=")
        yield binascii.a2b_base64(standard + "=" * (-len(standard) % 4), strict_mode=True)
    with contextlib.suppress(ValueError):
        data = text.encode("latin-1")
        encoded = binascii.b2a_base64(data, newline=False)
        yield from (data, data.hex().encode(), encoded)
        yield encoded.replace(b"+", b"-").replace(b"/", b"_")
