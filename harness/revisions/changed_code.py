"""Reads a change through the inventory, and accounts for its files and statements afterwards."""

from __future__ import annotations

import dataclasses
import itertools
import os
import pathlib
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.changes.focus import Point
from fuzzfarm.harness.changes.hunks import Change, Hunk, change_of
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.planning.obligations import Results, not_tested, was_tested
from fuzzfarm.harness.revisions import upgrades
from fuzzfarm.harness.revisions.affected import Choice
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.support.inventory.file_kinds import Kind, is_compiled, kind_of
from fuzzfarm.targets.support.inventory.package_files import Package
from fuzzfarm.targets.support.inventory.project_files import Inventory
from fuzzfarm.targets.support.inventory.roles import Entry, Role
from fuzzfarm.targets.support.user_code import project_root

MOST_DATA_FILES: Final = 300
"""The number of changed data files whose readers are looked up."""
MOST_BYTES: Final = 3 << 20
"""The amount of source code in which the users of changed code are looked up."""
NOT_EXECUTED: Final = "no input was seen to execute it"


class ChangedCode:
    """The changed files with their roles, and the changed statements outside the tests."""

    def __init__(
        self,
        changes: Changes,
        choices: Sequence[Choice],
        elsewhere: Mapping[pathlib.Path, bytes] | None = None,
    ) -> None:
        """`elsewhere` has the earlier content of packages that Git cannot compare by path."""
        self.changes, self._choices = changes, choices
        self._project, self._repository = Inventory(project_root()), Inventory(changes.root)
        self.entries = {file: self._inventory_of(file).entry(file) for file in changes.files}
        self._sources = [file for file in changes.files if self._is_source(file)]
        self._upgrades = upgrades.of_python(changes)
        data = [file for file in changes.files if self._is_data(file)][:MOST_DATA_FILES]
        before = {file: changes.before(file) for file in (*self._sources, *data)}
        before |= elsewhere or {}
        modules = [file for file in elsewhere or () if file.suffix == ".py"]
        hunks, focus = change_of(before, (*modules, *self._readers(before)))
        self.change = Change([hunk for hunk in hunks if self._matters(hunk)], focus)

    def package_of(self, file: pathlib.Path) -> Package | None:
        """Return the top-level package of a changed file, if the project's users may import it."""
        inventory = self._inventory_of(file)
        package = inventory.package_of(file)
        return package if package and package in inventory.libraries else None

    def touches(self, files: Collection[pathlib.Path]) -> bool:
        """Return whether any of these files has changed in more than its comments and layout."""
        changed = (*(hunk.file for hunk in self.change.hunks), *self._upgrades)
        return any(file in files for file in changed)

    def files_of(self, job: str) -> set[pathlib.Path]:
        """Return the changed files that a job may use."""
        return {file for choice in self._choices if job in choice.jobs for file in choice.files}

    def is_traced(self, file: pathlib.Path) -> bool:
        """Return whether workers can see it when an input executes any change of a file."""
        hunks = [hunk for hunk in self.change.hunks if hunk.file == file]
        return (bool(hunks) or file in self._sources) and all(hunk.points for hunk in hunks)

    def items(
        self,
        results: Results,
        imported: Collection[pathlib.Path],
        decided: Mapping[pathlib.Path, Item] | None = None,
    ) -> Iterator[Item]:
        """Yield the account of the changed files and statements.

        `imported` are the modules that were seen to import without an error. `decided` has the
        items of the files for which there is better evidence.
        """
        reached = {self.change.focus.points[index] for index in results.statements}
        for file, entry in self.entries.items():
            users = [choice for choice in self._choices if file in choice.files]
            ran = [choice.name for choice in users if not results.jobs.isdisjoint(choice.jobs)]
            name = os.path.relpath(file)
            if decided and file in decided and (ran or decided[file]["exit_code"]):
                yield decided[file]
            elif shown := self._evidence(file, reached, ran, is_imported=file in imported):
                yield was_tested(Owed.FILE, name, shown)
            else:
                yield not_tested(Owed.FILE, name, _reason(entry, bool(users), bool(ran)))
        for location, is_reached in statements(self.change, reached):
            if is_reached:
                yield was_tested(Owed.STATEMENT, location, "an input executed it")
            else:
                yield not_tested(Owed.STATEMENT, location, NOT_EXECUTED)

    def _evidence(
        self, file: pathlib.Path, reached: set[Point], ran: Sequence[str], *, is_imported: bool
    ) -> str:
        """Return what shows that a file was tested, or ""."""
        hunks = [hunk for hunk in self.change.hunks if hunk.file == file]
        own = {point for hunk in hunks for point in hunk.own}
        if own & reached:
            return f"{len(own & reached):,} of {counted(len(own), 'changed statement')} ran"
        if not own and any(reached.intersection(hunk.points) for hunk in hunks):
            return "a statement that uses the change ran"
        if self.entries[file].role is Role.DOCUMENT or (file in self._sources and not hunks):
            return "no executable code changed"
        if file not in self._sources:
            return f"{ran[0]} ran with it; its lines are not traced" if ran else ""
        if any(hunk.is_code for hunk in hunks):
            return ""
        if not file.exists():
            return "it was deleted"
        return "only imports and definitions changed, and it was imported" if is_imported else ""

    def _inventory_of(self, file: pathlib.Path) -> Inventory:
        return self._project if file.is_relative_to(self._project.root) else self._repository

    def _is_source(self, file: pathlib.Path) -> bool:
        """Return whether a file is Python code under test. A job's import outranks its role."""
        if file.suffix != ".py" or any(file in choice.inputs for choice in self._choices):
            return False
        is_imported = any(file in it.imported for it in self._choices if not it.is_suite)
        return is_imported or self.entries[file].role not in (Role.TEST, Role.BUILD)

    def _is_data(self, file: pathlib.Path) -> bool:
        if any(file in choice.inputs for choice in self._choices):
            return False
        is_extension = is_compiled(file) and self.package_of(file) is not None
        return is_extension or self.entries[file].role is Role.DATA

    def _matters(self, hunk: Hunk) -> bool:
        """Return whether a hunk is code, a package's data, or a file that some code names."""
        if hunk.file.suffix == ".py" or hunk.points:
            return True
        is_in_package = hunk.file not in self.entries or self.package_of(hunk.file) is not None
        return is_in_package and kind_of(hunk.file) is not Kind.TEXT

    def _readers(self, changed: Collection[pathlib.Path]) -> Iterable[pathlib.Path]:
        """Return the modules that may call changed code or read changed data, the nearest first."""
        folders = sorted({file.parent for file in changed if file in self.entries})
        if not folders:
            return []
        nearby = [file for folder in folders for file in sorted(folder.glob("*.py"))]
        others = [file for package in self._project.libraries for file in package.modules.values()]
        chosen, size = [], 0
        for file in dict.fromkeys((*nearby, *others)):
            if file.is_file() and self._inventory_of(file).entry(file).role is not Role.TEST:
                size += file.stat().st_size
                if size > MOST_BYTES:
                    break
                chosen.append(file)
        return chosen


