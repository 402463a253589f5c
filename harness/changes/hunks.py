"""Finds the changed statements of a package, and the lines that execute or use them."""

from __future__ import annotations

import collections
import dataclasses
import difflib
import functools
import hashlib
import os
import pathlib
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.changes.focus import Focus, Point
from fuzzfarm.harness.changes.statements import Statement, statements_of

FARTHEST: Final = 3
"""The number of calls between a function and changed code up to which it counts as near."""
MOST_VALUES: Final = 2000
"""The number of added or removed constants that one hunk offers to the search."""
_TOKEN: Final = re.compile(r"\w+|\S")
_WORD: Final = re.compile(rb"\w+")
_NUMBER: Final = re.compile(r"\d{1,18}")

Located = tuple[pathlib.Path, Statement]


@dataclasses.dataclass(frozen=True, slots=True)
class Hunk:
    """Adjacent changed statements of one function, class or module, or a changed data file."""

    file: pathlib.Path
    scope: str
    first: int
    last: int
    """The lines in the new version. They are 0 for a data file, and for a removed scope."""
    digest: str
    """A hash of the old and the new code, which does not depend on line numbers."""
    own: tuple[Point, ...]
    """The new statements that run in calls."""
    points: tuple[Point, ...]
    """The statements whose execution counts as that of the hunk: its own, or those that use it."""
    is_code: bool = True
    """Whether it can change behaviour by itself. An import or a removed function cannot."""


class Change(NamedTuple):
    """The hunks of a change, and the description of them for workers."""

    hunks: Sequence[Hunk]
    focus: Focus


def change_of(before: Mapping[pathlib.Path, bytes], code: Iterable[pathlib.Path]) -> Change:
    """Compare files with their earlier content, which is empty for a new one.

    `code` has the modules in which changed names and files are looked up.
    """
    before = {file: old for file, old in before.items() if old != _read(file)}
    modules = sorted({*code, *(it for it in before if it.suffix == ".py")}) if before else []
    index = _Index({file: _read(file) for file in modules})
    hunks: list[Hunk] = []
    values: dict[Any, None] = {}
    for file, old in sorted(before.items()):
        found = index.of_code(file, old) if file.suffix == ".py" else index.of_data(file, old)
        for hunk, constants in found:
            hunks.append(hunk)
            values |= dict.fromkeys(sorted(constants, key=repr)[:MOST_VALUES])
    return Change(hunks, index.focus(hunks, [*values]))


def _read(file: pathlib.Path) -> bytes:
    try:
        return file.read_bytes()
    except OSError:  # the change has removed it
        return b""


def _point(file: pathlib.Path, statement: Statement) -> Point:
    return Point(os.path.realpath(file), statement.line, statement.end, statement.scope)


@dataclasses.dataclass(frozen=True)
class _Module:
    source: bytes

    @functools.cached_property
    def words(self) -> set[bytes]:
        return {*_WORD.findall(self.source)}

    @functools.cached_property
    def statements(self) -> list[Statement]:
        return statements_of(self.source)

    @functools.cached_property
    def users(self) -> dict[str, list[Statement]]:
        """The statements that mention each name."""
        found = collections.defaultdict(list)
        for statement in self.statements:
            for name in statement.uses:
                found[name].append(statement)
        return found

    @functools.cached_property
    def entries(self) -> dict[str, Statement]:
        """The first statement of each function."""
        found: dict[str, Statement] = {}
        for statement in self.statements:
            if statement.runs:
                found.setdefault(statement.scope, statement)
        return found


