"""Gives a revision its `node_modules`, in which each workspace package is the revision's own.

Node.js resolves imports from the real path of a module. A link to the working tree's folder is
therefore safe only if nothing that it reaches differs between the versions. Otherwise it is copied.
"""

from __future__ import annotations

import contextlib
import hashlib
import pathlib
import shutil
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.jobs import environment_locks, environments
from fuzzfarm.harness.jobs.dependencies import node_manifests
from fuzzfarm.harness.jobs.dependencies.node_manifests import MANIFEST, MODULES
from fuzzfarm.harness.jobs.dependencies.revision import Mismatch, Revision, attempt, is_done
from fuzzfarm.targets.support import checkouts, git
from fuzzfarm.targets.support.processes import running
from fuzzfarm.targets.support.temporary_folders import temporary_folder

_RECORD: Final = ".fuzzfarm-node-modules"
_GLUE: Final = "fuzzfarm"
"""The package that fuzzfarm generates next to the glue, anew for each revision."""
_PLUG_AND_PLAY: Final = ".pnp.cjs"
"""The file that Yarn may write instead of `node_modules`."""
_PLATFORM: Final = ("node", "--print", "process.versions.modules + process.platform + process.arch")


def provide(revision: Revision, *, has_build: bool) -> None:
    """Share or install the revision's packages. Raise BuildError if they cannot be its own."""
    if is_done(record := revision.checkout / _RECORD):
        return
    with attempt(record):
        linked: dict[str, pathlib.Path] = {}
        installed: list[pathlib.Path] = []
        for root, members in _installations(revision).items():
            if _is_shared(revision, root, members):
                is_alone = not any(map(root.is_relative_to, installed))
                _share(revision, members, may_link=is_alone)
            elif _is_related(revision, root) or root in linked.values():
                _install(revision, root, members)
                installed.append(root)
            linked |= _workspace_packages(revision, members)
        wanted = [*node_manifests.dependencies(revision.project)]
        for name, folder in [*linked.items()]:
            if folder.is_relative_to(revision.project):
                if has_build:  # that command is in charge of the project's own folder
                    del linked[name]
                else:
                    wanted.append(name)
        _build(revision, wanted, linked)


def mismatches(copy: Revision, lock: pathlib.Path) -> Iterator[Mismatch]:
    """Yield each package of the working tree that differs from a new installation of a lock file.

    `copy` is a copy of the working tree. Only npm has a dry run that shows such differences.
    """
    members = _installations(copy).get(lock.parent, [])
    if not members or (copy.today(lock.parent) / _PLUG_AND_PLAY).exists():
        return
    variables = {"npm_config_ignore_scripts": "true", "npm_config_audit": "false"}
    copy.run(node_manifests.INSTALLERS[lock.name], lock, variables=variables)
    folders = [member / MODULES for member in members]
    folders += [lock.parent / MODULES / store / MODULES for store in (".pnpm", ".bun")]
    for modules in folders:
        for package in node_manifests.packages_in(modules):
            wanted, installed = map(node_manifests.version_of, (package, copy.today(package)))
            if installed and installed != wanted and MODULES in package.resolve().parts:
                yield Mismatch(str(package.relative_to(modules)), installed, wanted)
            if not package.is_symlink():
                folders.append(package / MODULES)


def _installations(revision: Revision) -> dict[pathlib.Path, list[pathlib.Path]]:
    """Return the folders of each project or workspace that is installed in the working tree."""
    found: dict[pathlib.Path, list[pathlib.Path]] = {}
    for folder in revision.folders():
        if (folder / MANIFEST).is_file() or _has_packages(revision.today(folder)):
            found.setdefault(node_manifests.root_of(folder, revision.checkout), []).append(folder)

    def is_needed(root: pathlib.Path) -> bool:
        if git.output_or_empty(root, "ls-files", MODULES):
            return False
        if (revision.today(root) / _PLUG_AND_PLAY).exists():
            return True
        # The change may have removed the project's last dependency.
        is_emptied = root == revision.project and not node_manifests.dependencies(
            revision.today(root)
        )
        if is_emptied and node_manifests.dependencies(root):
            return True
        return any(_has_packages(revision.today(member)) for member in found[root])

    roots = sorted(filter(is_needed, found), key=lambda root: not _is_related(revision, root))
    return {root: found[root] for root in roots}


def _has_packages(folder: pathlib.Path) -> bool:
    # At the top of a workspace, pnpm has only a hidden folder.
    return any(path.name != _GLUE for path in (folder / MODULES).glob("*"))


def _is_related(revision: Revision, root: pathlib.Path) -> bool:
    return root.is_relative_to(revision.project) or revision.project.is_relative_to(root)


