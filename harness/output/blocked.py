"""Converts operations that the sandbox blocked to events, and formats them for the console."""

from __future__ import annotations

import hashlib
import pathlib
import re
import shlex
from collections.abc import Iterator, Sequence

from fuzzfarm.harness.events.events import AttemptBlocked, CrashFound, Noticed
from fuzzfarm.harness.jobs import confinement, input_files, permissions
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.output.crash_description import preview
from fuzzfarm.harness.sandbox import advice, drivers
from fuzzfarm.harness.sandbox.attempts import ALLOW_SERVER, BLOCKED, TABLE, Attempt, remedy
from fuzzfarm.targets.discovery.own_code import (
    has_isolation,
    replay_form,
    short_form,
)
from fuzzfarm.targets.discovery.server_subjects import entry_of

MAX_NAMES = 8
_DENIED = re.compile(r"Permission denied|Read-only file system|\[Errno (13|30)\]")


def event_of(
    attempt: Attempt, folder: pathlib.Path | None = None, options: str = ""
) -> AttemptBlocked:
    """Return the event for an attempt, and store its input in `folder` for replay.

    `options` is appended to the replay command.
    """
    data, replay = attempt.data, ""
    if data is not None and folder is not None:
        path = folder / hashlib.sha256(data).hexdigest()[:12]
        folder.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)
        replay = replay_command(path, attempt.job) + options
    return AttemptBlocked(
        action=attempt.action,
        resource=attempt.resource,
        setting=attempt.setting,
        input=None if data is None else preview(data, attempt.job.partition(":")[0]),
        size_bytes=len(data or b""),
        replay=replay,
        is_application=attempt.is_application,
    )


def _printable(resource: str) -> str:
    return resource if resource.isprintable() else ascii(resource)


def replay_command(path: pathlib.Path, job: str) -> str:
    """Return the command that runs a job on the input in a file."""
    here = pathlib.Path.cwd()
    shown = path.relative_to(here) if path.is_relative_to(here) else path
    return f"fuzz replay {shlex.quote(str(shown))} {replay_form(job, input_files.read(path).data)}"


def unconfined(jobs: Sequence[Job]) -> Iterator[Noticed]:
    """Yield one warning if the sandbox protects files with the Python-level guard alone."""
    fix = permissions.lacks_landlock()
    if fix and any(confinement.restricts_files(job.sandbox()) for job in jobs):
        has_native = any(map(_is_native, jobs))
        free = "native code and servers" if has_native else "C extensions and subprocesses"
        yield Noticed(
            "warning: without Landlock, only the Python guard is active, "
            f"so {free} can change your files, and without seccomp reach any server; of compiled "
            f"drivers, it checks only {', '.join(drivers.PACKAGES)}; {fix}"
        )


def _is_native(job: Job) -> bool:
    server = entry_of(job.selected.subject)
    is_started = bool(server and server.command) or job.engine.capabilities.repeats_trials
    is_native = is_started or not job.usual_engine.is_python or bool(job.extensions)
    return is_native and confinement.restricts_files(job.sandbox())


def copies(names: Sequence[str]) -> Iterator[Noticed]:
    """Yield a notice about the files whose writes went to private copies, if there are any."""
    shown = ", ".join(name if name.isprintable() else ascii(name) for name in names[:MAX_NAMES])
    if names:
        more = " and others" if names[MAX_NAMES:] else ""
        yield Noticed(
            f"the sandbox gave the code private copies of {shown}{more}; yours are unchanged"
        )


def doubt(found: CrashFound) -> str:
    """Return a warning if the sandbox may have caused a crash by silently denying access, or ""."""
    if _DENIED.search(found.title) is None:
        return ""
    return (
        f"{found.crash} may be caused by the sandbox, which cannot report the operations that it "
        f"denies to native code; if so, allow the path under [{TABLE}]"
    )


def lines(
    job: str, blocked: AttemptBlocked, others: Sequence[AttemptBlocked] = (), full_name: str = ""
) -> Iterator[str]:
    """Yield the lines for a blocked attempt: the operation, its input and how to allow it.

    `full_name` is needed if `job` is a shortened name, which lacks the options.
    """
    prefix = f"{short_form(job)}: " if job else ""
    yield f"{prefix}{BLOCKED} {blocked.action} {_printable(blocked.resource)}"
    if blocked.input is None:
        yield "  no input was running"
    else:
        unit = "byte" if blocked.size_bytes == 1 else "bytes"
        yield f"  input of {blocked.size_bytes:,} {unit}: {blocked.input}"
    if blocked.replay:
        yield f"  {blocked.replay}"
    setting = _whole_setting(blocked, others)
    fix = remedy(
        setting, is_application=blocked.is_application, has_option=has_isolation(full_name or job)
    )
    yield f"  {fix}"


def lines_of(attempt: Attempt) -> Iterator[str]:
    """Return the lines for an attempt of a command that has no events."""
    return lines(attempt.job, event_of(attempt))


def _whole_setting(blocked: AttemptBlocked, others: Sequence[AttemptBlocked]) -> str:
    """Return a line that can replace the project's own, because TOML allows a key only once.

    New files are advised together. Each change of an existing file needs a decision of its own.
    """
    if blocked.setting.startswith(ALLOW_SERVER):
        allowed = permissions.project().settings.connect
        return advice.merged([blocked.setting], allowed, ALLOW_SERVER)
    if not blocked.setting.startswith(advice.WRITE):
        return blocked.setting
    new_files = [other.setting for other in others if other.action == "create" and other.setting]
    return advice.merged([*new_files, blocked.setting], permissions.project().settings.write)
