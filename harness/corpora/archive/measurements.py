"""Carries the coverage features of the stored inputs through a corpus remote.

Each job has one object, `<job>-<time>-<content>.features`, which holds the job's file after a line
with its location. The latest one wins. An input that it lacks is simply measured again.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import pathlib
import re
import time
from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from fuzzfarm.harness.corpora import history_files
from fuzzfarm.harness.corpora.archive import histories, local_corpus
from fuzzfarm.harness.corpora.archive.errors import GoneError
from fuzzfarm.harness.corpora.archive.pack import Key, is_folder, is_index_name
from fuzzfarm.harness.corpora.archive.remote import Remote
from fuzzfarm.harness.support.home import Home, write_atomic
from fuzzfarm.harness.workers.protocol import feature_files
from fuzzfarm.harness.workers.protocol.feature_files import MOST_BYTES, SUFFIX
from fuzzfarm.targets.support.secrets.publishing import published

_NAME: Final = re.compile(
    r"(?P<job>[0-9a-f]{24})-(?P<time_ms>\d{1,15})-[0-9a-f]{16}" + re.escape(SUFFIX)
)


class _Version(NamedTuple):
    """An object of a remote. `job` is a digest of the location of the job's file."""

    job: str
    time_ms: int
    name: str


def pull(home: Home, place: Remote, objects: Mapping[str, int]) -> None:
    """Take those of a remote's files that are newer than the local ones."""
    own = {version.job: version for version, _ in _local(home)}
    latest = {version.job: version for version in _versions(objects)}
    for version in latest.values():
        if version.job not in own or own[version.job] < version:
            with contextlib.suppress(GoneError):
                _store(home, place.read(version.name))


def push(home: Home, place: Remote, objects: Mapping[str, int]) -> None:
    """Upload the files that are newer than the remote's, and remove the outdated ones."""
    versions = _versions(objects)
    latest = {version.job: version for version in versions}
    oldest_ms = 1000 * (time.time() - histories.KEPT_S)
    for version, data in _local(home):
        is_newer = version.job not in latest or latest[version.job] < version
        if is_newer and version.time_ms >= oldest_ms:
            place.write(version.name, data)
            latest[version.job] = version
    outdated = [old.name for old in versions if old != latest[old.job] or old.time_ms < oldest_ms]
    if outdated:
        place.remove(outdated)


def merge(home: Home, other: Home) -> None:
    """Take those files of another state directory that are newer than the local ones."""
    own = {version.job: version for version, _ in _local(home)}
    for version, data in _local(other):
        if version.job not in own or own[version.job] < version:
            _store(home, data)


def _versions(objects: Mapping[str, int]) -> list[_Version]:
    """Return the feature files among a remote's objects, with the latest of each job last."""
    matches = (_NAME.fullmatch(name) for name, size in objects.items() if size <= MOST_BYTES)
    return sorted(
        _Version(match["job"], int(match["time_ms"]), match.group()) for match in matches if match
    )


def _local(home: Home) -> Iterator[tuple[_Version, bytes]]:
    """Yield the object for each valid file of a state directory that has no secret."""
    for (key, index), _ in histories.publishable(home):
        content = feature_files.content_of(_path(home, key, index))
        file = feature_files.decode(content)
        modules = " ".join(file.files).encode(errors="replace")
        if 0 < file.time_s < history_files.MAX_TIME_S and published(modules) == modules:
            location = json.dumps([key.target, key.check, index]).encode("ascii")
            job = hashlib.sha256(location).hexdigest()[:24]
            time_ms = round(1000 * file.time_s)
            name = f"{job}-{time_ms}-{hashlib.sha256(content).hexdigest()[:16]}{SUFFIX}"
            yield _Version(job, time_ms, name), location + b"\n" + content


def _store(home: Home, data: bytes) -> None:
    """Write the file in an untrusted object, unless that is damaged."""
    location, _, content = data.partition(b"\n")
    with contextlib.suppress(OSError, *history_files.MALFORMED):
        target, check, index = map(str, json.loads(location))
        is_valid = is_folder(target) and is_folder(check) and is_index_name(index)
        if is_valid and feature_files.decode(content).time_s:
            write_atomic(_path(home, Key(target, check), index), content, durable=False)


def _path(home: Home, key: Key, index: str) -> pathlib.Path:
    return feature_files.path_of(history_files.path_of(local_corpus.claims(home, key) / index))
