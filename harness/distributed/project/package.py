"""The files of a run, as a snapshot that is divided into pieces and named by content.

Files are read once, so a node that joins late gets the same code as the first one.
"""

from __future__ import annotations

import collections
import functools
import glob
import hashlib
import os
import pathlib
import stat
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import IO, Final

from pathspec import GitIgnoreSpec

from fuzzfarm.harness.distributed.settings import TABLE, DistributedSettings
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.errors import FarmError, one_line
from fuzzfarm.targets.support.foreign_folders import is_cache, is_environment
from fuzzfarm.targets.support.secrets import masking, secret_detector, secret_spellings
from fuzzfarm.targets.support.secrets.secret_sources import IN_SETTINGS

_CODE: Final = (".py", ".pyi", ".go", ".rs", ".c", ".h", ".cc", ".cpp", "pyproject.toml", ".lock")
"""The files that a node needs, and in which a URL with a password is usually an example."""
NEVER_SENT: Final = frozenset((".git", ".hg", ".svn", ".jj", ".fuzz", "__pycache__"))
"""The names of the files and folders that are not sent, whatever the settings are."""
_CACHES: Final = (
    ".hypothesis/",
    ".pytest_cache/",
    ".mypy_cache/",
    ".ruff_cache/",
    ".tox/",
    ".nox/",
    "node_modules/",
)
_Rules = tuple[tuple[pathlib.Path, GitIgnoreSpec], ...]
PIECE_BYTES: Final = 1 << 20
_NAMED: Final = 8
"""The number of withheld files that a message names."""


class Pieces:
    """Content by SHA-256, in a temporary file. Any thread may read it."""

    def __init__(self, file: IO[bytes]) -> None:
        self._file = file
        self._spans: dict[str, tuple[int, int]] = {}

    def add(self, data: bytes) -> list[str]:
        """Store the data, and return the digests of its pieces."""
        digests = []
        for start in range(0, len(data), PIECE_BYTES):
            piece = data[start : start + PIECE_BYTES]
            digests.append(hashlib.sha256(piece).hexdigest())
            if digests[-1] not in self._spans:
                self._spans[digests[-1]] = (len(piece), self._file.tell())
                self._file.write(piece)
        self._file.flush()
        return digests

    def digests(self) -> list[str]:
        """Return the digests of all pieces."""
        return list(self._spans)

    def read(self, digest: str) -> bytes:
        """Return one piece."""
        return os.pread(self._file.fileno(), *self._spans[digest])


