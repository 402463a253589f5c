"""The counts of one job, added up over all its workers."""

from __future__ import annotations

import collections
import dataclasses


@dataclasses.dataclass(slots=True)
class Totals:
    """Counts over all workers of the job; edges and features are the best of them."""

    executions: int = 0
    blocked: int = 0
    """Executions that ended at an attempt that the sandbox blocked."""
    edges: int = 0
    features: int = 0
    slowest_s: float = 0.0
    sampled: int = 0
    singletons: int = 0
    note: str = ""
    """Warning of the latest worker about this job, for a person; empty: none."""
    silent: frozenset[str] | None = None
    """Declared exceptions that excused nothing in any worker; None: no worker told yet."""
    scenario: str = ""
    is_blind: bool = False
    failures: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    """Failing executions, by fingerprint."""
    untested: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    """Executions that gave no verdict, by reason."""
