"""Replaces secrets in text and bytes with asterisks.

The search ignores case, because fingerprints are in lower case. It also finds long parts of a
secret, because subjects, test runners and the farm all shorten what they print.
"""

from __future__ import annotations

import fnmatch
import functools
import pathlib
import re
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any, Final

from fuzzfarm.targets.support import escaping
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.secrets.matches import Found, folded
from fuzzfarm.targets.support.secrets.secret_detector import WELL_KNOWN

if TYPE_CHECKING:
    from fuzzfarm.targets.support.secrets.local_secrets import LocalSecrets
    from fuzzfarm.targets.support.secrets.secret_pieces import Pieces
    from fuzzfarm.targets.support.secrets.secret_sources import Sources

MASK: Final = "***"
FIELD: Final = "a credential-like field"
"""The label of the secrets that only the text around them reveals."""
IN_LOCAL_FILE: Final = "a key in "
"""The start of the label of a local file's secrets, which the file's name follows."""
END_PART: Final = 12
"""The minimum length of a secret's prefix or suffix that is masked wherever it appears."""
INNER_PART: Final = 20
"""The minimum length of any other part of a secret that is masked."""
CUT_PART: Final = 4
"""The minimum length of a secret's prefix or suffix that is masked where text was truncated."""
WORD: Final = 8
"""The length below which a secret of only letters or only digits is masked only as a whole word."""

# Every match of END_PART characters contains one of the samples that are taken from a text. The
# time of a search therefore depends on the length of the text, and not on the number of secrets.
_SAMPLE: Final = 6
_STRIDE: Final = END_PART - _SAMPLE + 1


class _Index:
    """The encoded and quoted forms of all secrets, indexed for searching."""

    def __init__(self, secrets: dict[str, tuple[str, ...]]) -> None:
        from fuzzfarm.targets.support.secrets import secret_spellings

        self.variables = {
            folded(spelling): name
            for name, texts in sorted(secrets.items())
            for text in texts
            for spelling in sorted(secret_spellings.of(text))
        }
        self.short = [text for text in self.variables if len(text) < END_PART]
        self.samples: dict[str, list[tuple[str, int]]] = {}
        for text in self.variables:
            for at in range(len(text) - _SAMPLE + 1) if len(text) >= END_PART else ():
                known = self.samples.setdefault(text[at : at + _SAMPLE], [])
                # A repetitive secret has the same sample at many offsets. The first few suffice.
                if len(known) < _STRIDE or known[-_STRIDE][0] is not text:
                    known.append((text, at))

    @functools.cached_property
    def ends(self) -> tuple[dict[str, str], dict[str, str]]:
        """Two mappings to variable names: from short prefixes of secrets, and from suffixes."""
        sizes, items = range(CUT_PART, END_PART), self.variables.items()
        heads = {text[:size]: name for text, name in items for size in sizes}
        return heads, {text[-size:]: name for text, name in items for size in sizes}

    def whole(self, text: str) -> Iterator[Found]:
        """Yield the short secrets in a text."""
        for secret in self.short:
            at = text.find(secret)
            while at >= 0:
                end = at + len(secret)
                is_word = len(secret) < WORD and (secret.isalpha() or secret.isdigit())
                if not is_word or not (
                    text[at - 1 : at].isalnum() or text[end : end + 1].isalnum()
                ):
                    yield Found(at, end, self.variables[secret])
                at = text.find(secret, end)

    def parts(self, text: str) -> Iterator[Found]:
        """Yield the long secrets in a text, and their long parts."""
        covered = 0
        for at in range(0, len(text), _STRIDE):
            candidates = self.samples.get(text[at : at + _SAMPLE])
            if candidates is None or at + _SAMPLE <= covered:
                continue
            for secret, offset in candidates:
                first, last = _common(text, at - offset, secret, offset)
                is_end = first == 0 or last == len(secret)
                is_long = last - first >= (END_PART if is_end else INNER_PART)
                # Padding and runs of zeros are common in both secrets and inputs.
                if last - first == len(secret) or (is_long and len(set(secret[first:last])) > 3):
                    covered = max(covered, at - offset + last)
                    yield Found(at - offset + first, at - offset + last, self.variables[secret])

    def at_cuts(self, text: str, *, cut: bool) -> Iterator[Found]:
        """Yield short parts of secrets next to an ellipsis and, with `cut`, at the text's ends."""
        cuts = [(len(text), 0)] if cut else []
        if "…" in text or "..." in text:
            cuts += [found.span() for found in re.finditer(r"…|\.{3,}", text)]
        for before, after in cuts:
            heads, tails = self.ends
            for size in range(CUT_PART, END_PART):
                if size <= before and (name := heads.get(text[before - size : before])):
                    yield Found(before - size, before, name)
                if after + size <= len(text) and (name := tails.get(text[after : after + size])):
                    yield Found(after, after + size, name)