def _reason(entry: Entry, is_used: bool, has_run: bool) -> str:
    """Return why a file was not tested."""
    if has_run:
        return NOT_EXECUTED
    if entry.role is Role.TEST:
        return "no job fuzzes this test or example"
    if is_used:
        return "no job that may use it has run"
    return f"no job uses it; {entry.reason}" if entry.role is Role.SCRIPT else "no job uses it"


def statements(change: Change, reached: Collection[Point]) -> Iterator[tuple[str, bool]]:
    """Yield the location of each run of changed statements, and whether an input executed it."""
    for hunk in change.hunks:
        for is_reached, run in itertools.groupby(hunk.own, reached.__contains__):
            points = [*run]
            part = dataclasses.replace(hunk, first=points[0].line, last=points[-1].end)
            yield location_of(part), is_reached
        if hunk.is_code and not hunk.own:
            yield location_of(hunk), any(point in reached for point in hunk.points)


def location_of(hunk: Hunk) -> str:
    """Return the file, the lines and the scope of a hunk."""
    _, mark, installed = str(hunk.file).rpartition("site-packages/")
    location = installed if mark else os.path.relpath(hunk.file)
    if hunk.first:
        location += f":{hunk.first}"
    if hunk.last > hunk.first:
        location += f"-{hunk.last}"
    return f"{location} ({hunk.scope})" if hunk.scope else location
