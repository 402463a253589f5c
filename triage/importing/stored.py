"""Reads the crashes, event logs and corpus inputs of other state directories and of exports."""

from __future__ import annotations

import base64
import dataclasses
import hashlib
import json
import re
from collections.abc import Iterator, Mapping
from typing import Any

from fuzzfarm.harness.corpora.archive.local_corpus import keep, objection
from fuzzfarm.harness.crashes import folder as crash_folder
from fuzzfarm.harness.crashes.cause_groups import traces
from fuzzfarm.harness.crashes.crash import Crash, merge
from fuzzfarm.harness.crashes.files import MAX_JSON_BYTES, TRACE_BYTES
from fuzzfarm.harness.crashes.stored_meanings import is_data, without_code
from fuzzfarm.harness.events.event_log import NAME as JOURNAL
from fuzzfarm.harness.events.masked_events import masked_log
from fuzzfarm.harness.support.home import Home, write_atomic
from fuzzfarm.triage.importing.entry import ImportedFile, RefusedError, SkippedItem
from fuzzfarm.triage.importing.names import CRASH_FILES, CRASH_FOLDER

MAX_EXPORT_BYTES = 32 << 20
"""The size limit of a JSON export. A state directory has none, as it is read crash by crash."""
ATTEMPTS = 3
"""The number of attempts to read a crash, which may be rewritten while it is read."""


def crash(files: Mapping[str, ImportedFile], label: str) -> Crash | SkippedItem:
    """Read a crash from the files of its folder, without following links."""
    problem: Crash | SkippedItem = SkippedItem(label, "no crash")
    for _ in range(ATTEMPTS):
        try:
            names = (name for name in CRASH_FILES if name in files and name != traces.FILE)
            content = {name: _content(name, files[name]) for name in names}
        except RefusedError as error:
            problem = SkippedItem(label, str(error))
        else:
            problem = _read(content, _folder_name(files, content), label)
        if isinstance(problem, Crash):
            break
    return problem


def _content(name: str, entry: ImportedFile) -> bytes:
    try:
        if name == "crash.json":
            return entry.content(MAX_JSON_BYTES)
        return entry.content(TRACE_BYTES, cut=True) if name == "trace.txt" else entry.content()
    except RefusedError as error:
        if name in ("crash.json", "input"):
            raise RefusedError(f"{name}: {error}") from error
        return b""  # the trace is optional, and `input.next` may have become `input`


def _folder_name(files: Mapping[str, ImportedFile], content: Mapping[str, bytes]) -> str:
    """Return the ID that the crash was stored under, even if its folder was renamed."""
    for entry in files.values():
        name = entry.name.rpartition("/")[0].rpartition("/")[2]
        if CRASH_FOLDER.fullmatch(name):
            return name
    found = re.search(rb'"id": ?"(crash-[0-9a-f]{12})"', content.get("crash.json", b""))
    return found[1].decode("ascii") if found else "crash-000000000000"


def _read(content: Mapping[str, bytes], name: str, label: str) -> Crash | SkippedItem:
    """Parse the contents of a crash folder that is called `name`."""
    found = crash_folder.parse(name, content)
    if isinstance(found, Crash):
        return merge(found, found)  # merging with itself sorts every list
    return SkippedItem(label, found.reason)


def screened(found: Crash) -> Crash:
    """Remove the stored values that a replay would have to rebuild by running foreign code."""
    example = dataclasses.replace(found.example, failure=without_code(found.example.failure))
    samples = tuple(
        dataclasses.replace(sample, failure=sample.failure and without_code(sample.failure))
        for sample in found.samples
    )
    witnesses = tuple(
        dataclasses.replace(each, meaning=each.meaning and each.meaning.with_sources(is_data))
        for each in found.witnesses
    )
    found = dataclasses.replace(found, example=example, samples=samples, witnesses=witnesses)
    return merge(found, found)


def exported(entry: ImportedFile) -> Iterator[Crash | SkippedItem] | None:
    """Return the crashes in a `triage export --format json` file; None for any other file."""
    try:
        record = json.loads(entry.content(MAX_EXPORT_BYTES))
    except (RefusedError, ValueError, RecursionError) as error:
        looks_so = b'"crashes"' in _beginning(entry)
        return iter([SkippedItem(entry.label, _reason(error))]) if looks_so else None
    if not isinstance(record, dict) or "format" not in record or "crashes" not in record:
        return None
    crashes = record["crashes"]
    if record["format"] != 1 or not isinstance(crashes, list):
        return iter(
            [
                SkippedItem(
                    entry.label, "an export in a format that this version of fuzzfarm cannot read"
                )
            ]
        )
    return (
        _of_record(item, f"{entry.label}, crash {number}") for number, item in enumerate(crashes, 1)
    )


def _of_record(record: Any, label: str) -> Crash | SkippedItem:
    try:
        facts = dict(record)
        data = base64.b64decode(facts.pop("input"), validate=True)
        trace = str(facts.pop("trace")).encode("utf-8", "backslashreplace")
        name = str(facts["id"])
        if not CRASH_FOLDER.fullmatch(name):
            raise ValueError("the crash ID is invalid")
        text = json.dumps(facts).encode("ascii")
    except KeyError as error:
        return SkippedItem(label, f"the field {error} is missing")
    except (ValueError, TypeError, RecursionError) as error:
        return SkippedItem(label, _reason(error))
    content = {"crash.json": text, "input": data, "trace.txt": trace}
    return _read(content, name, label)


def _beginning(entry: ImportedFile) -> bytes:
    try:
        return entry.content(1 << 16, cut=True)
    except RefusedError:
        return b""


def _reason(error: Exception) -> str:
    if isinstance(error, RecursionError):
        return "nested too deeply"
    return str(error) if isinstance(error, RefusedError) else f"{type(error).__name__}: {error}"


def keep_journal(home: Home, run: str, entry: ImportedFile) -> bool | SkippedItem:
    """Store a run's event log if it is new or more complete, and return whether it was stored."""
    path = home.run(run) / JOURNAL
    try:
        text = masked_log(entry.content())
        known = masked_log(path.read_bytes()) if path.exists() else b""
    except RefusedError as error:
        return SkippedItem(entry.label, str(error))
    if not _is_same_run(text, known):
        return SkippedItem(entry.label, f"differs from the stored event log of run {run}")
    if (len(text), text) <= (len(known), known):
        return False
    path.parent.mkdir(parents=True, exist_ok=True)
    write_atomic(path, text)
    return True


def _is_same_run(log: bytes, other: bytes) -> bool:
    """Return whether two logs are of one run. Either may be unfinished, thinned or screened."""
    if log.startswith(other) or other.startswith(log):
        return True
    try:
        first, second = (json.loads(text.partition(b"\n")[0]) for text in (log, other))
        return bool(first["time_s"] == second["time_s"])
    except (ValueError, LookupError, TypeError, RecursionError):
        return False


def keep_input(home: Home, kept: tuple[str, str, str, ImportedFile]) -> bool | SkippedItem:
    """Store a corpus input unless it is already there, and return whether it was new."""
    target, check, sha256, entry = kept
    path = home.corpus(target, check) / sha256
    if path.exists():
        return False
    try:
        data = entry.content()
    except RefusedError as error:
        return SkippedItem(entry.label, str(error))
    if hashlib.sha256(data).hexdigest() != sha256:
        return SkippedItem(entry.label, "its content does not match the sha256 in its name")
    if reason := objection(data):
        return SkippedItem(entry.label, reason)
    return keep(path, data)
