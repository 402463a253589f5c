"""Records the operations that the sandbox blocked, in one file each, from any process of a command.

A file's name is derived from the job, the action and the folder. An attempt that repeats with other
file names, in other workers or in replays is therefore recorded once.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import pathlib
from collections.abc import Iterator
from typing import Final, NamedTuple

from fuzzfarm.harness.sandbox.policy import ATTEMPTS, COPIED

TABLE: Final = "tool.fuzzfarm.sandbox"
BLOCKED: Final = "the sandbox blocked an attempt to"
UNFINISHED: Final = "the input did not run to completion"
ALLOW_NETWORK: Final = "network = true"
ALLOW_LOOPBACK: Final = "isolated = false"
ALLOW_SERVER: Final = "connect = "
CONNECT: Final = "connect to"
MAX_PER_JOB: Final = 10
"""The maximum number of attempts recorded per job, because inputs can name any number of
folders."""
MAX_COPIES: Final = 50


class Attempt(NamedTuple):
    """One blocked attempt, such as to `write to` the `resource` /etc/hosts."""

    job: str
    action: str
    resource: str
    setting: str
    """The line in the settings table that would allow the attempt and nothing else, if any."""
    data: bytes | None = None
    """The input that was running, or None if the code under test was still being loaded."""
    is_application: bool = False


def remedy(setting: str, *, is_application: bool = False, has_option: bool = False) -> str:
    """Return the advice for a blocked attempt that this setting would allow.

    `has_option` is whether the job has the option `--isolated`.
    """
    if not setting:
        return "no setting allows only that; let the code work in a temporary folder"
    is_server = setting.startswith(ALLOW_SERVER)
    fix = f"set {setting} under [{TABLE}] in pyproject.toml"
    if has_option and (is_server or setting in (ALLOW_LOOPBACK, ALLOW_NETWORK)):
        fix = f"leave out --isolated, or the key `isolated` of the entry, and {fix}"
    if not is_server:
        return f"to allow it, {fix}"
    fix = f"if the run may change or delete that server's data, {fix}"
    return f"point the application at a throwaway `backend`; or, {fix}" if is_application else fix


def scope_of_connection(resource: str, setting: str, *, is_application: bool) -> str:
    """Return the scope for `record`. Each local server of an application is named."""
    if not setting.startswith(ALLOW_SERVER):
        return setting
    # localhost has several spellings
    return resource.rpartition(":")[2] if is_application else ALLOW_SERVER


def record(root: str, attempt: Attempt, scope: str = "") -> None:
    """Record an attempt, unless its job already has one with this action and `scope`, or has
    `MAX_PER_JOB`.
    """
    job = _digest(attempt.job)
    folder = pathlib.Path(root, ATTEMPTS)
    path = folder / f"{job}-{_digest(attempt.action + scope)}"
    with contextlib.suppress(OSError):  # the attempt is blocked even if the disk is full
        if path.exists() or len(list(folder.glob(f"{job}-*"))) >= MAX_PER_JOB:
            return
        data = None if attempt.data is None else attempt.data.hex()
        draft = folder / f".{os.urandom(8).hex()}"
        draft.write_text(json.dumps([*attempt[:4], data, attempt.is_application]), encoding="ascii")
        draft.replace(path)


def record_copy(root: str, name: str) -> None:
    """Record that writes to a file went to a private copy."""
    folder = pathlib.Path(root, COPIED)
    with contextlib.suppress(OSError):  # as a link, the record appears whole and only once
        if len(list(folder.iterdir())) < MAX_COPIES:
            (folder / _digest(name)).symlink_to(name)


def copied_files(root: str) -> list[str]:
    """Return the names that `record_copy` has recorded, in order."""
    return sorted(
        str(it.readlink()) for it in pathlib.Path(root, COPIED).glob("*") if it.is_symlink()
    )


def announce_worker(base: pathlib.Path, job: str, folder: str) -> None:
    """Record in `base` which job this process group runs, and where its current input is."""
    with contextlib.suppress(OSError):  # an attempt is then reported without its job and input
        (base / f"group-{os.getpgrp()}").write_text(json.dumps([job, folder]), encoding="ascii")


def worker_of(root: str, group: int) -> tuple[str, str]:
    """Return the job and folder that `announce_worker` recorded for a process group, or empty
    strings.
    """
    for path in pathlib.Path(root).glob(f"*/group-{group}"):
        with contextlib.suppress(OSError, ValueError, TypeError):
            job, folder = json.loads(path.read_bytes())
            return str(job), str(folder)
    return "", ""


class Unread:
    """The attempts of a command that were not reported yet."""

    def __init__(self, root: str) -> None:
        self._folder = pathlib.Path(root, ATTEMPTS)
        self._read: set[pathlib.Path] = set()

    def take(self) -> Iterator[Attempt]:
        """Yield each new attempt once."""
        for path in sorted(set(self._folder.glob("[!.]*")) - self._read):
            self._read.add(path)
            # The code under test can write to this folder, so a file may hold anything.
            with contextlib.suppress(OSError, ValueError, TypeError):
                job, action, resource, setting, data, is_application = json.loads(path.read_bytes())
                texts = str(job), str(action), str(resource), str(setting)
                data = None if data is None else bytes.fromhex(data)
                yield Attempt(*texts, data, bool(is_application))


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode("utf-8", "backslashreplace")).hexdigest()[:16]
