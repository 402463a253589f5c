"""Decides which stored crash an occurrence continues, when its ID is not the stored one.

An ID changes when newer rules divide a crash, and when the failing statement is edited. The old ID,
with its issue and its triage decisions, then stays with the bug of the stored input.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Iterator

from fuzzfarm.harness.crashes import attribution
from fuzzfarm.harness.crashes.crash import SPLIT, Crash, Occurrence, exact_fingerprint
from fuzzfarm.harness.crashes.folder import mentions, read
from fuzzfarm.harness.crashes.renamed_tests import is_renamed
from fuzzfarm.harness.crashes.subject_identity import has_subject
from fuzzfarm.harness.failures import fingerprint
from fuzzfarm.harness.failures.compiled_calls import lacks_culprit
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.masked import Scope
from fuzzfarm.harness.support.home import Home


def shared_ids(occurrence: Occurrence) -> tuple[str, ...]:
    """Return the IDs that versions 9 to 12 gave this bug, and perhaps other bugs too."""
    failure = occurrence.failure
    scope = Scope(occurrence.target, occurrence.package)
    ids = list(map(scope.id_of, fingerprint.ninth(failure, occurrence.own)))
    if occurrence.owner:
        owned = dataclasses.replace(scope, owner=occurrence.owner)
        ids += map(owned.id_of, fingerprint.twelfth(failure, occurrence.own))
    return tuple(ids)


def is_outdated(crash: Crash) -> bool:
    """Return whether only a replay can show the crash's current ID."""
    failure = crash.example.failure
    if lacks_culprit(failure):
        named = fingerprint.where(failure, crash.example.own)
        return named is None or not named.module.startswith(crash.example.own)
    return bool(failure.tool or failure.server) and not failure.former and failure.kind != "oracle"


def settle(
    home: Home, occurrence: Occurrence, ids: Iterable[str]
) -> tuple[Occurrence, Crash | None]:
    """Return an occurrence with only the older IDs that are its own, and the crash it continues.

    `ids` are those of all stored crashes. The crash is None unless its record has to change.
    """
    occurrence, moved = attribution.settle(home, occurrence)
    if moved:
        return occurrence, moved
    if fingerprint.twelfth(occurrence.failure, occurrence.own):
        ids = list(ids)
        if renamed := _of_same_input(home, occurrence, ids):
            return occurrence, renamed
    if occurrence.stored_id or occurrence.owner:
        return occurrence, None
    shared = shared_ids(occurrence)
    if occurrence.failure.case and not home.crash(occurrence.crash).exists():
        ids = list(ids)
        if renamed := _of_renamed_test(home, occurrence, ids):
            return occurrence, renamed
    if not shared and not occurrence.failure.former:
        return occurrence, None
    stored = read(home.crash(occurrence.crash))
    known = [stored] if isinstance(stored, Crash) else []
    is_searched = not known or _is_logged(occurrence.failure)
    related = list(_related(home, occurrence, ids if is_searched else shared))
    before = next((it for it in (*related, *known) if _continues(occurrence, it)), None)
    own = [it for it in (*related, *known) if it is before or it.id == occurrence.crash]
    claims = {name for it in own or related for name in (it.id, *it.aliases)}
    # An older ID that nothing claims goes to the first bug that is seen.
    is_heir = bool(claims & {*shared}) if own else not {*claims, *occurrence.taken_ids} & {*shared}
    if shared and not is_heir and not {*occurrence.former_ids} & {*shared}:
        failure = dataclasses.replace(occurrence.failure, is_split_off=True)
        occurrence = dataclasses.replace(occurrence, failure=failure)
    return occurrence, before


def _of_same_input(home: Home, occurrence: Occurrence, ids: Iterable[str]) -> Crash | None:
    """Return the crash that has the occurrence's input under a fingerprint of version 12."""
    lines = fingerprint.twelfth(occurrence.failure, occurrence.own)
    for crash in _related(home, occurrence, ids):
        if crash.data != occurrence.data or not has_subject(crash, occurrence.subject):
            continue
        if exact_fingerprint(crash) in lines:
            return crash
    return None