class _Index:
    """The statements of the new version, by their scopes and by the names that they use.

    A module is parsed only if its text has a name that is looked up.
    """

    def __init__(self, sources: Mapping[pathlib.Path, bytes]) -> None:
        self._modules = {file: _Module(source) for file, source in sources.items()}

    def _users(self, name: str) -> Iterator[Located]:
        for file, module in self._modules.items():
            # Python normalizes other letters, and a file may have any encoding for them.
            if not name.isascii() or name.encode() in module.words:
                yield from ((file, statement) for statement in module.users.get(name, ()))

    def of_code(self, file: pathlib.Path, old: bytes) -> Iterator[tuple[Hunk, set[Any]]]:
        """Yield the hunks of a module, each with the constants that it adds or removes."""
        scopes: dict[str, tuple[list[Statement], list[Statement]]] = {}
        for side, statements in ((1, self._modules[file].statements), (0, statements_of(old))):
            for statement in statements:
                scopes.setdefault(statement.scope, ([], []))[side].append(statement)
        for scope, (was, now) in scopes.items():
            texts = [it.text for it in was], [it.text for it in now]
            for tag, *spans in difflib.SequenceMatcher(None, *texts, autojunk=False).get_opcodes():
                gone, new = was[spans[0] : spans[1]], now[spans[2] : spans[3]]
                # The effect of a removal begins where the function has gone on before.
                around = now[max(spans[2] - 1, 0) : spans[2] + 1]
                for part in _apart(gone, new) if tag != "equal" else ():
                    yield self._hunk(file, scope, *part, around), _changed_values(*part)

    def _hunk(
        self,
        file: pathlib.Path,
        scope: str,
        gone: Sequence[Statement],
        new: Sequence[Statement],
        around: Sequence[Statement],
    ) -> Hunk:
        own = [_point(file, it) for it in new if it.runs]
        near = [_point(file, it) for it in around if it.runs and any(it.runs for it in gone)]
        points = [*own] or near
        if self._affects_users(file, gone, new):
            points += self._users_of([(file, it) for it in (*gone, *new) if not it.runs])
        shown = new or around[-1:]
        lines = (shown[0].line, shown[-1].end) if shown else (0, 0)
        code = "\n".join(
            (file.name, scope, *(it.text for it in gone), "", *(it.text for it in new))
        )
        is_header = any(it.is_definition for it in gone) and any(it.is_definition for it in new)
        is_code = is_header or bool(near) or not all(map(_is_formal, new))
        return Hunk(file, scope, *lines, _digest(code), (*own,), (*dict.fromkeys(points),), is_code)

    def _affects_users(
        self, file: pathlib.Path, gone: Sequence[Statement], new: Sequence[Statement]
    ) -> bool:
        """Return whether unchanged code that mentions a changed name may now do something else."""
        first = (new or gone)[0]
        if (gone and new) or not (first.is_import or first.is_definition):
            return True
        # Without an overriding method, the calls go to the base class.
        owner = first.scope.rpartition(".")[0]
        statements = self._modules[file].statements
        return not new and bool(owner) and any(it.scope == owner for it in statements)

    def of_data(self, file: pathlib.Path, old: bytes) -> Iterator[tuple[Hunk, set[Any]]]:
        """Yield the hunk of a data file, with the words and numbers in its changed lines."""
        new = _read(file)
        readers: list[Located] = []
        for name in (file.name, file.stem, file.suffix, file.parent.name):
            readers = readers or [*self._naming(name)]
        lines = {*old.splitlines()} ^ {*new.splitlines()}
        text = b"" if b"\0" in old + new else b"\n".join(sorted(lines))[:100_000]
        words: set[Any] = {*re.findall(r"\w[\w.-]*", text.decode(errors="ignore"))}
        words |= {int(it) for it in words if _NUMBER.fullmatch(it)}
        digest = _digest(f"{file.name} {_digest(old.hex())} {_digest(new.hex())}")
        yield Hunk(file, "", 0, 0, digest, (), (*dict.fromkeys(self._users_of(readers)),)), words

    def _naming(self, name: str) -> Iterator[Located]:
        pattern = re.compile(rf"(^|[/*}}]){re.escape(name)}($|/)")
        for file, module in self._modules.items() if name else ():
            for statement in module.statements:
                if any(type(it) is str and pattern.search(it) for it in statement.constants):
                    yield file, statement

    def _users_of(self, changed: Sequence[Located]) -> Iterator[Point]:
        """Yield the statements in functions that use what these define, also through constants."""
        waiting, seen = list(changed), set[str]()
        for file, statement in waiting:
            entries = self._modules[file].entries
            inside = [
                it for name, it in entries.items() if f"{name}.".startswith(f"{statement.scope}.")
            ]
            if statement.runs or (statement.is_definition and inside):
                found = [statement] if statement.runs else inside
                yield from (_point(file, it) for it in found)
                continue
            for name in sorted(statement.defines - seen):
                seen.add(name)
                waiting += (it for it in self._users(name) if _may_use(it, name, file, statement))

    def focus(self, hunks: Sequence[Hunk], values: Sequence[Any]) -> Focus:
        """Return the points of the hunks, and the functions that may call them by name."""
        points = sorted({it for hunk in hunks for it in hunk.points})
        distances = {(it.file, it.scope): 0 for it in points}
        for distance in range(FARTHEST):
            called = {_called_as(it) for (_, it), at in distances.items() if at == distance}
            for file, user in (it for name in sorted(called) for it in self._users(name)):
                if user.runs:
                    distances.setdefault((os.path.realpath(file), user.scope), distance + 1)
        near = [(file, scope, at) for (file, scope), at in distances.items()]
        texts = [
            it if type(it) is str else it.decode("latin-1") for it in values if not _is_number(it)
        ]
        changed = sorted({(point.file, point.scope) for hunk in hunks for point in hunk.own})
        outermost = [function for function in changed if not self._is_mentioned(function[1])]
        return Focus(points, near, texts, [*filter(_is_number, values)], outermost)

    def _is_mentioned(self, scope: str) -> bool:
        """Return whether other code uses a function or its class, such as a visitor's method."""
        users = (user for name in scope.split(".") for _, user in self._users(name))
        return any(not user.is_import and user.scope != scope for user in users)