def _is_shared(revision: Revision, root: pathlib.Path, members: Sequence[pathlib.Path]) -> bool:
    """Return whether the working tree declares the same packages as the revision."""
    today = revision.today(root)
    if (today / _PLUG_AND_PLAY).exists():
        return False
    below = [member.relative_to(root) for member in members]
    return node_manifests.digest(root, below) == node_manifests.digest(today, below)


def _share(revision: Revision, members: Sequence[pathlib.Path], *, may_link: bool) -> None:
    for member in members:
        own = member / MODULES
        source = revision.today(own)
        checkouts.remove(own)  # an earlier attempt may have been cut short
        if not _has_packages(source.parent):
            continue
        packages = node_manifests.packages_in(source)
        is_plain = not any(path.is_symlink() or path.name == _GLUE for path in packages)
        if may_link and is_plain and len(members) == 1:
            own.symlink_to(source)
        else:
            checkouts.copy_packages(source, revision.tree, own, revision.checkout)


def _install(revision: Revision, root: pathlib.Path, members: Sequence[pathlib.Path]) -> None:
    """Install the packages that a revision declares, or copy an earlier installation of them."""
    folders = [member.relative_to(revision.checkout) / MODULES for member in members]
    for folder in folders:
        checkouts.remove(revision.checkout / folder)
    kept = revision.cache / f"{environments.NODE_PREFIX}{_key(revision, root, members)}"
    if environment_locks.use(kept):
        (kept / environments.MADE).touch()
        _copy(folders, kept, revision.checkout)
        return
    if lock := node_manifests.lock_in(root):
        revision.run(node_manifests.INSTALLERS[lock.name], lock)
    else:
        revision.run((node_manifests.manager_of(revision.today(root)), "install"), root / MANIFEST)
    if (root / _PLUG_AND_PLAY).exists():  # it refers to Yarn's own cache
        return
    # Another command may have been faster, and a full disk only costs time later.
    with contextlib.suppress(OSError):
        revision.cache.mkdir(parents=True, exist_ok=True)
        with temporary_folder(environments.MAKING, revision.cache) as making:
            _copy(folders, revision.checkout, making / "new")
            (making / "new" / environments.MADE).write_text("{}", encoding="utf-8")
            (making / "new").rename(kept)


def _key(revision: Revision, root: pathlib.Path, members: Sequence[pathlib.Path]) -> str:
    """Return the name of an installation. Compiled addons depend on the release of Node.js."""
    platform = running.run(_PLATFORM, None).stdout if shutil.which(_PLATFORM[0]) else ""
    declared = node_manifests.digest(root, [member.relative_to(root) for member in members])
    return hashlib.sha256(f"{revision.name_of(root)} {declared} {platform}".encode()).hexdigest()[
        :16
    ]


def _copy(folders: Sequence[pathlib.Path], source: pathlib.Path, target: pathlib.Path) -> None:
    for folder in folders:
        if (source / folder).is_dir():
            checkouts.copy_packages(source / folder, source, target / folder, target)


def _workspace_packages(
    revision: Revision, members: Sequence[pathlib.Path]
) -> dict[str, pathlib.Path]:
    """Return the folder of each installed package that is a link to the revision's own code."""
    found = {}
    for member in members:
        for link in node_manifests.packages_in(member / MODULES):
            folder = link.resolve()
            if folder.is_relative_to(revision.checkout) and MODULES not in folder.parts:
                found[str(link.relative_to(member / MODULES))] = folder
    return found


def _build(revision: Revision, names: Sequence[str], waiting: dict[str, pathlib.Path]) -> None:
    """Build the workspace packages that lack their entry points, each after those that it needs."""
    for name in names:
        if (folder := waiting.pop(name, None)) is None:
            continue
        _build(revision, [*node_manifests.dependencies(folder)], waiting)
        manifest = node_manifests.read(folder / MANIFEST)
        entries = _paths([manifest.get("main"), manifest.get("exports")])
        today = revision.today(folder)
        if any(_has(today, entry) and not _has(folder, entry) for entry in entries):
            own = manifest.get("scripts") or ()
            if scripts := [script for script in ("build", "prepare") if script in own]:
                root = node_manifests.root_of(folder, revision.checkout)
                manager = node_manifests.manager_of(revision.today(root))
                revision.run((manager, "run", scripts[0]), folder / MANIFEST)


def _paths(value: object) -> Iterator[str]:
    """Yield the paths in a value of `main` or `exports`."""
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict | list):
        for inner in value.values() if isinstance(value, dict) else value:
            yield from _paths(inner)


def _has(folder: pathlib.Path, entry: str) -> bool:
    """Return whether an entry point exists. It may have a wildcard, or lack its suffix."""
    path = folder / entry.partition("*")[0]
    return path.exists() or path.with_name(f"{path.name}.js").exists()