def _of_renamed_test(home: Home, occurrence: Occurrence, ids: Iterable[str]) -> Crash | None:
    """Return the crash that has the same failure under an earlier name of the test."""
    for folder in map(home.crash, ids):
        crash = read(folder) if mentions(folder, ['"case"']) else None
        if not isinstance(crash, Crash) or SPLIT in crash.fingerprint:
            continue
        if is_renamed(crash.example.failure, occurrence.failure):
            return crash
    return None


def _related(home: Home, occurrence: Occurrence, ids: Iterable[str]) -> Iterator[Crash]:
    """Yield the other crashes that have the occurrence's input or one of its older IDs."""
    marks = (*shared_ids(occurrence), occurrence.sha256)
    for name in ids:
        folder = home.crash(name)
        crash = read(folder) if name != occurrence.crash and mentions(folder, marks) else None
        is_alike = isinstance(crash, Crash) and crash.package == occurrence.package
        if isinstance(crash, Crash) and is_alike and crash.target == occurrence.target:
            yield crash


def _continues(occurrence: Occurrence, crash: Crash) -> bool:
    """Return whether an occurrence is the bug of a stored crash whose name is out of date."""
    old = crash.example.failure
    new = occurrence.failure
    if crash.id == occurrence.crash:
        return is_outdated(crash) and crash.data == occurrence.data
    if SPLIT in crash.fingerprint or crash.id != crash.scope.id_of(crash.fingerprint):
        return False  # a user has chosen its ID
    if crash.kind == "oracle" and _is_logged(new):  # the log explains a wrong reply
        return crash.data == occurrence.data
    if new.application and not old.application and crash.id in shared_ids(occurrence):
        return crash.data == occurrence.data or _has_failing_line(old, occurrence)
    if lacks_culprit(old) or not is_outdated(crash):
        return crash.data == occurrence.data and is_edited(old, new)
    if crash.id not in shared_ids(occurrence):
        return False
    return crash.data == occurrence.data or _ends_alike(old, new)


def _has_failing_line(old: Failure, occurrence: Occurrence) -> bool:
    """Return whether a stored traceback passes through the line in which an occurrence failed."""
    frame = fingerprint.where(occurrence.failure, occurrence.own)
    return frame is not None and bool(frame.source) and frame.source in old.text


def is_edited(old: Failure, new: Failure) -> bool:
    """Return whether two failures of one input differ only by an edit, or by newer rules."""
    if is_renamed(old, new):
        return True
    if lacks_culprit(old):
        return new.culprit is not None and (old.kind, old.type) == (new.kind, new.type)
    if _is_named_after_glibc(old):
        return (old.kind, old.type) == (new.kind, new.type) and not _is_named_after_glibc(new)
    if not old.former or old.former != new.former or old.type != new.type:
        return False
    if old.kind == "hang":  # the samples of a stack may end in the loop or in its callee
        return True
    functions = [it.culprit and (it.culprit.module, it.culprit.function) for it in (old, new)]
    has_both_sources = all(it.culprit and it.culprit.source for it in (old, new))
    return not has_both_sources or (functions[0] == functions[1] and old.about == new.about)


def _is_named_after_glibc(failure: Failure) -> bool:
    """Return whether an earlier release has blamed a function of the C library."""
    if failure.culprit is None or not failure.tool or failure.culprit.source:
        return False
    # Few runs have native failures, and importing the parsers would delay every start.
    from fuzzfarm.harness.failures.native.stacks import GLIBC_FILE

    return GLIBC_FILE.fullmatch(failure.culprit.file) is not None


def _is_logged(failure: Failure) -> bool:
    """Return whether a server has logged a stack trace that version 9 did not notice."""
    return failure.kind == "exception" and bool(failure.tool and failure.server)


def _ends_alike(old: Failure, new: Failure) -> bool:
    """Return whether two stacks end in the same two lines, which gets past a checking helper."""
    pairs = list(zip(old.frames[:-3:-1], new.frames[:-3:-1], strict=False))
    return bool(pairs) and all((a.module, a.line) == (b.module, b.line) for a, b in pairs)