def _may_use(user: Located, name: str, file: pathlib.Path, definition: Statement) -> bool:
    """Return whether a statement that mentions a name may mean the one that a file defines."""
    if definition.is_import:
        return user[0] == file
    owner = definition.scope.rpartition(".")[0] if definition.is_definition else definition.scope
    return not owner or user[1].scope == owner or user[1].has_attribute(name)


def _apart(
    gone: Sequence[Statement], new: Sequence[Statement]
) -> Iterator[tuple[Sequence[Statement], Sequence[Statement]]]:
    """Yield one hunk for a function, and one for each name that a module or class defines."""
    if any(it.runs for it in (*gone, *new)):
        yield gone, new
        return
    for names in dict.fromkeys(frozenset(it.defines) for it in (*new, *gone)):
        yield [it for it in gone if it.defines == names], [it for it in new if it.defines == names]


def _is_formal(statement: Statement) -> bool:
    names = statement.defines
    return not statement.runs and (
        statement.is_import or statement.is_definition or all(it.endswith("__") for it in names)
    )


def _changed_values(gone: Sequence[Statement], new: Sequence[Statement]) -> set[Any]:
    """Return the constants that only one side has, and the parts in which its patterns differ."""
    sides = [{it for statement in side for it in statement.constants} for side in (gone, new)]
    changed = sides[0] ^ sides[1]
    texts = [" ".join(str(it) for it in side & changed if not _is_number(it)) for side in sides]
    tokens = [{*_TOKEN.findall(it), *(one for one in it if not one.isalnum())} for it in texts]
    short = {it for it in changed if _is_number(it) or len(it) < 60}
    return short | (tokens[0] ^ tokens[1] if all(texts) else set())


def _is_number(value: object) -> bool:
    return type(value) in (int, float)


def _called_as(scope: str) -> str:
    *outer, name = scope.split(".")
    return outer[-1] if outer and name.endswith("__") else name


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode(errors="backslashreplace")).hexdigest()[:12]
