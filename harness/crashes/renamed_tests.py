"""Follows a pytest test to its new name, class or file.

A test is recognized by its code. Tests that had the same code before are no candidates, because
they may have other fixtures, and a deleted test must not look as if it passed.
"""

from __future__ import annotations

import dataclasses
import functools
import itertools
import os
import pathlib
import re
import shlex
from collections.abc import Collection, Iterable, Iterator

from fuzzfarm.harness.crashes.crash import Example
from fuzzfarm.harness.crashes.samples import Sample
from fuzzfarm.harness.failures import fingerprint, frames
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.meaning import Meaning, Owner
from fuzzfarm.harness.failures.suite_sources import SuiteSource
from fuzzfarm.targets.discovery.hypothesis_files import tests_in
from fuzzfarm.targets.support.git import output_or_empty
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit import front_ends, input_sequences

_SETTINGS = ("pytest.ini", "pytest.toml", "pyproject.toml", "tox.ini", "setup.cfg", "setup.py")
_parsed = functools.lru_cache(maxsize=512)(SuiteSource)


def described(owner: Owner) -> Owner:
    """Return an owner with the facts by which its test is recognized later."""
    file, name = _parts(owner.test)
    root = _root_of(owner.test)
    source = _source_at(root / file)
    if not (definition := source.defined_part(name)):
        return owner
    copies = _copies(root, file, source, definition)
    code = source.digest_of(definition)
    return dataclasses.replace(owner, definition=definition, code=code, copies=copies)


@functools.lru_cache(maxsize=256)
def _copies(root: pathlib.Path, file: str, source: SuiteSource, definition: str) -> tuple[str, ...]:
    """Search the project once for each version of a test, and not for each of its replays."""
    code, words = source.digest_of(definition), source.attributes_in(definition)
    return tuple(_definitions_with(code, root, _test_files(root, file), words))


def current_name(test: str, meaning: Meaning | None) -> str:
    """Return the ID that a test has now, which is the old one unless it is found elsewhere."""
    owner = meaning.owner if meaning and meaning.owner else Owner(test)
    file, name = _parts(owner.test)
    if not name:
        return test
    root = _root_of(owner.test)
    source = _source_at(root / file)
    definition = source.defined_part(name)
    if definition and definition == (owner.definition or name):
        if owner.code in ("", source.digest_of(definition)):
            return owner.test
        # It was edited, unless another test has taken its name.
        return _successor(owner, root, [file]) or owner.test
    return _search(owner, root, source) or test


@functools.lru_cache(maxsize=1024)
def _search(owner: Owner, root: pathlib.Path, _version: SuiteSource) -> str:
    """Search the project for a test that is gone. Each job asks this for each stored input."""
    files = _test_files(root, _parts(owner.test)[0])
    # The record lacks the code if the crash is old, and is stale if an edit preceded the renaming.
    return _successor(owner, root, files) or _successor(
        _last_committed(owner.test, root, files), root, files
    )


def _successor(owner: Owner, root: pathlib.Path, files: Iterable[str]) -> str:
    if not owner.code:
        return ""
    found = [new for new in _definitions_with(owner.code, root, files) if new not in owner.copies]
    file = _parts(owner.test)[0]
    if len(found) > 1:  # tests with the same code have moved together
        found = [new for new in found if new.endswith(f"::{owner.definition}")]
    elif not all(_exists(root, old) for old in {*owner.copies} - {f"{file}::{owner.definition}"}):
        return ""  # it may be the successor of that copy
    if len(found) != 1:
        return ""
    return found[0] + owner.test.removeprefix(f"{file}::{owner.definition}")


def _exists(root: pathlib.Path, test: str) -> bool:
    file, name = _parts(test)
    return _source_at(root / file).defined_part(name) == name


def _last_committed(test: str, root: pathlib.Path, files: Iterable[str]) -> Owner:
    """Describe a test as it was in the last commit that had it."""
    file, name = _parts(test)

    def source_in(revision: str, path: str) -> SuiteSource:
        return _parsed(output_or_empty(root, "cat-file", "blob", f"{revision}:./{path}"))

    names = "|".join(map(re.escape, name.split("::")))
    search = ("--pickaxe-regex", f"-S({names})[^[:alnum:]_]", "--no-renames", "--no-patch")
    log = output_or_empty(root, "log", "-3", "--format=%H^", *search, "--", f":(literal){file}")
    versions = {revision: source_in(revision, file) for revision in ("HEAD", *log.split())}
    revision = max(versions, key=lambda each: len(versions[each].defined_part(name)))
    definition = versions[revision].defined_part(name)
    if not definition or _exists(root, f"{file}::{definition}"):
        return Owner(test)
    code = versions[revision].digest_of(definition)
    paths = {file, *(_parts(found)[0] for found in _definitions_with(code, root, files))}
    copies = [
        f"{path}::{copy}" for path in paths for copy in source_in(revision, path).names_with(code)
    ]
    return Owner(test, definition, code, tuple(copies))


