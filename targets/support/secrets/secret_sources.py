"""Collects the secrets that the code under test can get: from variables, files and settings."""

from __future__ import annotations

import contextlib
import itertools
import os
import pathlib
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Any, Final

from fuzzfarm.targets.support import bounded_files
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.secrets import credentials, dotenv_files, secret_detector

IN_SETTINGS: Final = " in pyproject.toml"
"""The end of the label of each secret that comes from the settings."""
MOST_VALUES: Final = 64
"""The number of different values that are remembered for one name."""

_VALUE: Final = r"""(?:"([^"\n]*)"|'([^'\n]*)'|([^\s"'<]+))"""
_ASSIGNMENTS: Final = (
    rf"""(?<![\w.-])(?=([\w.-]{{2,64}})["']?[ \t]*(?:=|:(?=[ \t"'])|>)[ \t]*"""
    rf"(?:Bearer |Basic )?{_VALUE})",
    rf"(?<![\w-])(?=(--?[\w.-]{{2,64}})[ \t]+(?!-){_VALUE})",
    rf"(?m)^[ \t]*([\w.-]{{2,64}})[ \t]+{_VALUE};?[ \t]*$",
)
"""The patterns of `name=value`, `name: value` or XML, of `--name value`, and of `name value`."""


class Sources:
    """The secrets that are known so far, by a label that names where each comes from.

    The label of a variable in this process's environment is its name.
    """

    def __init__(self, start: pathlib.Path | None, *, is_command: bool) -> None:
        """Read the environment, and the files and the settings of the project around `start`."""
        self.folder = str(start or "")
        self.chosen = credentials.Settings()
        with contextlib.suppress(FarmError):  # `masking.begin` reports it
            self.chosen = credentials.settings(start) if start else self.chosen
        self.secrets = credentials.find(os.environ, self.chosen)
        self.problem = ""
        """The message about a file that is too large or too deep to be searched."""
        self._is_command = is_command
        self._read: set[pathlib.Path] = set()
        self._ordinary: set[str] = set()
        if start is None:
            return
        files, self._ordinary = dotenv_files.survey(start)
        try:
            if project := find_project(start):
                files += dotenv_files.in_folders([str(project[0].parent)])
                self.add_variables(_in_settings(project[1]), IN_SETTINGS)
        except (FarmError, OSError) as error:  # the search for targets reports other mistakes
            if isinstance(error.__cause__, bounded_files.LimitError):
                self.problem = str(error)
        self.add_files(files)

    def add_files(self, files: Iterable[pathlib.Path]) -> None:
        """Add the secrets in `.env` files."""
        for file in files:
            if file not in self._read:
                self._read.add(file)
                try:
                    variables = dotenv_files.read(file, is_command=self._is_command)
                    self.add_variables(variables, f" in {file.name}")
                except bounded_files.LimitError as error:
                    self.problem = f"{file} cannot be searched for secrets: {error}: shorten it"

    def add_variables(self, variables: Iterable[tuple[str, str]], place: str) -> None:
        """Add the secrets among names and values, with `place` after the name in their labels."""
        pairs = list(variables)
        # A password that is also the name of the user or the package would garble every report.
        words = {value for name, value in pairs if re.search(r"(?i)(?:user|name|db)$", name)}
        secrets = dict(self.secrets)
        known = {text for texts in secrets.values() for text in texts}
        for name, value in pairs:
            texts = self._texts(name, value, words)
            if new := tuple(text for text in texts if text not in known):
                known.update(new)
                labels = [name + place, *(f"{name} ({n}){place}" for n in range(2, MOST_VALUES))]
                secrets[next((it for it in labels if it not in secrets), labels[-1])] = new
        if secrets != self.secrets:
            self.secrets = secrets

    def _texts(self, name: str, value: str, words: Collection[str]) -> tuple[str, ...]:
        texts = credentials.find({name: value}, self.chosen).get(name, ())
        if name in self.chosen.mask:
            return texts
        return tuple(
            text
            for text in texts
            if not (text.isidentifier() and (text in words or text in self._ordinary))
        )


def _in_settings(value: Any, key: str = "", parent: str = "") -> Iterator[tuple[str, str]]:
    """Yield the texts in `[tool.fuzzfarm]`, each with the name that decides if it is a secret."""
    if isinstance(value, Mapping):
        for name, item in value.items():
            yield from _in_settings(item, name, key) if (key, name) != ("", "secrets") else ()
    elif isinstance(value, list) and all(isinstance(item, str | int) for item in value):
        # A command line. One argument may be a whole script for `sh -c`.
        words = list(map(str, value))
        options = itertools.pairwise(words)
        yield from (it for it in options if re.fullmatch(r"-[\w.-]+", it[0]) and it[1][:1] != "-")
        for word in words:
            yield from re.findall(r"^(-[\w.-]+)=(.*)", word)
            yield from _in_text(word)
    elif isinstance(value, list):
        for item in value:
            yield from _in_settings(item, key, parent)
    elif isinstance(value, str | int):
        text = str(value)
        if parent in ("environment", "headers") or (key == "password" and not text.isidentifier()):
            yield key, text
        elif parent == "files":
            yield from _in_file(key, text)
        yield from _in_text(text)


def _in_file(name: str, text: str) -> Iterator[tuple[str, str]]:
    """Yield the secrets of a file that holds nothing else, such as `token` or `.pgpass`."""
    stem = pathlib.PurePath(name).stem
    if secret_detector.is_secret_file(name, wary=True) or secret_detector.is_secret_variable(stem):
        for line in map(str.strip, text.splitlines()):
            if re.fullmatch(r"[^\s=#\[-][^\s=]*=*", line):
                yield "a secret", line.rpartition(":")[2]


def _in_text(text: str) -> Iterator[tuple[str, str]]:
    """Yield a command line or a configuration file, and the names and values in it."""
    yield "a value", text
    if len(text) > secret_detector.SHORTEST and re.search(r"[\s=>:]", text):
        for pattern in _ASSIGNMENTS:
            for name, double, single, bare in re.findall(pattern, text[: dotenv_files.MOST_BYTES]):
                yield name, double or single or bare.rstrip(",;")