def _common(text: str, shift: int, secret: str, offset: int) -> tuple[int, int]:
    """Return the range around `offset` in which the secret equals the text from `shift` on."""
    first, last = offset, offset + _SAMPLE
    while first > max(0, -shift) and secret[first - 1] == text[shift + first - 1]:
        first -= 1
    while last < min(len(secret), len(text) - shift) and secret[last] == text[shift + last]:
        last += 1
    part = secret[first:last]  # the whitespace around one line of a secret belongs to the text
    return last - len(part.lstrip()), first + len(part.rstrip())


def _is_well_known(part: bytes) -> bool:
    """Return whether a part of a secret is hardly more than a prefix such as `github_pat_`."""
    prefix = re.match(WELL_KNOWN, part.decode("latin-1"))
    return prefix is not None and END_PART <= len(part) <= prefix.end() + 2


class Masker:
    """Finds and masks a set of secrets. An empty masker is falsy and skips all searching."""

    def __init__(self, secrets: dict[str, tuple[str, ...]], sources: Sources | None = None) -> None:
        self.secrets = secrets
        self._sources = sources
        self.folder = sources.folder if sources else ""
        """The folder around which files and settings were read, if any."""

    def learn(self, variables: Iterable[tuple[str, str]], folders: Iterable[str] = ()) -> None:
        """Add the secrets in variables that a subject has set, and in the folders' `.env` files."""
        from fuzzfarm.targets.support.secrets import dotenv_files

        if self._sources is None:
            return
        self._sources.add_files(dotenv_files.in_folders(folders))
        self._sources.add_variables(variables, " in the code under test")
        self._update()

    @functools.cached_property
    def local(self) -> LocalSecrets:
        """The local files that are known to be read."""
        from fuzzfarm.targets.support.secrets.local_secrets import LocalSecrets

        return LocalSecrets(self.folder, self._sources.chosen.ignore if self._sources else ())

    def learn_files(self, files: Iterable[str], project: str = "") -> None:
        """Add the secrets in the local ones of the files that a project's code has read."""
        self.local.add(files, project or self.local.project)
        self._update()

    def learn_state(
        self, state: pathlib.Path, recordings: pathlib.Path, *, is_writable: bool
    ) -> None:
        """Add the secrets in the local files that the runs of a state directory have read."""
        self.local.open(state, recordings, is_writable=is_writable)
        self._update()

    def require_all_sources(self) -> None:
        """Raise FarmError if a file was not read, so that its secrets would not be masked."""
        if self._sources is not None and self._sources.problem:
            raise FarmError(self._sources.problem)

    def ignores(self, name: str) -> bool:
        """Return whether the setting `ignore` covers the name of a field."""
        patterns = self._sources.chosen.ignore if self._sources else ()
        return any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns)

    def _update(self) -> None:
        if self._sources is None:
            return
        secrets = dict(self._sources.secrets)
        known = {text for texts in secrets.values() for text in texts}
        for name, texts in self.local.secrets.items():
            if new := tuple(text for text in texts if text not in known):
                secrets[IN_LOCAL_FILE + name] = new
        if secrets != self.secrets:
            self.secrets = secrets
            vars(self).pop("_index", None)
            vars(self).pop("_pieces", None)

    def __bool__(self) -> bool:
        return bool(self.secrets)

    @functools.cached_property
    def _index(self) -> _Index:
        return _Index(self.secrets)

    @functools.cached_property
    def _pieces(self) -> Pieces:
        from fuzzfarm.targets.support.secrets.secret_pieces import Pieces

        return Pieces(self.secrets)

    def find(self, text: str | bytes, *, cut: bool = False) -> list[Found]:
        """Return the secrets in a text, in order. `cut` means that it is part of a longer text."""
        if not self.secrets:
            return []
        index = self._index
        text = folded(text if isinstance(text, str) else text.decode("latin-1"))
        return sorted((*index.whole(text), *index.parts(text), *index.at_cuts(text, cut=cut)))

    def in_input(self, data: bytes) -> list[Found]:
        """Return the secrets in an input, in order. Dots in an input do not mean truncation."""
        if not self.secrets:
            return []
        text = folded(data.decode("latin-1"))
        return sorted((*self._index.whole(text), *self._index.parts(text)))

    def in_shared_input(self, data: bytes) -> list[Found]:
        """Return the secrets in an input that may be published, including their short pieces."""
        if not self.secrets:
            return []
        long = (it for it in self.in_input(data) if not _is_well_known(data[it.start : it.end]))
        return sorted((*long, *self._pieces.find(data)))

    def text(self, text: str, *, cut: bool = False) -> str:
        """Return the text with each secret replaced by `***`.

        >>> Masker({"TOKEN": ("dummy-4711",)}).text("login failed: DUMMY-4711")
        'login failed: ***'
        """
        return replaced(text, self.find(text, cut=cut))

    def data(self, data: bytes, *, cut: bool = False) -> bytes:
        """Return the bytes with each secret replaced by `***`."""
        found = self.find(data, cut=cut)
        return replaced(data.decode("latin-1"), found).encode("latin-1") if found else data

    def value(self, value: Any) -> Any:
        """Return a JSON value with all of its strings masked, except for the keys."""
        if isinstance(value, str):
            return self.text(value)
        if isinstance(value, dict):
            return {key: self.value(item) for key, item in value.items()}
        return type(value)(map(self.value, value)) if type(value) in (list, tuple) else value


