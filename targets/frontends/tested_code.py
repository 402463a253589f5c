"""States whose code the jobs of built-in targets test, and how to test the project's own."""

from __future__ import annotations

import contextlib
import pathlib
import re
import shlex
import sys
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.discovery import default_subjects, requirements, server_subjects
from fuzzfarm.targets.discovery.other_languages import language_at
from fuzzfarm.targets.discovery.project_code import PartKind
from fuzzfarm.targets.discovery.registry import FRONTENDS, Found
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.frontends.project_parts import Parts
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.inventory.project_files import Inventory
from fuzzfarm.targets.support.user_code import distribution_of, project_root
from fuzzfarm.targets.toolkit.kinds import CODE, spelled
from fuzzfarm.targets.toolkit.servers.settings import TABLE

OWN: Final = "your code"
REFERENCE: Final = "fuzzfarm's reference"
MOST_NAMED: Final = 4


def lines(items: Sequence[Selected], verb: str = "tested") -> list[str]:
    """Return a line with the owners of the code, and the next step if none is the project.

    The result is empty if no job is of a built-in target, because the others name their code.
    """
    kits = [item for item in items if _is_kit(item)]
    if not kits:
        return []
    inventory = Inventory(project_root())
    owners = dict.fromkeys(owner for item in kits for owner in _owners(item, inventory))
    if len(kits) < len(items):
        owners[OWN] = None
    names = sorted(owners, key=lambda owner: (owner != OWN, owner != REFERENCE))
    if names[MOST_NAMED + 1 :]:
        names[MOST_NAMED:] = [f"{len(names) - MOST_NAMED} more packages"]
    listed = " and ".join(filter(None, (", ".join(names[:-1]), names[-1])))
    if OWN in owners:
        return [f"{verb} {listed}"]
    # A file that imports a package may be an adapter, or the user's own code that builds on it.
    files = dict.fromkeys(item.subject.instrument[0] for item in kits if _is_in_own_file(item))
    if files:
        return [f"{verb} {listed}, through your {' and '.join(files)}"]
    targets = {item.found.name: item.found for item in kits}
    return [f"{verb} {listed}, but none of your code", *_next_steps(list(targets.values()))]


def is_projects(items: Sequence[Selected]) -> bool:
    """Return whether any job tests code of the project."""
    inventory = Inventory(project_root())
    for item in items:
        owners = _owners(item, inventory) if _is_kit(item) else [OWN]
        # In a clone of fuzzfarm, the references are the project's code.
        is_in_clone = item.found.folder.is_relative_to(inventory.root.resolve())
        if OWN in owners or (REFERENCE in owners and is_in_clone):
            return True
    return False


def _is_kit(item: Selected) -> bool:
    """Return whether a job is of a built-in target that has subjects of its own."""
    found = item.found
    is_front_end = found.module.startswith(f"{FRONTENDS}.")
    is_suite = item.check.needs_full_name and not item.subject.instrument  # it tests the project
    return found.built_in and not (is_front_end or is_suite or found.target.on_purpose)


def _is_in_own_file(item: Selected) -> bool:
    subject = item.subject
    is_local = item.is_users and bool(subject.of_target) and not subject.package
    return is_local and len(subject.instrument) > 1


def _owners(item: Selected, inventory: Inventory) -> list[str]:
    subject = item.subject
    if subject.argument and not subject.of_target:
        return [OWN]  # a server or an application
    if not item.is_users and not requirements.is_third_party(subject):
        return [REFERENCE]
    tops = {module.partition(".")[0] for module in subject.instrument} - {"fuzzfarm"}
    packages = {package.name.partition(".")[0] for package in inventory.public_packages}
    if tops and tops <= sys.stdlib_module_names:
        return ["the standard library"]
    if subject.of_target and not subject.package:
        # The file that the user has named may only be an adapter for someone else's package.
        adapted = [name for name in subject.instrument[1:] if name not in packages]
        if len(adapted) == len(subject.instrument) - 1:
            return [*filter(None, map(distribution_of, adapted))] or [OWN]
        return [OWN]
    if item.version is None and tops & packages:
        return [OWN]
    return [subject.package or spelled(item.subject_name).name]


def _next_steps(targets: Sequence[Found]) -> Iterator[str]:
    names = {found.name for found in targets}
    with contextlib.suppress(FarmError):  # a run of the harnesses reports that
        for part in Parts().of(PartKind.HARNESS):
            if (name := re.split("[:/]", part.name)[-1].removesuffix(_suffix(part.name))) in names:
                yield f"your harness {name} runs with: fuzz run {shlex.join(part.arguments)}"
                return
    taking = [found.name for found in targets if CODE in found.target.subjects]
    serving = [found.name for found in targets if server_subjects.takes_servers(found.target)]
    root = project_root()
    if taking and (language := language_at(root)) and not Inventory(root).public_packages:
        yield f"to test yours: fuzz new {taking[0]} --language {language} (see `fuzz suggest`)"
    elif taking:
        command = default_subjects.save_command(f"{taking[0]}@MODULE:NAME")
        yield f"to test yours: {command} (see `fuzz suggest`)"
    elif serving:
        yield f'to test yours, add [{TABLE}.NAME] with target = "{serving[0]}"'
    else:
        yield "to test yours, see `fuzz list`"


def _suffix(name: str) -> str:
    return "" if ":" in name else pathlib.PurePath(name).suffix
