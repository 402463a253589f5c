"""The exception with which a job fails on purpose, and which is therefore no crash."""

from __future__ import annotations


class JobError(RuntimeError):
    """The exception that the callback of a failing job raises."""


def is_job_error(error: BaseException | None) -> bool:
    """Return whether an exception is that of a failing job, or passes it on."""
    if error is None:
        return False
    if isinstance(error, BaseExceptionGroup):
        return all(map(is_job_error, error.exceptions))
    return isinstance(error, JobError) or is_job_error(error.__cause__)
