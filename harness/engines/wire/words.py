"""The words that mutations insert: from the server's program, its replies and its comparisons."""

from __future__ import annotations

import pathlib
import re
import shutil
from collections.abc import Iterable
from typing import Final

from fuzzfarm.targets.toolkit.servers.coverage import programs
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings, filled

TOKEN: Final = re.compile(rb"[\w.+-]+")
MOST_WORDS: Final = 4096
_WORD: Final = re.compile(rb"[A-Za-z_][\w.-]{0,31}")
_QUOTED: Final = re.compile(rb"""["']([\w ./:-]{2,32})(?:\\[rn])*["']""")
_SCRIPTS: Final = (".py", ".js", ".mjs", ".rb", ".pl", ".lua", ".php")
_MOST_BYTES: Final = 1 << 22


class WordList:
    """A bounded list of distinct words."""

    def __init__(self, words: Iterable[bytes] = ()) -> None:
        self.all: list[bytes] = []
        self._known: set[bytes] = set()
        self.add(words)

    def add(self, words: Iterable[bytes]) -> None:
        """Add the words that are new, as long as there is room."""
        for word in words:
            if word not in self._known and len(self.all) < MOST_WORDS:
                self._known.add(word)
                self.all.append(word)

    def add_from(self, text: bytes) -> None:
        """Add the words at the start of a message."""
        self.add(_WORD.findall(text, 0, 256))


def of_program(settings: ServerSettings) -> list[bytes]:
    """Return the string constants of a server's script, or of its uninstrumented program."""
    paths = [filled(word, {"project": settings.project}) for word in settings.command]
    scripts = [pathlib.Path(settings.project, path) for path in paths if path.endswith(_SCRIPTS)]
    try:
        if scripts:
            found = _QUOTED.findall(scripts[0].read_bytes()[:_MOST_BYTES])
        elif paths:
            program = pathlib.Path(settings.project, paths[0]) if "/" in paths[0] else paths[0]
            found = programs.words_of(shutil.which(program) or str(program))
        else:
            return []
    except OSError:  # the launcher reports a missing program
        return []
    return [*dict.fromkeys(found)][:MOST_WORDS]