def _definitions_with(
    code: str, root: pathlib.Path, files: Iterable[str], words: Collection[str] = ()
) -> Iterator[str]:
    for file in files:
        text = _content(root / file)
        if all(word.encode() in text for word in words if word.isascii()):
            yield from (f"{file}::{name}" for name in _parsed(text).names_with(code))


def _test_files(root: pathlib.Path, own: str) -> list[str]:
    folder = root if root.is_relative_to(project_root()) else project_root()
    return sorted({own, *(os.path.relpath(path, root) for path in tests_in(folder))})


def _root_of(test: str) -> pathlib.Path:
    """Return the folder to which the ID of a test is relative."""
    file, here = _parts(test)[0], pathlib.Path.cwd()
    # pytest's root may be a folder of the project that has a configuration of its own.
    inner = (path.parent for name in _SETTINGS for path in project_root().glob(f"*/{name}"))
    roots = itertools.chain((project_root(), *here.parents, here), inner)
    return next((root for root in roots if (root / file).is_file()), project_root())


def _parts(test: str) -> tuple[str, str]:
    file, _, name = test.partition("::")
    return file, name.partition("[")[0]


def _source_at(path: pathlib.Path) -> SuiteSource:
    return _parsed(_content(path))


def _content(path: pathlib.Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError:
        return b""


def current_selection(selection: str, witnesses: Iterable[Example | Sample]) -> str:
    """Return a suite's selection with the current names of the tests that have failed in it."""
    moves = {}
    for witness in witnesses:
        case = witness.failure.case if witness.failure else None
        if case is not None and case.test:
            # A replay updates the name in the failure, but not in the input or the selection.
            front_end = front_ends.of(selection)
            first = front_end.owning_test(input_sequences.split(witness.data)[-1]) or case.test
            moves[first] = moves[case.test] = current_name(case.test, case.meaning)
    if all(_parts(old) == _parts(new) for old, new in moves.items()):
        return selection
    head, separator, argument = selection.partition("://")
    words = [word for word in shlex.split(argument) if not _is_missing_file(word)]
    for old, new in moves.items():
        old_file = _root_of(new) / _parts(old)[0]
        words = [
            word for word in words if not _holds(word, old_file) or pathlib.Path(word).is_dir()
        ]
    for new in moves.values():
        file = _root_of(new) / _parts(new)[0]
        if file.is_file() and not any(_holds(word, file) for word in words):
            words.insert(0, os.path.relpath(file))
    return head + separator + shlex.join(words)


def _is_missing_file(argument: str) -> bool:
    path = pathlib.Path(_parts(argument)[0])
    return path.suffix == ".py" and not path.exists()


def _holds(argument: str, file: pathlib.Path) -> bool:
    """Return whether an argument of pytest names a file, a test in it or a folder above it."""
    return file.resolve().is_relative_to(pathlib.Path(_parts(argument)[0]).resolve())


def is_renamed(old: Failure, new: Failure) -> bool:
    """Return whether two failures have different IDs only because their test was renamed."""
    if not (old.case and new.case) or _parts(old.case.test) == _parts(new.case.test):
        return False
    key = _without_name(old)
    if key is None or key != _without_name(new):
        return False
    return _parts(current_name(old.case.test, old.case.meaning)) == _parts(new.case.test)


def _without_name(failure: Failure) -> tuple[object, ...] | None:
    """Return the fingerprint of a failure in test code, without the test's name and module."""
    frame = fingerprint.where(failure, ())
    if frame is None or not frames.is_test_code(frame):
        return None
    parts = fingerprint.parts(failure, ())
    helper = "" if frames.test_of(frame) else frame.function.rpartition(".")[2]
    return parts.kind, parts.type, helper, parts.detail.removeprefix(frames.place(frame))
