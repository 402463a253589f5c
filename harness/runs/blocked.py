"""Turns the attempts that the sandbox blocked into events, and those into lines for a person."""

from __future__ import annotations

import hashlib
import pathlib
import re
import shlex
from collections.abc import Iterator

from fuzzfarm.harness.runs.crash_description import preview
from fuzzfarm.harness.runs.events import AttemptBlocked, CrashFound
from fuzzfarm.harness.sandbox.attempts import BLOCKED, TABLE, Attempt, remedy

_DENIED = re.compile(r"Permission denied|Read-only file system|\[Errno (13|30)\]")


def event_of(
    attempt: Attempt, folder: pathlib.Path | None = None, options: str = ""
) -> AttemptBlocked:
    """Return the event of an attempt. Its input is stored in `folder`, so that it can be replayed.

    `options` end the replay command.
    """
    data, replay = attempt.data, ""
    if data is not None and folder is not None:
        path = folder / hashlib.sha256(data).hexdigest()[:12]
        folder.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)
        here = pathlib.Path.cwd()
        shown = path.relative_to(here) if path.is_relative_to(here) else path
        replay = shlex.join(["fuzz", "replay", str(shown), attempt.job]) + options
    return AttemptBlocked(
        action=attempt.action,
        resource=attempt.resource,
        setting=attempt.setting,
        input=None if data is None else preview(data),
        size_bytes=len(data or b""),
        replay=replay,
    )


def doubt(found: CrashFound) -> str:
    """Return a warning for a crash that a silent denial of the kernel may have caused, or ""."""
    if _DENIED.search(found.title) is None:
        return ""
    return (
        f"{found.crash} may come from the sandbox, which cannot report what native code is denied; "
        f"if so, allow the path under [{TABLE}]"
    )


def lines(job: str, blocked: AttemptBlocked) -> Iterator[str]:
    """Yield the report of one attempt: what it was, its input, and the setting that allows it."""
    prefix = f"{job}: " if job else ""
    resource = blocked.resource if blocked.resource.isprintable() else ascii(blocked.resource)
    yield f"{prefix}{BLOCKED} {blocked.action} {resource}"
    if blocked.input is None:
        yield "  no input was running"
    else:
        unit = "byte" if blocked.size_bytes == 1 else "bytes"
        yield f"  input of {blocked.size_bytes:,} {unit}: {blocked.input}"
    if blocked.replay:
        yield f"  {blocked.replay}"
    yield f"  {remedy(blocked.setting)}"
