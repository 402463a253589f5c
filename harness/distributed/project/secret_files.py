"""Decides which files of a project are not sent to nodes, because they hold secrets."""

from __future__ import annotations

import os
import pathlib
from collections.abc import Collection, Iterable
from typing import Final

from fuzzfarm.targets.support.secrets import masking, secret_detector, secret_spellings
from fuzzfarm.targets.support.secrets.secret_sources import IN_SETTINGS

_CODE: Final = (".py", ".pyi", ".go", ".rs", ".c", ".h", ".cc", ".cpp", "pyproject.toml", ".lock")
"""The files that a node needs, and in which a URL with a password is usually an example."""


class Detector:
    """The rules for one run. `keys` are the files of the cluster's own TLS keys."""

    def __init__(self, keys: Iterable[pathlib.Path] = ()) -> None:
        self._masker = masking.current()
        self._values = {
            spelling.encode("utf-8", "surrogateescape"): name
            for name, texts in self._masker.secrets.items()
            if not name.endswith(IN_SETTINGS)  # a node needs the settings to start its servers
            for text in texts
            for spelling in secret_spellings.of(text)
        }
        self._keys = [key for it in keys if it.is_file() and (key := it.read_bytes().strip())]

    def known_secret(self, data: bytes, *, is_allowed: bool = False) -> str:
        """Name the secret of this command that the data contains, or return an empty string.

        A file that the user has allowed may have any secret but those of the environment.
        """
        if any(key in data for key in self._keys):
            return "the cluster's TLS key"
        for value, name in self._values.items():
            if is_allowed and name not in os.environ:
                continue
            # The masker knows that a short secret counts only as a whole word.
            if value in data and (len(value) >= masking.WORD or self._is_masked(data, name)):
                return f"the value of {name}"
        return ""

    def likely_secret(self, names: Collection[str], data: bytes) -> str:
        """Name the kind of secret that a file appears to hold, or return an empty string."""
        if any(map(secret_detector.is_secret_file, names)):
            return "credentials"
        if data.startswith(b"\x7fELF"):  # TLS libraries contain keys for their self-tests
            return ""
        if "pyproject.toml" in names:
            return ""
        return secret_detector.kind_in(data, with_urls=not any(it.endswith(_CODE) for it in names))

    def _is_masked(self, data: bytes, variable: str) -> bool:
        return any(it.variable == variable for it in self._masker.in_input(data))
