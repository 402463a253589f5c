"""The keys with which an entry of `[tool.fuzzfarm.subjects]` describes a program."""

from __future__ import annotations

import dataclasses
import keyword
import pathlib
import re
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.support import settings_tables
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.program import layout

MODULE: Final = "program"
"""The module in the name of every such subject, as in `sql@program:fuzz`."""
SETTING: Final = "program"
"""The key of a `ProgramSettings` in the settings of a described subject."""
INTERFACES: Final = "interfaces"
"""The key of the reference to the target's `Interface` records in those settings."""
KEYS: Final = (
    "command", "build", "coverage", "glue", "name", "operation", "memory-mib", "call-seconds",
)  # fmt: skip


@dataclasses.dataclass(frozen=True, slots=True)
class ProgramSettings:
    """One program of the user's."""

    project: str
    """The folder of `pyproject.toml`, in which both commands run."""
    command: tuple[str, ...] = dataclasses.field(metadata=settings_tables.COMMAND_LINE)
    build: str = ""
    """The shell command that builds the program."""
    glue: str = ""
    """The file with the user's calls, if fuzzfarm generates the rest of the program."""
    name: str = ""
    """The name in selections and crash IDs."""
    operation: str = ""
    """The function or the kind of object to test, if the program offers its target several."""
    memory_mib: int = 1024
    call_seconds: float = 2.0
    """The time after which a call with short arguments counts as a hang."""
    coverage: bool | None = None
    """Whether `build` adds coverage. By default, that of a compiled adapter does."""

    @property
    def subject(self) -> str:
        """The text after `@` in a selection."""
        return f"{MODULE}:{self.name}.{self.operation}".removesuffix(".")

    @property
    def file(self) -> str:
        """The program or the script that the command runs, as far as its words show that."""
        paths = (word for word in self.command if re.fullmatch(r"[^-=][^= ]*", word))
        path = next((word for word in paths if "/" in word or "." in word), self.command[0])
        return path.removeprefix("{project}/")

    @property
    def has_coverage(self) -> bool:
        """Whether the build is meant to add coverage."""
        if self.coverage is not None:
            return self.coverage
        return layout.language_of(pathlib.PurePath(self.glue)) in layout.COMPILED

    @property
    def glue_files(self) -> tuple[str, ...]:
        """The real paths of the user's file of the glue, and then those of the generated ones."""
        if not self.glue:
            return ()
        calls = pathlib.Path(self.project, self.glue).resolve()
        return tuple(map(str, (calls, *layout.generated(calls).values())))

    def to_record(self) -> dict[str, Any]:
        """Return the settings as JSON data."""
        return {**dataclasses.asdict(self), "command": list(self.command)}


def in_record(settings: Mapping[str, Any]) -> ProgramSettings | None:
    """Return the program in the settings of a described subject, if it is one."""
    record = settings.get(SETTING)
    if record is None:
        return None
    return ProgramSettings(**{**record, "command": tuple(record["command"])})


def is_key(key: str) -> bool:
    """Return whether a key of an entry describes the program, and not its contract."""
    return key.replace("_", "-") in KEYS


def read(table: Mapping[str, Any], folder: pathlib.Path, where: str) -> ProgramSettings:
    """Return the program of an entry. Raise FarmError if one of its keys is wrong.

    >>> read({"command": ["node", "fuzz/sql-digest.mjs"]}, pathlib.Path(), "").subject
    'program:sql_digest'
    """
    own = {key: value for key, value in table.items() if is_key(key)}
    found = settings_tables.read(ProgramSettings, own, where, dashes=True, project=str(folder))
    if not found.command:
        raise FarmError(f'{where}: command is empty: write command = ["fuzz/bin/fuzz_sql"]')
    if not (found.memory_mib > 0 and found.call_seconds > 0):
        raise FarmError(f"{where}: memory-mib and call-seconds must be more than 0")
    if found.coverage and not found.build.strip():
        raise FarmError(f"{where}: coverage changes how `build` compiles: add that command")
    if found.glue and not layout.language_of(pathlib.Path(found.glue)):
        raise FarmError(
            f"{where}: glue = {found.glue!r} is no source file: name the one that `fuzz new` wrote"
        )
    for key, word in (("name", found.name), ("operation", found.operation)):
        if word and word != _as_identifier(word):
            raise FarmError(f"{where}: {key} = {word!r}: write {_as_identifier(word)!r}")
    # The stem stays the same if a build moves from `debug` to `release`.
    name = found.name or _as_identifier(pathlib.PurePath(found.file).stem or "main")
    return dataclasses.replace(found, name=name, build=found.build.strip())


def _as_identifier(text: str) -> str:
    word = re.sub(r"[^A-Za-z0-9_]", "_", text)
    if word[0].isdigit() or keyword.iskeyword(word):
        return f"_{word}"
    return word
