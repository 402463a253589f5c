"""Resolves the names under which the user's code was stored to the names that it has today.

Runs, the gate, verification and filing all ask this module. It follows the `code://` subjects of
the built-in targets, fuzzed functions and Python harnesses. `renamed_tests` follows tests.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import json
import pathlib
import re
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any, Final

from fuzzfarm.harness.crashes import folder as crash_folder
from fuzzfarm.harness.crashes import witnesses
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.corpus.corpus_backlog import read_plain
from fuzzfarm.targets.kit import lineage
from fuzzfarm.targets.kit.lineage import CodeName
from fuzzfarm.targets.support import renames, user_code
from fuzzfarm.targets.toolkit.kinds import CODE

if TYPE_CHECKING:
    from fuzzfarm.harness.changes.changed_files import Changes
    from fuzzfarm.targets.discovery.selection import Selected

_CALLABLE: Final = re.compile(
    rf"(?P<scheme>{CODE}|name)://"
    r"(?P<name>\w[\w.]{0,199}:\w[\w.()]{0,199}(?:\?(?!.*%00)[^\0]*)?)"
)
_HARNESS: Final = re.compile(r"file://(\w[^?\0]{0,199}\.py(?:\?.*)?)")
_SELECTION: Final = re.compile(r"([\w-]+)(:[\w-]+@)(.+?)(==[\w.!+-]+)?")
_MAX_HISTORY_BYTES: Final = 1 << 20


def code_in(subject: str) -> CodeName | None:
    """Return the function or class that a `code://` subject names, or None for other subjects."""
    found = _CALLABLE.fullmatch(subject)
    if found is None or found["scheme"] != CODE:
        return None
    return CodeName.parse(found["name"])


def is_followed(subject: str) -> bool:
    """Return whether a subject is of a kind that this module can follow."""
    return bool(_CALLABLE.fullmatch(subject) or _HARNESS.fullmatch(subject))


def setting_of(target: str) -> tuple[str, ...]:
    """Return the code that the settings name for a target, to be stored with a subject's name."""
    return tuple(map(str, lineage.configured(target)))


def current_subject(target: str, subject: str, setting: Sequence[str] = ()) -> str:
    """Return today's name of a subject that was stored with this result of `setting_of`."""
    if found := _CALLABLE.fullmatch(subject):
        name = CodeName.parse(found["name"])
        new = lineage.current(target, name, tuple(map(CodeName.parse, setting)))
        if new != name:
            return f"{found['scheme']}://{new.in_place_of(found['name'])}"
    elif found := _HARNESS.fullmatch(subject):
        file, options = user_code.split_options(found[1])
        if moved := _moved_file(user_code.project_root(), file):
            return f"file://{user_code.with_options(moved.file, options)}"
    return subject


@functools.cache
def _moved_file(root: pathlib.Path, file: str) -> renames.Location | None:
    if (root / file).exists():
        return None
    return renames.latest(root, renames.Location(file))


def current_selection(selection: str, setting: Sequence[str] = ()) -> str:
    """Return a stored selection with today's name of its subject."""
    found = _SELECTION.fullmatch(selection)
    if found is None:
        return selection
    target, check, subject, pin = found.groups("")
    return target + check + current_subject(target, subject, setting) + pin


def followed(crash: Crash) -> Crash:
    """Return a crash whose inputs have today's names of their subjects. Its ID stays."""
    example = crash.example
    if not example.source or not any(map(is_followed, crash.subjects)):
        return crash  # a release still has the old name
    subjects = {current_subject(crash.target, name, example.setting) for name in crash.subjects}
    if subjects == set(crash.subjects):
        return crash
    current = functools.partial(current_selection, setting=example.setting)
    others = (
        dataclasses.replace(witness, selection=current(witness.selection))
        for witness in crash.witnesses
    )
    return dataclasses.replace(
        crash,
        example=dataclasses.replace(example, selection=current(example.selection)),
        subjects=tuple(sorted(subjects.union(crash.subjects))),
        witnesses=witnesses.kept(others),
    )


def with_setting(crash: Crash) -> Crash:
    """Return a crash with today's setting, if that names its subject.

    A subject that was added next to it can then not be taken for its successor.
    """
    code = _code_of(crash)
    if code is None or code not in lineage.configured(crash.target):
        return crash
    example = dataclasses.replace(crash.example, setting=setting_of(crash.target))
    return dataclasses.replace(crash, example=example)


