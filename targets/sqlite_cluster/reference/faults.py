"""The bugs that can be injected into the reference node, by name."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from fuzzfarm.targets.toolkit.kinds import Fault

FAULTS: Final[Mapping[str, Fault]] = MappingProxyType(
    {
        # Leadership
        "leads-a-minority": Fault("a primary without a majority does not step down"),
        "needs-no-votes": Fault("a node that sees no primary becomes primary without votes"),
        "counts-whom-it-sees": Fault("a node that has not discovered the others elects itself"),
        "stands-without-asking": Fault("a node skips the pre-vote and displaces a healthy primary"),
        "takes-its-role-back": Fault("a restarted primary resumes its role without an election"),
        "stops-too-late": Fault("an old primary adopts a later epoch without stepping down"),
        "obeys-old-primaries": Fault("a replica accepts entries from a replaced primary"),
        # Voting
        "votes-twice": Fault("a node votes for several candidates in one epoch"),
        "forgets-its-epoch": Fault("a node forgets its epoch and its vote when it restarts"),
        "votes-for-anybody": Fault("a node votes for a candidate whose log is older than its own"),
        "votes-without-rows": Fault("a node votes immediately after losing its disk"),
        "joins-too-early": Fault("a node that lost its disk votes before it has caught up"),
        # Replication and commits
        "acknowledges-early": Fault("a write is acknowledged before a majority has it"),
        "answers-before-it-writes": Fault("a node confirms an entry before it is on disk"),
        "counts-earlier-epochs": Fault("an entry of an earlier epoch is committed too early"),
        "keeps-lost-rows": Fault("an old primary keeps entries that conflict with the new log"),
        "leaves-gaps": Fault("a replica accepts entries although it lacks the preceding ones"),
        "replicas-take-writes": Fault("a replica accepts writes and never replicates them"),
    }
)
