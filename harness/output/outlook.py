"""Puts the estimate and the plateau of a job into words, for the summary and the reports."""

from __future__ import annotations

from fuzzfarm.harness.events.events import JobFinished


def duration(seconds: float) -> str:
    """Format a duration with about two significant digits.

    >>> [duration(it) for it in (0.26, 3, 52.4, 180, 1000, 9000)]
    ['0.3 s', '3 s', '52 s', '3 min', '17 min', '2.5 h']
    """
    size_s, unit = (1, "s") if seconds < 120 else (60, "min") if seconds < 7200 else (3600, "h")
    count = seconds / size_s
    return f"{round(count, 1):g} {unit}" if count < 10 else f"{count:,.0f} {unit}"


def chance(end: JobFinished) -> str:
    """Return the chance of a new branch with its horizon, or "unknown" with the reason."""
    if end.chance_new_branch is None:
        return f"unknown, because {end.no_estimate}" if end.no_estimate else "unknown"
    return f"about {end.chance_new_branch:.0%} in another {duration(end.horizon_s)}"


def last_branch(end: JobFinished) -> str:
    """Return how much fuzzing time ago the last new branch came, or "" if that is unknown."""
    if not end.edges or not end.fuzzed_s:
        return ""
    if end.since_branch_s is None:
        return f"none in {duration(end.fuzzed_s)}"
    return f"{duration(end.since_branch_s)} ago"


def sentence(end: JobFinished, workers: int = 1) -> str:
    """Return the summary's line on whether to keep fuzzing a check that had this many workers."""
    text = f"chance of a new branch: {chance(end)}"
    if not (last := last_branch(end)):
        return text
    # The times are those of the whole search, and so may exceed the time in the line above.
    if workers > 1 or end.fuzzed_s > end.active_s + 0.01:
        scope = f"{workers} workers and any earlier runs" if workers > 1 else "earlier runs"
        text += f" ({duration(end.fuzzed_s)} so far, with {scope})"
    return f"last new branch: {last}; {text}"


def plateau(plateau_s: float, has_branches: bool) -> str:
    """Return the reason why `--until-plateau` stopped a job."""
    news = "branch or crash" if has_branches else "crash"
    text = f"stopped at a plateau: no new {news} in {duration(plateau_s)} of fuzzing"
    return text if has_branches else f"{text} (it has no branch coverage)"
