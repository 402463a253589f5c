"""The `parse` check: a parser gives the right values, keeps its limits and scales linearly."""

from __future__ import annotations

from fuzzfarm.targets.resp.checks import outcomes, rules
from fuzzfarm.targets.resp.checks.resource_bounds import require_linear, require_small
from fuzzfarm.targets.resp.interface import Implementation, run
from fuzzfarm.targets.toolkit import resource


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if the subject's values, errors or resource use break the rules.

    Exceptions that are no rejections propagate and count as crashes.
    """
    outcomes.require(data, run(subject, (data,)), subject.features, subject.style)
    if not subject.features.linear:
        return
    # Measuring is far slower than parsing, so a worker samples. A replay measures every input.
    if resource.due():
        with rules.LINEAR:
            require_linear(subject, data)
    elif resource.due_peak():
        with rules.LINEAR:
            require_small(subject, data)