def spans(found: Iterable[tuple[int, int] | Found]) -> tuple[tuple[int, int], ...]:
    """Return the ranges in order, merging those that overlap or touch."""
    joined: list[tuple[int, int]] = []
    for start, end in sorted((one[0], one[1]) for one in found):
        if joined and start <= joined[-1][1]:
            joined[-1] = (joined[-1][0], max(end, joined[-1][1]))
        else:
            joined.append((start, end))
    return tuple(joined)


def blanked(data: bytes, ranges: Iterable[tuple[int, int]]) -> bytes:
    """Return the data with each byte in the ranges replaced by an asterisk."""
    shown = bytearray(data)
    for start, end in ranges:
        shown[start:end] = b"*" * len(shown[start:end])
    return bytes(shown)


def replaced(text: str, found: list[Found]) -> str:
    """Return the text with `***` at these positions."""
    pieces, at = [], 0
    for start, end in spans(found):
        pieces.append(text[at:start])
        at = end
    return MASK.join([*pieces, text[at:]])


_is_command = False
"""Whether this process runs a command, and therefore no code under test."""


@functools.cache
def current() -> Masker:
    """Return the masker for the environment and the project of this process."""
    try:
        return of_project(pathlib.Path.cwd(), is_command=_is_command)
    except FileNotFoundError:  # the command reports a working directory that has been removed
        return of_project(None)


def of_project(start: pathlib.Path | None, *, is_command: bool = False) -> Masker:
    """Return a masker for this process's environment and for the project around a folder."""
    from fuzzfarm.targets.support.secrets.secret_sources import Sources

    sources = Sources(start, is_command=is_command)
    return Masker(sources.secrets, sources)


def begin() -> None:
    """Read the secrets again for a new command. Raise FarmError if a source is malformed."""
    from fuzzfarm.targets.support.secrets import credentials

    global _is_command  # noqa: PLW0603 - it describes the whole process
    _is_command = True
    current.cache_clear()
    credentials.settings()
    current().require_all_sources()  # now, because the command may change its working directory


def hidden(data: bytes) -> bytes:
    """Return an input for display: the same size, with an asterisk for each byte of a secret."""
    return blanked(data, spans(current().in_shared_input(data)))


def for_log(output: bytes, *, cut: bool = False) -> bytes:
    """Return a program's output as it may be stored: masked, and escaped for terminals and CI."""
    return escaping.for_log(output, functools.partial(current().data, cut=cut))


def mask(text: str, *, cut: bool = False) -> str:
    """Return the text with the secrets of this process masked."""
    return current().text(text, cut=cut)
