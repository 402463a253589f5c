"""Compares what two versions offer before any call: modules that import, names and keywords."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import pathlib
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from fuzzfarm.harness.engines.programs.differences.comparisons import ImportFailure, Side
from fuzzfarm.harness.engines.programs.processes import inspector
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.jobs import confinement
from fuzzfarm.harness.planning.obligations import not_tested
from fuzzfarm.harness.revisions.changed_code import ChangedCode
from fuzzfarm.harness.revisions.versions import Pair, start
from fuzzfarm.harness.runs.run_status import FAILED
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.frontends.pyfunction.oracles.other_version import Ended
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.support import deadlines, progress
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.inventory.package_files import MOST_MODULES, Package
from fuzzfarm.targets.support.inventory.roles import Role
from fuzzfarm.targets.toolkit.binaries.builds import BuildError

LIMIT_S: Final = deadlines.scaled(120.0)
"""The time for one request, in wall-clock seconds."""
MOST_ALONE: Final = 5
"""The number of changed modules that also get a process of their own, which shows a cycle."""

Ask = Callable[[Callable[..., object], object], Any]


@dataclasses.dataclass
class ImportResults:
    """The result of importing the modules that a change may have broken."""

    imported: set[pathlib.Path] = dataclasses.field(default_factory=set)
    broken: dict[str, str] = dataclasses.field(default_factory=dict)
    """The error of each module that the change has broken."""

    @progress.phase("importing the changed modules")
    def check(
        self, pair: Pair, code: ChangedCode, scratch: pathlib.Path, base: Side | None = None
    ) -> None:
        """Import the modules of a package job, and repeat those that fail on the base."""
        files, modules = _at_risk(pair, code)
        changed = [name for name in modules if files[name] in code.entries][:MOST_ALONE]
        groups = [modules, *({name: modules[name]} for name in changed if len(modules) > 1)]
        with _inspecting(pair.new_side(scratch), scratch) as ask:
            now = [_failures(ask, group) for group in groups]
        self.imported.update(files[name] for name in modules if not any(name in it for it in now))
        if not any(now):
            return
        try:
            base = base or pair.before_upgrades(pair.side(scratch))
        except BuildError as error:
            for name, failure in (item for failures in now for item in failures.items()):
                if failure.is_mistake:
                    self.broken[name] = f"{failure.text}, and the base cannot be run: {error}"
            return
        with _inspecting(base, scratch) as ask:
            for group, failures in zip(groups, now, strict=True):
                before = _failures(ask, group) if failures else {}
                for name, failure in failures.items():
                    # A new module may need an optional package, or another platform.
                    is_new = not pair.locations or (name in before and before[name].is_absent)
                    if is_new:
                        is_broken = failure.is_mistake
                    elif name in before:
                        is_broken = failure.is_mistake and not before[name].is_mistake
                    else:
                        is_broken = True
                    if is_broken:
                        self.broken.setdefault(name, failure.text)

    def items(self, exit_code: int = FAILED) -> Iterator[Item]:
        """Yield an item for each broken module."""
        for name, error in self.broken.items():
            text = error.replace(f"{pathlib.Path.cwd()}{os.sep}", "")
            yield not_tested(Owed.MODULE, name, f"its import now fails with {text}", exit_code)


def lost_names(pair: Pair, base: Side, scratch: pathlib.Path) -> list[tuple[str, str]]:
    """Return the public names of the base that are gone, each with a lost keyword or "".

    Raise MissingError if the versions cannot be compared.
    """
    settings = FunctionSettings.of_subject(pair.job.selected.subject)
    with _inspecting(base, scratch) as ask:
        answer = ask(inspector.public_names, (settings.module, settings.qualname, settings.own))
    if not isinstance(answer, Ended):
        with _inspecting(pair.new_side(scratch), scratch) as ask:
            answer = ask(inspector.lost_names, answer)
    if isinstance(answer, Ended):
        raise MissingError(f"importing {settings.module} ends the process with {answer.cause}")
    return list(answer)


def has_callables(pair: Pair, scratch: pathlib.Path) -> bool:
    """Return False if a package has nothing of its own to call, as when it only re-exports."""
    settings = FunctionSettings.of_subject(pair.job.selected.subject)
    with _inspecting(pair.new_side(scratch), scratch) as ask:
        return ask(inspector.has_callables, (settings.module, settings.own)) is not False


def _at_risk(pair: Pair, code: ChangedCode) -> tuple[dict[str, pathlib.Path], dict[str, bool]]:
    """Return the file of each module to import, and whether it is a program that must not start.

    These are the public modules, and the others that have changed or import a changed one.
    """
    owners = {file: code.package_of(file) for file in code.entries if file.suffix == ".py"}
    changed = {package.module_of(file) for file, package in owners.items() if package}
    packages: dict[pathlib.Path, Package] = {it.location: it for it in pair.packages}
    for package in filter(None, owners.values()):
        if any(own.depends_on(package.name) for own in pair.packages):
            packages.setdefault(package.location, package)
    files: dict[str, pathlib.Path] = {}
    programs: dict[str, bool] = {}
    for package in packages.values():
        for name, file in package.modules.items():
            role = package.entry(file).role
            signs = package.signs(file)
            is_touched = name in changed or not changed.isdisjoint(signs.imports)
            if role is Role.PUBLIC and (is_touched or len(files) < MOST_MODULES):
                files[name] = file
                programs[name] = False
            elif is_touched and role is not Role.TEST:
                files[name] = file
                programs[name] = role is Role.SCRIPT or signs.starts_on_import
    return files, programs


def _failures(ask: Ask, modules: Mapping[str, bool]) -> dict[str, ImportFailure]:
    answer = ask(inspector.import_failures, modules)
    if not isinstance(answer, Ended):
        return {name: ImportFailure(*fields) for name, fields in answer.items()}
    names = [*modules]
    if len(names) == 1 or answer.is_late:
        cause = f"no end within {LIMIT_S:.0f} s" if answer.is_late else answer.cause
        return {names[0]: ImportFailure(cause, is_absent=False, is_mistake=True)}
    middle = len(names) // 2
    halves = ({name: modules[name] for name in half} for half in (names[:middle], names[middle:]))
    return {name: it for half in halves for name, it in _failures(ask, half).items()}


@contextlib.contextmanager
def _inspecting(side: Side, scratch: pathlib.Path) -> Iterator[Ask]:
    """Yield a function that calls one of the inspector's, each time in a new process."""
    with contextlib.closing(
        start(side, scratch / "log.txt", program=inspector.__name__)
    ) as version:

        def ask(function: Callable[..., object], argument: object) -> Any:
            version.ask((function.__name__, argument), LIMIT_S, is_last=True)
            return version.answer()

        version.answer()
        yield ask
    confinement.discard_attempts()  # the jobs report what their own imports attempt