class Package:
    """Collects the files of one run. Paths are absolute, as on the user's machine."""

    def __init__(
        self,
        pieces: Pieces,
        settings: DistributedSettings,
        home: pathlib.Path,
        keys: Iterable[pathlib.Path],
    ) -> None:
        self.files: dict[str, tuple[int, list[str]]] = {}
        """The mode and the pieces of each file."""
        self.links: dict[str, str] = {}
        """The absolute destination of each symbolic link."""
        self.withheld: dict[pathlib.Path, str] = {}
        self._pieces, self._settings, self._home = pieces, settings, home.resolve()
        self._detector = Detector(keys)
        self._excluded = ignore_patterns(settings.exclude, f"exclude in [{TABLE}]")
        self._allowed = {absolute(settings.folder / text) for text in settings.include}
        self._chosen: dict[pathlib.Path, int] = {}
        self._is_private = functools.cache(self._is_private_folder)

    def add_project(self, root: pathlib.Path) -> None:
        """Choose the files of a project that are neither ignored nor excluded."""
        self._add_all(project_files(root), root)

    def add_included(self) -> None:
        """Choose the files that `include` names. Raise FarmError if an entry matches nothing."""
        folder = self._settings.folder
        for text in self._settings.include:
            # Unlike pathlib, this accepts absolute patterns.
            names = glob.glob(text, root_dir=folder, recursive=True)  # noqa: PTH207
            if not names and not os.path.lexists(folder / text):
                raise FarmError(f"include in [{TABLE}]: {text} matches no file: correct the path")
            for name in names or [text]:
                self.add_needed(folder / name)

    def add_needed(self, path: pathlib.Path) -> None:
        """Choose a file, or a folder's content, even if it is ignored or a symbolic link."""
        path = absolute(path)
        if any(str(it) in self.links for it in (path, *path.parents)):
            path = path.resolve()
        if path.is_dir():
            self._add_all(all_files(path), path, is_needed=True)
        elif path.is_file() and NEVER_SENT.isdisjoint(path.parts[-2:]):
            self._chosen[path] = path.stat().st_size

    def read(self) -> None:
        """Read the chosen files, except for secrets. Raise FarmError if they are too large."""
        self._check_size()
        for path in self._chosen:
            try:
                data, mode = path.read_bytes(), stat.S_IMODE(path.stat().st_mode)
            except OSError as error:
                self.withheld[path] = f"unreadable: {error.strerror}"
                continue
            secret = self._detector.known_secret(data, is_allowed=path in self._allowed)
            if not secret and path not in self._allowed:
                # The names of the folders around the project reveal nothing about its files.
                names = {
                    os.path.relpath(it, self._settings.folder) for it in (path, path.resolve())
                }
                secret = self._detector.likely_secret(names, data)
            if secret:
                self.withheld[path] = secret
            else:
                self.withheld.pop(path, None)
                self.files[str(path)] = (mode & 0o777, self._pieces.add(data))

    def notice(self) -> str:
        """Return the line that names the withheld files, or an empty string if there are none."""
        names = [f"{os.path.relpath(path)} ({why})" for path, why in sorted(self.withheld.items())]
        more = f" and {len(names) - _NAMED} more" if names[_NAMED:] else ""
        return f"not sent to the nodes: {', '.join(names[:_NAMED])}{more}" if names else ""

    def _add_all(
        self, paths: Iterable[pathlib.Path], root: pathlib.Path, *, is_needed: bool = False
    ) -> None:
        # A run may name a folder in the state directory, such as a corpus.
        is_in_home = is_needed and root.resolve().is_relative_to(self._home)
        for path in paths:
            if path.name in NEVER_SENT or self._is_excluded(path):
                continue
            if not is_in_home and self._is_private(path.parent, root):
                continue
            if not path.is_symlink():
                if path.is_file():
                    self._chosen[path] = path.stat().st_size
                continue
            destination = pathlib.Path(os.path.realpath(path))
            if destination.is_relative_to(root.resolve()):
                self.links[str(path)] = str(root / destination.relative_to(root.resolve()))
            elif is_needed and destination.is_relative_to(self._settings.folder):
                if destination.is_file():
                    self._chosen[path] = destination.stat().st_size
            elif str(path) not in self.links and not is_environment(destination):
                self.withheld[path] = "a link that leads out of the project"

    def _is_excluded(self, path: pathlib.Path) -> bool:
        if not self._settings.exclude or not path.is_relative_to(self._settings.folder):
            return False
        return self._excluded.match_file(os.path.relpath(path, self._settings.folder))

    def _is_private_folder(self, folder: pathlib.Path, root: pathlib.Path) -> bool:
        """Return whether a folder is part of a state directory, a repository or an environment."""
        if folder == root:
            return False
        if folder.name in NEVER_SENT or is_environment(folder):
            return True
        is_home = all((folder / name).is_dir() for name in ("crashes", "runs", "set-aside"))
        return is_home or folder.resolve() == self._home or self._is_private(folder.parent, root)

    def _check_size(self) -> None:
        total, limit = sum(self._chosen.values()), self._settings.max_mib
        if total <= limit << 20:
            return
        sizes = collections.Counter[str]()
        for path, size in self._chosen.items():
            sizes[_top(path, self._settings.folder)] += size
        largest = ", ".join(f"{name} {size / 2**20:.0f} MiB" for name, size in sizes.most_common(3))
        raise FarmError(
            f"the files to send take {total / 2**20:.1f} MiB, and the limit is {limit} MiB "
            f"({largest}): add to `exclude` or raise `max-mib` in [{TABLE}]"
        )


