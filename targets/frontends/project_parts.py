"""Lists all that can be fuzzed in the project around the working directory.

Every command that works without a selection starts from this list.
"""

from __future__ import annotations

import dataclasses
import os
import pathlib
from collections.abc import Callable, Iterable, Sequence
from typing import Final

from fuzzfarm.targets.discovery import project_code, server_subjects
from fuzzfarm.targets.discovery.own_code import Options, suite_of, with_isolation
from fuzzfarm.targets.discovery.project_code import Part, PartKind, Warn
from fuzzfarm.targets.discovery.project_targets import own_targets, own_tests, targets_of_own_code
from fuzzfarm.targets.discovery.registry import Registry, discover
from fuzzfarm.targets.frontends.cluster import describing as clusters
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.inventory import roles
from fuzzfarm.targets.support.inventory.project_files import Inventory
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.user_code import project_root

WRITTEN: Final = (
    PartKind.TARGET,
    PartKind.SUBJECT,
    PartKind.SERVER,
    PartKind.HARNESS,
    PartKind.FUNCTION,
    PartKind.TESTS,
)
"""The kinds that somebody has written or configured for fuzzing, and that can share a run."""
DISCOVERED: Final = (PartKind.PACKAGE, PartKind.APPLICATION)
"""The kinds that a project has without any work on fuzzing."""


@dataclasses.dataclass(frozen=True)
class Parts:
    """The parts of the project. Each kind is looked up only when it is asked for."""

    registry: Registry = dataclasses.field(default_factory=discover)
    warn: Warn = lambda _: None
    """The receiver of a line for each harness that was found but is unusable."""
    options: Options | None = None
    """The options that override those in the settings."""
    on_error: Callable[[PartKind, FarmError], object] | None = None
    """The receiver of a mistake in the settings, which is otherwise raised."""
    on_unselected: Warn | None = None
    """The receiver of a line for each test file that pytest leaves out. The default is `warn`."""

    def of(self, *kinds: PartKind) -> list[Part]:
        """Return the parts of these kinds."""
        found: list[Part] = []
        for kind in kinds:
            try:
                found += self._of_kind(kind)
            except FarmError as error:
                if self.on_error is None:
                    raise
                self.on_error(kind, error)
        return found

    def default(self, *, is_one_run: bool = True) -> list[Part]:
        """Return what is fuzzed without a selection: the packages, unless there is anything else.

        A cluster cannot share a run with other jobs.
        """
        found = self.of(*WRITTEN)
        if not (found and is_one_run):
            found += self.of(PartKind.CLUSTER)
        examples = [part for part in found if _is_example(part)]
        own = [part for part in found if part not in examples]
        if not (own or self.registry.mistakes):  # a package is no substitute for a bad entry
            own = self._useful_packages()
        if not own:
            return examples
        for part in examples:
            (self.on_unselected or self.warn)(
                f"left out: {part.name}: it belongs to an example, and runs only if you name it"
            )
        return own

    def _useful_packages(self) -> list[Part]:
        from fuzzfarm.targets.frontends.pyfunction.package_names import needless

        packages = self.of(PartKind.PACKAGE)
        if len(packages) < 2:
            return packages
        names = needless({part.name: part.selections[0] for part in packages})
        return [part for part in packages if part.name not in names]

    def _of_kind(self, kind: PartKind) -> Iterable[Part]:
        match kind:
            case PartKind.TARGET:
                return _named(kind, own_targets(self.registry))
            case PartKind.SUBJECT:
                return _named(kind, targets_of_own_code(self.registry))
            case PartKind.SERVER:
                return _named(kind, server_subjects.own_selections(self.registry.found))
            case PartKind.CLUSTER:
                is_available = clusters.is_available(self.registry)
                return _named(kind, clusters.own_selections() if is_available else ())
            case PartKind.HARNESS:
                return project_code.own_harnesses(self.warn, self.options, self.registry.report)
            case PartKind.FUNCTION:
                return project_code.own_functions(self.options, report=self.registry.report)
            case PartKind.TESTS:
                files = own_tests(self.on_unselected or self.warn)
                return [Part(text, kind, (suite_of(text),), (text,)) for text in files]
            case PartKind.PACKAGE | PartKind.APPLICATION:
                return self._discovered(kind)

    def _discovered(self, kind: PartKind) -> list[Part]:
        # These imports would delay the start of every run that has a selection.
        from fuzzfarm.targets.frontends.api import naming as applications
        from fuzzfarm.targets.frontends.pyfunction.package_names import own_packages

        if kind is PartKind.APPLICATION:
            found = applications.own_applications()
        else:
            found = own_packages(self.options)
            for name in [*filter(applications.is_only_an_application, found)]:
                del found[name]
        return [
            Part(name, kind, with_isolation([text], self.options), (name,))
            for name, text in found.items()
        ]


def _is_example(part: Part) -> bool:
    """Return whether tests or a harness lie among the examples, and no setting names them."""
    setting = {PartKind.TESTS: "tests", PartKind.HARNESS: "harnesses"}.get(part.kind)
    _, table = find_project(pathlib.Path.cwd()) or (None, {})
    if setting is None or setting in table:
        return False
    top, *inner = pathlib.Path(os.path.relpath(part.name, project_root())).parts
    if not inner or not roles.names_sample(top):
        return False
    return all(package.name != top for package in Inventory(project_root()).libraries)


def _named(kind: PartKind, selections: Sequence[str]) -> list[Part]:
    return [Part(text.rpartition("@")[2], kind, (text,), (text,)) for text in selections]
