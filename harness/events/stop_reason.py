"""The reasons for which a run ends."""

from __future__ import annotations

import enum


class StopReason(enum.StrEnum):
    """The reason for the end of a run. The values are the spellings in event logs."""

    BUDGET = "budget"
    """The time budget was used up."""
    EXECUTIONS = "executions"
    """Each job completed the requested number of executions."""
    REPLAYED = "replayed"
    """The run was only to replay the existing inputs, and has done so."""
    PLATEAU = "plateau"
    """`--until-plateau` stopped the jobs that did not end by themselves."""
    NOTHING_LEFT = "nothing-left"
    """No job could run any further."""
    INTERRUPTED = "interrupted"
    """A signal or the caller stopped the run."""
    TIME_LIMIT = "late"
    """A gate reached its time limit before it had a result."""
    CLUSTER_LOST = "cluster-lost"
    """The scheduler was lost, or no node was usable."""
    DISK_FULL = "full"
    SYSTEM_ERROR = "surroundings"
    """An error such as missing permissions or a removed state directory."""
    INTERNAL_ERROR = "broke"
    """A bug in fuzzfarm."""

    @classmethod
    def parse(cls, stored: str) -> StopReason:
        """Return the reason for a stored spelling. An unknown one must not look like a success."""
        try:
            return cls(stored)
        except ValueError:
            return cls.INTERNAL_ERROR

    def stored(self, error: Exception | None = None) -> str:
        """Return the spelling for an event log, which names the type of an internal error.

        >>> StopReason.INTERNAL_ERROR.stored(KeyError())
        'broke: KeyError'
        """
        if self is StopReason.INTERNAL_ERROR and error is not None:
            return f"{self.value}: {type(error).__name__}"
        return self.value

    @property
    def is_error(self) -> bool:
        """Whether an internal or system error ended the run."""
        return self in (StopReason.DISK_FULL, StopReason.SYSTEM_ERROR, StopReason.INTERNAL_ERROR)

    @property
    def is_cut_short(self) -> bool:
        """Whether the jobs were stopped early, so that the run cannot pass whatever they found."""
        return self.is_error or self in (StopReason.INTERRUPTED, StopReason.TIME_LIMIT)
