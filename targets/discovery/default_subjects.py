"""Reads `[tool.fuzzfarm.subjects]`, which names the default subjects of targets and kits."""

from __future__ import annotations

import contextlib
import dataclasses
import pathlib
import shlex
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.toolkit.program import settings as program_settings
from fuzzfarm.targets.toolkit.program.settings import ProgramSettings

TABLE: Final = "tool.fuzzfarm.subjects"
FOLDER: Final = "in"
"""The option of a selection that names the folder from which a file is imported."""


@dataclasses.dataclass(frozen=True, slots=True)
class Entry:
    """One default subject of a target."""

    subject: str
    """The text after `@` in a selection: `MODULE:NAME`, or the name of any other subject."""
    declarations: Mapping[str, Any]
    where: str
    """The beginning of a message about the entry."""
    program: ProgramSettings | None = None
    """The program, if the entry has a `command`. Its subject is then `program:NAME`."""

    @property
    def is_code(self) -> bool:
        """Whether the entry names a function, a class or a program."""
        return ":" in self.subject and "://" not in self.subject

    @property
    def is_application(self) -> bool:
        """Whether the entry names a web application of the project."""
        return self.subject.startswith(("wsgi://", "asgi://"))


def entries() -> dict[str, list[Entry]]:
    """Return the well-formed entries by target. `lost_subjects` finds the others."""
    project = find_project(pathlib.Path.cwd())
    if project is None:
        return {}
    file, settings = project
    table = settings.get("subjects")
    if not isinstance(table, dict):
        return {}
    return {target: parsed(file, target, value)[0] for target, value in table.items()}


def parsed(file: pathlib.Path, target: str, value: object) -> tuple[list[Entry], list[FarmError]]:
    """Return the entries in the value of one target, and an error for each malformed one."""
    found = []
    errors = []
    for item in value if isinstance(value, list) else [value]:
        try:
            found.append(_entry(item, file.parent, f"{file}: {target} in [{TABLE}]"))
        except FarmError as error:
            errors.append(error)
    programs = [entry for entry in found if entry.program]
    for index, entry in enumerate(programs):
        if any(other.subject == entry.subject for other in programs[:index]):
            found.remove(entry)
            fix = 'give one of them a key such as name = "other"'
            errors.append(FarmError(f"{entry.where} has {entry.subject} twice: {fix}"))
    return found, errors


def program_named(target: str, subject: str) -> Entry | None:
    """Return the entry of the program with this name in a selection, if the target has one."""
    name, _ = user_code.split_options(subject)
    if not name.startswith(f"{program_settings.MODULE}:"):
        return None
    of_target = entries().get(target, ())
    return next((entry for entry in of_target if entry.program and entry.subject == name), None)


def subject_in(value: object, folder: pathlib.Path) -> str | None:
    """Return the code or the program that the value of one entry names, or None if it is wrong."""
    if isinstance(value, Mapping) and "command" in value:
        with contextlib.suppress(FarmError):
            return program_settings.read(value, folder, "").subject
        return None
    code = value.get("code") if isinstance(value, Mapping) else value
    return code if isinstance(code, str) else None


def _entry(value: object, folder: pathlib.Path, where: str) -> Entry:
    declarations = dict(value) if isinstance(value, Mapping) else {"code": value}
    if "command" in declarations:
        if "code" in declarations:
            raise FarmError(f"{where} has both code and command: remove one")
        program = program_settings.read(declarations, folder, where)
        contract = {
            key: item for key, item in declarations.items() if not program_settings.is_key(key)
        }
        return Entry(program.subject, contract, where, program)
    subject = declarations.pop("code", None)
    if not isinstance(subject, str) or not subject.strip():
        raise FarmError(
            f'{where} names no code: write "mylib:parse", a table such as '
            '{ code = "mylib:parse", allow = ["ValueError"] } or { command = ["./fuzz"] }, or a '
            "list of those"
        )
    entry = Entry(importable(subject, folder), declarations, where)
    if declarations and not entry.is_code:
        raise FarmError(f"{where}: only MODULE:NAME takes declarations: write just {subject!r}")
    return entry


def importable(code: str, folder: pathlib.Path) -> str:
    """Return `FILE.py:NAME` as `MODULE:NAME` with its folder, and any other text unchanged.

    The result means the same in every working directory and every clone.
    """
    name, options = user_code.split_options(code)
    file, _, attribute = name.rpartition(":")
    if not file.endswith(".py") or not (folder / file).is_file():
        return code
    from fuzzfarm.targets.support.source import locating  # few selections need it

    module, root = locating.module_of_file(folder / file)
    if str(root) not in locating.search_folders():
        options[FOLDER] = [user_code.portable(root)]
    return user_code.with_options(f"{module}:{attribute}", options)


def save_command(selection: str) -> str:
    """Return the command that saves the subjects of a selection with their contracts."""
    return shlex.join(["fuzz", "run", selection, "--save"])
