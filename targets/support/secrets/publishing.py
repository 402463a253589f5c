"""Decides what may leave this machine in an issue, a comment, a report, an artifact or a corpus.

Publishers call `published` before they cut or escape a text, because a secret would not be
recognized afterwards. Crashes and events are masked by the same rules when they are stored or read.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import AnyStr

from fuzzfarm.targets.support.secrets import credential_fields, masking, secret_spellings
from fuzzfarm.targets.support.secrets.masking import Masker
from fuzzfarm.targets.support.secrets.matches import Found
from fuzzfarm.targets.support.secrets.secret_detector import is_ordinary

_SOURCE_LINES = r'(?m)^([ |]*)File ".*", line \d+.*\n(\1  .*(?:\n\1  (?!\w+ = ).*)*)'
_SEVEN_BITS = bytes(byte & 0x7F for byte in range(256))


def published(content: AnyStr, *, is_raw: bool = False) -> AnyStr:
    """Return a text with `***` for each secret, or an input with `*` for each secret byte.

    An input that comes back changed does not replay, so a corpus or an export leaves it out.
    `is_raw` marks output of the code under test that is not part of a crash or an event, and whose
    credential-like fields are therefore still to be hidden.

    >>> published("GET /?api_key=made-up&page=2", is_raw=True)
    'GET /?api_key=***&page=2'
    """
    if isinstance(content, bytes):
        return masking.hidden(content)
    return masker_with(field_values(content) if is_raw else ()).text(content)


def field_values(*outputs: str, public: str = "", sent: bytes = b"") -> set[str]:
    """Return the values of the credential-like fields in output of the code under test.

    A field never spans two outputs, so a name at the end of one does not hide the next.
    Values in source lines, in the text `public` or in the fuzzer's input `sent` are left out.
    """
    fields = [field for output in outputs for field in credential_fields.find(output)]
    if not fields:
        return set()
    known = [public, *(lines for _, lines in re.findall(_SOURCE_LINES, "\n".join(outputs)))]
    # FuzzedDataProvider makes ASCII text by dropping the highest bit of each byte.
    known += (sent.decode(errors="replace"), sent.decode("latin-1"))
    known.append(sent.translate(_SEVEN_BITS).decode())
    own = "\n".join(reading for text in set(known) for reading in secret_spellings.readings(text))
    masker = masking.current()
    values = {field.value for field in fields if not masker.ignores(field.name)}
    return {value for value in values if not _is_part(value, own)}


def _is_part(value: str, text: str) -> bool:
    """Return whether a text has a value, of which the middle or the end may have been left out."""
    readings = secret_spellings.readings(value)
    return any(all(part in text for part in reading.split("...")) for reading in readings)


def masker_with(values: Iterable[str]) -> Masker:
    """Return a masker for the known secrets, and for results of `field_values`."""
    hidden = frozenset(values)
    return _FieldMasker(hidden) if hidden else masking.current()


class _FieldMasker(Masker):
    """Hides values in their fields, and also elsewhere unless they are short or common."""

    def __init__(self, values: frozenset[str]) -> None:
        readings = {reading for value in values for reading in secret_spellings.readings(value)}
        distinct = (text for text in readings if not is_ordinary(text))
        super().__init__({masking.FIELD: tuple(sorted(distinct))})
        self._values = values

    def find(self, text: str | bytes, *, cut: bool = False) -> list[Found]:
        found = [*masking.current().find(text, cut=cut), *super().find(text, cut=cut)]
        for field in credential_fields.find(
            text if isinstance(text, str) else text.decode("latin-1")
        ):
            if field.value in self._values:
                found.append(Found(field.start, field.start + len(field.value), masking.FIELD))
        return sorted(found)