def is_same(target: str, stored: str, subject: str, setting: Sequence[str] = ()) -> bool:
    """Return whether a stored name stands for today's `subject`, whatever features it declares."""
    if stored == subject:
        return True
    stored = current_subject(target, stored, setting)
    old = code_in(stored)
    new = code_in(subject)
    if old is None or new is None:
        return stored == subject
    return lineage.definition(old) == lineage.definition(new)


def has_subject(crash: Crash, subject: str) -> bool:
    """Return whether a crash has occurred on a subject of its target, under any of its names."""
    setting = crash.example.setting
    return any(is_same(crash.target, name, subject, setting) for name in crash.subjects)


def was_seen_on(crash: Crash, selected: Selected) -> bool:
    """Return whether a crash has occurred on the subject of a job, in any check."""
    return crash.target == selected.found.name and has_subject(crash, selected.subject_name)


def by_subject(crashes: Sequence[Crash]) -> list[list[Crash]]:
    """Divide crashes by the `code://` subject of their examples. All others stay together."""
    parts: dict[CodeName | None, list[Crash]] = {}
    for crash in crashes:
        code = _code_of(followed(crash))
        definition = lineage.definition(code) if code else None
        parts.setdefault(definition, []).append(crash)
    return list(parts.values())


def _code_of(crash: Crash) -> CodeName | None:
    return code_in(_subject_in(crash.example.selection))


def _subject_in(selection: str) -> str:
    """Return the `SUBJECT` of `TARGET:CHECK@SUBJECT==VERSION`."""
    _, _, subject = selection.partition("@")
    return subject.partition("==")[0]


def earlier_names(selected: Selected, home: Home | None = None) -> tuple[str, ...]:
    """Return the earlier values of `subject_name` for a `code://` subject, and else none.

    With a state directory, its crashes and histories stand in for commits that the clone lacks.
    """
    target = selected.found.name
    subject = selected.subject_name
    code = code_in(subject)
    if code is None:
        return ()
    names = list(lineage.earlier(target, code))
    stored_names = _stored_names(home.root, target) if home else {}
    for stored, setting in stored_names.items():
        if stored != code and is_same(target, f"{CODE}://{stored}", subject, setting):
            names.append(stored)
    return tuple(f"{CODE}://{name.in_place_of(subject)}" for name in dict.fromkeys(names))


@functools.cache
def _stored_names(root: pathlib.Path, target: str) -> dict[CodeName, tuple[str, ...]]:
    """Return the subjects of a state directory, each with the setting of its time."""
    jobs = [str(record.get("job")) for record in history_records(root, target)]
    subjects = map(_subject_in, jobs)
    fuzzed = list(filter(None, map(code_in, subjects)))
    # A history has no record of the setting, so all that has been fuzzed stands for it.
    names = dict.fromkeys(fuzzed, tuple(map(str, fuzzed)))
    for crash in crashes_of(Home(root), target, f'"{CODE}://'):
        if crash.example.setting:
            seen = filter(None, map(code_in, crash.subjects))
            names |= dict.fromkeys(seen, crash.example.setting)
    return names


def history_records(root: pathlib.Path, target: str) -> Iterator[dict[str, Any]]:
    """Yield the JSON objects in the histories of a target's `code://` subjects."""
    for path in sorted(root.glob(f"corpus/{target}/.claims/*/.{CODE}-*.history")):
        # A damaged history is ignored here as it is by its job.
        with contextlib.suppress(OSError, ValueError, TypeError, RecursionError):
            yield dict(json.loads(read_plain(str(path), _MAX_HISTORY_BYTES) or b""))


def crashes_of(home: Home, target: str, text: str) -> Iterator[Crash]:
    """Yield the readable crashes of a target whose records contain a text."""
    mark = f'"target": {json.dumps(target)}'
    for folder in sorted(home.crashes.glob("crash-*")):
        if crash_folder.mentions(folder, [mark]) and crash_folder.mentions(folder, [text]):
            crash = crash_folder.read(folder)
            if isinstance(crash, Crash):
                yield crash


def name_on_base(selected: Selected, change: Changes) -> str | None:
    """Return the `MODULE:NAME` of a `code://` subject on the base, with the job's options.

    It is today's name unless the base has an earlier one. Return None for other subjects.
    """
    code = code_in(selected.subject_name)
    if code is None:
        return None
    if change.commit:
        old = lineage.in_revision(selected.found.name, code, change.commit)
        if old is not None and old != code:
            return old.in_place_of(selected.subject_name)
    return selected.subject_name.removeprefix(f"{CODE}://")