def absolute(path: str | os.PathLike[str]) -> pathlib.Path:
    """Return an absolute path without `..`, and keep its symbolic links."""
    return pathlib.Path(os.path.abspath(path))  # noqa: PTH100 - pathlib would resolve the links


def _top(path: pathlib.Path, root: pathlib.Path) -> str:
    parts: Sequence[str] = path.relative_to(root).parts if path.is_relative_to(root) else ()
    return parts[0] if parts else str(path.parent)


def project_files(root: pathlib.Path) -> Iterator[pathlib.Path]:
    """Yield the files and symbolic links below a folder that are not ignored."""
    names = _known_to_git(root)
    if not names:  # the folder has no repository, or the repository around it ignores it
        yield from _walk(root, ((root, ignore_patterns(_CACHES, "")), *_inherited(root)))
        return
    for path in (root / name for name in names):
        if path.is_dir() and not path.is_symlink():  # a submodule or a nested repository
            yield from project_files(path)
        elif os.path.lexists(path):
            yield path


def all_files(folder: pathlib.Path) -> Iterator[pathlib.Path]:
    """Yield the files and symbolic links below a folder, including the ignored ones."""
    return _walk(folder, None)


def ignore_patterns(lines: Iterable[str], source: object) -> GitIgnoreSpec:
    """Parse patterns as in `.gitignore`. Raise FarmError, which names `source`, for a bad one."""
    try:
        return GitIgnoreSpec.from_lines(lines)
    except ValueError as error:
        raise FarmError(f"{source}: {one_line(error)}: correct the pattern") from error


def _known_to_git(root: pathlib.Path) -> list[str]:
    """Return the tracked files and the untracked ones that are not ignored; none without git."""
    try:
        names = git.unignored_files(root)
    except git.GitTimeoutError:
        raise FarmError(
            f"git did not list {root} within {git.LIMIT_S:.0f} s: ignore its large folders"
        ) from None
    except git.GitError:
        return []
    return sorted(set(names) - {".", "./"})  # a submodule without a checkout lists itself


def _inherited(root: pathlib.Path) -> _Rules:
    """Return the rules that a repository has for a folder, unless they ignore all of it."""
    folders = [root, *root.parents]
    top = next((it for it in folders if os.path.lexists(it / ".git")), root)
    above = reversed(folders[1 : folders.index(top) + 1])
    rules = _read(top, ".git/info/exclude") + tuple(it for one in above for it in _read(one))
    return () if root != top and _is_ignored(root, "/", rules) else rules


def _read(folder: pathlib.Path, name: str = ".gitignore") -> _Rules:
    file = folder / name
    if not file.is_file():
        return ()
    return ((folder, ignore_patterns(file.read_text("utf-8-sig", "replace").splitlines(), file)),)


def _is_ignored(path: pathlib.Path, suffix: str, rules: _Rules) -> bool:
    verdicts = (
        spec.check_file(f"{path.relative_to(folder)}{suffix}").include
        for folder, spec in reversed(rules)
    )
    return next((it for it in verdicts if it is not None), False)


def _walk(root: pathlib.Path, rules: _Rules | None) -> Iterator[pathlib.Path]:
    pending = [(root, rules)]
    while pending:
        folder, rules = pending.pop()
        rules = None if rules is None else rules + _read(folder)
        for path in sorted(folder.iterdir()):
            is_folder = path.is_dir() and not path.is_symlink()
            if path.name in NEVER_SENT or _is_ignored(path, "/" * is_folder, rules or ()):
                continue
            if not is_folder:
                yield path
            elif os.access(path, os.R_OK | os.X_OK) and not is_environment(path):
                is_left_out = rules is not None and is_cache(path)
                if not is_left_out:
                    pending.append((path, rules))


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
